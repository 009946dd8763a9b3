//! JSON Schemas of the files in a run directory, derived from the types that read and write them.

use schemars::{JsonSchema, schema_for};
use serde_json::Value;

use crate::{Event, Plan, VerdictFile};

/// A line of `history.jsonl`.
#[derive(JsonSchema)]
#[schemars(title = "Line")]
struct Line {
    /// The version of the format; only in the first line.
    #[schemars(rename = "version", default)]
    _version: Option<u32>,
    #[schemars(flatten)]
    _event: Event,
}

/// The schema of `plan.json`.
pub fn plan() -> Value {
    let mut schema = schema_for!(Plan).to_value();
    schema["$defs"]["FaultStep"]["properties"]["args"]["properties"] = crate::pace::schema();
    schema
}

/// The schema of each line of `history.jsonl`.
pub fn history() -> Value {
    schema_for!(Line).to_value()
}

/// The schema of `verdict.json`.
pub fn verdict() -> Value {
    schema_for!(VerdictFile).to_value()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn settings_and_conditions_are_described() {
        let schema = plan();
        assert!(schema["$defs"]["Settings"]["properties"]["speed"]["description"].is_string());
        let args = &schema["$defs"]["FaultStep"]["properties"]["args"];
        assert_eq!(args["properties"]["until"]["enum"], json!(["writes", "new-primary", "ready", "service"]));
        assert!(args["description"].is_string(), "it is the definition that the plan refers to");
    }

    #[test]
    fn the_main_fields_are_in_the_schemas() {
        for (schema, fields) in [
            (plan(), &["version", "workload", "faults", "faults_skipped"][..]),
            (
                history(),
                &["version", "index", "time", "process", "type", "f", "value", "key", "node", "error"],
            ),
            (verdict(), &["version", "verdict", "findings", "totals", "cut_off"]),
        ] {
            for field in fields {
                assert!(schema["properties"][field].is_object(), "{field}: {schema}");
            }
        }
    }
}
