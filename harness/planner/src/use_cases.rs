//! Adapts the plan of a use case to what its target states.

use ordeal_core::{AvailabilityRequirement, Plan, Target, Topology, Workload};
use ordeal_targets::manifest::Manifest;
use ordeal_targets::option_default;
use ordeal_workloads::{DefaultFaults, find_pattern, has_pattern};

/// The default faults of every business core.
const CORE_FAULTS: &str = "partition, kill, pause, clock-step";

/// Records the defaults of the options that state a promise, because a run is checked without its manifest.
pub fn record_options(plan: &mut Plan, workload: &dyn Workload, manifest: &Manifest) {
    if find_pattern(&plan.workload).is_none() {
        return;
    }
    for promise in workload.promises() {
        if let Some(default) = option_default(manifest, promise.name) {
            plan.options.entry(promise.name.to_owned()).or_insert_with(|| default.to_owned());
        }
    }
}

/// Records the time within which a pattern must serve, unless it is stated. A promised failover may take longer than
/// the default. Only a plan with this time has the rules of availability, so earlier runs keep their verdicts.
pub(crate) fn record_serve_ms(plan: &mut Plan, workload: &dyn Workload, target: &dyn Target) {
    let Some(promise) = workload.promises().iter().find(|it| it.name == AvailabilityRequirement::PROMISE)
    else {
        return;
    };
    let is_pattern = find_pattern(&plan.workload).is_some() && has_pattern(plan);
    if is_pattern && workload.properties(plan).availability.is_none() {
        let within_ms = promise.default.parse().ok().max(target.failover_ms());
        plan.promise.extend(within_ms.map(|ms| (promise.name.to_owned(), ms.to_string())));
    }
}

/// Records the promises that the target's roles state.
pub fn record_roles(plan: &mut Plan, topology: &Topology) {
    let Some(pattern) = find_pattern(&plan.workload) else { return };
    for (name, value) in pattern.use_case.promises_of_roles(plan, topology) {
        plan.promise.insert(name.to_owned(), value);
    }
}

/// The default faults that follow from the plan's promises.
pub(crate) fn default_faults(plan: &Plan, topology: &Topology) -> Option<DefaultFaults> {
    let use_case = find_pattern(&plan.workload)?.use_case;
    if has_pattern(plan) {
        use_case.default_faults(plan, topology)
    } else {
        Some(DefaultFaults { clauses: CORE_FAULTS.to_owned(), duration_ms_min: 0 })
    }
}
