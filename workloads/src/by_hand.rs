//! Hand-written histories for the tests of checkers.

use std::collections::BTreeSet;
use std::panic::Location;
use std::path::Path;

use ordeal_checkers::wording::first_sentence;
use ordeal_core::{Checker, Finding, History, Plan, Verdict, Workload};
use serde_json::{Value, json};

/// An operation in a hand-written history.
pub(crate) struct Written<'a> {
    /// The client.
    pub(crate) process: u64,
    pub(crate) node: &'a str,
    pub(crate) f: &'a str,
    pub(crate) key: Option<&'a str>,
    pub(crate) input: &'a Value,
    /// The times of invocation and completion, in milliseconds.
    pub(crate) ms: (u64, u64),
    pub(crate) kind: &'a str,
    /// The output if the kind is `ok`; otherwise the completion repeats the input.
    pub(crate) output: &'a Value,
}

pub(crate) fn event(time_ms: u64, process: &Value, kind: &str, f: &str, value: &Value) -> Value {
    json!({"index": 0, "time": time_ms * 1_000_000, "process": process, "type": kind, "f": f, "value": value})
}

/// The event with which a phase of the run begins.
pub(crate) fn phase(time_ms: u64, name: &str) -> Value {
    event(time_ms, &json!("nemesis"), "info", "phase", &json!(name))
}

/// A history of these operations and other events.
pub(crate) fn history<'a>(written: impl IntoIterator<Item = Written<'a>>, others: Vec<Value>) -> History {
    let mut events = others;
    for Written { process, node, f, key, input, ms: (from, to), kind, output } in written {
        let result = if kind == "ok" { output } else { input };
        for (time_ms, kind, value) in [(from, "invoke", input), (to, kind, result)] {
            let mut event = event(time_ms, &json!(process), kind, f, value);
            event["node"] = json!(node);
            if let Some(key) = key {
                event["key"] = json!(key);
            }
            events.push(event);
        }
    }
    events.sort_by_key(|event| event["time"].as_u64());
    for (index, event) in events.iter_mut().enumerate() {
        event["index"] = json!(index);
    }
    let events = events.into_iter().map(|event| serde_json::from_value(event).unwrap()).collect();
    History { events, truncated: None }
}

/// A verdict and the names of the anomalies.
pub(crate) type CheckResult = (Verdict, Vec<String>);

/// Runs a checker. The first sentence of every anomaly must say what is wrong.
#[track_caller]
pub(crate) fn checked(checker: &dyn Checker, history: &History) -> Finding {
    let finding = checker.check(history);
    says_what_is_wrong(&finding);
    if std::env::var_os("ORDEAL_KEEP_EXAMPLES").is_some() {
        keep_examples(&finding, history, Location::caller().file());
    }
    finding
}

/// Asserts that every anomaly has a self-contained first sentence and cites events.
pub(crate) fn says_what_is_wrong(finding: &Finding) {
    for anomaly in &finding.anomalies {
        first_sentence(anomaly).unwrap_or_else(|why| panic!("{}: {why}", anomaly.name));
        assert!(!anomaly.events.is_empty(), "{}: the anomaly cites no events", anomaly.name);
    }
}

/// Writes the history to `golden/WORKLOAD/ANOMALY.jsonl`, unless a shorter one exists. `test` is a file in the folder
/// of the workload, or of the standard objects.
fn keep_examples(finding: &Finding, history: &History, test: &str) {
    let mut parts = test.trim_end_matches(".rs").split('/').skip_while(|part| *part != "src").skip(1);
    let workload = parts.find(|part| *part != "objects").unwrap();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("golden").join(workload);
    std::fs::create_dir_all(&folder).unwrap();
    let line = |event| serde_json::to_string(event).unwrap() + "\n";
    let text: String = history.events.iter().map(line).collect();
    for anomaly in &finding.anomalies {
        let file = folder.join(&anomaly.name).with_extension("jsonl");
        if std::fs::metadata(&file).map_or(true, |known| known.len() > text.len() as u64) {
            std::fs::write(file, &text).unwrap();
        }
    }
}

/// The verdict of a checker and the names of the anomalies, without consecutive duplicates.
#[track_caller]
pub(crate) fn verdict_of(checker: &dyn Checker, history: &History) -> CheckResult {
    let finding = checked(checker, history);
    let mut names: Vec<String> = finding.anomalies.into_iter().map(|anomaly| anomaly.name).collect();
    names.dedup();
    (finding.verdict, names)
}

/// The result of a checker that finds exactly this anomaly.
pub(crate) fn found(name: &str) -> CheckResult {
    (Verdict::Invalid, vec![name.to_owned()])
}

pub(crate) const VALID: CheckResult = (Verdict::Valid, vec![]);

/// An operation of 5 ms: its start, node, function, key, input, outcome and output.
pub(crate) type Line = (u64, &'static str, &'static str, Option<&'static str>, Value, &'static str, Value);

/// A history of these operations, each by its own client, and other events. The final reads begin at 900 ms.
pub(crate) fn of_lines(lines: &[Line], mut others: Vec<Value>) -> History {
    let written = (0..).zip(lines).map(|(process, (from, node, f, key, input, kind, output))| {
        let ms = (*from, from + 5);
        Written { process, node, f, key: *key, input, ms, kind, output }
    });
    others.push(phase(900, "final-reads"));
    history(written, others)
}

/// The anomalies that the checkers of a workload find in these operations and events.
#[track_caller]
pub(crate) fn anomalies(
    workload: &dyn Workload,
    plan: &Plan,
    lines: &[Line],
    others: Vec<Value>,
) -> Vec<String> {
    let history = of_lines(lines, others);
    let mut names = BTreeSet::new();
    for checker in workload.checkers(plan) {
        let finding = checker.check(&history);
        says_what_is_wrong(&finding);
        assert_ne!(finding.verdict, Verdict::Unknown, "{}: {}", finding.checker, finding.summary);
        names.extend(finding.anomalies.into_iter().map(|anomaly| anomaly.name));
    }
    names.into_iter().collect()
}
