//! Reads `plan.json`.
//!
//! | version | differs from the next in |
//! |---|---|
//! | 1 | The arguments of faults number nodes from 0. A step accepts both forms. |
//! | 2 | The settings and the stages are strings in `promise`. |

use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::settings::parse_duration_ms;
use crate::{KnownCauseError, NamedSteps, PLAN_VERSION, Plan, SettingError, StageLeftOut, newer};

/// Reads a plan of any release.
///
/// # Errors
/// Why the plan cannot be read, in one sentence.
pub fn plan(text: &str) -> Result<Plan, String> {
    let value: Value = serde_json::from_str(text).map_err(|e| format!("not a plan: {e}"))?;
    let version = value.get("version").and_then(Value::as_u64).unwrap_or(1);
    if version > u64::from(PLAN_VERSION) {
        return Err(newer("plan", version, PLAN_VERSION));
    }
    // Parsed from the text again, because its errors have line numbers.
    let mut plan: Plan = serde_json::from_str(text).map_err(|e| format!("not a plan: {e}"))?;
    plan.version = PLAN_VERSION;
    for (name, text) in std::mem::take(&mut plan.promise) {
        let moved = match move_record(&mut plan, &name, &text) {
            Ok(true) => Ok(()),
            Ok(false) => plan.set_promise(&name, &text),
            Err(expected) => Err(SettingError { name, expected }),
        };
        moved.map_err(|error| error.to_string())?;
    }
    Ok(plan)
}

/// Moves what a run has recorded among the promises into its field. Returns whether the name is that of such a record.
fn move_record(plan: &mut Plan, name: &str, text: &str) -> Result<bool, String> {
    let settings = &mut plan.settings;
    match name {
        "stages" => plan.stages.get_or_insert_default().planned = json(text)?,
        // The names are sorted, so the stages came first.
        "stages-left-out" => {
            let pairs = json::<Vec<(String, String)>>(text)?.into_iter();
            if let Some(stages) = &mut plan.stages {
                stages.left_out = pairs.map(|(stage, remedy)| StageLeftOut { stage, remedy }).collect();
            }
        }
        "missing-groups" => settings.missing_groups = Some(names(text)),
        "unclaimed" => settings.unclaimed = Some(names(text)),
        "named-steps" => {
            let steps: Option<_> = text.split(',').map(named_steps).collect();
            settings.named_steps = Some(steps.ok_or_else(|| format!("expected NAME=MS+MS, not `{text}`"))?);
        }
        "images" => {
            let images = text.split(", ").filter_map(|image| image.rsplit_once('='));
            settings.images =
                Some(images.map(|(name, digest)| (name.to_owned(), digest.to_owned())).collect());
        }
        "compose" => settings.compose = Some(text.to_owned()),
        "compose-files" => settings.compose_files = Some(json(text)?),
        "compose-without" => settings.compose_without = Some(names(text)),
        "compose-services" => settings.compose_services = Some(names(text)),
        "requests" => settings.requests = Some(vec![text.to_owned()]),
        "known" => {
            // These were pairs of requests, and were accepted whatever anomaly stood before them.
            let texts: Vec<String> = json(text)?;
            let pairs = texts.iter().map(|it| it.rsplit(':').next().unwrap_or(it).parse());
            settings.known =
                Some(pairs.collect::<Result<_, KnownCauseError>>().map_err(|it| it.to_string())?);
        }
        "suite-in" => settings.suite_in = Some(text.to_owned()),
        "suite-setup" => settings.suite_setup = Some(text.to_owned()),
        "suite-refusals" => settings.suite_refusals = Some(json(text)?),
        "hang" => settings.hang_ms = Some(parse_duration_ms(text)?),
        // These told one stack of a test which faults to leave to the others. A plan that runs alone tries them all.
        "suite-part" | "suite-done" => {}
        _ => return Ok(false),
    }
    Ok(true)
}

fn json<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|_| format!("expected a JSON list, not `{text}`"))
}

fn names(text: &str) -> Vec<String> {
    text.split(',').map(|name| name.trim().to_owned()).collect()
}

fn named_steps(text: &str) -> Option<NamedSteps> {
    let (fault, times) = text.split_once('=')?;
    let at_ms = times.split('+').map(|ms| ms.parse().ok()).collect::<Option<_>>()?;
    Some(NamedSteps { fault: fault.to_owned(), at_ms })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Today's file for a plan of this version with these fields.
    fn migrated(version: u32, field: &str, value: Value) -> Value {
        let mut file = json!(Plan { version, ..Plan::nothing("register", "memory") });
        file[field] = value;
        let read = plan(&file.to_string()).unwrap();
        assert_eq!(plan(&read.to_json()).as_ref(), Ok(&read));
        json!(read)
    }

    #[test]
    fn the_nodes_of_version_1_get_names() {
        let step = |nodes| json!([{ "at_ms": 1, "for_ms": 2, "fault": "kill", "args": { "nodes": nodes } }]);
        assert_eq!(migrated(1, "faults", step(json!([0, 2])))["faults"], step(json!(["n1", "n3"])));
    }

    #[test]
    fn the_promises_of_version_2_become_settings_and_stages() {
        let rows = [
            ("speed", "5", "speed", json!(5)),
            ("extra-ms", "7", "extra_ms", json!(7)),
            ("bursts", "true", "bursts", json!(true)),
            ("burst-clients", "32", "burst_clients", json!(32)),
            ("spike-clients", "16", "spike_clients", json!(16)),
            ("missing-groups", "clock", "missing_groups", json!(["clock"])),
            ("stuck-before", "true", "stuck_before", json!(true)),
            ("in-service", "50%", "in_service", json!(0.5)),
            ("within-ms", "a=1,b=2,a=3", "within_ms", json!({ "a": 3, "b": 2 })),
            ("images", "a:1=sha256:0, b=sha256:1", "images", json!({ "a:1": "sha256:0", "b": "sha256:1" })),
            ("compose", "ff", "compose", json!("ff")),
            ("compose-files", r#"["../b:c.yaml"]"#, "compose_files", json!(["../b:c.yaml"])),
            ("compose-without", "proxy,mail", "compose_without", json!(["proxy", "mail"])),
            ("compose-services", "db", "compose_services", json!(["db"])),
            ("requests", "/a/api.http", "requests", json!(["/a/api.http"])),
            ("known", r#"["wrong-state:pay with cancel"]"#, "known", json!(["pay with cancel"])),
            ("suite-in", "api", "suite_in", json!("api")),
            ("suite-setup", "make migrate", "suite_setup", json!("make migrate")),
            ("suite-refusals", r#"["409"]"#, "suite_refusals", json!(["409"])),
            ("suite-reconnects", "true", "suite_reconnects", json!(true)),
            ("suite-completes-within", "20s", "suite_completes_ms", json!(20_000)),
            ("availability", "total", "availability", json!("total")),
            ("slow-is-outage", "false", "slow_is_outage", json!(false)),
            ("damage", "handled", "damage", json!("handled")),
            ("recovery", "30s", "recovery_ms", json!(30_000)),
            ("failover", "1500ms", "failover_ms", json!(1_500)),
            ("hang", "45s", "hang_ms", json!(45_000)),
            ("unclaimed", "kill,pause", "unclaimed", json!(["kill", "pause"])),
            ("named-steps", "kill=1+2", "named_steps", json!([{ "fault": "kill", "at_ms": [1, 2] }])),
            ("disk", "strict", "disk", json!("strict")),
        ];
        let mut promise = json!({
            "level": "serializable", "suite-part": "2/3", "suite-done": "[4,7]",
            "stages": r#"["burst","random"]"#, "stages-left-out": r#"[["outage","give `--for 60s`"]]"#,
        });
        let mut settings = json!({});
        for (name, text, field, value) in rows {
            promise[name] = text.into();
            settings[field] = value;
        }
        let today = migrated(2, "promise", promise);
        assert_eq!(today["settings"], settings);
        assert_eq!(today["promise"], json!({ "level": "serializable" }));
        let left_out = json!([{ "stage": "outage", "remedy": "give `--for 60s`" }]);
        assert_eq!(today["stages"], json!({ "planned": ["burst", "random"], "left_out": left_out }));
    }

    #[test]
    fn a_later_version_is_refused_in_one_sentence() {
        let later = plan(r#"{"version": 9, "something": "new"}"#).unwrap_err();
        assert_eq!(later, "a plan of version 9, written by a later ordeal; this one reads versions up to 3");
        assert!(plan("{}").unwrap_err().contains("missing field"));
    }
}
