//! Crash states and failing calls take turns, so that neither keeps the other from the budget.

use std::time::{Duration, Instant};

use ordeal_engine::campaign::budget::Budget;
use ordeal_engine::error::Result;
use ordeal_engine::pool::stage::Directive;

/// How long after the end of the budget failures are still traced and confirmed.
const OVERTIME: Duration = Duration::from_secs(60);
const SAVE_INTERVAL: Duration = Duration::from_secs(2);
/// Saving looks at all files of the programs, which can be thousands. It gets one of so many parts of the time.
const TIME_PER_SAVING: u32 = 20;
const TURN_MIN: Duration = Duration::from_secs(2);

pub(crate) struct Turn {
    /// When trials are cut off, even if a failure is still being traced.
    pub(crate) deadline: Option<Instant>,
    /// When the other's turn begins; `None` if that has nothing left.
    end: Option<Instant>,
    save_at: Instant,
    running: usize,
    runs_alone: bool,
}

impl Turn {
    pub(crate) fn new(deadline: Option<Instant>) -> Self {
        Turn { deadline, end: None, save_at: Instant::now() + SAVE_INTERVAL, running: 0, runs_alone: false }
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.running == 0
    }

    /// Whether a trial can start now, which may have to run alone.
    pub(crate) fn admits(&self, is_alone: bool) -> bool {
        self.is_idle() || !(self.runs_alone || is_alone)
    }

    pub(crate) fn trial_began(&mut self, is_alone: bool) {
        self.running += 1;
        self.runs_alone = is_alone;
    }

    pub(crate) fn trial_ended(&mut self) {
        self.running -= 1;
        self.runs_alone = false;
    }

    /// Turns grow, because each waits for its last trial.
    pub(crate) fn begin(&mut self, budget: &Budget, is_last: bool) {
        self.end = (!is_last).then(|| Instant::now() + (budget.used().min(budget.left()) / 2).max(TURN_MIN));
    }

    pub(crate) fn is_over(&self) -> bool {
        self.end.is_some_and(|end| Instant::now() >= end)
    }

    pub(crate) fn is_cut_off(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// What is cut off stays in the recording, and is tried when the search continues.
    pub(crate) fn directive(&self) -> Directive {
        if self.is_cut_off() { Directive::Cancel } else { Directive::Continue }
    }

    pub(crate) fn save_if_due(&mut self, save: impl FnOnce() -> Result<()>) -> Result<()> {
        let began = Instant::now();
        if began >= self.save_at {
            save()?;
            self.save_at = began + SAVE_INTERVAL.max(began.elapsed() * TIME_PER_SAVING);
        }
        Ok(())
    }
}

pub(crate) fn has_overtime(budget: &Budget) -> bool {
    !budget.left_with(OVERTIME).is_zero()
}
