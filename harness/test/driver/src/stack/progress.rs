//! The lines that tell a user how a suite is doing.

use ordeal_core::suite::{Examination, InconclusiveReason, Purpose, Repetition, SuiteEvent};

/// Returns `None` for an event that is not worth a line.
pub(crate) fn line(event: &SuiteEvent) -> Option<String> {
    match event {
        SuiteEvent::Repetition(repetition) => Some(repetition_line(repetition)),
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

fn repetition_line(repetition: &Repetition) -> String {
    let only =
        repetition.selection.as_ref().map(|selection| format!("only `{selection}`, ")).unwrap_or_default();
    let line = format!(
        "repetition {}, {only}{}: {}{}",
        repetition.number,
        describe_conditions(repetition),
        describe_result(repetition),
        remark(repetition)
    );
    ordeal_report::plain(&line).into_owned()
}

fn describe_conditions(repetition: &Repetition) -> String {
    match (repetition.conditions(), repetition.purpose) {
        (Some(faults), _) => faults,
        (None, Purpose::Setup) => "the setup".to_owned(),
        (None, Purpose::Healed) => "after the healing".to_owned(),
        (None, _) => "without faults".to_owned(),
    }
}

fn describe_result(repetition: &Repetition) -> String {
    if repetition.has_passed() {
        return match repetition.inconclusive {
            Some(InconclusiveReason::NoFault) => "passed, but its fault was not reached".to_owned(),
            _ => "passed".to_owned(),
        };
    }
    match &repetition.inconclusive {
        None if repetition.purpose == Purpose::Selection => "failed, so more of the suite is run".to_owned(),
        None => "failed".to_owned(),
        Some(_) if is_wrong_after_wait(repetition) => "failed".to_owned(),
        Some(reason @ InconclusiveReason::Unanswered { .. }) if repetition.difference.is_some() => {
            format!("failed; {reason} after the healing")
        }
        Some(reason @ InconclusiveReason::Polling { .. }) => format!("failed; {reason}"),
        Some(reason) => format!("failed, but that alone does not count, because {reason}"),
    }
}

/// What follows the result; empty if there is nothing to add.
fn remark(repetition: &Repetition) -> String {
    if let Some(reconnection) = repetition.reconnection {
        return format!("; {reconnection}");
    }
    let does_count = repetition.inconclusive.is_none() || is_wrong_after_wait(repetition);
    match &repetition.difference {
        Some(difference) if does_count => format!("; {difference}"),
        _ if repetition.has_passed() && repetition.met == Some(0) => {
            ", but the fault met none of its traffic".to_owned()
        }
        _ => String::new(),
    }
}

fn is_wrong_after_wait(repetition: &Repetition) -> bool {
    repetition.waited_ms.is_some() && repetition.difference.is_some()
}
