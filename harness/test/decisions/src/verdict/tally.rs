//! How many calls were tried.

use std::collections::BTreeSet;

use ordeal_core::internal::suite::{CAVEATS, CallResult, SuiteEvent};
use ordeal_core::{Finding, Verdict};

/// A valid run that has tried fewer than one in so many calls says that it has tested little.
const LITTLE_ONE_IN: u64 = 4;

/// Counts the calls of one stack or of several.
#[derive(Clone, Debug, Default)]
pub struct CallTally {
    calls: u64,
    trials: u64,
    irregular: u64,
    /// Ids.
    tried_calls: BTreeSet<u64>,
    reached: BTreeSet<u64>,
    missed: BTreeSet<u64>,
    not_judged: BTreeSet<u64>,
}

impl CallTally {
    pub fn add(&mut self, event: &SuiteEvent) {
        match event {
            SuiteEvent::Calls { calls, trials, irregular } => {
                self.calls = self.calls.saturating_add(*calls);
                self.trials = self.trials.saturating_add(*trials);
                self.irregular = self.irregular.saturating_add(*irregular);
            }
            SuiteEvent::CallTried { trial, result: CallResult::NotReached, .. } => {
                _ = self.missed.insert(*trial);
            }
            SuiteEvent::CallTried { call, trial, result, .. } => {
                self.tried_calls.insert(*call);
                self.reached.insert(*trial);
                self.not_judged.extend(matches!(result, CallResult::NotJudged { .. }).then_some(trial));
            }
            _ => {}
        }
    }

    /// The ids of the faults that have struck their calls.
    pub fn reached(&self) -> &BTreeSet<u64> {
        &self.reached
    }

    /// The number of possible faults at calls.
    pub(super) fn faults(&self) -> u64 {
        self.trials.max(self.reached.len() as u64)
    }

    /// The number of faults that have hit their calls, and have a result.
    pub(super) fn judged(&self) -> usize {
        self.reached.difference(&self.not_judged).count()
    }

    /// `20 of 300 faults at 12 of 90 calls`; `None` if there are no calls.
    pub fn summary(&self) -> Option<String> {
        let tried = self.tried_calls.len() as u64;
        let faults = format!("{} of {} faults", self.reached.len(), self.faults());
        (self.calls > 0).then(|| format!("{faults} at {tried} of {} calls", self.calls.max(tried)))
    }

    pub fn left_out(&self) -> Vec<String> {
        let missed = self.missed.difference(&self.reached).count() as u64;
        let untried = self.trials.saturating_sub(self.reached.len() as u64 + missed);
        let of_all = |count, why| {
            (count > 0).then(|| format!("{count} of {} faults at calls ({why})", self.trials.max(count)))
        };
        let phrases = [
            of_all(untried, "no time; a longer `--for` or `--jobs` tries more"),
            of_all(missed, "the call was not made again"),
            of_all(self.not_judged.len() as u64, "not judged"),
        ];
        phrases.into_iter().flatten().collect()
    }

    pub(super) fn measure(&self, finding: Finding) -> Finding {
        let is_little =
            finding.verdict == Verdict::Valid && (self.tried_calls.len() as u64) < self.calls / LITTLE_ONE_IN;
        let caveat = self.summary().filter(|_| is_little).map(|calls| format!("only {calls} were tried"));
        finding.with(CAVEATS, caveat.as_slice()).with(
            "calls",
            serde_json::json!({
                "all": self.calls,
                "irregular": self.irregular,
                "tried": self.tried_calls.len(),
                "faults": self.trials,
                "struck": self.reached.len(),
                "not_reached": self.missed.len(),
                "not_judged": self.not_judged.len(),
            }),
        )
    }
}
