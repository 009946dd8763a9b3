//! The speed of a campaign's runs. A run lowers its own if the machine does not keep up; if that happens again and
//! again, the next runs begin with the lower one.

use std::path::Path;

use ordeal_runner::RunDir;

use crate::event::{Event, Events};

/// Fewer runs in a row may have met a busy moment.
const LOWERED_IN_A_ROW: u32 = 3;

/// The highest speed that the machine keeps up with, as far as is known.
#[derive(Default)]
pub(super) struct Pace {
    limit: Option<u32>,
    lowered: u32,
}

impl Pace {
    /// The speed for a run that should have this one.
    pub(super) fn limit(&self, wanted: u32) -> u32 {
        self.limit.map_or(wanted, |limit| limit.min(wanted))
    }

    /// Learns from a run that has begun with this speed.
    pub(super) fn observe(&mut self, begun: u32, was_lowered: bool, events: &Events) {
        self.lowered = if was_lowered { self.lowered + 1 } else { 0 };
        let lower = crate::run::speed::lowered(begun);
        if self.lowered >= LOWERED_IN_A_ROW && lower < self.limit(begun) {
            events.send(Event::CampaignSlowed { from: begun, to: lower });
            *self = Pace { limit: Some(lower), lowered: 0 };
        }
    }
}

/// Whether a run that has begun with this speed has ended with a lower one.
pub(super) fn was_lowered(begun: u32, run: &Path) -> bool {
    begun > 1 && ordeal_planner::read_plan(&RunDir::open(run).plan()).is_ok_and(|plan| plan.speed() < begun)
}
