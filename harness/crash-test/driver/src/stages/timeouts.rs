//! How long a trial may take to start, and to show data that it lacks.
//!
//! Only the whole wait proves that data is lost. But once a state has had it in vain, many others will, so these get a
//! short one. Such a trial counts if it passes, or ends like one that had the whole wait. Otherwise it is repeated.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::worker::system::CatchUp;

/// A hang takes so many times the usual time, and at least so many seconds: among other trials, and alone.
const SUSPECTED_HANG: u32 = 3;
const CONFIRMED_HANG: u32 = 10;
const USUAL_MIN: Duration = Duration::from_secs(1);
/// The short wait is at least this for a single node, and the usual time of a start for a cluster.
const SHORT_WAIT_MIN: Duration = Duration::from_millis(500);
/// It is also so many times the longest that has brought the data.
const SHORT_WAIT_FACTOR: u32 = 2;

#[derive(Default)]
pub(crate) struct Timeouts {
    /// The longest start that was alone and has passed.
    usual: Duration,
    longest_catch_up: Duration,
    /// How trials have ended after the whole wait in vain: each symptom, or `None` for a pass.
    after_whole_wait: BTreeSet<Option<String>>,
}

impl Timeouts {
    /// The time after which a start is taken for a hang.
    pub(crate) fn of_start(&self, is_alone: bool) -> Duration {
        self.usual.max(USUAL_MIN) * if is_alone { CONFIRMED_HANG } else { SUSPECTED_HANG }
    }

    /// `None` while every trial gets the whole wait.
    pub(crate) fn short_wait(&self, nodes: usize) -> Option<Duration> {
        let least = if nodes > 1 { self.usual.max(USUAL_MIN) } else { SHORT_WAIT_MIN };
        (!self.after_whole_wait.is_empty()).then(|| least.max(self.longest_catch_up * SHORT_WAIT_FACTOR))
    }

    pub(crate) fn starts_slowly(&self) -> bool {
        self.usual >= USUAL_MIN
    }

    pub(crate) fn passed_alone(&mut self, started_in: Duration) {
        self.usual = self.usual.max(started_in);
    }

    /// Takes the end of a trial, whose symptom is `None` if it has passed. Returns whether that counts.
    pub(crate) fn accepts(&mut self, catch_up: CatchUp, symptom: Option<&str>) -> bool {
        let symptom = symptom.map(str::to_owned);
        match catch_up {
            CatchUp::Took(time) => self.longest_catch_up = self.longest_catch_up.max(time),
            CatchUp::TimedOut => _ = self.after_whole_wait.insert(symptom),
            CatchUp::CutShort => return symptom.is_none() || self.after_whole_wait.contains(&symptom),
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_wait_shows_no_symptom_that_the_whole_one_has_not() {
        let mut timeouts = Timeouts::default();
        assert!(timeouts.accepts(CatchUp::Took(Duration::from_secs(2)), Some("crash")));
        assert_eq!(timeouts.short_wait(3), None);
        assert!(timeouts.accepts(CatchUp::TimedOut, Some("lost-element")));
        assert_eq!(timeouts.short_wait(3), Some(Duration::from_secs(4)));
        for (symptom, counts) in [(None, true), (Some("lost-element"), true), (Some("crash"), false)] {
            assert_eq!(timeouts.accepts(CatchUp::CutShort, symptom), counts, "{symptom:?}");
        }
    }
}
