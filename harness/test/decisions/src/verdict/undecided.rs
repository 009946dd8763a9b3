//! The failures that are no violation, but rule out a valid verdict.

use ordeal_core::internal::suite::{Examination, Repetition};

use super::history::SuiteHistory;
use super::wording::{answer_after_wait, call_fault_clause, headline, route};
use crate::evidence::repetition::may_be_leftovers;

impl SuiteHistory {
    /// Describes the first failure that recurs, and is neither excused nor a violation.
    pub(super) fn why_unproven(&self) -> Option<String> {
        let mut open =
            self.examined.iter().filter(|(number, result)| self.anomaly(*number, *result).is_none());
        open.find_map(|&(number, result)| {
            let trial = self.repetition(number)?;
            match result {
                Examination::NeverCompleted { last } => {
                    describe_incomplete_write(trial, self.repetition(last)?)
                }
                _ => describe_unproven(trial, result),
            }
        })
    }

    /// Says why it is not known that the stack recovers.
    pub(super) fn why_recovery_is_unknown(&self) -> Option<String> {
        self.examined.iter().find_map(|&(number, result)| match result {
            Examination::StillRecovering { last } => Some(format!(
                "the suite kept failing after the healing, but the stack was still making progress: {}. Raise \
                 `--ready-timeout`, or promise a time with `--recovers-within`",
                headline(self.repetition(last)?)
            )),
            Examination::Unexplained { last } => describe_unexplained(self.repetition(number)?, self.repetition(last)?),
            _ => None,
        })
    }
}

/// A write whose effect is missing, where no time was promised for it.
fn describe_incomplete_write(trial: &Repetition, last: &Repetition) -> Option<String> {
    Some(format!(
        "`{}` is answered but not completed if {}: {}. A redelivery may take longer still; promise a time with \
         `--completes-within`, which makes this a violation. See {}",
        route(trial),
        call_fault_clause(trial)?,
        answer_after_wait(last),
        last.output
    ))
}

fn describe_unproven(trial: &Repetition, result: Examination) -> Option<String> {
    let why = match (result, trial.reconnection, &trial.difference) {
        (Examination::Stuck { .. }, Some(reconnection), _) => format!(
            "{reconnection}. Answers were not judged, and a fixture may be at fault instead of the application. If the \
             tests' process must recover, promise that with `--reconnects`, which makes this a violation"
        ),
        (Examination::Unproven, Some(reconnection), _) => {
            format!("{reconnection}, but not at every moment, so the fault may have hit a fixture")
        }
        (Examination::Unproven, None, Some(difference)) => {
            format!("{difference}, but that is not proved to be the cause. Run that test alone")
        }
        (Examination::Unproven, None, None) => {
            "no answer that Ordeal can read explains it. Run that test alone, or leave it out".to_owned()
        }
        _ => return None,
    };
    let is_at_call = trial.sequence.is_some();
    let or_wait =
        if is_at_call { ", or give `--completes-within` a time for which the tests wait" } else { "" };
    let faults = trial.fault_words()?;
    Some(format!("{} with {faults}, and that recurs: {why}{or_wait}. See {}", headline(trial), trial.output))
}

/// A lasting failure that did not recur. Wrong answers that follow a failed test do not count, because they are what its
/// leftovers cause.
fn describe_unexplained(suspect: &Repetition, last: &Repetition) -> Option<String> {
    let follows_failed_test = suspect.number != last.number && !suspect.has_passed();
    if follows_failed_test && may_be_leftovers(last) {
        return None;
    }
    Some(format!(
        "the suite kept failing after the healing, but not on a fresh stack with the same fault: {}. See {} and the logs \
         of the nodes; if the stack needs more time, raise `--ready-timeout`",
        headline(last),
        last.output
    ))
}
