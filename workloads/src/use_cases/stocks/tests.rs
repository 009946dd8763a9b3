//! Tests of what `stocks` takes from a plan, and of its terms.

use ordeal_core::rules::{CheckerRules, RuleOutcome, rule_results};
use ordeal_core::{Ask, Event, EventKind, Next, Role, Topology};
use serde_json::{Value, json};

use super::business::{Business, PriceOp};
use super::*;
use crate::checking::by_hand::{Line, anomalies, event_of, history};
use crate::use_cases::parts::use_case::UseCase;

fn plan(promises: &[(&str, &str)]) -> Plan {
    let promise = promises.iter().map(|&(name, value)| (name.into(), value.into())).collect();
    Plan { nodes: 4, keys: 1, duration_ms: 600_000, promise, ..Plan::nothing(NAME, "mine") }
}

fn next(generator: &mut dyn Generator, node: usize) -> Option<Op> {
    match generator.next(Ask { process: 0, thread: node, node, ..Ask::default() }) {
        Next::Op(op) => Some(op),
        Next::Pending | Next::Exhausted => None,
    }
}

#[test]
fn only_declared_nodes_are_coordinators() {
    let idle = |mut plan: Plan, roles: Vec<Role>| {
        let stated = Stocks.promises_of_roles(&plan, &Topology::new(roles));
        plan.promise.extend(stated.into_iter().map(|(name, value)| (name.into(), value)));
        let mut load = Stocks.generator(&plan);
        let only_looks_up =
            |node: &usize| (0..50).filter_map(|_| next(&mut *load, *node)).all(|op| op.f == "lookup");
        Vec::from_iter((0..4).filter(only_looks_up))
    };
    assert!(idle(plan(&[]), vec![]).is_empty());
    assert_eq!(idle(plan(&[(COORDINATORS, "1")]), vec![]), [0]);
    assert_eq!(idle(plan(&[]), vec![Role::new("api", 0..2), Role::new("coordinator", 2..4)]), [2, 3]);
    let with_option = Plan { options: [(COORDINATORS.into(), "1".into())].into(), ..plan(&[]) };
    assert_eq!(idle(with_option.clone(), vec![]), [0]);
    let mut etcd = Role::new("etcd", [3]);
    etcd.clients = false;
    assert!(idle(with_option, vec![Role::new("api", 0..3), etcd]).is_empty());
}

#[test]
fn a_node_that_says_that_it_is_no_price_node_owes_no_prices() {
    for (error, then) in [("HTTP 421: a coordinator", None), ("HTTP 503: too old", Some(StockOp::Audit))] {
        let at_n1 = |op: &Op, kind| Event { node: Some("n1".into()), ..event_of(op, kind, Value::Null) };
        let mut state = Symbols::new(&plan(&[]));
        let read = StockOp::ReadLocal.on("s0".into());
        state.observe(&read, &Event { error: Some(error.into()), ..at_n1(&read, EventKind::Fail) });
        let mut finals = state.next_round();
        let lookup = next(&mut *finals, 0).unwrap();
        finals.observe(&at_n1(&lookup, EventKind::Ok));
        assert_eq!(next(&mut *finals, 0), then.map(|op| op.on("s0".into())));
    }
}

#[test]
fn a_replaced_holder_goes_on_writing_under_its_token() {
    let mut load = Load::new(&plan(&[]));
    for (node, token) in [(0, 7), (1, 9)] {
        next(&mut load, node);
        load.observe(&event_of(&StockOp::Acquire.on("s0".into()), EventKind::Ok, json!(token)));
    }
    let ops = (0..100).filter_map(|_| next(&mut load, 0));
    assert!(ops.filter(|op| op.f == "update" && op.value[0] == 7).count() > 40);
}

#[test]
fn only_a_promised_staleness_is_demanded() {
    let update = |at, price| Line::new(at, "update", json!([7, price]), json!([7, price])).on("s0");
    let lines = [update(0, 1), update(10, 2), Line::new(2_900, "read-local", Value::Null, json!(1)).on("s0")];
    let check = |plan| LocalReads { staleness_ms: staleness_ms(&plan) }.check(&history(&lines, Vec::new()));
    let unstated = check(plan(&[]));
    let results = rule_results(&unstated, CheckerRules::find(Stocks.rules(), &unstated.checker));
    assert!(unstated.anomalies.is_empty() && matches!(results[1].outcome, RuleOutcome::NotTested { .. }));
    assert!(check(plan(&[(STALENESS_MS, "3000")])).anomalies.is_empty());
    assert!(check(plan(&[(STALENESS_MS, "2000")])).anomalies[0].message.contains("`staleness-ms=2000`"));
}

#[test]
fn the_default_pause_outlasts_the_lease_unless_that_is_too_long() {
    let faults = |lease| Stocks.default_faults(&plan(&[(LEASE_MS, lease)]), &Topology::default()).unwrap();
    let clauses = faults("30000").clauses;
    let first = clauses.split(';').next().unwrap();
    assert!(first.starts_with("pause") && first.contains("for 48000ms"), "{first}");
    assert_eq!(faults("86400000").duration_ms_min, 0);
}

#[test]
fn the_promised_coordinators_are_restarted_like_the_role() {
    let restarts = |promises: &[(&str, &str)], nodes: &str| {
        let clauses = Stocks
            .default_faults(&Plan { nodes: 5, ..plan(promises) }, &Topology::default())
            .unwrap()
            .clauses;
        clauses.matches(&format!("kill({nodes}, at-once)")).count()
    };
    assert_eq!(restarts(&[(COORDINATORS, "1")], "n1"), 3);
    assert_eq!(restarts(&[(COORDINATORS, "n2,n4")], "n2, n4"), 3);
    assert_eq!(restarts(&[(COORDINATORS, "0")], "coordinator"), 3);
    assert_eq!(restarts(&[], "coordinator"), 3);

    // The promise counts only the nodes with clients.
    let mut store = Role::new("store", [0]);
    store.clients = false;
    let topology = Topology::new(vec![store, Role::new("node", 1..5)]);
    let faults =
        Stocks.default_faults(&Plan { nodes: 5, ..plan(&[(COORDINATORS, "1")]) }, &topology).unwrap();
    assert!(faults.clauses.contains("kill(n2, at-once)"), "{faults:?}");
}

#[test]
fn the_core_finds_an_update_that_takes_effect_again() {
    let update = |at, price| Line::new(at, "update", json!(price), json!(price)).on("s0");
    let found = |price| {
        let read = Line::new(30, "read", Value::Null, json!(price)).on("s0");
        anomalies(&Business, &plan(&[]), &[update(0, 1), update(10, 2), update(20, 1), read], Vec::new())
    };
    assert!(found(2).is_empty());
    assert_eq!(found(1), ["nonlinearizable"]);
}

#[test]
fn operations_are_shown_with_the_fields_of_the_contract() {
    let quote = json!({ "token": 7, "price": 12 });
    for (op, output, operation, response) in [
        (StockOp::Acquire, json!(7), "acquire", json!({ "token": 7 })),
        (StockOp::Renew(7), json!(7), "renew", json!({ "token": 7 })),
        (StockOp::Release(7), json!(7), "release", json!({ "released": 7 })),
        (StockOp::Lookup, json!([7, "n4"]), "lookup", json!({ "token": 7, "holder": "n4" })),
        (StockOp::Update { token: 7, price: 12 }, json!([7, 12]), "update", json!({ "token": 7 })),
        (StockOp::Read, json!([7, 12]), "read", quote.clone()),
        (StockOp::Read, json!(12), "read", json!({ "price": 12 })),
        (StockOp::ReadLocal, json!(12), "read", json!({ "price": 12 })),
        (StockOp::Audit, json!([[7, 12]]), "audit", json!({ "entries": [quote] })),
    ] {
        let exchange = Stocks.exchange(&op.on("s0".into()), Some(&output)).unwrap();
        assert_eq!((exchange.operation, exchange.response), (operation, Some(response)));
    }
    let core = Stocks.exchange(&PriceOp::Update(12).on("s0".into()), None).unwrap();
    assert_eq!(core.request, json!({ "symbol": "s0", "request_id": "u12", "price": 12 }));
}
