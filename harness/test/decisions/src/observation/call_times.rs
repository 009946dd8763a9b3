//! Finds the polls that are too rare to repeat while the idle stack is watched, such as a heartbeat every 3 s.
//!
//! A *heartbeat* keeps one period through both repetitions without faults, and goes on when the suite has ended. Tests
//! may cause calls at a steady pace too, so only a beat of the idle stack proves it, and the watch waits for that.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Range, RangeInclusive};

use super::service_call::{Origin, ServiceCall};

/// How much a beat may be early or late. Calls that are closer together belong to one beat.
const JITTER_MS: u64 = 250;
/// Anything faster is plainly a poll, and anything slower is not worth the wait.
const PERIODS_MS: RangeInclusive<u64> = 1_000..=10_000 + JITTER_MS;
/// Any two calls have a period, so a third must keep it.
const BEATS_MIN: usize = 3;

/// When the services have made their calls, on one clock for all repetitions.
#[derive(Clone, Debug, Default)]
pub struct CallTimes {
    /// The times in which calls were recorded. In the last of them, the stack was idle.
    watches_ms: Vec<Range<u64>>,
    beats_ms: BTreeMap<Origin, Vec<u64>>,
    /// The calls that were made at least once while no request waited for them.
    in_background: BTreeSet<Origin>,
}

/// Calls that have kept a period so far.
struct Rhythm<'a> {
    origin: &'a Origin,
    /// Whether the idle stack has kept it too.
    is_proven: bool,
    /// When its next beat is due, after all that was watched.
    due_ms: u64,
}

impl CallTimes {
    /// Adds a repetition without faults, or, after those, the watch of the idle stack.
    pub fn add(&mut self, began_ns: u64, took_ms: u64, calls: &[ServiceCall]) {
        let began_ms = began_ns / 1_000_000;
        self.watches_ms.push(began_ms..began_ms + took_ms);
        for call in calls {
            let at_ms = began_ms + call.began_ms;
            let beats = self.beats_ms.entry(call.origin()).or_default();
            if beats.last().is_none_or(|last_ms| at_ms > last_ms + JITTER_MS) {
                beats.push(at_ms);
            }
            if !call.is_awaited {
                self.in_background.insert(call.origin());
            }
        }
    }

    /// How much longer the idle stack must be watched to tell which calls are heartbeats.
    pub fn further_watch_ms(&self) -> u64 {
        let end_ms = self.watches_ms.last().map_or(0, |idle| idle.end);
        let unproven = self.rhythms().filter(|rhythm| !rhythm.is_proven);
        unproven.map(|rhythm| (rhythm.due_ms + JITTER_MS).saturating_sub(end_ms)).max().unwrap_or(0)
    }

    pub(crate) fn heartbeats(&self) -> BTreeSet<&Origin> {
        self.rhythms().filter(|rhythm| rhythm.is_proven).map(|rhythm| rhythm.origin).collect()
    }

    fn rhythms(&self) -> impl Iterator<Item = Rhythm<'_>> {
        self.in_background.iter().filter_map(|origin| self.rhythm(origin))
    }

    fn rhythm<'a>(&self, origin: &'a Origin) -> Option<Rhythm<'a>> {
        let beats = self.beats_ms.get(origin)?;
        let period_ms = beats.windows(2).map(|pair| pair[1] - pair[0]).min()?;
        if !PERIODS_MS.contains(&period_ms) {
            return None;
        }
        let idle = self.watches_ms.last()?;
        let last_ms = *beats.last()?;
        let start_ms = self.watches_ms.first()?.start;

        // A beat may fall between two repetitions, but none may be missing within one.
        let earlier = (1..).map_while(|count| beats[0].checked_sub(count * period_ms));
        let mut unseen = Vec::from_iter(earlier.take_while(|ms| *ms > start_ms));
        for pair in beats.windows(2) {
            let gap_ms = pair[1] - pair[0];
            let periods = (gap_ms + period_ms / 2) / period_ms;
            if gap_ms.abs_diff(periods * period_ms) > JITTER_MS {
                return None;
            }
            unseen.extend((1..periods).map(|count| pair[0] + count * period_ms));
        }
        let mut due_ms = last_ms + period_ms;
        while due_ms + JITTER_MS < idle.end {
            unseen.push(due_ms);
            due_ms += period_ms;
        }
        if unseen.into_iter().any(|ms| self.was_watched(ms)) {
            return None;
        }
        // The job of the last test may come just after the suite.
        let has_idle_beat = last_ms > idle.start + 2 * JITTER_MS;
        Some(Rhythm { origin, is_proven: has_idle_beat && beats.len() >= BEATS_MIN, due_ms })
    }

    /// Whether a beat that was due at this time would certainly have been recorded.
    fn was_watched(&self, ms: u64) -> bool {
        self.watches_ms.iter().any(|watch| watch.start + JITTER_MS < ms && ms + JITTER_MS < watch.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::baseline::polls::IDLE_MS;
    use crate::baseline::recording::Recording;
    use crate::baseline::trace::{Trace, WriteBalance};
    use crate::observation::services::Services;
    use crate::testing::ran;

    const BEAT: &str = "worker>db SET alive";
    /// The time between two repetitions.
    const PAUSE_MS: u64 = 100;

    /// Watches as the driver does a stack that makes the call at these times. Also returns the further time that takes.
    fn watched(suite_ms: u64, calls_ms: &[u64]) -> (CallTimes, u64) {
        let beat = ran(BEAT).calls.remove(0);
        let with_idle = |idle_ms: u64| {
            let mut times = CallTimes::default();
            for (index, took_ms) in (0..).zip([suite_ms, suite_ms, idle_ms]) {
                let began_ms = index * (suite_ms + PAUSE_MS);
                let seen = calls_ms.iter().filter(|ms| (began_ms..began_ms + took_ms).contains(ms));
                let calls = seen.map(|ms| ServiceCall { began_ms: ms - began_ms, ..beat.clone() });
                times.add(began_ms * 1_000_000, took_ms, &Vec::from_iter(calls));
            }
            times
        };
        let further_ms = with_idle(IDLE_MS).further_watch_ms();
        (with_idle(IDLE_MS + further_ms), further_ms)
    }

    fn steady(first_ms: u64, period_ms: u64) -> Vec<u64> {
        (0..100).map(|count| first_ms + count * period_ms + count % 3 * 20).collect()
    }

    #[test]
    fn a_heartbeat_is_found_whenever_it_begins() {
        for (suite_ms, period_ms) in
            [(2_000, 2_000), (3_000, 3_000), (8_000, 3_000), (7_000, 5_000), (30_000, 10_000)]
        {
            for first_ms in (0..period_ms).step_by(70) {
                let (times, further_ms) = watched(suite_ms, &steady(first_ms, period_ms));
                assert_eq!(times.heartbeats().len(), 1, "{suite_ms} {period_ms} {first_ms}");
                // Where beats fall between the repetitions, the period seems to be a multiple of itself at first.
                assert!(further_ms <= PERIODS_MS.end() + JITTER_MS, "{further_ms}");
            }
        }
    }

    #[test]
    fn the_jobs_of_a_suite_are_no_heartbeat_however_steady_or_late() {
        for (tests, test_ms) in [(1, 1_200), (1, 5_000), (3, 2_000), (4, 4_000)] {
            let suite_ms = tests * test_ms;
            for delay_ms in (0..12_000).step_by(70) {
                let job_ms = |test: u64| test * test_ms + test / tests * PAUSE_MS + delay_ms;
                let (times, _) = watched(suite_ms, &Vec::from_iter((0..2 * tests).map(job_ms)));
                assert!(times.heartbeats().is_empty(), "{tests} {test_ms} {delay_ms}");
            }
        }
    }

    #[test]
    fn calls_without_a_rhythm_cost_no_time() {
        assert_eq!(watched(8_000, &[1_000, 3_000, 9_100, 11_100]).1, 0);
    }

    #[test]
    fn a_heartbeat_gets_no_faults_and_is_no_missing_write() {
        let suite = format!("POST /pay 200; api>db SET a; {BEAT}; GET /sum 200");
        let doubled = ran("POST /pay 200; api>db SET a lost; api>db SET a; GET /sum 200");
        let judge = |call_times: CallTimes| {
            let services = Services { call_times, idle_calls: ran(BEAT).calls, ..Services::default() };
            let recording = Recording::new(&[ran(&suite), ran(&suite)], services);
            let balance = Trace::of(&recording.baseline, &doubled).write_balance(&recording.traces, None);
            (recording.traces[1].calls.len(), balance)
        };
        assert_eq!(judge(watched(3_000, &steady(500, 3_000)).0), (1, Some(WriteBalance::Repeated)));
        assert_eq!(judge(CallTimes::default()), (2, Some(WriteBalance::Missing)));
    }
}
