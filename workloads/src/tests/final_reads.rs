//! What the final reads cover.

use std::collections::HashSet;

use ordeal_core::{EventKind, Generator, Key, Next, Op, Plan, Workload};
use serde_json::json;

use super::{KEYS, ask, build, draw_plan, ok, plan, with_reference_settings};
use crate::checking::by_hand::event_of;
use crate::read_back;
use crate::registry::WORKLOADS;
use crate::use_cases::telecom::{TelecomOp, balance_ms};

fn finals(workload: &str) -> Box<dyn Generator> {
    build(workload).final_generator(&with_reference_settings(plan(workload, 1)))
}

/// All final reads of one client.
fn reads_by(finals: &mut dyn Generator, thread: usize) -> Vec<Op> {
    let next = || match finals.next(ask(thread)) {
        Next::Op(op) => Some(op),
        Next::Pending | Next::Exhausted => None,
    };
    std::iter::from_fn(next).collect()
}

/// The functions of the first reads.
fn first(reads: &[Op], n: usize) -> Vec<&str> {
    reads.iter().map(|op| &*op.f).take(n).collect()
}

/// Asserts that the client runs each of these functions once for every key.
fn covers_every_key(finals: &mut dyn Generator, thread: usize, functions: &[&str]) {
    let mut asked = HashSet::new();
    for op in reads_by(finals, thread) {
        assert!(functions.contains(&&*op.f) && asked.insert((op.f, op.key)));
    }
    assert_eq!(asked.len(), functions.len() * KEYS as usize);
}

#[test]
fn every_node_reads_every_key() {
    let cases: [(&str, &[&str]); 2] =
        [("register", &["read"]), ("patients", &["read-entries", "read-summary"])];
    for (name, functions) in cases {
        let mut finals = finals(name);
        (0..3).for_each(|thread| covers_every_key(&mut *finals, thread, functions));
    }
}

/// Asserts that the final reads of a plan cover the writes of a load with more keys, all of unknown outcome.
fn covers_what_others_wrote(workload: &dyn Workload, plan: &Plan) {
    let (mut state, mut read_back) = (workload.end_state(plan).unwrap(), read_back(workload, plan));
    for op in draw_plan(&Plan { keys: 3 * plan.keys, ..plan.clone() }) {
        state.observe(&op, &event_of(&op, EventKind::Info, op.value.clone()));
        read_back.take(&op.f, op.key.as_ref(), &op.value);
    }
    let (mut round, mut unread) = (state.next_round(), HashSet::<_>::from_iter(read_back.owed()));
    assert!(!unread.is_empty() && read_back.unreadable().is_empty(), "{}", plan.workload);
    for thread in 0..plan.nodes {
        while let Next::Op(op) = round.next(ask(thread)) {
            round.observe(&ok(thread, &op, json!(null)));
            read_back
                .reads_in(&op.f, op.key.as_ref(), &op.value)
                .iter()
                .for_each(|read| _ = unread.remove(read));
        }
    }
    assert!(unread.is_empty(), "{}: {unread:?}", plan.workload);
}

#[test]
fn every_workload_that_stores_something_reads_every_written_key() {
    for entry in WORKLOADS.iter().filter(|entry| !["lock", "ids", "echo"].contains(&entry.name)) {
        let mut plan = Plan { keys: 1, ..plan(entry.name, 1) };
        covers_what_others_wrote(&*build(entry.name), &plan);
        plan.promise.extend(
            [("pattern", "false"), ("without", "drain")].map(|(name, value)| (name.into(), value.into())),
        );
        let variant = crate::use_cases::business::core_of(&plan)
            .or((entry.name == "queue").then(|| build("queue").into()));
        variant.inspect(|variant| covers_what_others_wrote(&**variant, &plan));
    }
}

#[test]
fn custom_operations_read_the_keys_in_values() {
    let operations = json!({
        "move": { "key": false, "value": { "from": "key", "to": "key" } },
        "balance": { "key": false, "read": true, "final": true, "value": { "of": "key" } },
    });
    let workload = crate::custom::Custom::new(&serde_json::from_value(operations).unwrap());
    let mut state = workload.end_state(&Plan::nothing("custom", "")).unwrap();
    let moved = Op { f: "move".into(), key: None, value: json!({ "from": 42, "to": "far" }) };
    state.observe(&moved, &ok(0, &moved, json!(null)));
    let read: Vec<_> =
        reads_by(&mut *state.next_round(), 0).iter().map(|op| op.value["of"].clone()).collect();
    assert_eq!(read, [json!(0), json!(42), json!("far")]);
}

#[test]
fn coordinators_return_leases_and_price_nodes_return_prices() {
    // One of three nodes is a coordinator.
    let mut finals = finals("stocks");
    covers_every_key(&mut *finals, 0, &["lookup"]);
    covers_every_key(&mut *finals, 1, &["lookup", "read", "read-local", "audit"]);
}

#[test]
fn only_the_price_of_a_symbol_that_was_never_in_use_is_not_read() {
    for (lease, feed, then) in [
        (json!(null), json!([]), "lookup"),
        (json!([7, "n2"]), json!([]), "read"),
        (json!(null), json!([[7, 1]]), "read"),
    ] {
        let mut finals = finals("stocks");
        for output in [lease, feed] {
            let Next::Op(op) = finals.next(ask(1)) else { panic!("the reads ended") };
            finals.observe(&ok(1, &op, output));
        }
        assert_eq!(first(&reads_by(&mut *finals, 1), 1), [then]);
    }
}

#[test]
fn warehouses_return_all_levels_and_conflicts() {
    let reads = reads_by(&mut *finals("inventory"), 0);
    assert_eq!(reads.iter().filter(|op| op.f == "read").count(), KEYS as usize);
    assert_eq!((reads.len(), &*reads[reads.len() - 1].f), (KEYS as usize + 1, "conflicts"));
}

#[test]
fn one_client_per_node_reads_all_trades() {
    let mut finals = finals("trades");
    assert_eq!(finals.next(ask(3)), Next::Exhausted, "there are three nodes");
    let reads = reads_by(&mut *finals, 1);
    assert_eq!(first(&reads, 4), ["waiting-list", "copies", "ledger", "read"]);
}

#[test]
fn one_client_per_node_reads_its_sequence_of_events() {
    let mut finals = finals("orders");
    assert_eq!(finals.next(ask(3)), Next::Exhausted, "there are three nodes");
    let reads = reads_by(&mut *finals, 1);
    assert_eq!(first(&reads, 3), ["status", "sequence", "stock"]);
    assert_eq!(reads.len(), 2 + KEYS as usize);
}

#[test]
fn shards_get_a_long_steady_load_and_every_customer_is_read() {
    let plan = Plan { joining: 1, ..plan("telecom", 1) };
    let mut finals = build("telecom").final_generator(&plan);
    assert_eq!(finals.next(ask(4)), Next::Exhausted, "there are three nodes and one that joins");
    let mut read = HashSet::new();
    let mut visits = 0;
    for thread in 0..4 {
        for op in reads_by(&mut *finals, thread) {
            match TelecomOp::try_from(&op).unwrap() {
                TelecomOp::Visit(_, customers) => visits += customers.len(),
                TelecomOp::FinalRead(customer) => assert!(read.insert(customer)),
                TelecomOp::Routing | TelecomOp::Load => assert_eq!(thread, 0),
                other => panic!("{other:?}"),
            }
        }
    }
    // The first round of final reads and half of the second one.
    let ms = visits as u64 / 4 * 25;
    assert!((ms + ms / 2).abs_diff(balance_ms(&plan)) < 500, "{ms}");
    assert_eq!(read.len() as u64, 4 * KEYS);
}

#[test]
fn reads_are_repeated_while_a_node_lags_behind() {
    let map = |last| json!({"nodes": ["n1", "n2"], "partitions": [{"node": "n1"}, {"node": last}]});
    let copies = |status| json!({"copies": {"k": {"status": status}}});
    let (vector, version) = (json!({"vector": {"n2": 1}}), json!({"version": 5}));
    // An operation of the load with its output, and a final read that lags behind and then catches up.
    let cases = [
        ("inventory", "move", vector.clone(), "read", [json!({"vector": {}}), vector]),
        ("claims", "submit", version.clone(), "read-copy", [json!({"version": 4}), version]),
        ("accounts", "partitions", map("n1"), "partitions", [map("n1"), map("n2")]),
        ("orders", "send", json!({}), "status", [json!({"buffered": 1}), json!({"buffered": 0})]),
        (
            "trades",
            "settle",
            json!({"status": "pending"}),
            "copies",
            [copies("confirmed"), copies("settled")],
        ),
    ];
    for (workload, earlier, output, read, rounds) in cases {
        let mut state = build(workload).end_state(&plan(workload, 1)).unwrap();
        let [earlier, read] = [earlier, read].map(|f| Op::new(f, Key::Text("k".to_owned()), json!(null)));
        state.observe(&earlier, &ok(0, &earlier, output));
        let outstanding = rounds.map(|output| {
            state.next_round();
            state.observe(&read, &ok(1, &read, output));
            state.outstanding()
        });
        assert_eq!(outstanding, [1, 0], "{workload}");
    }
}
