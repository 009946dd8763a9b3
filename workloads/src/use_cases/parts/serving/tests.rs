use std::ops::Range;

use ordeal_core::{Checker, Event, Finding, History, Plan, Verdict, Workload};
use serde_json::{Value, json};

use super::absences::RULES;
use super::{SERVING, derived};
use crate::checking::by_hand::{Line, checked, fault, history, outcomes};
use crate::custom::Custom;
use crate::objects::append::Append;
use crate::objects::counter::Counters;
use crate::objects::lock::Locks;
use crate::objects::queue::Queues;
use crate::objects::register::Register;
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

fn object_plan(promises: &[(&str, &str)]) -> Plan {
    let all = promises.iter().chain(&[("serve-ms", "1000")]);
    let promise = all.map(|&(name, value)| (name.into(), value.into())).collect();
    Plan { nodes: 3, promise, ..Plan::nothing("object", "mine") }
}

fn object_outcome(workload: &dyn Workload, promises: &[(&str, &str)], history: &History) -> String {
    let checker = derived::checker(workload, &object_plan(promises)).unwrap();
    outcomes(&checked(&*checker, history), &RULES).concat()
}

/// Requests with this input, which fail with this error while n3 is away.
fn failing_with(f: &str, input: &Value, error: &str) -> Vec<Line> {
    let lines = at_others(f, "k", &Value::Null, &(1_000..5_000)).into_iter();
    lines
        .map(|it| Line { input: input.clone(), error: it.error.as_ref().map(|_| error.into()), ..it })
        .collect()
}

const HELD: &str = "1 fault on a minority";
const BROKEN: &str = "broken × 1";

#[test]
fn an_object_has_the_rule_only_with_the_promise() {
    let mut plan = Plan::nothing("register", "mine");
    plan.options.insert("serve-ms".to_owned(), "1000".to_owned());
    assert!(Register.properties(&plan).availability.is_none());
    assert!(derived::checker(&Register, &plan).is_none() && derived::checker(&Locks, &plan).is_none());
    assert!(derived::checker(&Patients, &object_plan(&[])).is_none(), "a use case has its own checker");
}

#[test]
fn an_object_must_serve_writes_and_reads() {
    let outcome = |writes, reads| {
        let lines =
            [at_others("write", "k", &Value::Null, &writes), at_others("read", "k", &json!(1), &reads)];
        object_outcome(&Register, &[], &without_n3(&lines.concat()))
    };
    assert_eq!(outcome(1_000..1_900, 0..0), HELD);
    assert_eq!(outcome(1_000..5_000, 0..0), BROKEN);
    assert_eq!(outcome(0..0, 1_000..5_000), BROKEN);
}

#[test]
fn equal_writes_of_an_object_are_no_retries() {
    let mut lines = at_others("add", "k", &Value::Null, &(0..0));
    lines.iter_mut().for_each(|line| line.input = json!(1));
    assert_eq!(object_outcome(&Counters, &[], &without_n3(&lines)), HELD);
}

#[test]
fn an_aborted_transaction_or_a_failed_client_is_no_evidence() {
    let outcome = |error| {
        let mut lines = failing_with("txn", &json!([["append", 1, 1]]), error);
        let reads = at_others("txn", "k", &Value::Null, &(0..0));
        lines.extend(reads.into_iter().map(|it| Line { input: json!([["r", 1, null]]), ..it }));
        object_outcome(&Append, &[], &without_n3(&lines))
    };
    assert_eq!(outcome("could not serialize access"), "not tested");
    assert_eq!(outcome("no answer within 1 s"), BROKEN, "transactions that only read do not make up for it");
    let exits = failing_with("write", &json!(1), "client exited");
    assert_eq!(object_outcome(&Register, &[], &without_n3(&exits)), "not tested");
}

#[test]
fn operations_that_wait_for_other_clients_are_not_judged() {
    let lines = [
        at_others("enqueue", "q", &Value::Null, &(0..0)),
        failing_with("dequeue", &Value::Null, "no answer within 1 s"),
    ];
    assert_eq!(object_outcome(&Queues, &[], &without_n3(&lines.concat())), HELD);
}

fn object_verdict(workload: &dyn Workload, plan: &Plan, lines: &[Line]) -> Verdict {
    checked(&*derived::checker(workload, plan).unwrap(), &without_n3(lines)).verdict
}

#[test]
fn a_lock_must_be_granted_unless_it_may_be_held() {
    let verdict = |lines: &[Line]| object_verdict(&Locks, &object_plan(&[]), lines);
    let ending = |kind, error| {
        let lines = failing_with("acquire", &Value::Null, error).into_iter();
        Vec::from_iter(lines.map(|it| if it.error.is_some() { it.ended(kind) } else { it }))
    };
    assert_eq!(verdict(&ending("info", "connection refused")), Verdict::Invalid);
    assert_eq!(verdict(&ending("fail", "taken")), Verdict::Unknown);
    assert_eq!(verdict(&ending("fail", "HTTP 409 taken")), Verdict::Unknown);
    assert_eq!(verdict(&ending("info", "no answer within 1 s")), Verdict::Unknown);
    // One node has errors, while the other one answers that the lock is held.
    let at = |node, lines: Vec<Line>| lines.into_iter().filter(move |it| it.node == node);
    let mixed = at("n1", ending("info", "connection refused")).chain(at("n2", ending("fail", "taken")));
    let first = at("n3", ending("fail", "taken"));
    assert_eq!(verdict(&Vec::from_iter(mixed.chain(first))), Verdict::Unknown);
    let granted = at_others("acquire", "k", &Value::Null, &(1_000..1_900));
    assert_eq!(object_outcome(&Locks, &[], &without_n3(&granted)), HELD);
}

#[test]
fn one_node_suffices_if_not_all_accept_writes() {
    let outcome = |promises: &[(&str, &str)], at_n1, at_n2| {
        let at = |node, failing| requests(node, "write", "k", &Value::Null, &failing);
        let lines = [at("n1", at_n1), at("n2", at_n2), at("n3", 1_000..6_000)];
        object_outcome(&Register, promises, &without_n3(&lines.concat()))
    };
    let primary = [("answers", "primary")];
    assert_eq!(outcome(&primary, 0..1_500, 1_000..6_000), HELD);
    assert_eq!(outcome(&primary, 4_800..6_000, 0..6_000), HELD, "the last request may be a refused one");
    assert_eq!(outcome(&primary, 0..6_000, 0..6_000), BROKEN);
    assert_eq!(outcome(&[], 0..0, 0..6_000), HELD, "n2 has never accepted writes");
    assert_eq!(outcome(&[], 0..0, 1_000..6_000), BROKEN);
}

#[test]
fn a_key_that_only_a_standby_was_asked_for_is_no_evidence() {
    let at = |node, key, failing| requests(node, "write", key, &Value::Null, &failing);
    let lines = [at("n1", "common", 0..0), at("n2", "rare", 1_000..6_000), at("n3", "common", 0..6_000)];
    assert_eq!(object_outcome(&Register, &[("answers", "primary")], &without_n3(&lines.concat())), HELD);
}

#[test]
fn a_primary_that_nobody_has_asked_may_serve() {
    let lines = requests("n1", "write", "k", &Value::Null, &(1_000..5_000));
    assert_eq!(object_verdict(&Register, &object_plan(&[("answers", "primary")]), &lines), Verdict::Unknown);
}

#[test]
fn an_own_operation_is_not_a_lock_because_of_its_name() {
    let operations = serde_json::from_value(json!({ "release": {} })).unwrap();
    let custom = Custom::new(&operations);
    assert!(custom.properties(&object_plan(&[])).must_answer_again("release"));
    let outcome =
        |error| object_outcome(&custom, &[], &without_n3(&failing_with("release", &json!(1), error)));
    assert_eq!(outcome("no answer within 1 s"), BROKEN);
    assert_eq!(outcome("nothing to release"), "not tested");
}
