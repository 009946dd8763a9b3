//! Crash states and failing calls take turns, so that neither keeps the other from the budget.

use std::time::{Duration, Instant};

use crate::budget::Budget;
use crate::stage::Directive;

/// How long after the end of the budget failures are still traced and confirmed.
const OVERTIME: Duration = Duration::from_secs(60);
const SAVE_INTERVAL: Duration = Duration::from_secs(2);
const TURN_MIN: Duration = Duration::from_secs(2);

pub(super) struct Turn {
    /// When trials are cut off, even if a failure is still being traced.
    pub(super) deadline: Option<Instant>,
    /// When the other's turn begins; `None` if that has nothing left.
    end: Option<Instant>,
    saved_at: Instant,
}

impl Turn {
    pub(super) fn new(deadline: Option<Instant>) -> Self {
        Turn { deadline, end: None, saved_at: Instant::now() }
    }

    /// Turns grow, because each waits for its last trial.
    pub(super) fn begin(&mut self, budget: &Budget, is_last: bool) {
        self.end = (!is_last).then(|| Instant::now() + (budget.used().min(budget.left()) / 2).max(TURN_MIN));
    }

    pub(super) fn is_over(&self) -> bool {
        self.end.is_some_and(|end| Instant::now() >= end)
    }

    pub(super) fn is_cut_off(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// What is cut off stays in the recording, and is tried when the search continues.
    pub(super) fn directive(&self) -> Directive {
        if self.is_cut_off() { Directive::Cancel } else { Directive::Continue }
    }

    /// It is true once in each interval.
    pub(super) fn is_save_due(&mut self) -> bool {
        let is_due = self.saved_at.elapsed() >= SAVE_INTERVAL;
        if is_due {
            self.saved_at = Instant::now();
        }
        is_due
    }
}

pub(super) fn has_overtime(budget: &Budget) -> bool {
    !budget.left_with(OVERTIME).is_zero()
}
