//! Puts a confirmed failure into words.

use ordeal_core::Anomaly;
use ordeal_core::internal::KNOWN_AS;
use ordeal_core::internal::suite::{Examination, InconclusiveReason, Purpose, Repetition, Sequence};
use serde_json::json;

use super::{Course, headline};
use crate::baseline::trace::job_of;
use crate::evidence::reconnect::breaks_promise;

struct Account<'a> {
    name: &'static str,
    /// The repetition that shows it.
    failed: &'a Repetition,
    /// What happens; its first line is one sentence.
    claim: String,
    proof: String,
}

/// What follows "if", for a fault at a call.
pub(super) fn clause(repetition: &Repetition) -> Option<String> {
    let (point, fault) = repetition.faults.first()?.placement.at_call()?;
    Some(fault.clause(point))
}

/// For how long the suite has waited, and what it then got.
fn after_wait(last: &Repetition) -> String {
    let got = last.difference.as_ref().map_or_else(|| "the suite failed".to_owned(), ToString::to_string);
    format!("{got} even after {} s", last.waited_ms.unwrap_or(0) / 1_000)
}

/// The repetition whose output says most. During a wait, tests may only time out.
fn quoted<'a>(first: &'a Repetition, last: &'a Repetition) -> &'a Repetition {
    if last.waited_ms.is_some() && !first.has_passed() { first } else { last }
}

/// How a stack that does not recover fails the suite.
fn symptom(repetition: &Repetition) -> String {
    if repetition.exit_code.is_none() { "the suite hangs".to_owned() } else { headline(repetition) }
}

fn route(repetition: &Repetition) -> &str {
    repetition.sequence.as_ref().map_or("a request", |sequence| &sequence.route)
}

/// What the failures of one cause share.
fn cause(repetition: &Repetition, sequence: Option<&Sequence>) -> Option<String> {
    Some(match sequence {
        Some(sequence) => sequence.job.first().map_or(sequence.route.clone(), |first| job_of(&first.caller)),
        None => repetition.faults.first()?.fault.clone(),
    })
}

impl Course {
    pub(super) fn anomaly(&self, number: u32, result: Examination) -> Option<Anomaly> {
        let (suspect, index) = self.repetitions.get(&number)?;
        let Account { name, failed, claim, proof } = self.account(suspect, result)?;
        let sequence = failed.sequence.as_deref().or(suspect.sequence.as_deref());
        let quoted = quoted(suspect, failed);
        // A suite that hangs has not printed why.
        let reasons = quoted.failure.iter().skip(1).filter(|_| quoted.exit_code.is_some());
        let reasons: String = reasons.map(|line| format!("{line}\n")).collect();
        let same = self.examined.iter().filter(|(_, it)| *it == Examination::SameCause { first: number });
        let same = Vec::from_iter(same.filter_map(|(other, _)| self.get(*other)?.fault_words()));
        let also = match &same[..] {
            [] => String::new(),
            [one] => format!(" It also fails with {one}."),
            [one, more @ ..] => format!(" It also fails with {one}, and {} more.", more.len()),
        };
        Some(Anomaly {
            name: name.to_owned(),
            message: format!("{claim}.\n{reasons}{proof}{also} The suite's output is in {}.", quoted.output),
            key: None,
            events: vec![*index],
            details: json!({
                "repetition": number,
                "faults": suspect.faults,
                "output": quoted.output,
                "difference": failed.difference,
                "also_with": same,
                (Sequence::FIELD): sequence,
                KNOWN_AS: format!("`{}`", cause(suspect, sequence)?),
            }),
        })
    }

    fn account<'a>(&'a self, suspect: &'a Repetition, result: Examination) -> Option<Account<'a>> {
        let faults = suspect.fault_words()?;
        Some(match result {
            Examination::WrongAnswer { recurred } => self.wrong_answer(suspect, recurred)?,
            Examination::HalfApplied { resent, answered } => Account {
                name: "half-applied",
                failed: self.get(answered)?,
                claim: format!(
                    "`{}` is half-applied if {}.\nThe request gets an error. If the client retries it, {}.\nIf the \
                     client takes it for done, {}.\nThe suite says {}",
                    route(suspect), clause(suspect)?, after_wait(self.get(resent)?), after_wait(self.get(answered)?), headline(suspect)
                ),
                proof: "Both recurred on a fresh stack. If the stack needs longer to complete or undo a write, say so with \
                        `--completes-within`.".to_owned(),
            },
            Examination::NeverCompleted { last } if self.settings.suite_completes_ms.is_some() => Account {
                name: "never-completed",
                failed: self.get(last)?,
                claim: format!(
                    "`{}` is answered but never completed if {}.\n{}.\nThe suite says {}",
                    route(suspect), clause(suspect)?, after_wait(self.get(last)?), headline(suspect)
                ),
                proof: "That is longer than `--completes-within`, and it recurred on a fresh stack.".to_owned(),
            },
            Examination::Stuck { recurred } if breaks_promise(&self.settings, suspect.reconnection) => Account {
                name: "no-recovery",
                failed: suspect,
                claim: format!("{} after {faults}.\nThe suite says {}", suspect.reconnection?, headline(suspect)),
                proof: format!("Recovery was promised. {}", recurrence(recurred)),
            },
            Examination::NoRecovery { last } => Account {
                name: "no-recovery",
                failed: self.get(last)?,
                claim: match clause(suspect) {
                    Some(clause) => format!("{} for good once {clause}", symptom(self.get(last)?)),
                    None => format!("{} although {} is healed", symptom(self.get(last)?), suspect.faults[0].fault),
                },
                proof: "On a fresh stack, the suite kept failing after this fault, and passed without it.".to_owned(),
            },
            _ => return None,
        })
    }

    fn wrong_answer<'a>(&'a self, suspect: &'a Repetition, recurred: u32) -> Option<Account<'a>> {
        // By the last recurrence, more is known about what varies anyway, and needless faults are gone.
        let examination = suspect.number..=*self.examined_until.get(&suspect.number)?;
        let recurrences = self.of(Purpose::Recurrence).filter(|it| examination.contains(&it.number));
        let last = recurrences.last().unwrap_or(suspect);
        let condition =
            clause(last).map_or(format!("with {}", last.fault_words()?), |clause| format!("if {clause}"));
        let claim = match &last.difference {
            Some(difference) => {
                format!("{difference}, {condition}.\nThe suite says {}", headline(quoted(suspect, last)))
            }
            None => format!("{} {condition}", headline(quoted(suspect, last))),
        };
        let basis = match (&last.difference, &last.inconclusive) {
            (None, _) => "Every request was answered.",
            (Some(_), _) if last.waited_ms.is_some() => {
                "Ordeal let the test wait for the stack's work before that answer."
            }
            (Some(_), Some(InconclusiveReason::Unanswered { .. })) => {
                "That refusal outlasted the time for the recovery."
            }
            (Some(_), _) => {
                "That is the first difference from the runs without faults; if it is an honest error, name it with `--refusal`."
            }
        };
        Some(Account {
            name: "wrong-answer",
            failed: last,
            claim,
            proof: format!("{basis} {}", recurrence(recurred)),
        })
    }

    /// Why a write whose effect is missing leaves the run undecided.
    pub(super) fn incomplete(&self, suspect: &Repetition, last: &Repetition) -> Option<String> {
        Some(format!(
            "`{}` is answered but not completed if {}: {}. A redelivery may take longer still; promise a time with \
             `--completes-within`, which makes this a violation. See {}",
            route(suspect),
            clause(suspect)?,
            after_wait(last),
            last.output
        ))
    }
}

fn recurrence(times: u32) -> String {
    format!("On a fresh stack, it failed {times} more times with this fault, and passed without it.")
}
