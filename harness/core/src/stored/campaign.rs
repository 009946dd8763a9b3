//! Brings the main file of a campaign into today's form. Other fields that a release did not write have a default.

use serde_json::{Value, json};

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
    let Some(explored) = file["explored"].as_object_mut() else { return };
    // These counts mean nothing without the number of runs that they are a part of, which came later.
    if explored.get("judged_runs").and_then(Value::as_u64).unwrap_or(0) == 0 {
        explored.remove("left_out_by");
    }
    if let Some(crashes) = explored.get_mut("crashes").filter(|crashes| crashes.is_object()) {
        crash_test(crashes);
    }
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
