//! The finding about a cluster that a person or a test has driven: what told whether the system worked.

use ordeal_core::{Finding, History, Judgement, RunEvent, TestEvent, TestOutcome, Verdict};
use ordeal_report::{SESSION, Test, faults_at};

/// Whether a session is undecided for another reason than that it used only drivers of its own, or that its test failed.
pub fn is_undecided(judgement: &Judgement) -> bool {
    let is_open = |finding: &Finding| match finding.verdict {
        Verdict::Unknown => finding.run.session_test.is_none(),
        Verdict::Vacuous => finding.checker != SESSION,
        Verdict::Valid | Verdict::Invalid => false,
    };
    judgement.verdict != Verdict::Invalid && judgement.findings.iter().any(is_open)
}

/// `None` if the run followed a plan. A failure is no violation, because nothing shows whether the system is to blame.
pub(crate) fn finding(history: &History, has_operations: bool) -> Option<Finding> {
    let ended = |event| match RunEvent::of(event)? {
        RunEvent::SessionEnded { command, exit_code } => Some((command, exit_code)),
        _ => None,
    };
    let (command, exit_code) = history.events.iter().rev().find_map(ended)?;
    let tests = Test::all(history);
    let failed = tests.iter().find(|test| test.failed_ns.is_some());
    let test = failed.or(tests.last());
    let has_passed = test.is_some_and(|test| matches!(test.event.outcome, Some(TestOutcome::Passed)));
    let verdict = match (&command, failed) {
        (Some(_), _) if exit_code == Some(0) => Verdict::Valid,
        (Some(_), _) | (_, Some(_)) => Verdict::Unknown,
        _ if has_passed || has_operations => Verdict::Valid,
        _ => Verdict::Vacuous,
    };
    let failure = failed.and_then(|test| failure(test, history));
    if let Some(command) = command {
        let mut finding = Finding::new(SESSION, verdict, of_command(&command, exit_code, failure.as_deref()));
        finding.run.session_command = Some(command);
        return Some(finding);
    }
    let test = test.map(|test| TestEvent { output: None, ..test.event.clone() });
    let summary = failure.unwrap_or_else(|| without_failure(test.as_ref(), has_operations));
    let mut finding = Finding::new(SESSION, verdict, summary);
    finding.run.session_test = test;
    Some(finding)
}

fn without_failure(test: Option<&TestEvent>, has_operations: bool) -> String {
    match test {
        Some(TestEvent { name, outcome: Some(TestOutcome::Passed), .. }) => format!("`{name}` passed"),
        _ if has_operations => "faults and operations were chosen on request".to_owned(),
        _ => "no operation went through Ordeal's clients, so only faults, crashes and logs were checked"
            .to_owned(),
    }
}

fn of_command(command: &str, exit_code: Option<i32>, failure: Option<&str>) -> String {
    let more = failure.unwrap_or("to have a test suite judged, use `ordeal test`");
    match exit_code {
        Some(0) => format!("`{command}` succeeded"),
        Some(code) => format!("`{command}` failed with exit code {code}; {more}"),
        None => format!("`{command}` did not finish; {more}"),
    }
}

fn failure(test: &Test, history: &History) -> Option<String> {
    let why =
        test.event.failure.as_ref().map_or_else(String::new, |why| format!(": `{}`", why.replace('`', "'")));
    Some(format!("`{}` failed {}{why}", test.event.name, faults_at(history, test.failed_ns?)))
}
