//! When the crash test has its turns in a search. The budget is divided into rounds, and each ends with a turn.
//!
//! A turn needs the machine to itself, because only then does a slow start prove a hang. So the runs must end before
//! each, and a search has few long turns. Neither may starve the other: a run can wait minutes for a stuck node, and a
//! turn can take minutes to confirm a hang.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A search with a smaller budget has no crash test. One with n² times this budget has n rounds.
const ROUND_MIN: Duration = Duration::from_secs(60);
/// A turn is one of so many parts of its round.
const ROUND_PARTS: u32 = 4;

/// The turns that a search has had.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CrashTurns {
    /// For each recording, the time of the search from which the times of its crash test count.
    pub(crate) from_s: Vec<u64>,
    /// The time for which the last turn was scheduled.
    pub(crate) scheduled_s: u64,
    /// Whether that turn has begun, and has not ended.
    pub(crate) is_open: bool,
}

fn rounds(budget: Duration) -> u32 {
    let rounds = (budget.as_secs() / ROUND_MIN.as_secs()).isqrt();
    u32::try_from(rounds).unwrap_or(u32::MAX)
}

/// The length of each turn of a search with this budget.
pub(crate) fn turn_time(budget: Duration) -> Duration {
    // A turn that was interrupted goes on with any budget.
    let budget = budget.max(ROUND_MIN);
    budget / rounds(budget) / ROUND_PARTS
}

/// For how long a turn tries new states, and when its trials are cut off, if so much of the search is left.
pub(crate) fn time_and_limit(budget: Duration, left: Duration, has_failed: bool) -> (Duration, Duration) {
    // The runs may have taken longer than planned, and tracing a failure needs time too.
    let time = turn_time(budget).min(left / 4 * 3);
    // Each recording may show the same cause again, and tracing that must not take the time of the runs.
    (time, if has_failed { time / 3 * 4 } else { left })
}

/// The times at which the turns are scheduled.
fn starts(budget: Duration) -> impl Iterator<Item = Duration> {
    let rounds = rounds(budget);
    (1..=rounds).map(move |number| budget / rounds * number - turn_time(budget))
}

/// The start of a later turn, once runs have kept the one that is due waiting for as long as it would have taken.
pub(crate) fn postponed(waiting_since: Duration, budget: Duration, used: Duration) -> Option<Duration> {
    if used < waiting_since + turn_time(budget) {
        return None;
    }
    starts(budget).find(|later| *later > used)
}

impl CrashTurns {
    pub(crate) fn is_empty(&self) -> bool {
        self.from_s.is_empty()
    }

    /// When the next turn is to begin. A turn is skipped if the time for the one after it has come too. A turn between
    /// two others is also skipped if the runs would have less time before it than a turn has.
    pub(crate) fn next(&self, budget: Duration, used: Duration) -> Option<Duration> {
        let round = budget.checked_div(rounds(budget))?;
        let last = starts(budget).last()?;
        let is_ahead =
            |start: &Duration| start.as_secs() > self.scheduled_s && used < start.saturating_add(round);
        let spares_the_runs =
            |start: &Duration| self.scheduled_s == 0 || *start == last || used + turn_time(budget) <= *start;
        starts(budget).filter(is_ahead).find(spares_the_runs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The beginnings of the turns that follow this time.
    fn starts_s(turns: &mut CrashTurns, budget_s: u64, used_s: u64) -> Vec<u64> {
        let mut starts = Vec::new();
        while let Some(start) = turns.next(Duration::from_secs(budget_s), Duration::from_secs(used_s)) {
            turns.scheduled_s = start.as_secs();
            starts.push(turns.scheduled_s);
        }
        starts
    }

    #[test]
    fn the_turns_are_spread_over_the_budget() {
        for (budget_s, used_s, expected) in [
            (59, 0, &[][..]),
            (60, 0, &[45]),
            (600, 0, &[150, 350, 550]),
            (600, 200, &[150, 350, 550]),
            (600, 400, &[350, 550]),
        ] {
            assert_eq!(
                starts_s(&mut CrashTurns::default(), budget_s, used_s),
                expected,
                "{budget_s}, {used_s}"
            );
        }
    }

    #[test]
    fn a_turn_that_has_overrun_is_followed_by_runs() {
        for (used_s, expected) in [(300, &[350, 550][..]), (430, &[550]), (560, &[550])] {
            let mut turns = CrashTurns { scheduled_s: 150, ..CrashTurns::default() };
            assert_eq!(starts_s(&mut turns, 600, used_s), expected, "{used_s}");
        }
    }

    #[test]
    fn a_turn_that_waits_too_long_is_postponed_unless_it_is_the_last() {
        let seconds = Duration::from_secs;
        for (start_s, used_s, expected_s) in [(150, 199, None), (150, 200, Some(350)), (550, 610, None)] {
            assert_eq!(postponed(seconds(start_s), seconds(600), seconds(used_s)), expected_s.map(seconds));
        }
    }

    #[test]
    fn only_the_first_failure_may_be_traced_in_the_time_of_the_runs() {
        for (left_s, has_failed, expected_s) in
            [(450, false, (50, 450)), (450, true, (50, 66)), (40, false, (30, 40)), (40, true, (30, 40))]
        {
            let (time, limit) =
                time_and_limit(Duration::from_secs(600), Duration::from_secs(left_s), has_failed);
            assert_eq!((time.as_secs(), limit.as_secs()), expected_s, "{left_s}, {has_failed}");
        }
    }

    #[test]
    fn a_larger_budget_brings_further_turns() {
        let mut turns = CrashTurns::default();
        starts_s(&mut turns, 600, 0);
        assert_eq!(starts_s(&mut turns, 600, 600), [0; 0]);
        assert_eq!(starts_s(&mut turns, 1_000, 600), [687, 937]);
    }
}
