//! The settings that compared runs must share: the whole plan, except the version of the system and the seed.

use std::collections::BTreeMap;

use ordeal_core::Plan;
use ordeal_targets::manifest::{BINARY, IMAGE, VERSION};
use serde_json::{Map, Value, json};

use super::figures::MeasuredRun;

/// The first difference between the plans of these builds' runs, in words.
pub(super) fn difference(builds: [&[MeasuredRun]; 2]) -> Option<String> {
    let plans = || builds.into_iter().flatten().map(|run| &run.plan);
    let first = shared(plans().next()?);
    let mut by_seed = BTreeMap::new();
    for plan in plans() {
        let other = shared(plan);
        if let Some(name) = first.keys().chain(other.keys()).find(|name| first.get(*name) != other.get(*name))
        {
            let [one, other] = [&first, &other].map(|settings| settings.get(name).unwrap_or(&Value::Null));
            return Some(format!("`{name}` is {one} in one plan and {other} in another"));
        }
        if **by_seed.entry(plan.seed).or_insert(&plan.faults) != plan.faults {
            return Some(format!("two plans with the seed {} have different faults", plan.seed));
        }
    }
    // Times that don't vary with the seed were given by the user.
    let times = |plan: &Plan| -> Vec<_> {
        plan.faults.iter().map(|step| (step.fault.clone(), step.at_ms, step.for_ms)).collect()
    };
    let is_fixed = |runs: &&[MeasuredRun]| {
        runs.iter().any(|run| run.plan.seed != runs[0].plan.seed)
            && runs.iter().all(|run| times(&run.plan) == times(&runs[0].plan))
    };
    let fixed = times(&builds.into_iter().find(is_fixed)?[0].plan);
    if plans().any(|plan| times(plan) != fixed) {
        return Some("their faults have different schedules".to_owned());
    }
    None
}

/// The fields of a plan that depend on neither the seed nor the build.
fn shared(plan: &Plan) -> Map<String, Value> {
    let mut without_digests = plan.clone();
    without_digests.settings.images = None;
    without_digests.settings.compose = None;
    if let Some(stages) = &mut without_digests.stages {
        stages.left_out.clear();
    }
    let mut fields = json!(without_digests).as_object().cloned().unwrap_or_default();
    fields.retain(|name, _| !["version", "seed", "faults", "faults_skipped", "bug"].contains(&name.as_str()));
    fields.insert("target".to_owned(), json!(system(&plan.target)));
    fields.insert("options".to_owned(), json!(options(plan)));
    // The commands of checks contain the folder of the manifest.
    fields.insert(
        "checks".to_owned(),
        plan.checks.iter().map(|check| json!([check.name, check.when])).collect(),
    );
    fields
}

/// The main settings in a line.
pub(super) fn in_words(plan: &Plan) -> String {
    let options: String = options(plan).iter().map(|option| format!(" -o {option}")).collect();
    let rate = plan.rate.map_or("as fast as possible".to_owned(), |rate| format!("{rate} a second"));
    let faults = if plan.fault_kinds.is_empty() { "none".to_owned() } else { plan.fault_kinds.join(", ") };
    format!(
        "{} on {}{options}, {} nodes, {} clients, {} keys, {rate}, {} ms, faults: {faults}",
        plan.workload,
        system(&plan.target),
        plan.all_nodes(),
        plan.concurrency,
        plan.keys,
        plan.duration_ms,
    )
}

/// The options, without those that select the version.
fn options(plan: &Plan) -> Vec<String> {
    let is_image = |name: &str| name == IMAGE && plan.settings.images.is_some();
    let options = plan
        .options
        .iter()
        .filter(|(name, _)| ![VERSION, BINARY].contains(&name.as_str()) && !is_image(name));
    options.map(|(name, value)| format!("{name}={value}")).collect()
}

/// The name of a system, without the path of its manifest.
fn system(target: &str) -> &str {
    let folder = target.strip_suffix("/target.toml").unwrap_or(target);
    folder.rsplit('/').next().unwrap_or(folder)
}
