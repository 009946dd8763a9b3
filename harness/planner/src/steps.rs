//! Whether single faults are possible in a run, be they planned or injected on request.

use std::path::Path;
use std::sync::Arc;

use ordeal_core::{Effect, Effects, Plan, Target, Workload};
use ordeal_nemesis::{Kind, RunFacts, Setting};

use crate::error::{PlanError, invalid};
use crate::first_launch;

/// What the faults need to know about a run.
pub(crate) fn setting(plan: &Plan, target: &dyn Target) -> Setting {
    Setting {
        duration_ms: plan.duration_ms,
        seed: plan.seed,
        nodes: plan.all_nodes(),
        joining: plan.joining,
        has_primary: target.primary().is_some(),
    }
}

/// Refuses a trigger that cannot occur, an upgrade to an unknown version, and an action whose programs are missing,
/// before anything is started.
pub(crate) fn check_steps(
    plan: &Plan,
    target: &Arc<dyn Target>,
    workload: &dyn Workload,
) -> Result<(), PlanError> {
    let functions = workload.functions();
    let run = RunFacts {
        nodes: plan.all_nodes(),
        has_primary: target.primary().is_some(),
        functions: plan.load_command().is_none().then_some(&functions),
    };
    ordeal_nemesis::check_triggers(&plan.faults, run).map_err(PlanError::Invalid)?;
    // Each upgrade may start from the version before it.
    let mut known = vec![Arc::clone(target)];
    for step in &plan.faults {
        if let (Some(actions), Some(action)) = (target.actions(), step.args["action"].as_str()) {
            actions.check(action)?;
        }
        let program = step.args["program"].as_str().filter(|_| target.images().is_empty());
        if let Some(program) = program.filter(|program| !Path::new(program).is_file()) {
            return invalid(format!("{}: there is no program {program}", step.fault));
        }
        let version =
            step.args["version"].as_str().filter(|_| Effects::of_step(step).has(Effect::VersionChanged));
        let Some(version) = version else { continue };
        let is_known = |target: &Arc<dyn Target>| {
            target.versions().is_some_and(|versions| versions.current() == version)
        };
        if known.iter().any(is_known) {
            continue;
        }
        let versions = known.iter().filter_map(|target| target.versions());
        let mut reached = versions.map(|versions| versions.upgraded(version)).collect::<Vec<_>>();
        let place = reached.iter().position(Result::is_ok).unwrap_or(0);
        if !reached.is_empty() {
            let target = reached.swap_remove(place)?;
            first_launch(&*target, plan.nodes, plan.joining)?;
            known.push(target);
        }
    }
    Ok(())
}

/// Makes the error for a kind of fault that is not available.
pub(crate) fn refused(kind: &Kind) -> impl Fn(String) -> PlanError {
    let name = kind.name;
    move |why| PlanError::Invalid(format!("fault `{name}` cannot be used here: {why}"))
}
