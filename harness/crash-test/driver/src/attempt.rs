//! A state that is to be tried, and what for.

use std::time::Duration;

use ordeal_campaign::Share;
use ordeal_crash_test_decisions::{Cause, State, StateId};

use super::timeouts::Timeouts;

/// The controls tell the usual time of a start, so their limit cannot depend on it.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(120);

pub(super) struct Attempt {
    pub(super) state: State,
    pub(super) purpose: Purpose,
    pub(super) is_alone: bool,
    /// Whether a short wait for missing data has left it open.
    pub(super) was_cut_short: bool,
}

pub(super) enum Purpose {
    Control,
    Explore {
        records_recovery: bool,
    },
    /// A step towards a cause.
    Trace,
    Confirm(Confirmation),
}

pub(super) struct Confirmation {
    pub(super) cause: Box<Cause>,
    /// The state that was reduced to it.
    pub(super) explains: StateId,
    /// How its repetitions so far have ended.
    pub(super) repetitions: Share,
}

impl Attempt {
    pub(super) fn new(state: State, purpose: Purpose, is_alone: bool) -> Self {
        Attempt { state, purpose, is_alone, was_cut_short: false }
    }

    /// How long its start may take, alone or among others.
    pub(super) fn timeout(&self, timeouts: &Timeouts, is_alone: bool) -> Duration {
        if matches!(self.purpose, Purpose::Control) { CONTROL_TIMEOUT } else { timeouts.of_start(is_alone) }
    }

    /// What confirms something gets the whole wait for missing data.
    pub(super) fn may_be_cut_short(&self) -> bool {
        matches!(self.purpose, Purpose::Explore { .. } | Purpose::Trace)
            && !self.is_alone
            && !self.was_cut_short
    }

    /// Recording makes a start slower than usual, so one that is alone is not recorded.
    pub(super) fn records_recovery(&self) -> bool {
        !self.is_alone && matches!(self.purpose, Purpose::Explore { records_recovery: true })
    }
}
