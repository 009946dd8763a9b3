//! Counts the faults at calls: how many there are, and what has come of them.

use std::collections::BTreeSet;

use ordeal_core::suite::{CallResult, SuiteEvent};
use ordeal_core::{Finding, Remark, Verdict};

/// A valid run that has tried fewer than one in so many calls says that it has tested little.
const LITTLE_ONE_IN: u64 = 4;

/// Counts the calls of one stack or of several.
#[derive(Clone, Debug, Default)]
pub struct CallTally {
    calls: u64,
    /// The number of pairs of a call and a fault.
    trials: u64,
    /// The number of calls that were made in only one repetition without faults.
    irregular: u64,
    /// The ids of the calls that a fault has hit. The other sets hold ids of trials.
    tried_calls: BTreeSet<u64>,
    reached: BTreeSet<u64>,
    missed: BTreeSet<u64>,
    not_judged: BTreeSet<u64>,
}

impl CallTally {
    /// Counts an event about calls, and ignores any other.
    pub fn add(&mut self, event: &SuiteEvent) {
        match event {
            SuiteEvent::Calls { calls, trials, irregular } => {
                self.calls = self.calls.saturating_add(*calls);
                self.trials = self.trials.saturating_add(*trials);
                self.irregular = self.irregular.saturating_add(*irregular);
            }
            SuiteEvent::CallTried { trial, result: CallResult::NotReached, .. } => {
                self.missed.insert(*trial);
            }
            SuiteEvent::CallTried { call, trial, result, .. } => {
                self.tried_calls.insert(*call);
                self.reached.insert(*trial);
                if let CallResult::NotJudged { .. } = result {
                    self.not_judged.insert(*trial);
                }
            }
            _ => {}
        }
    }

    /// The ids of the faults that have hit their calls.
    pub fn reached(&self) -> &BTreeSet<u64> {
        &self.reached
    }

    /// The ids of the faults that were tried, even if their call was not made.
    pub(super) fn with_result(&self) -> BTreeSet<u64> {
        &self.reached | &self.missed
    }

    /// The ids of the calls that a fault has hit.
    pub(super) fn tried_calls(&self) -> &BTreeSet<u64> {
        &self.tried_calls
    }

    /// The number of calls that were listed.
    pub(super) fn listed(&self) -> u64 {
        self.calls
    }

    /// The number of possible faults at calls.
    pub(super) fn possible(&self) -> u64 {
        self.trials.max(self.reached.len() as u64)
    }

    /// `20 of 300 faults at 12 of 90 calls`; `None` if there are no calls.
    pub fn summary(&self) -> Option<String> {
        let tried = self.tried_calls.len() as u64;
        let faults = format!("{} of {} faults", self.reached.len(), self.possible());
        (self.calls > 0).then(|| format!("{faults} at {tried} of {} calls", self.calls.max(tried)))
    }

    /// The faults at calls that have shown nothing, by reason.
    pub fn left_out(&self) -> Vec<String> {
        let missed = self.missed.difference(&self.reached).count() as u64;
        let untried = self.trials.saturating_sub(self.reached.len() as u64 + missed);
        let reasons = [
            (untried, "out of time; raise `--for` or `--jobs`"),
            (missed, "the call was not made again"),
            (self.not_judged.len() as u64, "not judged"),
        ];
        let phrase = |(count, why)| format!("{count} of {} faults at calls ({why})", self.trials.max(count));
        reasons.into_iter().filter(|(count, _)| *count > 0).map(phrase).collect()
    }

    /// Adds the counts to a finding, and a caveat if it is valid but has tested little.
    pub(super) fn add_to(&self, finding: Finding) -> Finding {
        let has_tried_little = (self.tried_calls.len() as u64) < self.calls / LITTLE_ONE_IN;
        let mut caveats = Vec::new();
        if finding.verdict == Verdict::Valid
            && has_tried_little
            && let Some(summary) = self.summary()
        {
            caveats.push(format!("only {summary} were tried"));
        }
        finding.with_remarks(Remark::Caveat, caveats).with(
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
