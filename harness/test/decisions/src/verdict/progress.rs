//! Says what share of the calls was tried, and how long the rest would take at the pace so far.

use ordeal_core::Event;
use ordeal_core::suite::{CallClasses, SuiteEvent};

use super::tally::CallTally;

/// How far one stack or several have come.
pub struct Progress<'a> {
    calls: &'a CallTally,
    classes: CallClasses,
    spent_ms: u64,
}

impl<'a> Progress<'a> {
    /// It knows no classes yet, and no time.
    pub fn new(calls: &'a CallTally) -> Self {
        Progress { calls, classes: CallClasses::default(), spent_ms: 0 }
    }

    /// That of one run, whose events have this tally.
    pub(super) fn of(calls: &'a CallTally, events: &[Event]) -> Self {
        let mut progress = Progress::new(calls);
        let mut listed_ns = None;
        for event in events {
            match (SuiteEvent::of(event), listed_ns) {
                (Some(SuiteEvent::Calls { .. }), _) => listed_ns = Some(event.time),
                (Some(SuiteEvent::CallClasses(classes)), _) => progress.add_classes(&classes),
                (Some(SuiteEvent::CallTried { .. }), Some(listed_ns)) => {
                    progress.spent_ms = event.time.saturating_sub(listed_ns) / 1_000_000;
                }
                _ => {}
            }
        }
        progress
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
        let done = self.calls.with_result();
        let left = self.calls.possible().saturating_sub(done.len() as u64);
        if left == 0 {
            return None;
        }
        let usual_ms = self.spent_ms.saturating_mul(left).checked_div(done.len() as u64)?;
        let long = self.classes.long_trials.iter().filter(|(trial, _)| !done.contains(trial));
        Some(long.fold(usual_ms, |sum_ms, (_, for_ms)| sum_ms.saturating_add(*for_ms)))
    }

    /// `33 % of the calls and 20 of 44 kinds of call; the remaining faults need about 6 min more`.
    pub fn phrase(&self) -> Option<String> {
        let hit_calls = self.calls.tried_calls();
        let hit = (hit_calls.len() as u64).min(self.calls.listed());
        let mut phrase = format!("{} % of the calls", (100 * hit).checked_div(self.calls.listed())?);
        let classes = &self.classes.classes;
        if !classes.is_empty() {
            let tried = classes.values().filter(|calls| !calls.is_disjoint(hit_calls)).count();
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
    use ordeal_core::suite::CallResult;

    use super::*;

    /// Of the calls 1 to 4, the first two are alike. Each has ten trials, and the last trial is a long hold.
    fn sentence_after(trials: u64) -> String {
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
        let mut calls = CallTally::default();
        for event in events.iter().filter_map(SuiteEvent::of) {
            calls.add(&event);
        }
        Progress::of(&calls, &events).sentence().unwrap()
    }

    #[test]
    fn the_rest_is_estimated_from_the_pace() {
        assert_eq!(
            sentence_after(20),
            "Tried 50 % of the calls and 1 of 3 kinds of call; the remaining faults need about 2 min more."
        );
        assert_eq!(sentence_after(40), "Tried 100 % of the calls and 3 of 3 kinds of call.");
        assert_eq!(sentence_after(0), "Tried 0 % of the calls and 0 of 3 kinds of call.");
        assert_eq!(Progress::of(&CallTally::default(), &[]).sentence(), None);
    }

    #[test]
    fn a_long_hold_adds_its_own_time() {
        assert!(sentence_after(39).ends_with("need about 40 s more."));
    }
}
