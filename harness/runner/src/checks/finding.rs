//! The finding of a check or load command, from its exit status and its output.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use nix::sys::signal::Signal;
use ordeal_core::{Anomaly, Finding, Verdict};
use serde_json::Value;

use super::Role;
use super::output::Output;

/// A shell's exit codes for a command that is not executable, and for one that does not exist.
const NOT_RUN: [i32; 2] = [126, 127];
/// The exit code of pytest if it has collected no test.
const PYTEST_NO_TESTS: i32 = 5;
/// What test runners print if they found no test. Some then exit with 0.
const NO_TESTS: &[&str] = &["no tests ran", "Ran 0 tests", "No tests found", "No test files found"];
/// What interpreters, build tools and test runners print if they can't load a program.
const NOT_LOADED: &[&str] = &[
    "No module named",
    "ImportError",
    "NameError: ",
    "SyntaxError: ",
    "IndentationError: ",
    "can't open file",
    "during collection",
    "file or directory not found",
    "unrecognized arguments",
    "Cannot find module",
    "Cannot find package",
    "Missing script",
    "cannot load such file",
    "Can't locate ",
    "could not compile",
    "could not find `Cargo.toml`",
    "[build failed]",
    "[setup failed]",
    "go.mod file not found",
    "COMPILATION ERROR",
    "Could not find or load main class",
    "Unable to access jarfile",
    "No rule to make target",
    "sh: 0: cannot open ",
];
/// What they print for a failed assertion.
const ASSERTION_FAILED: &[&str] =
    &["AssertionError", " - assert ", "E       assert ", "--- FAIL: ", "... FAILED"];
/// How a line begins that names a failed test.
const FAILED_TEST: &[&str] = &["FAIL: ", "--- FAIL: ", "FAILED "];

/// `stopped`: the command got `SIGTERM` from the runner.
pub(super) fn of(name: &str, role: Role, status: ExitStatus, stopped: bool, output: Output) -> Finding {
    let (verdict, summary) = match role {
        Role::Load => of_load(status, stopped, &output),
        Role::Check => of_check(status, stopped, &output),
    };
    let mut finding = Finding { anomalies: output.anomalies, ..Finding::new(name, verdict, summary) };
    if verdict == Verdict::Invalid && (role == Role::Load || finding.anomalies.is_empty()) {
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
    if output.anomaly_count > 0 {
        return (Verdict::Invalid, headline(output, &format!("{} found", output.anomaly_count)));
    }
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

/// The line that shows that the command tested nothing; `None` if there is none, or if an assertion failed.
fn why_not_run(status: ExitStatus, output: &Output) -> Option<&str> {
    let find = |signs: &[&str]| output.lines().find(|line| signs.iter().any(|sign| line.contains(sign)));
    match status.code()? {
        code if NOT_RUN.contains(&code) => output.lines().next_back().or(Some("it printed nothing")),
        _ if find(ASSERTION_FAILED).is_some() => None,
        0 => find(NO_TESTS),
        PYTEST_NO_TESTS => find(NO_TESTS).or_else(|| find(&[" deselected", " skipped"])),
        _ => find(NOT_LOADED).or_else(|| find(NO_TESTS)),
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
