//! The lines that tell a user how a suite is doing.

use ordeal_core::internal::suite::{Examination, InconclusiveReason, Purpose, Repetition, SuiteEvent};

pub(crate) fn line(event: &SuiteEvent) -> Option<String> {
    match event {
        SuiteEvent::Repetition(repetition) => Some(of_repetition(repetition)),
        SuiteEvent::FreshStack {} => Some("starting a fresh stack".to_owned()),
        SuiteEvent::Calls { calls: calls @ 1.., trials, .. } => {
            Some(format!("calls between services: {calls}; faults to try at them: {trials}"))
        }
        SuiteEvent::Examined { repetition, result } if is_confirmed(*result) => Some(format!(
            "the failure of repetition {repetition} is confirmed; Ctrl-C ends the run with what it has found"
        )),
        _ => None,
    }
}

fn is_confirmed(result: Examination) -> bool {
    use Examination::{HalfApplied, NeverCompleted, NoRecovery, WrongAnswer};
    matches!(result, WrongAnswer { .. } | NoRecovery { .. } | HalfApplied { .. } | NeverCompleted { .. })
}

fn of_repetition(repetition: &Repetition) -> String {
    let what = match (repetition.conditions(), repetition.purpose) {
        (Some(faults), _) => faults,
        (None, Purpose::Setup) => "the setup".to_owned(),
        (None, Purpose::Healed) => "after the healing".to_owned(),
        (None, _) => "without faults".to_owned(),
    };
    let is_still_wrong = repetition.waited_ms.is_some() && repetition.difference.is_some();
    let result = match (repetition.has_passed(), &repetition.inconclusive) {
        (true, Some(InconclusiveReason::NoFault)) => "passed, but its fault was not reached".to_owned(),
        (true, _) => "passed".to_owned(),
        (false, _) if is_still_wrong => "failed".to_owned(),
        (false, Some(doubt @ InconclusiveReason::Unanswered { .. })) if repetition.difference.is_some() => {
            format!("failed; {doubt} after the healing")
        }
        (false, Some(doubt)) => format!("failed, but that does not count, because {doubt}"),
        (false, None) => "failed".to_owned(),
    };
    let remark = match (repetition.reconnection, &repetition.difference) {
        (Some(reconnection), _) => format!("; {reconnection}"),
        (_, Some(difference)) if repetition.inconclusive.is_none() || is_still_wrong => {
            format!("; {difference}")
        }
        _ if repetition.has_passed() && repetition.met == Some(0) => {
            ", but the fault met none of its traffic".to_owned()
        }
        _ => String::new(),
    };
    ordeal_report::plain(&format!("repetition {}, {what}: {result}{remark}", repetition.number)).into_owned()
}
