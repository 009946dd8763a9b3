//! The rule of all waits for a system: a time limit that Ordeal chose convicts nobody who is making progress.
//!
//! A wait goes on while there is progress, up to a bound. If it ends there, the result is undecided. Only a promise makes
//! slowness a violation.

use std::time::Duration;

/// The limit of one wait. All times count from its beginning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeLimit {
    timeout: Duration,
    kind: Kind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Chosen,
    Promised,
    FirstStart,
}

/// With progress, a first start may take this long.
const FIRST_START_MAX: Duration = Duration::from_secs(300);

impl TimeLimit {
    /// With progress, a wait takes at most this many times its timeout.
    pub const BOUND_FACTOR: u32 = 3;

    /// A limit that Ordeal chose, or that a flag such as `--ready-timeout` has changed.
    pub fn chosen(timeout: Duration) -> Self {
        TimeLimit { timeout, kind: Kind::Chosen }
    }

    /// A limit that progress does not extend.
    pub fn promised(timeout: Duration) -> Self {
        TimeLimit { timeout, kind: Kind::Promised }
    }

    /// The limit of a first start, if the user has set none. A program may load its code for minutes without a word.
    pub fn of_first_start(timeout: Duration) -> Self {
        TimeLimit { timeout, kind: Kind::FirstStart }
    }

    /// Whether a program makes progress just by being busy.
    pub fn counts_work(self) -> bool {
        self.kind == Kind::FirstStart
    }

    /// How long the wait lasts without progress.
    pub fn timeout(self) -> Duration {
        self.timeout
    }

    /// Whether exceeding it is a violation in spite of progress.
    pub fn is_promised(self) -> bool {
        self.kind == Kind::Promised
    }

    /// For how long a sign of progress counts.
    pub fn window(self) -> Duration {
        self.timeout / 2
    }

    /// The longest that the wait takes.
    pub fn bound(self) -> Duration {
        let usual = self.timeout.saturating_mul(Self::BOUND_FACTOR);
        match self.kind {
            Kind::Promised => self.timeout,
            Kind::Chosen => usual,
            Kind::FirstStart => usual.max(FIRST_START_MAX),
        }
    }

    /// When the wait ends, unless there is further progress.
    pub fn end(self, last_progress: Option<Duration>) -> Duration {
        match last_progress {
            Some(at) => (at + self.window()).clamp(self.timeout, self.bound()),
            None => self.timeout,
        }
    }

    /// Whether the wait ends while there is still progress.
    pub fn cuts_off(self, last_progress: Option<Duration>) -> bool {
        last_progress.is_some_and(|at| at + self.window() > self.bound())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_extends_a_chosen_limit_up_to_its_bound() {
        let limit = TimeLimit::chosen(Duration::from_secs(60));
        for (progress_s, end_s, is_cut_off) in
            [(None, 60, false), (Some(10), 60, false), (Some(50), 80, false), (Some(170), 180, true)]
        {
            let progress = progress_s.map(Duration::from_secs);
            assert_eq!((limit.end(progress).as_secs(), limit.cuts_off(progress)), (end_s, is_cut_off));
        }
    }

    #[test]
    fn progress_extends_a_first_start_to_five_minutes() {
        let limit = TimeLimit::of_first_start(Duration::from_secs(60));
        let ends = [None, Some(200), Some(290)].map(|s| limit.end(s.map(Duration::from_secs)).as_secs());
        assert_eq!(ends, [60, 230, 300]);
    }

    #[test]
    fn progress_does_not_extend_a_promise() {
        let minute = Duration::from_secs(60);
        assert_eq!(TimeLimit::promised(minute).end(Some(minute)), minute);
    }
}
