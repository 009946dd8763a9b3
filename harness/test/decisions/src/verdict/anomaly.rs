//! Puts a violation into words.

use ordeal_core::suite::{Difference, Examination, InconclusiveReason, Reconnection, Repetition, Sequence};
use ordeal_core::{Anomaly, Message, NamePlace, SuiteTrial};
use serde_json::json;

use super::decision::Violation;
use super::doubt::PartialWrite;
use super::history::SuiteHistory;
use super::wording::{
    answer_after_wait, call_fault_clause, condition, faults, half_applied_claim, headline, incomplete_subject,
};
use crate::baseline::trace::job_of;

/// The parts of an anomaly that depend on its kind.
struct Description<'a> {
    name: &'static str,
    /// The repetition that shows it.
    shown_by: &'a Repetition,
    /// What happens.
    claim: Message,
    proof: String,
}

impl SuiteHistory {
    pub(super) fn anomaly(&self, trial: &Repetition, violation: &Violation<'_>) -> Anomaly {
        let Description { name, shown_by, claim, proof } = match *violation {
            Violation::WrongAnswer { last, recurred } => wrong_answer(trial, last, recurred),
            Violation::FalseRefusal { last, rejection } => false_refusal(trial, last, rejection),
            Violation::HalfApplied(ref write) => half_applied(write),
            Violation::NeverCompleted { last } => never_completed(trial, last),
            Violation::Stuck { reconnection, recurred } => stuck_process(trial, reconnection, recurred),
            Violation::NoRecovery { last } => no_recovery(trial, last),
        };
        let sequence = shown_by.sequence.as_deref().or(trial.sequence.as_deref());
        let quoted = most_telling(trial, shown_by);
        let reasons = reasons(quoted);
        let also_with = self.faults_with_same_cause(trial.number);
        let also = match &also_with[..] {
            [] => String::new(),
            [one] => format!("It also fails with {one}."),
            [one, more @ ..] => format!("It also fails with {one}, and {} more.", more.len()),
        };
        let alone =
            quoted.selection.as_ref().map(|test| format!("Only `{test}` was run.")).unwrap_or_default();
        let output = format!("The suite's output is in {}.", quoted.output);
        Anomaly {
            name: name.to_owned(),
            message: claim.and_lines(reasons).and_lines([proof]).and(also).and(alone).and(output),
            events: Vec::from_iter(self.repetitions.get(&trial.number).map(|(_, index)| *index)),
            known_as: Some(format!("`{}`", known_as(trial, sequence))),
            trial: Some(SuiteTrial {
                repetition: trial.number,
                output: quoted.output.clone(),
                sequence: sequence.cloned().map(Box::new),
                difference: shown_by.difference.clone(),
            }),
            details: json!({ "faults": trial.faults, "also_with": also_with }),
            ..Anomaly::default()
        }
    }

    /// Describes the faults of the later trials that have failed like this one.
    fn faults_with_same_cause(&self, first: u32) -> Vec<String> {
        let same = self.examined.iter().filter(|(_, result)| *result == Examination::SameCause { first });
        same.filter_map(|(number, _)| self.repetition(*number)?.fault_words()).collect()
    }
}

fn wrong_answer<'a>(trial: &'a Repetition, last: &'a Repetition, recurred: u32) -> Description<'a> {
    let condition = condition(last);
    let quoted = most_telling(trial, last);
    let claim = match &last.difference {
        Some(difference) => with_suite(Message::new(format!("{difference}, {condition}.")), quoted),
        None => Message::new(format!("{} {condition}.", headline(quoted))),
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
    Description { name: "wrong-answer", shown_by: last, claim, proof }
}

fn false_refusal<'a>(trial: &Repetition, last: &'a Repetition, rejection: &Difference) -> Description<'a> {
    let Difference { call, got, .. } = rejection;
    let claim = format!("{call} is rejected with {got} {}, although it takes effect.", condition(trial));
    let effect = format!("If the client retries it, {}.", answer_after_wait(last));
    let claim = with_suite(Message::new(claim).and_lines([effect]), trial);
    let proof = "It recurred on a fresh stack. If that answer only says that the write may have failed, name it with \
                 `--refusal`. If the stack needs longer to undo the write, raise `--completes-within`.";
    Description { name: "wrong-answer", shown_by: last, claim, proof: proof.to_owned() }
}

/// Describes what `tester/half_applied.rs` has decided.
fn half_applied<'a>(write: &PartialWrite<'a>) -> Description<'a> {
    let [claim, resent, answered] = half_applied_claim(write);
    let claim =
        Message::new(claim).and_lines([resent, answered + "."]).with_name_place(name_place(write.trial));
    let claim = with_suite(claim, write.trial);
    let proof = "Both recurred on a fresh stack. If the stack needs longer to complete or undo a write, raise \
                 `--completes-within`.";
    Description { name: "half-applied", shown_by: write.answered, claim, proof: proof.to_owned() }
}

fn never_completed<'a>(trial: &Repetition, last: &'a Repetition) -> Description<'a> {
    let claim =
        format!("{} is answered but never completed {}.", incomplete_subject(trial), condition(trial));
    let claim =
        Message::new(claim).and_lines([answer_after_wait(last) + "."]).with_name_place(name_place(trial));
    let claim = with_suite(claim, trial);
    let proof = "That is longer than `--completes-within`, and it recurred on a fresh stack.".to_owned();
    Description { name: "never-completed", shown_by: last, claim, proof }
}

fn stuck_process(trial: &Repetition, reconnection: Reconnection, recurred: u32) -> Description<'_> {
    let claim = with_suite(Message::new(format!("{reconnection} after {}.", faults(trial))), trial);
    let proof = format!("Recovery was promised. {}", describe_recurrences(recurred));
    Description { name: "no-recovery", shown_by: trial, claim, proof }
}

fn no_recovery<'a>(trial: &Repetition, last: &'a Repetition) -> Description<'a> {
    let symptom = if last.exit_code.is_none() { "the suite hangs".to_owned() } else { headline(last) };
    let claim = match call_fault_clause(trial) {
        Some(clause) => format!("{symptom} for good once {clause}."),
        None => format!("{symptom} although {} is healed.", trial.faults[0].fault),
    };
    let proof =
        "On a fresh stack, the suite kept failing after this fault, and passed without it.".to_owned();
    Description { name: "no-recovery", shown_by: last, claim: claim.into(), proof }
}

fn with_suite(claim: Message, failed: &Repetition) -> Message {
    claim.and_lines([format!("The suite says {}.", headline(failed))])
}

/// With a fault at a call, a claim about a write reads "… is half-applied if …".
fn name_place(trial: &Repetition) -> NamePlace {
    if call_fault_clause(trial).is_some() { NamePlace::Predicate } else { NamePlace::Absent }
}

fn describe_recurrences(times: u32) -> String {
    format!("On a fresh stack, it failed {times} more times with this fault, and passed without it.")
}

/// The repetition whose output says most. During a wait, tests may only time out.
fn most_telling<'a>(trial: &'a Repetition, last: &'a Repetition) -> &'a Repetition {
    if last.waited_ms.is_some() && !trial.has_passed() { trial } else { last }
}

/// The lines of the suite's output that follow its headline. A suite that hangs has not printed why.
fn reasons(failed: &Repetition) -> &[String] {
    if failed.exit_code.is_none() {
        return &[];
    }
    failed.failure.get(1..).unwrap_or_default()
}

/// What the failures of one cause share, and `--known` matches: a job, a route, or else the fault.
fn known_as(trial: &Repetition, sequence: Option<&Sequence>) -> String {
    let Some(sequence) = sequence else { return trial.faults[0].fault.clone() };
    match sequence.job.first() {
        Some(first) => job_of(&first.caller),
        None => sequence.route.clone(),
    }
}
