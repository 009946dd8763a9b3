//! The stages of a run, as its history shows them.

use crate::{BURST_STAGE, Event, HarnessEvent, Marks, Phase, RunEvent};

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
