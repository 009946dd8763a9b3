//! The stages of a run, as its plan and its history show them. The planner has their table.

use serde::{Deserialize, Serialize};

use crate::{Event, HarnessEvent, Marks, Phase, RunEvent};

/// The stage in the warm-up, which has no steps.
pub const BURST_STAGE: &str = "burst";
/// The stage whose effect the judge looks for itself.
pub const FAILOVER_STAGE: &str = "failover";
/// The stage whose violations may be no news to a system that is only meant to survive kills.
pub const POWER_LOSS_STAGE: &str = "power-loss";
/// The stage that fills the time which the others leave.
pub const RANDOM_STAGE: &str = "random";

/// Which stages a plan has.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Stages {
    /// Those that it has, in the order of time.
    pub planned: Vec<String>,
    /// Those that suit the system, but which it lacks as a whole or in part.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<StageLeftOut>,
}

/// A stage that a run lacks.
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StageLeftOut {
    /// Its name.
    pub stage: String,
    /// What brings it back.
    pub remedy: String,
}

/// The time from the first fault of a stage to the first of the next, or to the end of its phase.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StageSpan {
    /// The name of the stage.
    pub name: String,
    /// Its start.
    pub from_ns: u64,
    /// Its end; `u64::MAX`: after the end of the history.
    pub to_ns: u64,
}

impl StageSpan {
    /// Those of a history, in the order of time.
    pub fn all(events: &[Event]) -> Vec<StageSpan> {
        let mut spans: Vec<StageSpan> = Vec::new();
        let mut is_warm_up = false;
        for event in events.iter().filter(|event| event.process.client().is_none()) {
            let begun = match HarnessEvent::of(event) {
                Some(HarnessEvent::Phase(phase)) => {
                    is_warm_up = phase == Phase::WarmUp;
                    None
                }
                Some(HarnessEvent::Inject { args, .. }) => Marks::of(&args).stage,
                None if is_warm_up && matches!(RunEvent::of(event), Some(RunEvent::Burst { .. })) => {
                    Some(BURST_STAGE.to_owned())
                }
                _ => continue,
            };
            match spans.last_mut().filter(|last| last.to_ns == u64::MAX) {
                Some(open) if begun.as_ref() == Some(&open.name) => continue,
                Some(open) => open.to_ns = event.time,
                None => {}
            }
            spans.extend(begun.map(|name| StageSpan { name, from_ns: event.time, to_ns: u64::MAX }));
        }
        spans
    }
}
