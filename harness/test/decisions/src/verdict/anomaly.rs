//! Turns a confirmed failure into an anomaly, if it breaks a rule that applies, and puts it into words.

use ordeal_core::Anomaly;
use ordeal_core::internal::KNOWN_AS;
use ordeal_core::internal::suite::{Examination, InconclusiveReason, Purpose, Repetition, Sequence};
use serde_json::json;

use super::history::SuiteHistory;
use super::wording::{
    answer_after_wait, call_fault_clause, condition, half_applied_claim, headline, incomplete_subject,
};
use crate::baseline::trace::job_of;
use crate::evidence::promises::is_violation;

/// The parts of an anomaly that depend on its kind.
struct Violation<'a> {
    name: &'static str,
    /// The repetition that shows it.
    shown_by: &'a Repetition,
    /// What happens; its first line is one sentence.
    claim: String,
    proof: String,
}

impl SuiteHistory {
    pub(super) fn anomalies(&self) -> Vec<Anomaly> {
        self.examined.iter().filter_map(|&(number, result)| self.anomaly(number, result)).collect()
    }

    /// The anomaly of the trial with this number; `None` if this result is no violation.
    pub(super) fn anomaly(&self, number: u32, result: Examination) -> Option<Anomaly> {
        let (trial, event_index) = self.repetitions.get(&number)?;
        if trial.faults.is_empty() || !is_violation(&self.settings, trial, result) {
            return None;
        }
        let Violation { name, shown_by, claim, proof } = self.violation(trial, result)?;
        let sequence = shown_by.sequence.as_deref().or(trial.sequence.as_deref());
        let quoted = most_telling(trial, shown_by);
        let reasons = reasons(quoted);
        let also_with = self.faults_with_same_cause(number);
        let also = match &also_with[..] {
            [] => String::new(),
            [one] => format!(" It also fails with {one}."),
            [one, more @ ..] => format!(" It also fails with {one}, and {} more.", more.len()),
        };
        let alone =
            quoted.selection.as_ref().map(|test| format!(" Only `{test}` was run.")).unwrap_or_default();
        Some(Anomaly {
            name: name.to_owned(),
            message: format!(
                "{claim}.\n{reasons}{proof}{also}{alone} The suite's output is in {}.",
                quoted.output
            ),
            key: None,
            events: vec![*event_index],
            details: json!({
                "repetition": number,
                "faults": trial.faults,
                "output": quoted.output,
                "difference": shown_by.difference,
                "also_with": also_with,
                (Sequence::FIELD): sequence,
                KNOWN_AS: format!("`{}`", known_as(trial, sequence)),
            }),
        })
    }

    fn violation<'a>(&'a self, trial: &'a Repetition, result: Examination) -> Option<Violation<'a>> {
        match result {
            Examination::WrongAnswer { recurred } => {
                wrong_answer(trial, self.last_recurrence_of(trial)?, recurred)
            }
            Examination::HalfApplied { resent, answered } => {
                half_applied(trial, self.repetition(resent)?, self.repetition(answered)?)
            }
            Examination::NeverCompleted { last } => never_completed(trial, self.repetition(last)?),
            Examination::Stuck { recurred } => stuck_process(trial, recurred),
            Examination::NoRecovery { last } => Some(no_recovery(trial, self.repetition(last)?)),
            _ => None,
        }
    }

    /// By the last recurrence, more is known about what varies anyway, and needless faults are gone.
    fn last_recurrence_of<'a>(&'a self, trial: &'a Repetition) -> Option<&'a Repetition> {
        let examination = trial.number..=*self.examined_until.get(&trial.number)?;
        let last_with =
            |purpose| self.with_purpose(purpose).filter(|it| examination.contains(&it.number)).last();
        let recurrence = last_with(Purpose::Recurrence).unwrap_or(trial);
        // An answer that may be late is only a difference once a probe has waited for it.
        Some(match last_with(Purpose::Probe) {
            Some(probe) if recurrence.difference.is_none() && probe.difference.is_some() => probe,
            _ => recurrence,
        })
    }

    /// Describes the faults of the later trials that have failed like this one.
    fn faults_with_same_cause(&self, first: u32) -> Vec<String> {
        let same = self.examined.iter().filter(|(_, result)| *result == Examination::SameCause { first });
        same.filter_map(|(number, _)| self.repetition(*number)?.fault_words()).collect()
    }
}

fn wrong_answer<'a>(trial: &'a Repetition, last: &'a Repetition, recurred: u32) -> Option<Violation<'a>> {
    let condition = condition(last)?;
    let headline = headline(most_telling(trial, last));
    let claim = match &last.difference {
        Some(difference) => format!("{difference}, {condition}.\nThe suite says {headline}"),
        None => format!("{headline} {condition}"),
    };
    let basis = if last.difference.is_none() {
        "Every request was answered."
    } else if last.waited_ms.is_some() {
        "Ordeal let the test wait for the stack's work before that answer."
    } else if let Some(InconclusiveReason::Unanswered { .. }) = last.inconclusive {
        "That refusal outlasted the time for the recovery."
    } else {
        "That is the first difference from the runs without faults; if it is an honest error, name it with `--refusal`."
    };
    let proof = format!("{basis} {}", describe_recurrences(recurred));
    Some(Violation { name: "wrong-answer", shown_by: last, claim, proof })
}

/// Describes what `tester/half_applied.rs` has decided.
fn half_applied<'a>(
    trial: &Repetition,
    resent: &Repetition,
    answered: &'a Repetition,
) -> Option<Violation<'a>> {
    let claim =
        format!("{}.\nThe suite says {}", half_applied_claim(trial, resent, answered)?, headline(trial));
    let proof = "Both recurred on a fresh stack. If the stack needs longer to complete or undo a write, raise \
                 `--completes-within`.";
    Some(Violation { name: "half-applied", shown_by: answered, claim, proof: proof.to_owned() })
}

fn never_completed<'a>(trial: &Repetition, last: &'a Repetition) -> Option<Violation<'a>> {
    let claim = format!(
        "{} is answered but never completed {}.\n{}.\nThe suite says {}",
        incomplete_subject(trial),
        condition(trial)?,
        answer_after_wait(last),
        headline(trial)
    );
    let proof = "That is longer than `--completes-within`, and it recurred on a fresh stack.".to_owned();
    Some(Violation { name: "never-completed", shown_by: last, claim, proof })
}

fn stuck_process(trial: &Repetition, recurred: u32) -> Option<Violation<'_>> {
    let claim = format!(
        "{} after {}.\nThe suite says {}",
        trial.reconnection?,
        trial.fault_words()?,
        headline(trial)
    );
    let proof = format!("Recovery was promised. {}", describe_recurrences(recurred));
    Some(Violation { name: "no-recovery", shown_by: trial, claim, proof })
}

fn no_recovery<'a>(trial: &Repetition, last: &'a Repetition) -> Violation<'a> {
    let symptom = if last.exit_code.is_none() { "the suite hangs".to_owned() } else { headline(last) };
    let claim = match call_fault_clause(trial) {
        Some(clause) => format!("{symptom} for good once {clause}"),
        None => format!("{symptom} although {} is healed", trial.faults[0].fault),
    };
    let proof =
        "On a fresh stack, the suite kept failing after this fault, and passed without it.".to_owned();
    Violation { name: "no-recovery", shown_by: last, claim, proof }
}

fn describe_recurrences(times: u32) -> String {
    format!("On a fresh stack, it failed {times} more times with this fault, and passed without it.")
}

/// The repetition whose output says most. During a wait, tests may only time out.
fn most_telling<'a>(trial: &'a Repetition, last: &'a Repetition) -> &'a Repetition {
    if last.waited_ms.is_some() && !trial.has_passed() { trial } else { last }
}

/// The lines of the suite's output that follow its headline. A suite that hangs has not printed why.
fn reasons(failed: &Repetition) -> String {
    if failed.exit_code.is_none() {
        return String::new();
    }
    failed.failure.iter().skip(1).map(|line| format!("{line}\n")).collect()
}

/// What the failures of one cause share, and `--known` matches: a job, a route, or else the fault.
fn known_as(trial: &Repetition, sequence: Option<&Sequence>) -> String {
    let Some(sequence) = sequence else { return trial.faults[0].fault.clone() };
    match sequence.job.first() {
        Some(first) => job_of(&first.caller),
        None => sequence.route.clone(),
    }
}
