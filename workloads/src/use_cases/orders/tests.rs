use std::collections::HashSet;

use ordeal_core::{Ask, EventKind, Next};
use serde_json::json;

use super::*;
use crate::checking::by_hand::event_of;
use crate::use_cases::parts::use_case::UseCase;

fn plan() -> Plan {
    Plan { nodes: 3, keys: 4, ..Plan::nothing(NAME, "memory") }
}

/// Five seconds of load on a system with a window of a minute.
fn operations(workload: &dyn Workload, plan: &Plan) -> Vec<Op> {
    let mut load = workload.generator(plan);
    let draw = |n: u64| {
        let Next::Op(op) = load.next(Ask::default()) else { panic!("no operation") };
        let mut completion = event_of(&op, EventKind::Ok, json!({"status": "accepted", "window_ms": 60_000}));
        completion.time = n * 5_000_000;
        load.observe(&completion);
        op
    };
    (0..1_000).map(draw).collect()
}

#[test]
fn events_are_late_for_the_window_that_the_system_reports() {
    let timestamps: Vec<u64> =
        operations(&Orders, &plan()).iter().filter_map(|op| op.value["timestamp"].as_u64()).collect();
    assert!(timestamps.windows(2).any(|pair| pair[1] + 2 * 60_000 < pair[0]));
}

#[test]
fn only_with_idempotency_keys_is_an_event_sent_twice() {
    for workload in [&Orders, &*Orders.core()] {
        for has_keys in [true, false] {
            let promise = [(IDEMPOTENCY_KEYS.name.to_owned(), has_keys.to_string())].into();
            let ops = operations(workload, &Plan { promise, ..plan() });
            let mut ids = HashSet::new();
            assert_eq!(
                ops.iter().filter_map(|op| op.value["id"].as_str()).any(|id| !ids.insert(id)),
                has_keys
            );
        }
    }
}

#[test]
fn the_promised_window_sets_the_final_wait() {
    assert_eq!(WINDOW.default, USUAL_WINDOW_MS.to_string());
    let promise = [(WINDOW_MS.to_owned(), "10000".to_owned())].into();
    assert_eq!(Orders.settle_ms(&Plan { promise, ..plan() }), 60_000);
}

#[test]
fn every_operation_has_the_terms_of_the_contract() {
    for op in operations(&Orders, &plan()).into_iter().chain([OrderOp::Sequence.into()]) {
        let exchange = Orders.exchange(&op, None).unwrap();
        let contract = include_str!("openapi.yaml");
        assert!(contract.contains(&format!("operationId: {}\n", exchange.operation)));
        assert!(
            exchange
                .request
                .as_object()
                .unwrap()
                .keys()
                .all(|field| contract.contains(&format!(" {field}:")))
        );
    }
}
