mod end_state;
mod mutation;
mod repeats;
pub(super) mod script;

use std::collections::HashMap;
use std::task::{Context, Poll, Waker};

use axum::Router;
use axum::http::StatusCode;
use ordeal_core::memory::{self, MemoryTarget};
use ordeal_core::{
    Ask, Client, EndState, Event, EventKind, Finding, Generator, HarnessEvent, History, Key, Next, NodeSpec,
    Op, Outcome, Phase, Plan, Process, RunEvent, Target, Verdict,
};
use serde_json::{Value, json};

use super::{Call, Missing, register, set, wire};
use crate::checking::by_hand::{event_of, says_what_is_wrong};
use crate::http::mock::spawn;
use crate::registry::{Entry, WORKLOADS, find};

/// Concurrent clients: four per node, of which two only read.
const CLIENTS: usize = 12;
const OPERATIONS: usize = 2_000;

fn objects() -> impl Iterator<Item = &'static Entry> {
    WORKLOADS.iter().filter(|entry| !entry.calls.is_empty())
}

/// A run against the memory target, in which clients take turns.
struct Run {
    workload: &'static str,
    target: MemoryTarget,
    clients: HashMap<usize, Box<dyn Client>>,
    events: Vec<Event>,
    end_state: Option<Box<dyn EndState>>,
}

impl Run {
    fn new(workload: &'static str, bug: Option<&str>, end_state: Option<Box<dyn EndState>>) -> Run {
        let target = MemoryTarget::new(bug).unwrap();
        Run { workload, target, clients: HashMap::new(), events: Vec::new(), end_state }
    }

    fn record_harness(&mut self, event: Event) {
        let index = self.events.len() as u64;
        self.events.push(Event { index, time: index * 1_000_000, ..event });
    }

    fn record(&mut self, process: Process, kind: EventKind, op: &Op, value: Value) -> Event {
        let index = self.events.len() as u64;
        let node = process.client().map(|client| format!("n{}", client % 3 + 1).into());
        let event = Event { index, time: index * 1_000_000, process, node, ..event_of(op, kind, value) };
        self.events.push(event.clone());
        event
    }

    fn ask(&mut self, thread: usize, op: &Op) -> Event {
        let process = Process::Client(thread as u64);
        self.record(process.clone(), EventKind::Invoke, op, op.value.clone());
        let node =
            NodeSpec { index: 0, id: "n1".to_owned(), ip: [127, 0, 0, 1].into(), data_dir: "/".into() };
        let new = || self.target.client(self.workload, &node).unwrap();
        let client = self.clients.entry(thread).or_insert_with(new);
        let outcome = match client.invoke(op).as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(outcome) => outcome,
            Poll::Pending => panic!("the memory target never waits"),
        };
        match outcome {
            Outcome::Ok(value) => self.record(process, EventKind::Ok, op, value),
            _ => self.record(process, EventKind::Fail, op, op.value.clone()),
        }
    }

    fn ask_all(&mut self, thread: usize, load: &mut dyn Generator) -> bool {
        let next = load.next(Ask { process: thread as u64, thread, node: thread % 3, ..Ask::default() });
        if let Next::Op(op) = &next {
            let completion = self.ask(thread, op);
            load.observe(&completion);
            self.end_state.iter_mut().for_each(|state| state.observe(op, &completion));
        }
        next != Next::Exhausted
    }
}

fn plan(workload: &str) -> Plan {
    Plan { nodes: 3, keys: 5, seed: 7, ..Plan::nothing(workload, "memory") }
}

/// What the checkers find in a run against the memory target.
fn findings(entry: &Entry, bug: Option<&str>) -> Vec<Finding> {
    let plan = plan(entry.name);
    let findings = check(&plan, &record(&plan, bug, OPERATIONS));
    findings.iter().for_each(says_what_is_wrong);
    findings
}

fn check(plan: &Plan, history: &History) -> Vec<Finding> {
    let checkers = (find(&plan.workload).unwrap().build)().checkers(plan);
    checkers.iter().map(|checker| checker.check(history)).collect()
}

/// The history of a run against the memory target.
pub(crate) fn record(plan: &Plan, bug: Option<&str>, operations: usize) -> History {
    let entry = find(&plan.workload).unwrap();
    let workload = (entry.build)();
    let mut run = Run::new(entry.name, bug, workload.end_state(plan));
    run.record_harness(HarnessEvent::Phase(Phase::Load).at(0));
    workload.opening(plan).iter().for_each(|op| drop(run.ask(0, op)));
    let mut load = workload.generator(plan);
    (0..operations).for_each(|n| _ = run.ask_all(n % CLIENTS, &mut *load));
    let last_ops = |thread: usize| run.end_state.as_mut()?.last_ops(thread as u64).map(|ops| (thread, ops));
    for (thread, ops) in Vec::from_iter((0..CLIENTS).filter_map(last_ops)) {
        ops.iter().for_each(|op| drop(run.ask(thread, op)));
    }
    for phase in [Phase::Settle, Phase::FinalReads] {
        let Some(end_state) = &mut run.end_state else { break };
        let (outstanding, mut reads) = (end_state.outstanding(), end_state.next_round());
        if phase == Phase::FinalReads {
            run.record_harness(RunEvent::Settled { after_ms: 1, rounds: 1, outstanding }.at(0));
        }
        run.record_harness(HarnessEvent::Phase(phase).at(0));
        (0..3).for_each(|thread| while run.ask_all(thread, &mut *reads) {});
    }
    run.record_harness(HarnessEvent::Phase(Phase::Stop).at(0));
    History { events: run.events, truncated: None }
}

#[test]
fn a_transaction_is_a_write_only_if_one_of_its_steps_is() {
    for (name, write) in [("append", "append"), ("wr", "w")] {
        let workload = (find(name).unwrap().build)();
        assert!(workload.is_write("txn", &json!([["r", 1, null], [write, 1, 2]])));
        assert!(!workload.is_write("txn", &json!([["r", 1, null], ["r", 2, null]])));
    }
}

#[test]
fn every_object_is_valid_on_a_correct_system() {
    for entry in objects() {
        for finding in findings(entry, None) {
            assert_eq!(finding.verdict, Verdict::Valid, "{}: {finding:?}", entry.name);
        }
    }
}

#[test]
fn every_setting_of_a_load_changes_it_and_leaves_it_valid() {
    for entry in objects() {
        let usual = record(&plan(entry.name), None, OPERATIONS / 2);
        for (name, values) in (entry.build)().load_settings() {
            for (place, value) in values.iter().enumerate() {
                let plan =
                    Plan { promise: [(name.to_string(), value.to_string())].into(), ..plan(entry.name) };
                let history = record(&plan, None, OPERATIONS / 2);
                assert_eq!(history == usual, place == 0, "{} {name}={value}", entry.name);
                for finding in check(&plan, &history) {
                    assert_eq!(finding.verdict, Verdict::Valid, "{} {name}={value}: {finding:?}", entry.name);
                }
            }
        }
    }
}

#[test]
fn a_resting_key_is_written_once_and_read_on_every_node_at_the_end() {
    for (name, read) in [("register", "read"), ("watch", "watch")] {
        let plan = Plan { promise: [("resting-keys".to_owned(), "some".to_owned())].into(), ..plan(name) };
        let mut functions = HashMap::<Key, Vec<String>>::new();
        for event in record(&plan, None, OPERATIONS).events {
            let key = event.key.filter(|key| matches!(key, Key::Int(key) if *key >= plan.keys as i64));
            if let Some(key) = key.filter(|_| event.kind == EventKind::Ok) {
                functions.entry(key).or_default().push(event.f.into_owned());
            }
        }
        assert!((10..50).contains(&functions.len()), "{name}: {}", functions.len());
        for all in functions.values() {
            // Two rounds on three nodes.
            let (writes, reads) = all.split_at(all.len() - 6);
            assert!(reads.iter().all(|f| f == read), "{all:?}");
            assert!(writes.len() == 1 || writes == ["put", "delete"], "{all:?}");
        }
        assert_eq!(functions.values().flatten().any(|f| f == "delete"), name == "watch");
    }
}

#[test]
fn subscriptions_begin_in_the_future_only_if_the_load_says_so() {
    for starts in ["past", "any"] {
        let plan = Plan { promise: [("starts".to_owned(), starts.to_owned())].into(), ..plan("watch") };
        let mut newest = 0;
        let mut is_ahead = false;
        for event in record(&plan, None, OPERATIONS).events {
            match (event.kind, event.value.as_u64()) {
                (EventKind::Ok, Some(revision)) => newest = revision,
                (EventKind::Invoke, Some(from)) if event.f == "watch" => is_ahead |= from > newest + 1,
                _ => {}
            }
        }
        assert_eq!(is_ahead, starts == "any");
    }
}

#[test]
fn every_object_has_planted_bugs_that_cause_the_expected_anomalies() {
    for entry in objects() {
        let bugs = memory::BUGS.iter().filter(|bug| memory::workload_of(bug.name) == entry.name);
        let mut caught = 0;
        for bug in bugs {
            let findings = findings(entry, Some(bug.name));
            let found: Vec<&str> = findings.iter().flat_map(|f| &f.anomalies).map(|a| &*a.name).collect();
            assert!(found.iter().any(|name| bug.anomalies.contains(name)), "{}: {found:?}", bug.name);
            caught += 1;
        }
        assert!(caught > 0, "{}", entry.name);
    }
}

#[test]
fn an_operation_has_a_key_if_the_load_gives_it_one() {
    for entry in objects() {
        for event in record(&plan(entry.name), None, 100).events {
            if let Some(call) = entry.calls.iter().find(|call| call.f == event.f) {
                assert_eq!(entry.has_keys, event.key.is_some(), "{} {}", entry.name, call.f);
            }
        }
    }
}

#[test]
fn examples_are_valid() {
    for Call { f, value, answer, .. } in objects().flat_map(|entry| entry.calls) {
        assert!(serde_json::from_str::<Value>(value).is_ok(), "{f}: {value}");
        let example: Value = serde_json::from_str(answer.example).unwrap();
        assert!((answer.fits)(&example) || (example.is_null() && answer.missing != Missing::Refused), "{f}");
    }
}

#[test]
fn operations_are_encoded_as_in_the_manual() {
    let text = |op: &Op| String::from_utf8(wire::request(op)).unwrap();
    assert_eq!(text(&Op::new("read", Key::Int(3), Value::Null)), r#"{"f":"read","key":3}"#);
    assert_eq!(text(&Op::new("cas", Key::Int(3), json!([7, 8]))), r#"{"f":"cas","key":3,"value":[7,8]}"#);
    let generate = Op { f: "generate".into(), key: None, value: Value::Null };
    assert_eq!(text(&generate), r#"{"f":"generate"}"#);
}

#[test]
fn results_are_interpreted_as_in_the_manual() {
    let (read, write) = (Op::new("read", Key::Int(3), Value::Null), Op::new("write", Key::Int(3), json!(7)));
    fn of(calls: &[Call], op: &Op, answer: &str) -> Outcome {
        wire::outcome(calls, op, answer.as_bytes())
    }
    let register = |op, answer| of(register::CALLS, op, answer);
    assert_eq!(register(&read, r#"{"type":"ok","value":7}"#), Outcome::Ok(json!(7)));
    assert_eq!(register(&read, r#"{"type":"ok","value":null}"#), Outcome::Ok(Value::Null));
    assert_eq!(register(&read, r#"{"type":"ok","value":[2,7]}"#), Outcome::Ok(json!([2, 7])));
    assert_eq!(register(&write, r#"{"type":"ok"}"#), Outcome::Ok(Value::Null));
    assert_eq!(register(&write, r#"{"type":"fail","error":"no"}"#), Outcome::Fail("no".into()));
    assert_eq!(
        register(&write, r#"{"type":"info","error":"reset","more":1}"#),
        Outcome::Info("reset".into())
    );
    assert!(matches!(register(&read, r#"{"type":"info"}"#), Outcome::Fail(_)), "a read has no effect");
    assert_eq!(
        of(set::CALLS, &Op::new("add", Key::Int(1), json!(5)), r#"{"type":"ok"}"#),
        Outcome::Ok(json!(5))
    );
    for (op, wrong) in [
        (&read, r#"{"type":"ok","value":"7"}"#),
        (&read, r#"{"ok":7}"#),
        (&read, "connected to 10.78.0.1"),
        (&read, ""),
        (&write, r#"{"type":"OK"}"#),
        (&write, r#"{"type":"ok","value":"done"}"#),
    ] {
        let (Outcome::Fail(why) | Outcome::Info(why)) = register(op, wrong) else {
            panic!("{wrong} was accepted")
        };
        assert!(why.kind.is_client_error(), "{why}");
        assert_eq!(matches!(register(op, wrong), Outcome::Info(_)), op.f == "write", "{wrong}");
    }
}

#[test]
fn a_client_that_holds_a_lock_is_not_replaced() {
    let plan = Plan { nodes: 1, keys: 1, seed: 1, ..Plan::nothing("lock", "memory") };
    let mut load = (find("lock").unwrap().build)().generator(&plan);
    let Next::Op(op) = load.next(Ask { process: 4, thread: 0, node: 0, ..Ask::default() }) else {
        panic!("no operation")
    };
    assert!(op.f == "acquire" && load.may_go(4));
    load.observe(&Run::new("lock", None, None).ask(4, &op));
    assert!(!load.may_go(4) && load.may_go(5));
}

#[tokio::test]
async fn an_object_can_be_served_over_http() {
    let serve = axum::routing::post(|asked: axum::Json<Value>| async move {
        match asked["f"].as_str() {
            Some("read") => (StatusCode::OK, json!({ "type": "ok", "value": asked["key"] }).to_string()),
            Some("write") => (StatusCode::OK, "done".to_owned()),
            _ => (StatusCode::BAD_REQUEST, "not that".to_owned()),
        }
    });
    let address = spawn(Router::new().route("/op", serve)).await;
    let mut client = (find("register").unwrap().client.unwrap())(address);
    let mut ask = async |f: &'static str, value| client.invoke(&Op::new(f, Key::Int(3), value)).await;
    assert_eq!(ask("read", Value::Null).await, Outcome::Ok(json!(3)));
    assert!(matches!(ask("write", json!(1)).await, Outcome::Info(why) if why.kind.is_client_error()));
    assert_eq!(ask("cas", json!([1, 2])).await, Outcome::Fail("HTTP 400 not that".into()));
}
