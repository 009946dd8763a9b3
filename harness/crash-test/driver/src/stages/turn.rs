//! Tells when a trial may start. Crash states and failing calls take turns, so that neither keeps the other from the
//! budget, and some trials need the machine to themselves.

use std::time::{Duration, Instant};

use ordeal_crash_test_decisions::MachineSharing;
use ordeal_engine::campaign::budget::Budget;
use ordeal_engine::pool::clock::Clock;
use ordeal_engine::pool::stage::Directive;

const TURN_MIN: Duration = Duration::from_secs(2);

pub(super) struct Turn {
    clock: Clock,
    /// When trials are cut off, even if a failure is still being traced.
    deadline: Option<Instant>,
    /// When the other kind of trial has its turn; `None` if that has nothing left.
    end: Option<Instant>,
    running: RunningTrials,
}

#[derive(Clone, Copy, PartialEq)]
enum RunningTrials {
    /// This many share the machine.
    Together(usize),
    OneAlone,
}

impl Turn {
    pub(super) fn new(clock: Clock, deadline: Option<Instant>) -> Self {
        Turn { clock, deadline, end: None, running: RunningTrials::Together(0) }
    }

    /// Begins a turn. Turns grow with the time used, because each must wait for its last trial.
    pub(super) fn begin(&mut self, budget: &Budget) {
        let length = budget.used().min(budget.left()) / 2;
        self.end = Some(self.clock.now() + length.max(TURN_MIN));
    }

    /// Begins a turn without an end.
    pub(super) fn begin_last(&mut self) {
        self.end = None;
    }

    pub(super) fn is_over(&self) -> bool {
        self.end.is_some_and(|end| self.clock.now() >= end)
    }

    pub(super) fn is_cut_off(&self) -> bool {
        self.deadline.is_some_and(|deadline| self.clock.now() >= deadline)
    }

    /// What is cut off stays in the recording, and is tried when the search continues.
    pub(super) fn directive(&self) -> Directive {
        if self.is_cut_off() { Directive::Cancel } else { Directive::Continue }
    }

    /// Whether all trials have ended. One that was cancelled never does.
    pub(super) fn is_idle(&self) -> bool {
        self.running == RunningTrials::Together(0)
    }

    /// Whether the trials in progress let such a trial start.
    pub(super) fn admits(&self, sharing: MachineSharing) -> bool {
        match sharing {
            MachineSharing::Alone => self.is_idle(),
            MachineSharing::AmongOthers => self.running != RunningTrials::OneAlone,
        }
    }

    pub(super) fn trial_began(&mut self, sharing: MachineSharing) {
        self.running = match (sharing, self.running) {
            (MachineSharing::AmongOthers, RunningTrials::Together(count)) => {
                RunningTrials::Together(count + 1)
            }
            _ => RunningTrials::OneAlone,
        };
    }

    pub(super) fn trial_ended(&mut self) {
        self.running = match self.running {
            RunningTrials::Together(count) => RunningTrials::Together(count - 1),
            RunningTrials::OneAlone => RunningTrials::Together(0),
        };
    }
}
