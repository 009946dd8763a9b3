//! The settings in `tested.json`, which all parts and continuations of a test must share.
//!
//! They are the whole plan, apart from what is named here. So a new flag or default counts without being listed.

use std::collections::BTreeMap;

use ordeal_core::Plan;
use ordeal_engine::campaign::results::portable;
use ordeal_engine::error::Result;
use serde_json::{Map, Value, json};

/// The fields of a plan that are not compared.
const IGNORED_FIELDS: [&str; 6] = [
    // Each invocation chooses these for itself.
    "version",
    "seed",
    "duration_ms",
    // These have paths and words of one machine. The digests cover the target with its checks, and `fault_kinds` shows
    // what was not skipped.
    "target",
    "checks",
    "faults_skipped",
];

/// Returns the settings by name, without the folders of paths.
pub(super) fn of_plan(plan: &Plan) -> Result<BTreeMap<String, String>> {
    let mut plan = plan.clone();
    // The digests cover the images and the Compose files, wherever they are.
    plan.settings.images = None;
    plan.settings.compose = None;
    plan.settings.compose_files = None;
    let mut fields: Map<String, Value> = serde_json::from_str(&plan.to_json())?;
    fields.retain(|name, _| !IGNORED_FIELDS.contains(&name.as_str()));
    // A plan omits these unless they are set, but a setting is only compared if both records have it.
    fields.insert("promise".to_owned(), json!(plan.promise));
    fields.insert("regions".to_owned(), json!(plan.regions));
    fields.insert("max_outage_ms".to_owned(), json!(plan.max_outage_ms));
    let suite = plan.load_command().and_then(|load| load.command.last());
    fields.insert("suite".to_owned(), json!(suite));

    let text = |value: Value| portable(&ordeal_os::secrets::conceal(&value.to_string()));
    Ok(fields.into_iter().map(|(name, value)| (name, text(value))).collect())
}
