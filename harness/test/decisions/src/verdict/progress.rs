//! Says what share of the calls was tried, and how long the rest would take at the pace so far.

use std::collections::BTreeSet;

use ordeal_core::Event;
use ordeal_core::internal::suite::{CallClasses, CallResult, SuiteEvent};

/// The measurement with [`Progress::sentence`].
pub(super) const PROGRESS: &str = "progress";
/// How the reason begins why faults at calls were not tried.
pub const OUT_OF_TIME: &str = "faults at calls (out of time";

/// How far one stack or several have come.
#[derive(Default)]
pub struct Progress {
    calls: u64,
    trials: u64,
    classes: CallClasses,
    /// The ids of the calls that a fault has hit.
    hit_calls: BTreeSet<u64>,
    /// The ids of the trials that have a result.
    done: BTreeSet<u64>,
    spent_ms: u64,
}

impl Progress {
    pub(super) fn of(events: &[Event]) -> Self {
        let mut progress = Progress::default();
        let mut listed_ns = None;
        for event in events {
            let Some(suite_event) = SuiteEvent::of(event) else { continue };
            match (&suite_event, listed_ns) {
                (SuiteEvent::Calls { .. }, _) => listed_ns = Some(event.time),
                (SuiteEvent::CallTried { .. }, Some(listed_ns)) => {
                    progress.spent_ms = event.time.saturating_sub(listed_ns) / 1_000_000;
                }
                _ => {}
            }
            progress.add(&suite_event);
        }
        progress
    }

    /// Counts an event about calls, and ignores any other.
    pub fn add(&mut self, event: &SuiteEvent) {
        match event {
            SuiteEvent::Calls { calls, trials, .. } => {
                self.calls = self.calls.saturating_add(*calls);
                self.trials = self.trials.saturating_add(*trials);
            }
            SuiteEvent::CallClasses(classes) => self.add_classes(classes),
            SuiteEvent::CallTried { call, trial, result, .. } => {
                self.done.insert(*trial);
                if *result != CallResult::NotReached {
                    self.hit_calls.insert(*call);
                }
            }
            _ => {}
        }
    }

    /// Adds the classes of one stack, which may have only a share of each.
    pub fn add_classes(&mut self, share: &CallClasses) {
        for (class, calls) in &share.classes {
            self.classes.classes.entry(*class).or_default().extend(calls);
        }
        self.classes.long_trials.extend(&share.long_trials);
    }

    /// Counts time in which trials ran, on however many stacks.
    pub fn add_time(&mut self, spent_ms: u64) {
        self.spent_ms = self.spent_ms.saturating_add(spent_ms);
    }

    /// `None` if nothing is left, or nothing shows the pace.
    fn rest_ms(&self) -> Option<u64> {
        let done = self.done.len() as u64;
        let left = self.trials.saturating_sub(done);
        if left == 0 {
            return None;
        }
        let usual_ms = self.spent_ms.saturating_mul(left).checked_div(done)?;
        let long = self.classes.long_trials.iter().filter(|(trial, _)| !self.done.contains(trial));
        Some(long.fold(usual_ms, |sum_ms, (_, for_ms)| sum_ms.saturating_add(*for_ms)))
    }

    /// `33 % of the calls and 20 of their 44 classes; the remaining faults need about 6 min more`.
    pub fn phrase(&self) -> Option<String> {
        let hit = (self.hit_calls.len() as u64).min(self.calls);
        let mut phrase = format!("{} % of the calls", (100 * hit).checked_div(self.calls)?);
        // Runs of earlier releases have no classes.
        let classes = &self.classes.classes;
        if !classes.is_empty() {
            let tried = classes.values().filter(|calls| !calls.is_disjoint(&self.hit_calls)).count();
            phrase += &format!(" and {tried} of {} kinds of call", classes.len());
        }
        if let Some(rest_ms) = self.rest_ms() {
            phrase += &format!("; the remaining faults need about {} more", rough_time(rest_ms));
        }
        Some(phrase)
    }

    /// The end of a run's last line.
    pub(super) fn sentence(&self) -> Option<String> {
        Some(format!("Tried {}.", self.phrase()?))
    }

    /// Adds the time that they need to a phrase about faults that were left out for lack of it.
    pub fn with_time_needed(&self, left_out: String) -> String {
        let Some(rest_ms) = self.rest_ms() else { return left_out };
        left_out.replace(OUT_OF_TIME, &format!("{OUT_OF_TIME}: they need about {} more", rough_time(rest_ms)))
    }
}

/// It is rounded up, so that a `--for` that is raised by this much suffices.
fn rough_time(ms: u64) -> String {
    match ms {
        ..=90_000 => format!("{} s", ms.div_ceil(10_000).max(1) * 10),
        90_001..=7_200_000 => format!("{} min", ms.div_ceil(60_000)),
        _ => format!("{} h", ms.div_ceil(3_600_000)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Of the calls 1 to 4, the first two are alike. Each has ten trials, and the last trial is a long hold.
    fn after(trials: u64) -> Progress {
        let classes = CallClasses {
            classes: [(7, [1, 2].into()), (8, [3].into()), (9, [4].into())].into(),
            long_trials: [(39, 35_000)].into(),
        };
        let mut events = vec![
            SuiteEvent::Calls { calls: 4, trials: 40, irregular: 0 }.at(0),
            SuiteEvent::CallClasses(classes).at(0),
        ];
        for trial in 0..trials {
            let tried = SuiteEvent::CallTried {
                call: trial / 10 + 1,
                trial,
                repetition: 3,
                result: CallResult::Passed,
            };
            events.push(tried.at((trial + 1) * 4_000_000_000));
        }
        Progress::of(&events)
    }

    #[test]
    fn the_rest_is_estimated_from_the_pace() {
        assert_eq!(
            after(20).sentence().unwrap(),
            "Tried 50 % of the calls and 1 of 3 kinds of call; the remaining faults need about 2 min more."
        );
        assert_eq!(after(40).sentence().unwrap(), "Tried 100 % of the calls and 3 of 3 kinds of call.");
        assert_eq!(after(0).sentence().unwrap(), "Tried 0 % of the calls and 0 of 3 kinds of call.");
        assert_eq!(Progress::of(&[]).sentence(), None);
    }

    #[test]
    fn what_is_out_of_time_says_how_long_it_needs_with_a_long_hold() {
        let mut tally = crate::verdict::CallTally::default();
        tally.add(&SuiteEvent::Calls { calls: 1, trials: 1, irregular: 0 });
        let phrase = after(39).with_time_needed(tally.left_out().remove(0));
        assert!(phrase.contains("out of time: they need about 40 s more"), "{phrase}");
    }
}
