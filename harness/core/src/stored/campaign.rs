//! Brings the main file of a campaign into today's form. Other fields that a release did not write have a default.
//!
//! | format | what its successor changed |
//! |---|---|
//! | search 1 | Each violation is a variant, and is not listed a second time. |
//! | crash test 1 | A field says whether the test has commands. |

use std::collections::BTreeSet;

use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::text::count;

/// The remark about a campaign without recorded rules.
pub const RULES_UNRECORDED: &str = "An earlier release made these runs, and did not record which rules held.";
/// The remark about a campaign with runs from before the record of what it tested.
pub const TESTED_UNRECORDED: &str =
    "Some runs are of an earlier version of ordeal, which did not record what it tested.";

/// The sentence about the result of `shrink`, which is only stored at the top of its `README.md`.
pub fn shrink_summary(readme: &str) -> Option<&str> {
    readme.lines().find(|line| !line.starts_with("```"))
}

/// Migrates the contents of the file with this name.
pub fn campaign(name: &str, file: &mut Value) {
    if !file.is_object() {
        return;
    }
    match name {
        "search.json" => search(file),
        "crash-test.json" => crash_test(file),
        "audit.json" => assume_finished(file),
        _ => {}
    }
}

/// The first releases only wrote the file at the end.
fn assume_finished(file: &mut Value) {
    if file["finished"].is_null() {
        file["finished"] = true.into();
    }
}

fn search(file: &mut Value) {
    assume_finished(file);
    // The first releases drew all runs at random.
    if file["explored"].is_null() {
        file["explored"] = json!({ "independent_runs": file["found"]["runs"] });
    }
    let violations = file.get_mut("found").and_then(|found| found.as_object_mut()?.remove("violations"));
    let Some(explored) = file["explored"].as_object_mut() else { return };
    for violation in violations.iter().filter_map(Value::as_array).flatten() {
        add_violation(explored, violation);
    }
    // These counts mean nothing without the number of runs that they are a part of, which came later.
    if explored.get("judged_runs").and_then(Value::as_u64).unwrap_or(0) == 0 {
        explored.remove("left_out_by");
    }
    if let Some(remark) = explored.remove("scenarios").as_ref().and_then(describe_scenarios) {
        explored.insert("remarks".into(), json!([remark]));
    }
    if let Some(crashes) = explored.get_mut("crashes").filter(|crashes| crashes.is_object()) {
        crash_test(crashes);
    }
}

/// The coverage that the first searches with scenarios recorded.
fn describe_scenarios(scenarios: &Value) -> Option<String> {
    let steps = scenarios["steps"].as_array().filter(|steps| !steps.is_empty())?.len();
    let successors = scenarios["pairs"].as_object().into_iter().flat_map(Map::values);
    let pairs: usize = successors.filter_map(Value::as_array).map(Vec::len).sum();
    let [kinds, chains, novel] =
        ["kinds", "chains", "novel"].map(|name| scenarios[name].as_u64().unwrap_or(0));
    Some(format!(
        "Scenarios: {steps} of {kinds} single steps, {pairs} of {} ordered pairs, {}; {novel} led to new events.",
        kinds.saturating_mul(kinds),
        count(chains as usize, "longer chain")
    ))
}

/// Format 1 of a search also lists its anomalies by name, and the first releases knew no more than that.
fn add_violation(explored: &mut Map<String, Value>, violation: &Value) -> Option<()> {
    let Value::Object(mut variant) = violation.clone() else { return None };
    let name = &violation["anomaly"];
    let failures = explored.entry("failures").or_insert(json!([])).as_array_mut()?;
    let with_it =
        failures.iter().filter(|it| it["anomalies"].as_array().is_some_and(|all| all.contains(name)));
    let faults = with_it.map(|it| BTreeSet::<String>::deserialize(&it["faults"]).unwrap_or_default());
    let common = faults.reduce(|common, faults| &common & &faults);
    if common.is_none() {
        failures.push(json!({ "anomalies": [name], "runs": violation["runs"] }));
    }
    let variants = explored.entry("variants").or_insert(json!([])).as_array_mut()?;
    if variants.iter().all(|known| known["anomaly"] != *name) {
        variant.insert("faults".into(), json!(common.unwrap_or_default()));
        variant.insert("runs_with_line".into(), 0.into());
        variant.insert("kept".into(), json!([violation["smallest"]["run"]]));
        variants.push(variant.into());
    }
    Some(())
}

fn crash_test(file: &mut Value) {
    // What was left out stood among the notes.
    if let Some(notes) = file.get_mut("notes").and_then(Value::as_array_mut) {
        let left_out = Vec::from_iter(notes.iter().filter_map(left_out_by_note));
        notes.retain(|note| left_out_by_note(note).is_none());
        if !left_out.is_empty() {
            file["left_out"] = left_out.into();
        }
    }
    // In format 1, only the arguments tell a test of commands from one of a target.
    let arguments = file["what"].as_str().unwrap_or_default();
    let has_commands = arguments.starts_with("--setup ") || arguments.starts_with("--load ");
    if has_commands && file["loads_again"].is_null() {
        file["loads_again"] = arguments.contains(" --load-again").into();
    }
}

fn left_out_by_note(note: &Value) -> Option<String> {
    Some(note.as_str()?.strip_prefix("Left out: ")?.strip_suffix('.')?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn migrated(name: &str, mut file: Value) -> Value {
        campaign(name, &mut file);
        let mut again = file.clone();
        campaign(name, &mut again);
        assert_eq!(again, file, "today's form stays as it is");
        file
    }

    #[test]
    fn all_runs_of_a_first_search_are_independent() {
        assert_eq!(
            migrated("search.json", json!({ "found": { "runs": 7 } })),
            json!({ "found": { "runs": 7 }, "finished": true, "explored": { "independent_runs": 7 } })
        );
    }

    #[test]
    fn each_violation_of_a_search_of_format_1_has_a_variant() {
        let violation =
            |name| json!({ "anomaly": name, "runs": 2, "first_s": 5, "smallest": { "run": "7" } });
        let failure = |faults| json!({ "anomalies": ["lost", "stale"], "faults": faults, "runs": 1 });
        let old = json!({
            "found": { "violations": [violation("lost"), violation("stale"), violation("fork")] },
            "explored": { "failures": [failure(["kill", "pause"]), failure(["kill", "flap"])], "variants": [{ "anomaly": "lost" }] },
        });
        let today = migrated("search.json", old);
        let variants = today["explored"]["variants"].as_array().unwrap();
        assert_eq!(Vec::from_iter(variants.iter().map(|it| &it["anomaly"])), ["lost", "stale", "fork"]);
        assert_eq!((&variants[1]["faults"], &variants[1]["kept"]), (&json!(["kill"]), &json!(["7"])));
        assert_eq!(today["explored"]["failures"][2], json!({ "anomalies": ["fork"], "runs": 2 }));
        assert_eq!(today["found"], json!({}));
    }

    #[test]
    fn the_coverage_of_scenarios_becomes_a_remark() {
        let scenarios = json!({ "kinds": 3, "steps": ["kill", "pause"], "pairs": { "kill": ["pause"] }, "chains": 1, "novel": 2 });
        let today = migrated("search.json", json!({ "explored": { "scenarios": scenarios } }));
        let remark =
            "Scenarios: 2 of 3 single steps, 1 of 9 ordered pairs, 1 longer chain; 2 led to new events.";
        assert_eq!(today["explored"], json!({ "remarks": [remark] }));
    }

    #[test]
    fn counts_of_a_search_only_stay_with_their_total() {
        let search = |explored| migrated("search.json", json!({ "finished": false, "explored": explored }));
        assert_eq!(
            search(json!({ "left_out_by": { "kill": 2 } })),
            json!({ "finished": false, "explored": {} })
        );
        let counted = json!({ "left_out_by": { "kill": 2 }, "judged_runs": 3 });
        assert_eq!(search(counted.clone())["explored"], counted);
    }

    #[test]
    fn a_crash_test_of_format_1_says_whether_it_has_commands() {
        let loads_again =
            |what| migrated("crash-test.json", json!({ "what": what }))["loads_again"].as_bool();
        assert_eq!(loads_again("--load ./fill --check ./read"), Some(false));
        assert_eq!(loads_again("register --target sqlite"), None);
    }

    #[test]
    fn what_a_crash_test_has_left_out_is_taken_from_its_notes() {
        let old = json!({ "notes": ["It was slow.", "Left out: shared volumes."] });
        let today = json!({ "notes": ["It was slow."], "left_out": ["shared volumes"] });
        assert_eq!(migrated("crash-test.json", old.clone()), today);
        assert_eq!(
            migrated("search.json", json!({ "explored": { "crashes": old } }))["explored"]["crashes"],
            today
        );
    }

    #[test]
    fn a_damaged_file_is_left_to_its_reader() {
        for name in ["search.json", "crash-test.json", "audit.json"] {
            assert_eq!(migrated(name, json!([1])), json!([1]));
        }
        assert_eq!(migrated("search.json", json!({ "explored": 3 }))["explored"], 3);
    }
}
