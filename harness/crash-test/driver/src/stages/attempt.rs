//! A crash state that is to be tried, and what for.

use std::time::Duration;

use ordeal_crash_test_decisions::{
    Cause, CrashState, LoneStart, MachineSharing, StateConfirmation, StateId, Timeouts,
};
use ordeal_nemesis::disk::Files;

/// The controls measure the baseline of a start, so their timeout cannot depend on it.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(120);

pub(super) struct StateAttempt {
    pub(super) state: CrashState,
    pub(super) purpose: Purpose,
    pub(super) sharing: MachineSharing,
    /// Whether a short wait for missing data has left an earlier attempt open.
    pub(super) needs_whole_wait: bool,
}

pub(super) enum Purpose {
    /// The state is that before or after the whole load, which must pass.
    Control,
    /// The state is that after the whole load, and starts twice. If that fails, no torn write is to blame.
    SecondStart,
    /// The explorer has listed the state.
    Explore { records_recovery: bool },
    /// Only one node of the state is started.
    Lone(LoneStart),
    /// The state is a step towards the cause of a failure.
    Trace,
    /// The state is that of a new cause.
    Confirm(UnconfirmedCause),
}

pub(super) struct UnconfirmedCause {
    pub(super) cause: Box<Cause>,
    /// The failing state that was reduced to it.
    pub(super) explains: StateId,
    pub(super) confirmation: StateConfirmation,
}

impl StateAttempt {
    pub(super) fn new(state: CrashState, purpose: Purpose, sharing: MachineSharing) -> Self {
        StateAttempt { state, purpose, sharing, needs_whole_wait: false }
    }

    pub(super) fn is_alone(&self) -> bool {
        self.sharing == MachineSharing::Alone
    }

    /// The only node that it starts, unless it starts all.
    pub(super) fn lone_node(&self) -> Option<usize> {
        match self.purpose {
            Purpose::Lone(start) => Some(start.node),
            _ => None,
        }
    }

    /// The files of each disk. Writing them takes time, so a node that is not started gets none.
    pub(super) fn disks(&self) -> Vec<Files> {
        let is_started = |node| self.lone_node().is_none_or(|only| only == node);
        let disks = self.state.files.iter().enumerate();
        disks.map(|(node, files)| if is_started(node) { files.clone() } else { Files::default() }).collect()
    }

    /// Whether it tests a result, be it that of the load itself or that of an earlier trial.
    pub(super) fn is_control_or_confirmation(&self) -> bool {
        matches!(self.purpose, Purpose::Control | Purpose::Confirm(_))
    }

    /// How long its start may take on a machine that is shared like this.
    pub(super) fn timeout(&self, timeouts: &Timeouts, sharing: MachineSharing) -> Duration {
        if matches!(self.purpose, Purpose::Control) { CONTROL_TIMEOUT } else { timeouts.of_start(sharing) }
    }

    /// Whether a short wait for missing data will do. Whatever confirms something gets the whole wait.
    pub(super) fn may_wait_shortly(&self) -> bool {
        let is_decisive = self.is_control_or_confirmation() || self.is_alone();
        !is_decisive && !self.needs_whole_wait
    }

    /// Recording slows a start down, so one that runs alone to show its real time is not recorded.
    pub(super) fn records_recovery(&self) -> bool {
        matches!(self.purpose, Purpose::Explore { records_recovery: true }) && !self.is_alone()
    }
}
