use ordeal_checkers::Machine;
use ordeal_checkers::models::machine::Threshold;
use ordeal_core::{Ask, EventKind, Next};
use serde_json::{Value, json};

use super::*;
use crate::checking::by_hand::{Line, anomalies, event_of};
use crate::use_cases::parts::use_case::UseCase;

fn plan() -> Plan {
    Plan { nodes: 3, concurrency: 12, keys: 4, seed: 5, ..Plan::nothing(NAME, "memory") }
}

fn ask(thread: usize) -> Ask {
    Ask { process: thread as u64, thread, node: thread % 3, ..Ask::default() }
}

fn draw(load: &mut dyn Generator, thread: usize) -> IotOp {
    match load.next(ask(thread)) {
        Next::Op(op) => IotOp::try_from(&op).unwrap(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn readings_of_every_kind_fall_into_all_three_bands() {
    let mut load = Iot.generator(&plan());
    let thresholds = Machine::default().thresholds().to_vec();
    let mut bands = std::collections::HashSet::new();
    let mut again = 0;
    for _ in 0..2000 {
        if let IotOp::Reading { kind, value, again: twice, .. } = draw(&mut *load, 0) {
            let threshold = thresholds.iter().find(|threshold| threshold.kind == kind).unwrap();
            bands.insert((kind, value >= threshold.alert, value >= threshold.shutdown));
            again += u32::from(twice);
        }
    }
    assert_eq!(bands.len(), 9);
    assert!((50..200).contains(&again), "{again}");
}

#[test]
fn a_consumer_continues_at_its_position_at_any_node() {
    let mut load = Iot.generator(&plan());
    let told = |f: &'static str, consumer: usize, next: u64| {
        let poll = Op { f: f.into(), key: None, value: Value::Null };
        event_of(&poll, EventKind::Ok, json!({ "consumer": consumer, "next": next }))
    };
    load.observe(&told(op::POLL_EVENTS, 0, 40));
    // The response to an earlier poll arrives late.
    load.observe(&told(op::FOLLOW_EVENTS, 0, 30));
    load.observe(&told(op::POLL_LOG, 1, 90));
    let mut asked = std::collections::HashSet::new();
    for n in 0..500 {
        match draw(&mut *load, n % 12) {
            IotOp::PollEvents { consumer, from } | IotOp::FollowEvents { consumer, from } => {
                assert_eq!(from, [40, 1][consumer]);
                asked.insert((consumer, n % 3));
            }
            IotOp::PollLog { consumer, from } => assert_eq!(from, [0, 90][consumer]),
            _ => {}
        }
    }
    assert_eq!(asked.len(), 6, "both consumers at all three nodes");
}

#[test]
fn the_final_reads_cover_every_machine_the_log_and_the_events() {
    let mut finals = Iot.final_generator(&plan());
    for thread in 0..3 {
        let machines = (0..4).map(|n| IotOp::Read { machine: format!("m{n}") });
        for expected in machines.chain([IotOp::ReadLog, IotOp::ReadEvents]) {
            assert_eq!(finals.next(ask(thread)), Next::Op(expected.into()));
        }
        assert_eq!(finals.next(ask(thread)), Next::Exhausted);
    }
}

#[test]
fn the_model_has_the_thresholds_of_the_contract() {
    let contract = include_str!("openapi.yaml");
    for Threshold { kind, alert, shutdown } in Machine::default().thresholds() {
        let line = format!("{kind}: {{alert: {alert}, shutdown: {shutdown}}}");
        assert!(contract.contains(&line), "{line}");
    }
}

#[test]
fn a_core_without_idempotency_keys_gets_neither_consumers_nor_duplicates() {
    let promise = [PATTERN, IDEMPOTENCY_KEYS].map(|it| (it.name.to_owned(), "false".to_owned())).into();
    let mut load = Iot.core().generator(&Plan { promise, ..plan() });
    for _ in 0..500 {
        let op = Op::from(draw(&mut *load, 0));
        assert!(op.key.is_some() && op.value["again"] != true, "{op:?}");
    }
}

#[test]
fn the_core_needs_only_states_and_counts_a_retry_once() {
    let check = |retried: &str, read: &str| {
        let hot =
            json!({"request": "r1", "sensor": "s1", "kind": "temperature", "value": 80, "again": false});
        let lines = [
            Line::new(10, "reading", hot.clone(), json!({"state": "alert"})),
            Line::new(20, "reading", hot, json!({"state": retried})),
            Line::new(910, "read", Value::Null, json!({"state": read})),
        ];
        anomalies(&*Iot.core(), &plan(), &lines.map(|line| line.on("m1")), Vec::new())
    };
    assert!(check("alert", "alert").is_empty());
    assert_eq!(check("alert", "slowed"), ["nonlinearizable"]);
    assert_eq!(check("slowed", "alert"), ["contradictory-responses"]);
}

#[test]
fn every_operation_has_the_terms_of_the_contract() {
    let mut load = Iot.generator(&plan());
    for op in (0..200).map(|_| draw(&mut *load, 0)).chain([IotOp::ReadLog, IotOp::ReadEvents]) {
        let operation = Iot.exchange(&op.into(), None).unwrap().operation;
        assert!(include_str!("openapi.yaml").contains(&format!("operationId: {operation}\n")));
    }
    let poll = IotOp::PollLog { consumer: 1, from: 4 }.into();
    let exchange = Iot.exchange(&poll, Some(&json!({"consumer": 1, "next": 4, "items": []}))).unwrap();
    assert_eq!(exchange.request, json!({"from": 4}));
    assert_eq!(exchange.response, Some(json!({"next": 4, "entries": []})));
}
