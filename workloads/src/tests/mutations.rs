//! Mutation tests: the responses of a valid run are changed, and go through the clients and the checkers again.
//!
//! Every field of every response is corrupted in turn, in all responses of one function, and must cause a violation
//! unless `recordings/exceptions.txt` says why not. So a new field fails the test until it is checked or listed.

use std::collections::BTreeSet;

use ordeal_core::{History, Verdict};
use serde_json::{Value, json};

use super::build;
use super::recording::Recording;
use crate::checking::by_hand::says_what_is_wrong;
use crate::registry::WORKLOADS;

/// Enumerations. A corrupted value is the next one in its first row, so that the response can still be parsed.
const ENUMERATIONS: &[&[&str]] = &[
    &["approve", "reject"],
    &["submitted", "approved"],
    &["running", "alert", "slowed", "shutdown"],
    &["accepted", "late"],
    &["sold-out", "missing-dependency"],
    &["owned", "frozen", "incoming"],
    &["trading", "settlement", "clearing"],
    &["none", "confirmed", "rejected"],
    &["buffered", "applied", "rejected"],
    &["pending", "settled", "rejected"],
    &["priority", "merge"],
];

/// Calls `visit` with every value and its path, children first. Names such as `n1` in a path become `*`.
fn walk(value: &mut Value, path: &str, visit: &mut dyn FnMut(&str, &mut Value)) {
    match value {
        Value::Array(items) => {
            let path = format!("{path}[]");
            items.iter_mut().for_each(|item| walk(item, &path, visit));
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                let name = if name.contains(|c: char| c.is_ascii_digit()) { "*" } else { name };
                walk(field, &format!("{path}.{name}"), visit);
            }
        }
        _ => {}
    }
    visit(path, value);
}

/// Walks through the successful responses of the functions with which `within` begins, or of all.
fn each_field(recording: &mut Recording, within: Option<&str>, mut visit: impl FnMut(&str, &mut Value)) {
    for op in recording.operations.iter_mut().filter(|op| within.is_none_or(|path| path.starts_with(&op.f))) {
        for (_, _, body) in op.responses.iter_mut().filter(|(_, status, _)| *status < 300) {
            walk(body, &op.f, &mut visit);
        }
    }
}

/// Another value of the same type; a list loses its first item.
fn corrupted(value: &Value) -> Option<Value> {
    Some(match value {
        Value::Bool(truth) => json!(!truth),
        Value::Number(number) => json!(number.as_f64()? as i64 + 100_000),
        Value::String(text) => {
            let next = |row: &&[&'static str]| {
                Some(row[(row.iter().position(|known| known == text)? + 1) % row.len()])
            };
            ENUMERATIONS.iter().find_map(next).map_or_else(|| json!(format!("{text}999")), Value::from)
        }
        Value::Array(items) => json!(items.get(1..)?),
        Value::Null | Value::Object(_) => return None,
    })
}

fn client_errors(history: &History) -> usize {
    history.events.iter().filter(|event| event.error_kind().is_client_error()).count()
}

/// The verdict after corrupting this field up to `times` times.
async fn verdict(valid: &Recording, field: &str, mut times: usize) -> Verdict {
    let mut recording = valid.clone();
    each_field(&mut recording, Some(field), |path, value| {
        if path == field
            && times > 0
            && let Some(other) = corrupted(value)
        {
            *value = other;
            times -= 1;
        }
    });
    let history = recording.replay("").await;
    let mut worst = if client_errors(&history) > 0 { Verdict::Unknown } else { Verdict::Valid };
    for checker in build(&valid.plan.workload).checkers(&valid.plan).iter().rev() {
        let finding = checker.check(&history);
        worst = worst.max(finding.verdict);
        if finding.checker == "responses" {
            says_what_is_wrong(&finding);
        }
        if worst == Verdict::Invalid {
            break;
        }
    }
    worst
}

/// The fields of a workload in `exceptions.txt`, each with its treatment.
fn exceptions(workload: &str) -> Vec<(String, String)> {
    let text =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/recordings/exceptions.txt")).unwrap();
    let mut found = Vec::new();
    for line in text.lines().filter_map(|line| line.strip_prefix(workload)) {
        let (words, _reason) = line.split_once(": ").expect("a reason");
        let mut words = words.split_whitespace().map(str::to_owned);
        let treatment = words.next().unwrap();
        found.extend(words.map(|field| (field, treatment.clone())));
    }
    found
}

async fn corrupt_every_field(workload: &str) {
    let mut valid = Recording::of(workload);
    let history = valid.replay("").await;
    assert!(history.events.iter().all(|event| event.error.is_none()));
    for checker in build(workload).checkers(&valid.plan) {
        let finding = checker.check(&history);
        assert_eq!(
            finding.verdict,
            Verdict::Valid,
            "{}: {} {:?}",
            finding.checker,
            finding.summary,
            finding.anomalies.first()
        );
    }
    let (mut fields, mut objects) = (BTreeSet::new(), BTreeSet::new());
    each_field(&mut valid, None, |path, value| {
        if value.is_object() { &mut objects } else { &mut fields }.insert(path.to_owned());
    });
    let mut exceptions = exceptions(workload);
    let mut take =
        |field: &str| Some(exceptions.remove(exceptions.iter().position(|(listed, _)| listed == field)?).1);
    let mut wrong = Vec::new();
    for field in fields.difference(&objects) {
        let (times, expected) = match take(field).as_deref() {
            None => (usize::MAX, Verdict::Invalid),
            Some("once") => (1, Verdict::Invalid),
            Some("undecided") => (usize::MAX, Verdict::Unknown),
            Some("skip") => continue,
            Some(other) => panic!("{field}: unknown treatment `{other}`"),
        };
        let found = verdict(&valid, field, times).await;
        if found != expected {
            wrong.push(format!("{field}: {found:?}"));
        }
    }
    // The recording must have every field that the contract requires, apart from those of errors and `/health`.
    let names = fields.union(&objects).flat_map(|path| path.split(['.', '[', ']']).skip(1));
    let mut names: BTreeSet<&str> = names.chain(["error", "definite", "id", "ready"]).collect();
    let contract = std::fs::read_to_string(format!(
        "{}/src/use_cases/{workload}/openapi.yaml",
        env!("CARGO_MANIFEST_DIR")
    ))
    .unwrap();
    for name in
        contract.split("required: [").skip(1).flat_map(|rest| rest.split(']').next().unwrap().split(", "))
    {
        if names.insert(name) && take(name).is_none() {
            wrong.push(format!("{name}: not recorded"));
        }
    }
    assert!(wrong.is_empty() && exceptions.is_empty(), "{wrong:?}; unused exceptions: {exceptions:?}");
}

macro_rules! mutation_tests {
    ($($workload:ident),*) => {
        const TESTED: &[&str] = &[$(stringify!($workload)),*];
        $(
            #[tokio::test]
            async fn $workload() {
                corrupt_every_field(stringify!($workload)).await;
            }
        )*
    };
}

mutation_tests!(patients, claims, iot, stocks, inventory, scores, accounts, orders, telecom, trades);

#[test]
fn every_use_case_is_tested() {
    let use_cases = WORKLOADS.iter().filter(|entry| entry.calls.is_empty());
    assert_eq!(use_cases.map(|entry| entry.name).collect::<Vec<_>>(), TESTED);
}

#[tokio::test]
async fn unambiguous_spellings_give_the_same_history() {
    for workload in TESTED {
        let mut recording = Recording::of(workload);
        let expected = recording.replay("").await;
        each_field(&mut recording, None, |path, value| match value {
            Value::Number(number) => *value = json!(number.as_f64()),
            _ if path.contains('.') && (*value == json!([]) || *value == json!({})) => {
                *value = json!("EMPTY");
            }
            Value::Object(fields) => {
                fields.retain(|_, field| !field.is_null());
                fields.values_mut().filter(|field| **field == "EMPTY").for_each(|field| *field = Value::Null);
            }
            _ => {}
        });
        for (event, expected) in recording.replay("\u{feff}").await.events.iter().zip(&expected.events) {
            assert_eq!(event, expected, "{workload}");
        }
    }
}

#[tokio::test]
async fn a_success_in_another_format_is_a_client_error() {
    for workload in TESTED {
        let mut recording = Recording::of(workload);
        recording.operations.retain(|op| !op.responses.is_empty());
        for (_, status, body) in recording.operations.iter_mut().flat_map(|op| &mut op.responses) {
            (*status, *body) = (200, json!({ "data": body }));
        }
        assert_eq!(client_errors(&recording.replay("").await), recording.operations.len(), "{workload}");
    }
}
