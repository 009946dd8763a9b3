//! When the last runs of a search must make way for what follows them.

use std::time::Duration;

use ordeal_engine::campaign::budget::Budget;

use super::follow_up::SHRINK_TIME_MIN;

/// By how much the last runs and the crash test may exceed the budget.
pub(super) fn overtime(budget: &Budget) -> Duration {
    budget.total.mul_f64(0.08)
}

/// The parts of the budget in which no run is started.
pub(super) struct Reserve {
    pub(super) for_crashes: Duration,
    pub(super) for_shrinking: Duration,
}

impl Reserve {
    /// A crash test leaves all the time for shrinking, so late runs would be at its expense.
    pub(super) fn are_runs_overdue(&self, budget: &Budget) -> bool {
        let kept =
            if self.for_crashes.is_zero() { Duration::ZERO } else { self.for_crashes + self.for_shrinking };
        budget.left() <= kept
    }

    pub(super) fn is_shrinking_due(&self, budget: &Budget) -> bool {
        !self.for_shrinking.is_zero() && budget.left() <= SHRINK_TIME_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minutes(count: u64) -> Duration {
        Duration::from_secs(60 * count)
    }

    #[test]
    fn runs_go_on_until_their_time_is_needed() {
        // Minutes of 100: for the crash test, for shrinking, and at which loads end.
        for (crashes, shrinking, cut_off) in [(0, 0, 100), (0, 20, 98), (15, 0, 85), (15, 20, 65)] {
            let reserve = Reserve { for_crashes: minutes(crashes), for_shrinking: minutes(shrinking) };
            let first = (0..200).find(|&used| {
                let budget = Budget::start(
                    ordeal_engine::pool::clock::Clock::simulated(),
                    minutes(100),
                    minutes(used),
                );
                reserve.are_runs_overdue(&budget) || reserve.is_shrinking_due(&budget)
            });
            assert_eq!(first, Some(cut_off), "{crashes} for crashes, {shrinking} for shrinking");
        }
    }
}
