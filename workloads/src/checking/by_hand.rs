//! Hand-written histories for the tests of checkers.

use std::collections::BTreeSet;
use std::panic::Location;
use std::path::Path;

use ordeal_checkers::wording::first_sentence;
use ordeal_core::rules::{CheckerRules, RuleOutcome, rule_results};
use ordeal_core::{Checker, Event, EventKind, Finding, History, Key, Op, Plan, Process, Verdict, Workload};
use serde_json::{Value, json};

use crate::rules::rules_of;

/// The folders that group modules, and name no workload.
const FOLDERS: [&str; 5] = ["objects", "custom", "use_cases", "parts", "checking"];
/// The modules whose checkers several workloads use, each with the one that keeps their examples.
const SHARED: [(&str, &str); 8] = [
    ("serving", "patients"),
    ("probes", "claims"),
    ("refusals", "inventory"),
    ("absences", "accounts"),
    ("consumers", "jobs"),
    ("dumps", "register"),
    ("transactions", "append"),
    ("responses", "inventory"),
];

/// An operation in a hand-written history.
#[derive(Clone, Debug)]
pub(crate) struct Line {
    /// A number below 100; `None` for a client that runs no other operation.
    pub(crate) client: Option<u64>,
    pub(crate) node: String,
    pub(crate) f: String,
    pub(crate) key: Option<Key>,
    pub(crate) input: Value,
    pub(crate) from_ms: u64,
    pub(crate) to_ms: u64,
    pub(crate) kind: EventKind,
    /// The output if it ends `ok`; otherwise the completion repeats the input.
    pub(crate) output: Value,
    pub(crate) error: Option<String>,
}

impl Line {
    /// An operation without a key that begins at this time, takes 5 ms at n1, and ends `ok`.
    pub(crate) fn new(from_ms: u64, f: &str, input: Value, output: Value) -> Line {
        Line {
            client: None,
            node: "n1".to_owned(),
            f: f.to_owned(),
            key: None,
            input,
            from_ms,
            to_ms: from_ms + 5,
            kind: EventKind::Ok,
            output,
            error: None,
        }
    }

    pub(crate) fn on(self, key: &str) -> Line {
        Line { key: Some(Key::Text(key.to_owned())), ..self }
    }

    pub(crate) fn at(self, node: &str) -> Line {
        Line { node: node.to_owned(), ..self }
    }

    pub(crate) fn by(self, client: u64) -> Line {
        Line { client: Some(client), ..self }
    }

    pub(crate) fn until(self, to_ms: u64) -> Line {
        Line { to_ms, ..self }
    }

    /// With a definite error of this HTTP status.
    pub(crate) fn refused(self, status: u16) -> Line {
        Line { kind: EventKind::Fail, error: Some(format!("HTTP {status} refused")), ..self }
    }

    /// With the outcome `ok`, `fail` or `info`.
    pub(crate) fn ended(self, kind: &str) -> Line {
        Line { kind: serde_json::from_value(kind.into()).unwrap(), ..self }
    }
}

/// An event of this operation, by client 0 at time 0.
pub(crate) fn event_of(op: &Op, kind: EventKind, value: Value) -> Event {
    let Op { f, key, .. } = op.clone();
    Event { index: 0, time: 0, process: Process::Client(0), kind, f, value, key, node: None, error: None }
}

/// An event of the harness.
pub(crate) fn event(time_ms: u64, kind: &str, f: &str, value: &Value) -> Event {
    let time = time_ms * 1_000_000;
    let event = json!({"index": 0, "time": time, "process": "nemesis", "type": kind, "f": f, "value": value});
    serde_json::from_value(event).unwrap()
}

/// The event with which a phase of the run begins.
pub(crate) fn phase(time_ms: u64, name: &str) -> Event {
    event(time_ms, "info", "phase", &json!(name))
}

/// The events of a verified fault.
pub(crate) fn fault(fault: &str, installed: &Value, from_ms: u64, to_ms: u64) -> Vec<Event> {
    let proof = json!({"fault": fault, "installed": installed, "proved": true});
    vec![
        event(from_ms, "invoke", "inject", &json!({"fault": fault, "args": {}})),
        event(from_ms + 1, "info", "inject", &proof),
        event(to_ms - 1, "invoke", "heal", &json!({"fault": fault})),
        event(to_ms, "info", "heal", &json!({"fault": fault, "proved": true})),
    ]
}

/// A history of these operations and other events.
pub(crate) fn history(lines: &[Line], mut events: Vec<Event>) -> History {
    for (client, line) in (100..).zip(lines) {
        let op = Op { f: line.f.clone().into(), key: line.key.clone(), value: line.input.clone() };
        let event = |time_ms: u64, kind, value: &Value| Event {
            time: time_ms * 1_000_000,
            process: Process::Client(line.client.unwrap_or(client)),
            node: Some(line.node.clone().into()),
            ..event_of(&op, kind, value.clone())
        };
        let result = if line.kind == EventKind::Ok { &line.output } else { &line.input };
        events.push(event(line.from_ms, EventKind::Invoke, &line.input));
        events.push(Event { error: line.error.clone(), ..event(line.to_ms, line.kind, result) });
    }
    events.sort_by_key(|event| event.time);
    (0..).zip(&mut events).for_each(|(index, event)| event.index = index);
    History { events, truncated: None }
}

/// The same, with final reads that begin at 900 ms.
pub(crate) fn with_final_reads(lines: &[Line], mut others: Vec<Event>) -> History {
    others.push(phase(900, "final-reads"));
    history(lines, others)
}

/// A verdict and the names of the anomalies.
pub(crate) type CheckResult = (Verdict, Vec<String>);

/// Runs a checker. The first sentence of every anomaly must say what is wrong, and every rule must count its chances.
#[track_caller]
pub(crate) fn checked(checker: &dyn Checker, history: &History) -> Finding {
    let finding = checker.check(history);
    says_what_is_wrong(&finding);
    counts_chances(&finding, workload_of(Location::caller()));
    if std::env::var_os("ORDEAL_KEEP_EXAMPLES").is_some() {
        keep_examples(&finding, history, workload_of(Location::caller()));
    }
    finding
}

/// Asserts that every anomaly has a self-contained first sentence, cites events, and breaks a rule of the calling
/// test's workload or of its business core.
#[track_caller]
pub(crate) fn says_what_is_wrong(finding: &Finding) {
    let workload = workload_of(Location::caller());
    let checker = &finding.checker;
    let entries = [true, false].map(|has_pattern| rules_of(Some(workload), has_pattern, checker));
    for anomaly in &finding.anomalies {
        let name = anomaly.name.as_str();
        first_sentence(anomaly).unwrap_or_else(|why| panic!("{name}: {why}"));
        assert!(!anomaly.events.is_empty(), "{name}: the anomaly cites no events");
        let mut rules = entries.iter().flatten().flat_map(|entry| entry.all());
        assert!(
            rules.any(|rule| rule.anomalies.contains(&name)),
            "{name}: no rule of `{checker}` has it ({workload})"
        );
    }
}

/// Asserts that a finding records all its rules, as a part of the whole contract or else of the business core.
#[track_caller]
fn counts_chances(finding: &Finding, workload: &str) {
    let entries = [true, false].map(|has_pattern| rules_of(Some(workload), has_pattern, &finding.checker));
    let lacking = entries.iter().flatten().map(|rules| unrecorded(finding, rules)).min_by_key(Vec::len);
    let lacking = lacking.unwrap_or_default();
    assert!(lacking.is_empty(), "`{}` records neither a count nor a reason: {lacking:?}", finding.checker);
}

/// The sentences of the rules for which a valid or invalid finding has neither a count nor a reason.
pub(crate) fn unrecorded(finding: &Finding, rules: &CheckerRules) -> Vec<&'static str> {
    if !matches!(finding.verdict, Verdict::Valid | Verdict::Invalid) {
        return Vec::new();
    }
    rules.applied(finding).filter(|rule| !rule.is_recorded(finding)).map(|rule| rule.sentence).collect()
}

/// The workload whose folder has this test.
fn workload_of(test: &'static Location<'static>) -> &'static str {
    let mut parts = test.file().trim_end_matches(".rs").split('/').skip_while(|part| *part != "src").skip(1);
    let module = parts.find(|part| !FOLDERS.contains(part)).unwrap_or_default();
    SHARED.iter().find(|(shared, _)| *shared == module).map_or(module, |&(_, workload)| workload)
}

/// The mark of each anomaly.
pub(crate) fn marks(finding: &Finding) -> Vec<&str> {
    finding.anomalies.iter().map(|anomaly| anomaly.mark.as_deref().unwrap()).collect()
}

/// For each listed rule, its evidence or else its status.
pub(crate) fn outcomes(finding: &Finding, rules: &CheckerRules) -> Vec<String> {
    let in_words = |outcome| match outcome {
        RuleOutcome::Held { evidence } => evidence,
        RuleOutcome::Broken { count, .. } => format!("broken × {count}"),
        RuleOutcome::NotTested { .. } => "not tested".to_owned(),
    };
    rule_results(finding, Some(rules)).into_iter().map(|result| in_words(result.outcome)).collect()
}

/// Why the rule with this anomaly was not tested.
#[track_caller]
pub(crate) fn why_untested(finding: &Finding, rules: &CheckerRules, anomaly: &str) -> String {
    let rule = rules.all().find(|rule| rule.anomalies.contains(&anomaly)).expect(anomaly);
    match rule.outcome(finding) {
        RuleOutcome::NotTested { reason } => reason,
        other => panic!("{anomaly}: {other:?}"),
    }
}

/// Writes the history to `golden/WORKLOAD/ANOMALY.jsonl`, unless a shorter one exists.
fn keep_examples(finding: &Finding, history: &History, workload: &str) {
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

/// The mark of the first anomaly with this name, and when the operations that it cites began, in milliseconds.
#[track_caller]
pub(crate) fn explanation(checker: &dyn Checker, history: &History, name: &str) -> (String, Vec<u64>) {
    let finding = checked(checker, history);
    let anomaly = finding.anomalies.iter().find(|anomaly| anomaly.name == name).expect(name);
    let cited = history.events.iter().filter(|event| anomaly.events.contains(&event.index));
    let starts = cited.filter(|event| event.kind == EventKind::Invoke).map(|event| event.time / 1_000_000);
    (anomaly.mark.as_deref().unwrap_or_default().to_owned(), starts.collect())
}

/// The result of a checker that finds exactly this anomaly.
pub(crate) fn found(name: &str) -> CheckResult {
    (Verdict::Invalid, vec![name.to_owned()])
}

pub(crate) const VALID: CheckResult = (Verdict::Valid, vec![]);

/// The result for these operations, with final reads that begin at 900 ms.
#[track_caller]
pub(crate) fn check(checker: &dyn Checker, lines: &[Line]) -> CheckResult {
    verdict_of(checker, &with_final_reads(lines, Vec::new()))
}

/// Asserts that this is among the anomalies.
#[track_caller]
pub(crate) fn assert_includes((verdict, names): CheckResult, name: &str) {
    assert!(verdict == Verdict::Invalid && names.iter().any(|found| found == name), "{name}: {names:?}");
}

/// The anomalies that the checkers of a workload find in these operations and events.
#[track_caller]
pub(crate) fn anomalies(
    workload: &dyn Workload,
    plan: &Plan,
    lines: &[Line],
    others: Vec<Event>,
) -> Vec<String> {
    let history = with_final_reads(lines, others);
    let mut names = BTreeSet::new();
    for checker in workload.checkers(plan) {
        let finding = checked(&*checker, &history);
        assert_ne!(finding.verdict, Verdict::Unknown, "{}: {}", finding.checker, finding.summary);
        names.extend(finding.anomalies.into_iter().map(|anomaly| anomaly.name));
    }
    names.into_iter().collect()
}
