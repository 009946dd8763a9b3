use ordeal_core::{Remark, Verdict, Workload};
use serde_json::{Value, json};

use super::*;
use crate::checking::by_hand::{Line, VALID, check, checked, event_of, found, outcomes, with_final_reads};

const OWN_CLIENTS: Members = Members { has_one_client: false };

fn dump(at_ms: u64, node: &str, position: Value, entries: Value) -> Line {
    let answer = Value::from_iter([("position", position), ("entries", entries)]);
    Line::new(at_ms, FUNCTION, Value::Null, answer).at(node)
}

fn plan(workload: &str, dump: &str) -> Plan {
    let promise = [(FUNCTION.to_owned(), dump.to_owned())].into();
    Plan { nodes: 3, keys: 1, promise, ..Plan::nothing(workload, "memory") }
}

#[test]
fn only_members_at_the_same_position_must_be_equal() {
    for (position, entries, expected) in [
        (json!(7), json!({"a": 1}), VALID),
        (json!(6), json!({}), VALID),
        (Value::Null, json!({}), VALID),
        (json!(7), json!({}), found("divergence")),
        (json!(7), json!({"a": 2}), found("divergence")),
        (json!(7), json!({"a": 1, "deleted": 3}), found("divergence")),
    ] {
        let lines =
            [dump(1000, "n1", json!(7), json!({"a": 1})), dump(1010, "n2", position, entries.clone())];
        assert_eq!(check(&OWN_CLIENTS, &lines), expected, "{entries}");
    }
    let unknown = [dump(1000, "n1", Value::Null, json!({"a": 1})), dump(1010, "n2", Value::Null, json!({}))];
    assert_eq!(check(&OWN_CLIENTS, &unknown), VALID);
}

#[test]
fn the_copies_that_the_client_of_the_primary_takes_are_those_of_the_nodes_that_it_was_asked_for() {
    let of = |node: u64, value| {
        let answer = json!({ "position": 7, "entries": { "a": value } });
        Line::new(1000 + node, FUNCTION, node.into(), answer).at("n1")
    };
    let history = with_final_reads(&[of(0, 1), of(1, 1), of(2, 2)], Vec::new());
    let finding = Members { has_one_client: true }.check(&history);
    assert!(finding.anomalies[0].message.starts_with("n3 answered `dump`"), "{finding:?}");
}

#[test]
fn shards_are_compared_separately_and_a_malformed_dump_decides_nothing() {
    let of = |node, answer| Line::new(1000, FUNCTION, Value::Null, answer).at(node);
    let shard = |name: &str| json!({ "shard": name, "position": 1, "entries": { name: 1 } });
    assert_eq!(
        check(&OWN_CLIENTS, &[of("n1", shard("a")), of("n2", shard("b")), of("n3", Value::Null)]),
        VALID
    );
    assert_eq!(check(&OWN_CLIENTS, &[of("n1", json!([1]))]).0, Verdict::Unknown);
}

#[test]
fn the_verdict_names_a_member_that_never_caught_up() {
    let mut lines = vec![
        dump(1000, "n1", json!(7), json!({"a": 1})),
        dump(1000, "n2", json!(6), json!({})),
        dump(1000, "n3", json!(7), json!({"a": 1})),
    ];
    let left_out = |lines: &[Line]| {
        OWN_CLIENTS.check(&with_final_reads(lines, Vec::new())).remarks.remove(&Remark::LeftOut)
    };
    assert!(left_out(&lines).unwrap().concat().contains("the copy of n2"));
    lines.push(dump(1100, "n2", json!(8), json!({"a": 1})));
    assert_eq!(left_out(&lines), None);
}

#[test]
fn the_run_waits_for_a_member_that_lags_but_not_for_one_that_differs() {
    let mut state = crate::registry::find("register")
        .map(|it| (it.build)().end_state(&plan("register", "true")))
        .unwrap()
        .unwrap();
    let op = Op { f: FUNCTION.into(), key: None, value: Value::Null };
    for (position, entries, is_awaited) in
        [(6, json!({}), true), (8, json!({"a": 1}), false), (7, json!({}), false)]
    {
        state.next_round();
        for answer in
            [json!({"position": 7, "entries": {"a": 1}}), json!({"position": position, "entries": entries})]
        {
            state.observe(&op, &event_of(&op, EventKind::Ok, answer));
        }
        assert_eq!(state.outstanding() > 0, is_awaited, "{position}");
    }
}

#[test]
fn only_a_client_that_promises_it_is_asked_for_a_dump() {
    for entry in crate::registry::WORKLOADS {
        let workload = (entry.build)();
        let has_promise = workload.promises().iter().any(|promise| promise.name == FUNCTION);
        assert_eq!(workload.functions().contains(&FUNCTION), has_promise, "{}", entry.name);
        for (promise, expected) in [("false", 0), ("true", 1)].into_iter().filter(|_| has_promise) {
            let plan = plan(entry.name, promise);
            let mut round = workload.end_state(&plan).unwrap().next_round();
            let ops = std::iter::from_fn(|| match round.next(Ask::default()) {
                Next::Op(op) => Some(op),
                _ => None,
            });
            assert_eq!(ops.filter(|op| op.f == FUNCTION).count(), expected, "{}", entry.name);
            let names: Vec<String> = workload.checkers(&plan).iter().map(|checker| checker.name()).collect();
            assert_eq!(names.iter().filter(|name| *name == "members").count(), expected, "{}", entry.name);
        }
    }
}

#[test]
fn a_client_that_routes_is_asked_for_the_dump_of_each_node() {
    let mut plan = plan("set", "true");
    plan.promise.insert(Plan::ANSWERS.to_owned(), "primary".to_owned());
    let mut round = crate::objects::set::Set.end_state(&plan).unwrap().next_round();
    let mut nodes = Vec::new();
    while let Next::Op(op) = round.next(Ask { process: 0, thread: 0, node: 1, ..Ask::default() }) {
        nodes.extend(op.value.as_u64());
    }
    assert_eq!(nodes, [0, 1, 2]);
    assert!(!crate::objects::set::Set.mutates(FUNCTION));
}

#[test]
fn an_element_is_awaited_as_long_as_it_may_be_on_its_way() {
    for (case, shown, answers, positions, is_awaited) in [
        ("gone", json!([1]), json!([[2], [2], [2]]), json!([7, 7, 7]), false),
        ("never applied", json!([]), json!([[2], [2], [2]]), json!([7, 7, 7]), true),
        ("being replayed", json!([1, 2]), json!([[1], [1], [1]]), json!([7, 7, 7]), true),
        ("a node has it", json!([1]), json!([[2], [1, 2], [2]]), json!([7, 7, 7]), true),
        ("a member is ahead", json!([1]), json!([[2], [2], [2]]), json!([7, 7, 8]), true),
        ("a member is down", json!([1]), json!([[2], [2]]), json!([7, 7]), true),
        ("no positions", json!([1]), json!([[2], [2], [2]]), json!([null, null, null]), true),
    ] {
        let mut state = crate::objects::set::Set.end_state(&plan("set", "true")).unwrap();
        let observe = |state: &mut dyn EndState, f: &'static str, value: Value| {
            let op = Op { f: f.into(), key: None, value: value.clone() };
            state.observe(&op, &event_of(&op, EventKind::Ok, value));
        };
        for (f, value) in [("add", json!(1)), ("add", json!(2)), ("read", shown)] {
            observe(&mut *state, f, value);
        }
        state.next_round();
        for (answer, position) in answers.as_array().unwrap().iter().zip(positions.as_array().unwrap()) {
            observe(&mut *state, "read", answer.clone());
            observe(&mut *state, FUNCTION, json!({"position": position, "entries": {}}));
        }
        assert_eq!(state.outstanding() > 0, is_awaited, "{case}");
    }
}

#[test]
fn equal_copies_are_only_evidence_at_the_same_position() {
    for (position, expected) in
        [(json!(7), "2 compared members"), (json!(8), "not tested"), (Value::Null, "not tested")]
    {
        let lines =
            [dump(1000, "n1", json!(7), json!({"a": 1})), dump(1010, "n2", position, json!({"a": 1}))];
        let finding = checked(&OWN_CLIENTS, &with_final_reads(&lines, Vec::new()));
        assert_eq!(outcomes(&finding, &compare::RULES), [expected]);
    }
}
