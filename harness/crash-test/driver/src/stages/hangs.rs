//! The starts that have taken too long among others. Repeating one alone stops all else, so they wait for their turn.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use ordeal_crash_test_decisions::{MachineSharing, StateId};
use ordeal_engine::pool::clock::Clock;

use super::attempt::{Purpose, StateAttempt};

/// While other states are left, the repetitions get at most one of this many parts of the time.
const TIME_PARTS: u32 = 4;

pub(super) struct SuspectedHangs {
    clock: Clock,
    began: Instant,
    waiting: VecDeque<StateAttempt>,
    /// When the repetition in progress was taken.
    taken_at: Option<Instant>,
    /// The time that the repetitions have taken.
    spent: Duration,
    has_hung_alone: bool,
}

impl SuspectedHangs {
    pub(super) fn new(clock: Clock) -> Self {
        SuspectedHangs {
            began: clock.now(),
            clock,
            waiting: VecDeque::new(),
            taken_at: None,
            spent: Duration::ZERO,
            has_hung_alone: false,
        }
    }

    /// Queues a slow attempt for its repetition. One that a cause waits for goes first.
    pub(super) fn add(&mut self, attempt: StateAttempt) {
        let attempt = StateAttempt { sharing: MachineSharing::Alone, ..attempt };
        if matches!(attempt.purpose, Purpose::Explore { .. }) {
            self.waiting.push_back(attempt);
        } else {
            self.waiting.push_front(attempt);
        }
    }

    /// How many have no result, including one whose repetition has not ended.
    pub(super) fn count(&self) -> usize {
        self.waiting.len() + usize::from(self.taken_at.is_some())
    }

    /// Whether one is waiting, and their share of the time has room for a start of this length.
    pub(super) fn is_due(&self, timeout: Duration) -> bool {
        let has_room = (self.spent + timeout) * TIME_PARTS <= self.clock.since(self.began);
        has_room && !self.waiting.is_empty()
    }

    pub(super) fn has_repeated_any(&self) -> bool {
        !self.spent.is_zero()
    }

    pub(super) fn has_hung_alone(&self) -> bool {
        self.has_hung_alone
    }

    /// Takes the next one for its repetition.
    pub(super) fn take(&mut self) -> Option<StateAttempt> {
        self.take_at(0)
    }

    /// Takes the one with this state, if it is waiting.
    pub(super) fn take_state(&mut self, state: StateId) -> Option<StateAttempt> {
        self.take_at(self.waiting.iter().position(|attempt| attempt.state.id == state)?)
    }

    fn take_at(&mut self, index: usize) -> Option<StateAttempt> {
        let attempt = self.waiting.remove(index)?;
        self.taken_at = Some(self.clock.now());
        Some(attempt)
    }

    /// Takes the end of any start that has run alone.
    pub(super) fn ended_alone(&mut self, has_hung: bool) {
        if let Some(taken_at) = self.taken_at.take() {
            self.spent += self.clock.since(taken_at);
        }
        self.has_hung_alone |= has_hung;
    }
}
