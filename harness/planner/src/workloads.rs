//! Finds the workload of a plan: in the registry, in the manifest of its target, or in the history of a recorded run.

use std::sync::Arc;

use ordeal_core::{Plan, VerdictFile, Workload, names, suite};
use ordeal_runner::RunDir;
use ordeal_targets::manifest::Manifest;
use ordeal_workloads::custom::{self, Custom};
use ordeal_workloads::requests::{self, Requests};
use ordeal_workloads::{PATTERNS, Program, find_pattern, variant_of};

use crate::error::{PlanError, invalid};
use crate::requests::requests_of;

/// A pattern's name stands for the workload of its use case.
pub(crate) fn workload_name(name: &str) -> &str {
    find_pattern(name).map_or(name, |pattern| pattern.workload)
}

/// The workload of this name.
///
/// # Errors
/// If there is none.
pub fn find_workload(name: &str) -> Result<Arc<dyn Workload>, PlanError> {
    match ordeal_workloads::find(workload_name(name)) {
        Some(entry) => Ok(Arc::from((entry.build)())),
        None if name == Plan::COMMAND || name == suite::WORKLOAD => {
            Ok(Arc::new(ordeal_workloads::command::Command))
        }
        None if name == custom::NAME => invalid(format!(
            "the workload `{name}` needs a --target whose manifest has [operations]; to check a history file, use \
             `--model PROGRAM`"
        )),
        None if name.contains(['/', '.']) => invalid(format!(
            "there is no workload `{name}`; to test the system there, write `--target {name}`"
        )),
        None => {
            let known: Vec<_> = ordeal_workloads::WORKLOADS.iter().map(|w| w.name).collect();
            let patterns = PATTERNS.iter().map(|pattern| pattern.name);
            let meant = names::meant(name, known.iter().copied().chain(patterns));
            invalid(format!("there is no workload `{name}`{meant}; there are: {}", known.join(", ")))
        }
    }
}

/// The workload that carries out a plan, for a target with this manifest.
///
/// # Errors
/// If there is none, or a program of it is missing.
pub fn workload_of(plan: &Plan, manifest: Option<&Manifest>) -> Result<Arc<dyn Workload>, PlanError> {
    if plan.workload == requests::NAME {
        return Ok(Arc::new(requests_of(plan, manifest)?));
    }
    match manifest.filter(|_| plan.workload == custom::NAME).map(Manifest::custom).transpose()?.flatten() {
        Some(custom) => Ok(Arc::new(custom)),
        None => variant_of(plan).map_or_else(|| find_workload(&plan.workload), Ok),
    }
}

/// The workload that checks a recorded run. It starts no program but `model`; without one, the model's finding is that
/// of the saved verdict.
///
/// # Errors
/// If there is none.
pub fn workload_of_run(
    dir: &RunDir,
    plan: &Plan,
    model: Option<Program>,
) -> Result<Arc<dyn Workload>, PlanError> {
    if plan.workload == requests::NAME {
        return Ok(Arc::new(Requests::recorded(&dir.declaration().unwrap_or_default())));
    }
    if plan.workload != custom::NAME {
        return workload_of(plan, None);
    }
    let saved =
        std::fs::read_to_string(dir.verdict()).ok().and_then(|text| VerdictFile::from_json(&text).ok());
    let findings = saved.map(|saved| saved.judgement.findings).unwrap_or_default();
    Ok(Arc::new(Custom::recorded(&dir.declaration().unwrap_or_default(), findings).with_model(model)))
}
