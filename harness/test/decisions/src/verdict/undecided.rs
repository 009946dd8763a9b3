//! The open questions: what is no violation, but rules out a valid verdict.

use ordeal_core::internal::suite::{CallResult, Examination, Purpose, Repetition};

use super::history::SuiteHistory;
use super::wording::{answer_after_wait, condition, half_applied_claim, headline, incomplete_subject};
use crate::baseline::recording::Visibility;
use crate::evidence::repetition::may_be_leftovers;

impl SuiteHistory {
    /// Describes one open question. A failure that was examined to the end says most.
    pub(super) fn first_open_question(&self) -> Option<String> {
        let examined = self.examined.iter().find_map(|&(number, result)| self.open_question(number, result));
        examined.or_else(|| self.open_question_at_call()).or_else(|| self.missed_restart())
    }

    /// Describes this result of an examination, if it is neither a violation nor harmless.
    pub(super) fn open_question(&self, number: u32, result: Examination) -> Option<String> {
        if self.anomaly(number, result).is_some() {
            return None;
        }
        let trial = self.repetition(number)?;
        match result {
            Examination::HalfApplied { resent, answered } => {
                describe_partial_write(trial, self.repetition(resent)?, self.repetition(answered)?)
            }
            Examination::NeverCompleted { last } => describe_incomplete_write(trial, self.repetition(last)?),
            Examination::StillRecovering { last } => Some(format!(
                "the suite kept failing after the healing, but the stack was still making progress: {}. Raise \
                 `--ready-timeout`, or promise a time with `--recovers-within`",
                headline(self.repetition(last)?)
            )),
            Examination::Unexplained { last } => describe_unexplained(trial, self.repetition(last)?),
            _ => describe_unproven(trial, result, self.visibility),
        }
    }

    fn open_question_at_call(&self) -> Option<String> {
        self.call_results.iter().find_map(|(number, result)| {
            let CallResult::NotJudged { why, is_open: true } = result else { return None };
            let trial = self.repetition(*number)?;
            if self.examination_of(trial).is_some() {
                return None;
            }
            Some(format!(
                "{} with {}, but {why}. See {}",
                headline(trial),
                trial.fault_words()?,
                trial.output
            ))
        })
    }

    fn missed_restart(&self) -> Option<String> {
        let fault = self.missed_restarts.first()?;
        Some(format!(
            "{fault} was never injected, so nothing shows what a restart of that store does. See the faults in the \
             report for the reason, or leave it out with `--faults`"
        ))
    }

    /// Whether the run was cut short while it examined a failure.
    pub(super) fn ends_in_examination(&self) -> bool {
        let Some(last) = self.with_purpose(Purpose::Faults).last() else { return false };
        let has_result = self.call_results.contains_key(&last.number) || self.examination_of(last).is_some();
        let is_suspect = last.inconclusive.is_none() || last.sequence.is_some();
        !self.is_finished && !last.has_passed() && last.reconnection.is_none() && is_suspect && !has_result
    }
}

/// A write that is done in part, where no time was promised for its completion or compensation.
fn describe_partial_write(trial: &Repetition, resent: &Repetition, answered: &Repetition) -> Option<String> {
    Some(format!(
        "{}. A compensation may take longer still; promise a time with `--completes-within`, which makes this a \
         violation. See {}",
        half_applied_claim(trial, resent, answered)?.replace('\n', " "),
        trial.output
    ))
}

/// A write whose effect may be missing, where no time was promised for it.
fn describe_incomplete_write(trial: &Repetition, last: &Repetition) -> Option<String> {
    Some(format!(
        "{} is answered, but does not have its usual effect {}: {}. A redelivery may take longer still; promise a time \
         with `--completes-within`, which makes this a violation. See {}",
        incomplete_subject(trial),
        condition(trial)?,
        answer_after_wait(last),
        last.output
    ))
}

fn describe_unproven(trial: &Repetition, result: Examination, visibility: Visibility) -> Option<String> {
    let why = match (result, trial.reconnection, &trial.difference) {
        (Examination::Stuck { .. }, Some(reconnection), _) => format!(
            "{reconnection}. Answers were not judged, and a fixture may be at fault instead of the application. If the \
             tests' process must recover, promise that with `--reconnects`, which makes this a violation"
        ),
        (Examination::Unproven, Some(reconnection), _) => {
            format!("{reconnection}, but not at every moment, so the fault may have hit a fixture")
        }
        (Examination::Unproven, None, _) if visibility == Visibility::ConnectionsOnly => {
            "the output does not say how many tests have failed, so it is unknown whether the tests' process recovers. \
             Let the runner print its summary, or end the output with a line like `2 failed in 1s`"
                .to_owned()
        }
        (Examination::Unproven, None, Some(difference)) => {
            format!("{difference}, but that is not proved to be the cause. Run that test alone")
        }
        (Examination::Unproven, None, None) if trial.inconclusive.is_some() => {
            let reason = trial.inconclusive.as_ref()?;
            format!("{reason}, and Ordeal cannot tell whether that was only late. Let that test wait longer")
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
