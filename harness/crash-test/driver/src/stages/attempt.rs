//! A state that is to be tried, and what for.

use std::time::Duration;

use ordeal_campaign::Share;
use ordeal_crash_test_decisions::{Cause, State, StateId};

use crate::stages::timeouts::Timeouts;

/// The controls tell the usual time of a start, so their limit cannot depend on it.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) struct Attempt {
    pub(crate) state: State,
    pub(crate) purpose: Purpose,
    pub(crate) is_alone: bool,
    /// Whether a short wait for missing data has left it open.
    pub(crate) was_cut_short: bool,
}

pub(crate) enum Purpose {
    Control,
    Explore {
        records_recovery: bool,
    },
    /// A step towards a cause.
    Trace,
    Confirm(Confirmation),
}

pub(crate) struct Confirmation {
    pub(crate) cause: Box<Cause>,
    /// The state that was reduced to it.
    pub(crate) explains: StateId,
    /// How its repetitions so far have ended.
    pub(crate) repetitions: Share,
}

impl Attempt {
    pub(crate) fn new(state: State, purpose: Purpose, is_alone: bool) -> Self {
        Attempt { state, purpose, is_alone, was_cut_short: false }
    }

    /// How long its start may take, alone or among others.
    pub(crate) fn timeout(&self, timeouts: &Timeouts, is_alone: bool) -> Duration {
        if matches!(self.purpose, Purpose::Control) { CONTROL_TIMEOUT } else { timeouts.of_start(is_alone) }
    }

    /// What confirms something gets the whole wait for missing data.
    pub(crate) fn may_be_cut_short(&self) -> bool {
        matches!(self.purpose, Purpose::Explore { .. } | Purpose::Trace)
            && !self.is_alone
            && !self.was_cut_short
    }

    /// Recording makes a start slower than usual, so one that is alone is not recorded.
    pub(crate) fn records_recovery(&self) -> bool {
        !self.is_alone && matches!(self.purpose, Purpose::Explore { records_recovery: true })
    }
}
