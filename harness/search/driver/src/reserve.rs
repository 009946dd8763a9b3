//! How the budget of a search is divided, and when its last runs must make way for the later stages.

use std::time::Duration;

use ordeal_engine::campaign::budget::Budget;

/// The last runs and the crash test may exceed the budget by this share of it.
const OVERTIME_SHARE: f64 = 0.08;
/// If there are violations, this share of the budget is for shrinking them.
const SHRINKING_SHARE: f64 = 0.25;
/// The least time in which a violation can be shrunk.
pub(crate) const SHRINK_TIME_MIN: Duration = Duration::from_secs(120);
/// The most time that one violation gets for shrinking.
pub(crate) const SHRINK_TIME_MAX: Duration = Duration::from_secs(600);

/// By how much the last runs and the crash test may exceed the budget.
pub(crate) fn overtime(budget: &Budget) -> Duration {
    budget.total.mul_f64(OVERTIME_SHARE)
}

/// The time that is kept for shrinking so many violations. A short search keeps none.
pub(crate) fn time_for_shrinking(budget: &Budget, violations: usize) -> Duration {
    let share = budget.total.mul_f64(SHRINKING_SHARE);
    if share < SHRINK_TIME_MIN {
        return Duration::ZERO;
    }
    share.min(SHRINK_TIME_MAX * violations as u32)
}

/// The parts of the budget in which no run is started.
pub(crate) struct Reserve {
    /// All from the next turn of the crash test on. Later runs get their part of it back.
    pub(crate) for_crashes: Duration,
    pub(crate) for_shrinking: Duration,
}

impl Reserve {
    pub(crate) fn total(&self) -> Duration {
        self.for_crashes + self.for_shrinking
    }

    /// Whether the time for runs is over. They may use some of the time for shrinking, unless the crash test has its turn:
    /// that leaves all the time for shrinking, so late runs would be at its expense.
    pub(crate) fn are_runs_overdue(&self, budget: &Budget) -> bool {
        if self.for_crashes.is_zero() { budget.left().is_zero() } else { budget.left() <= self.total() }
    }

    /// Whether only the least time for shrinking is left.
    pub(crate) fn is_shrinking_due(&self, budget: &Budget) -> bool {
        !self.for_shrinking.is_zero() && budget.left() <= SHRINK_TIME_MIN
    }
}

#[cfg(test)]
mod tests {
    use ordeal_engine::pool::clock::Clock;

    use super::*;

    fn minutes(count: u64) -> Duration {
        Duration::from_secs(60 * count)
    }

    #[test]
    fn runs_go_on_until_their_time_is_needed() {
        // Of 100 minutes, so many are for the crash test and for shrinking, and after so many the loads end.
        for (crashes, shrinking, cut_off) in [(0, 0, 100), (0, 20, 98), (15, 0, 85), (15, 20, 65)] {
            let reserve = Reserve { for_crashes: minutes(crashes), for_shrinking: minutes(shrinking) };
            let first = (0..200).find(|&used| {
                let budget = Budget::start(Clock::simulated(), minutes(100), minutes(used));
                reserve.are_runs_overdue(&budget) || reserve.is_shrinking_due(&budget)
            });
            assert_eq!(first, Some(cut_off), "{crashes} for crashes, {shrinking} for shrinking");
        }
    }
}
