//! Records in a plan which stages it has, and says for each other one what brings it back.

use ordeal_core::names::meant;
use ordeal_core::{Plan, RANDOM_STAGE, StageLeftOut, Stages};

use super::layout::Layout;
use super::stage::{LeftOut, MissingFault};
use super::table::STAGES;
use crate::RunRequest;
use crate::error::{PlanError, invalid};
use crate::requested::RequestedFaults;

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
        LeftOut::NotSelected => "leave out `--stages`".to_owned(),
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
        let list = if are_defaults { "the manifest's `survives`" } else { "`--faults`" };
        reasons.insert(0, format!("list `{}` in {list}, without arguments", not_allowed.join(", ")));
    }
    reasons.join("; ")
}
