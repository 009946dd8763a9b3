//! Records in a plan which stages it has, and says for each other one what brings it back.

use ordeal_core::names::meant;
use ordeal_core::{BURST_STAGE, FaultStep, Plan, RANDOM_STAGE, StageLeftOut, Stages};

use super::layout::{LOAD_MS_MIN, Layout};
use super::stage::{LeftOut, MissingFault};
use super::table::STAGES;
use crate::RunRequest;
use crate::error::{PlanError, invalid};
use crate::requested::RequestedFaults;
use crate::steps::adds_a_node;

const NOT_SELECTED: &str = "leave out `--stages`";

/// Refuses a run that lacks a stage which the user has selected.
pub(crate) fn check_selected(
    layout: &Layout,
    request: &RunRequest,
    requested: &RequestedFaults,
) -> Result<(), PlanError> {
    let known = Vec::from_iter(STAGES.iter().map(|(stage, _)| stage.name));
    let Some(name) = request.stages.iter().flatten().find(|name| !layout.names().contains(&name.as_str()))
    else {
        return Ok(());
    };
    let why = match layout.left_out().iter().find(|(stage, _)| stage == name) {
        Some((_, why)) => format!("this run cannot have the stage `{name}`: {}", remedy(why, requested)),
        None if known.contains(&name.as_str()) => {
            format!("the stage `{name}` is not for this system or workload; see `ordeal list stages`")
        }
        None => format!(
            "there is no stage `{name}`{}; there are: {}",
            meant(name, known.clone()),
            known.join(", ")
        ),
    };
    invalid(format!("--stages: {why}"))
}

/// The stages of this layout, as a plan has them.
pub(crate) fn stages(layout: &Layout, requested: &RequestedFaults) -> Stages {
    let left_out = layout.left_out().into_iter();
    Stages {
        planned: layout.names().into_iter().map(str::to_owned).collect(),
        left_out: left_out
            .map(|(stage, why)| StageLeftOut { stage: stage.to_owned(), remedy: remedy(&why, requested) })
            .collect(),
    }
}

/// Leaves a stored plan only these of its stages, without the time of the others.
pub(crate) fn keep_only(plan: &mut Plan, names: &[String]) -> Result<(), PlanError> {
    let Stages { planned, left_out } = plan.stages.get_or_insert_default();
    if let Some(name) = names.iter().find(|name| !planned.contains(name)) {
        let own = if planned.is_empty() { "none".to_owned() } else { planned.join(", ") };
        return invalid(format!("--stages: the plan has no stage `{name}`; it has: {own}"));
    }
    let others = planned.extract_if(.., |stage| !names.contains(stage));
    left_out.extend(others.map(|stage| StageLeftOut { stage, remedy: NOT_SELECTED.to_owned() }));
    if !names.iter().any(|name| name == BURST_STAGE) {
        plan.settings.burst_clients = None;
    }
    let mut steps = std::mem::take(&mut plan.faults).into_iter().peekable();
    let mut saved_ms = 0;
    while let Some(step) = steps.next() {
        if step.marks.stage.as_ref().is_some_and(|stage| names.contains(stage)) {
            plan.faults.push(FaultStep { at_ms: step.at_ms.saturating_sub(saved_ms), ..step });
        } else {
            saved_ms += steps.peek().map_or(plan.duration_ms, |next| next.at_ms).saturating_sub(step.at_ms);
        }
    }
    plan.duration_ms = plan.duration_ms.saturating_sub(saved_ms).max(LOAD_MS_MIN.min(plan.duration_ms));
    plan.fault_kinds.retain(|kind| plan.faults.iter().any(|step| step.fault == *kind));
    plan.settings.named_steps = None;
    if !plan.faults.iter().any(adds_a_node) {
        plan.joining = 0;
    }
    Ok(())
}

/// Records the stages of a stored plan that a load of this duration cuts short.
pub(crate) fn cut_short(plan: &mut Plan, duration_ms: u64) {
    let Some(Stages { planned, left_out }) = &mut plan.stages else { return };
    let late = plan.faults.iter().filter(|step| step.end_ms() > duration_ms);
    let late = Vec::from_iter(late.filter_map(|step| step.marks.stage.as_ref()));
    for stage in planned.extract_if(.., |stage| stage != RANDOM_STAGE && late.contains(&&*stage)) {
        left_out.retain(|it| it.stage != stage);
        left_out.push(StageLeftOut { stage, remedy: remedy_for_time(plan.duration_ms) });
    }
}

fn remedy_for_time(needed_ms: u64) -> String {
    format!("the load is too short; give `--for {}s`", needed_ms.div_ceil(1_000))
}

fn remedy(why: &LeftOut, requested: &RequestedFaults) -> String {
    match why {
        LeftOut::Unsuited => "it is for other systems".to_owned(),
        LeftOut::Faults(missing) => remedy_for_faults(missing, requested.are_defaults()),
        LeftOut::Setting(remedy) => remedy.clone(),
        LeftOut::Script => "give `--faults` a list without times and triggers".to_owned(),
        LeftOut::NotSelected => NOT_SELECTED.to_owned(),
        LeftOut::TooShort { needed_ms } => remedy_for_time(*needed_ms),
    }
}

fn remedy_for_faults(missing: &[MissingFault], are_defaults: bool) -> String {
    let mut not_allowed = Vec::new();
    let mut reasons = Vec::new();
    for fault in missing {
        match fault {
            MissingFault::NotAllowed(name) => not_allowed.push(name.as_str()),
            MissingFault::Unavailable { fault, why } => reasons.push(format!("no `{fault}`: {why}")),
        }
    }
    if !not_allowed.is_empty() {
        let names = not_allowed.join(", ");
        let remedy = if are_defaults {
            format!("put `survives = \"all, {names}\"` into the manifest, or give `--faults 'all, {names}'`")
        } else {
            format!("list `{names}` in `--faults`, without arguments")
        };
        reasons.insert(0, remedy);
    }
    reasons.join("; ")
}
