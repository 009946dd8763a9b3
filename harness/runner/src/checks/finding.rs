//! The finding of a check or load command, from its exit status and its output.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use nix::sys::signal::Signal;
use ordeal_core::{Anomaly, Finding, Verdict};
use serde_json::Value;

use super::Role;
use super::not_run::why_not_run;
use super::output::Output;

/// How a line begins that names a failed test.
const FAILED_TEST: &[&str] = &["FAIL: ", "--- FAIL: ", "FAILED "];

/// `stopped`: the command got `SIGTERM` from the runner.
pub(super) fn of(name: &str, role: Role, status: ExitStatus, stopped: bool, output: Output) -> Finding {
    let (verdict, summary) = match role {
        _ if output.anomaly_count > 0 => {
            let found = format!("{} found", output.anomaly_count);
            (Verdict::Invalid, if role == Role::Load { found } else { headline(&output, &found) })
        }
        Role::Load => of_load(status, stopped, &output),
        Role::Check => of_check(status, stopped, &output),
    };
    let mut finding = Finding { anomalies: output.anomalies, ..Finding::new(name, verdict, summary) };
    if verdict == Verdict::Invalid && finding.anomalies.is_empty() {
        let (name, message) = (name.to_owned(), finding.summary.clone());
        finding.anomalies.push(Anomaly {
            name,
            message,
            key: None,
            events: Vec::new(),
            details: Value::Null,
        });
    }
    finding
}

fn of_load(status: ExitStatus, stopped: bool, output: &Output) -> (Verdict, String) {
    if stopped && !status.success() {
        let why = "it was still running when the load ended: give it longer with `--for`, or let it exit with 0 \
                   when it gets SIGTERM";
        return (Verdict::Unknown, why.to_owned());
    }
    match why_not_run(status, output) {
        Some(why) => (Verdict::Unknown, format!("the load could not be run ({status}): {why}")),
        None if status.success() => (Verdict::Valid, headline(output, "it succeeded")),
        None => (
            Verdict::Invalid,
            format!("the load failed ({status}): {}", headline(output, "it printed nothing")),
        ),
    }
}

fn of_check(status: ExitStatus, stopped: bool, output: &Output) -> (Verdict, String) {
    let broken = |why: &str| (Verdict::Unknown, format!("the check itself failed ({status}): {why}"));
    if let Some(why) = why_not_run(status, output) {
        return broken(why);
    }
    match status.code() {
        Some(0) => (Verdict::Valid, headline(output, "no violation found")),
        Some(1) => match python_exception(output) {
            Some(exception) if !exception.starts_with("AssertionError") => broken(exception),
            Some(assertion) => (Verdict::Invalid, assertion.to_owned()),
            None => (Verdict::Invalid, headline(output, "it exited with code 1 and printed nothing")),
        },
        Some(3) => (Verdict::Unknown, headline(output, "it is undecided")),
        None if stopped && status.signal() == Some(Signal::SIGTERM as i32) => {
            (Verdict::Valid, headline(output, "no violation found until the load ended"))
        }
        _ => broken(&headline(output, "it printed nothing")),
    }
}

/// The exception of the last traceback, unless an assertion failed before it.
fn python_exception(output: &Output) -> Option<&str> {
    let lines = || output.stderr.iter().map(String::as_str);
    let frame =
        lines().rposition(|line| line.starts_with("  File \"") || line.starts_with("Traceback (most"))?;
    let assertion = lines().find(|line| line.starts_with("AssertionError"));
    assertion.or_else(|| lines().skip(frame + 1).find(|line| !line.starts_with(' ')))
}

/// The line that names the first failed test, or else the last line.
fn headline(output: &Output, otherwise: &str) -> String {
    let failed = output.lines().find(|line| FAILED_TEST.iter().any(|sign| line.starts_with(sign)));
    failed.or_else(|| output.lines().next_back()).unwrap_or(otherwise).to_owned()
}
