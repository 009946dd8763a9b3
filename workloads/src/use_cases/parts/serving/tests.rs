use std::ops::Range;

use ordeal_core::{Checker, Event, Finding, History, Plan, Workload};
use serde_json::{Value, json};

use super::SERVING;
use super::absences::RULES;
use crate::checking::by_hand::{Line, checked, fault, history, outcomes};
use crate::use_cases::patients::Patients;

/// The checker of a plan with three nodes, which must serve within a second.
pub(crate) fn checker(workload: &dyn Workload) -> Box<dyn Checker> {
    let mut plan = Plan { nodes: 3, ..Plan::nothing(workload.name(), "mine") };
    plan.promise.insert("serve-ms".to_owned(), "1000".to_owned());
    workload.checkers(&plan).into_iter().find(|checker| checker.name() == SERVING).unwrap()
}

/// A request every 400 ms until 6 s, each with an input of its own. Those in `failing` get 503.
pub(crate) fn requests(node: &str, f: &str, key: &str, output: &Value, failing: &Range<u64>) -> Vec<Line> {
    let line = |ms| {
        let line = Line::new(ms, f, json!(format!("{node}-{ms}")), output.clone()).at(node).on(key);
        if failing.contains(&ms) { line.refused(503) } else { line }
    };
    (100..6_000).step_by(400).map(line).collect()
}

/// The same at n1 and n2, after one request at n3.
pub(crate) fn at_others(f: &str, key: &str, output: &Value, failing: &Range<u64>) -> Vec<Line> {
    let [n1, n2, n3] = ["n1", "n2", "n3"].map(|node| requests(node, f, key, output, failing));
    [&n1[..], &n2, &n3[..1]].concat()
}

pub(crate) fn pause(nodes: &[&str], period: Range<u64>) -> Vec<Event> {
    fault("pause", &json!({ "nodes": nodes }), period.start, period.end)
}

/// n3 is away from the first second to the fifth.
pub(crate) fn without_n3(lines: &[Line]) -> History {
    history(lines, pause(&["n3"], 1_000..5_000))
}

fn writes(failing: &Range<u64>) -> Vec<Line> {
    at_others("append-entry", "p1", &Value::Null, failing)
}

fn judged(mut lines: Vec<Line>, faults: &[Vec<Event>]) -> Finding {
    lines.extend(at_others("read-entries", "p1", &json!([]), &(0..0)));
    checked(&*checker(&Patients), &history(&lines, faults.concat()))
}

fn outcome(lines: Vec<Line>, faults: &[Vec<Event>]) -> String {
    outcomes(&judged(lines, faults), &RULES).concat()
}

#[test]
fn a_gap_is_a_violation_only_if_it_outlasts_the_stated_time() {
    let away = [pause(&["n3"], 1_000..5_000)];
    assert_eq!(outcome(writes(&(1_000..5_000)), &away), "broken × 1");
    assert_eq!(outcome(writes(&(1_000..3_500)), &away), "broken × 1", "service came back, but late");
    assert_eq!(outcome(writes(&(1_000..1_900)), &away), "1 fault on a minority");
    assert_eq!(outcome(writes(&(0..0)), &away), "1 fault on a minority");
}

#[test]
fn a_gap_that_goes_on_cites_the_same_requests() {
    let cited = |until_ms| {
        let mut lines = writes(&(1_000..5_000));
        lines.retain(|line| line.from_ms < until_ms);
        judged(lines, &[pause(&["n3"], 1_000..5_000)]).anomalies.remove(0).events
    };
    assert_eq!(cited(3_000), cited(5_000));
}

#[test]
fn each_remaining_node_must_serve() {
    let mut lines = writes(&(0..0));
    lines.retain(|line| line.node != "n2");
    lines.extend(requests("n2", "append-entry", "p1", &Value::Null, &(1_000..5_000)));
    let finding = judged(lines, &[pause(&["n3"], 1_000..5_000)]);
    assert!(finding.anomalies[0].message.starts_with("No writes at n2 were served"), "{finding:?}");
}

#[test]
fn a_fault_that_ends_before_service_returns_decides_nothing() {
    assert_eq!(outcome(writes(&(1_000..5_000)), &[pause(&["n3"], 1_000..1_900)]), "not tested");
}

#[test]
fn service_is_only_demanded_without_a_minority_and_without_another_fault() {
    let failing = || writes(&(1_000..5_000));
    let cut = |links: Value| fault("partition", &json!({ "cut": links }), 1_000, 5_000);
    let isolated = json!([["n3", "n1"], ["n1", "n3"], ["n3", "n2"], ["n2", "n3"]]);
    assert_eq!(outcome(failing(), &[cut(isolated)]), "broken × 1");
    for faults in [
        vec![pause(&["n2", "n3"], 1_000..5_000)],
        vec![pause(&["n3"], 1_000..5_000), fault("delay", &json!({ "nodes": ["n1"] }), 900, 5_000)],
        vec![cut(json!([["n3", "n1"], ["n1", "n3"]]))],
        Vec::new(),
    ] {
        assert_eq!(outcome(failing(), &faults), "not tested", "{faults:?}");
    }
}

#[test]
fn a_request_that_is_refused_for_its_content_or_was_never_served_is_no_evidence() {
    let away = [pause(&["n3"], 1_000..5_000)];
    let conflicts =
        writes(&(0..0)).into_iter().map(|it| if it.from_ms > 1_000 { it.refused(409) } else { it });
    assert_eq!(outcome(conflicts.collect(), &away), "not tested");
    assert_eq!(outcome(writes(&(0..6_000)), &away), "not tested");
}

#[test]
fn a_stored_plan_without_the_time_has_no_such_rule() {
    let checkers = Patients.checkers(&Plan::nothing("patients", "mine"));
    assert!(checkers.iter().all(|checker| checker.name() != SERVING));
}
