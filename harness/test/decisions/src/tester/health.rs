//! What is known about whether the stack works, which decides when that must be checked.
//!
//! A repetition without faults after each trial would halve the number of trials. So the check is put off while nothing
//! unexpected happens, and the trials since the last pass are remembered as the suspects of a later failure.

use crate::evidence::repetition::RepetitionResult;

/// Check that the stack recovers after at most this many faulted repetitions.
const UNCHECKED_MAX: usize = 4;

/// The state in which the last repetition has left the stack.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Condition {
    /// The suite has passed, or the stack is fresh.
    #[default]
    Clean,
    /// The suite has failed, so the stack may be broken, or a test may have left something behind.
    Dirty,
}

/// How the stack has come through the faults so far. A fresh stack does not change that.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Resilience {
    /// The suite has always passed again after the healing.
    #[default]
    Robust,
    /// A failure has outlasted its faults, so no check is put off any more.
    Fragile,
}

#[derive(Default)]
pub(super) struct StackHealth {
    condition: Condition,
    resilience: Resilience,
    /// The faulted repetitions since the suite last passed, that one included.
    unchecked: Vec<RepetitionResult>,
}

impl StackHealth {
    pub(super) fn condition(&self) -> Condition {
        self.condition
    }

    pub(super) fn resilience(&self) -> Resilience {
        self.resilience
    }

    pub(super) fn note_repetition(&mut self, result: &RepetitionResult) {
        self.condition = if result.has_passed() { Condition::Clean } else { Condition::Dirty };
    }

    pub(super) fn note_fresh_stack(&mut self) {
        self.condition = Condition::Clean;
    }

    /// Notes that the suite has kept failing after the healing.
    pub(super) fn note_lasting_failure(&mut self) {
        self.resilience = Resilience::Fragile;
    }

    /// Whether the next trial may follow an expected failure without a check in between.
    pub(super) fn may_put_off_check(&self) -> bool {
        self.resilience == Resilience::Robust && self.unchecked.len() < UNCHECKED_MAX
    }

    /// Remembers a trial after which the stack has yet to show that it works.
    pub(super) fn check_later(&mut self, trial: &RepetitionResult) {
        if trial.injected().is_empty() {
            return;
        }
        // A pass clears the earlier faults, but its own may have come after the last request.
        if trial.has_passed() {
            self.unchecked.clear();
        }
        self.unchecked.push(trial.clone());
    }

    pub(super) fn last_unchecked(&self) -> Option<&RepetitionResult> {
        self.unchecked.last()
    }

    /// Hands the unchecked trials, the oldest first, to an examination.
    pub(super) fn take_unchecked(&mut self) -> Vec<RepetitionResult> {
        std::mem::take(&mut self.unchecked)
    }

    /// Forgets the unchecked trials, so that no later failure is blamed on them.
    pub(super) fn forget_unchecked(&mut self) {
        self.unchecked.clear();
    }
}
