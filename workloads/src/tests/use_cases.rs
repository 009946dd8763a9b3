//! What holds for all ten use cases, with the whole contract and with its business core.

use std::collections::HashSet;
use std::sync::Arc;

use axum::Router;
use ordeal_core::{Ask, Event, EventKind, Key, Next, Op, Outcome, Plan, Remark, Workload};
use serde_json::{Value, json};

use super::{CLIENTS, DRAWS, ask, build, ok, plan};
use crate::checking::by_hand::{event, event_of, history};
use crate::http::mock::spawn;
use crate::promises::{IDEMPOTENCY_KEYS, PATTERN};
use crate::use_cases::business::core_of;
use crate::use_cases::http_exchange::http_exchange;
use crate::use_cases::patterns::PATTERNS;

/// Changes without a request id. Two that look alike are separate requests.
const WITHOUT_ID: [&str; 3] = ["acquire", "renew", "release"];

fn variant(name: &str, has_pattern: bool, has_keys: bool) -> (Arc<dyn Workload>, Plan) {
    let mut plan = plan(name, 1);
    plan.promise.insert(PATTERN.name.to_owned(), has_pattern.to_string());
    plan.promise.insert(IDEMPOTENCY_KEYS.name.to_owned(), has_keys.to_string());
    (core_of(&plan).unwrap_or_else(|| build(name).into()), plan)
}

/// Fails with every use case for which `defect` returns something.
#[track_caller]
fn assert_none(has_keys: bool, defect: impl Fn(&dyn Workload, &Plan) -> Option<String>) {
    let mut defects = Vec::new();
    for pattern in PATTERNS {
        for has_pattern in [true, false] {
            let (workload, plan) = variant(pattern.workload, has_pattern, has_keys);
            let named = |what| format!("{}, pattern={has_pattern}: {what}", pattern.workload);
            defects.extend(defect(&*workload, &plan).map(named));
        }
    }
    assert!(defects.is_empty(), "{defects:#?}");
}

/// As much of a response as the loads look at.
fn output(n: usize, op: &Op) -> Value {
    match &*op.f {
        "acquire" | "renew" => json!(n),
        "update" | "goal" => json!([n, op.value]),
        _ => json!({ "version": n, "vector": {}, "status": "confirmed", "document": "d1" }),
    }
}

/// The operations of a whole run with refusals, unknown outcomes and restarts.
fn generated(workload: &dyn Workload, plan: &Plan) -> Vec<Op> {
    let mut ops = workload.opening(plan);
    let mut load = workload.generator(plan);
    let mut end_state = workload.end_state(plan);
    for n in 0..DRAWS {
        let time_ms = 10 * n as u64;
        let node = n % plan.nodes;
        let name = format!("n{}", node + 1);
        if n % 500 == 499 {
            load.observe(&event(time_ms, "info", "node-started", &json!({ "node": name })));
        }
        let Next::Op(op) = load.next(Ask { node, ..ask(n % CLIENTS) }) else { continue };
        let (kind, value) = match n % 11 {
            0 => (EventKind::Info, op.value.clone()),
            1 => (EventKind::Fail, op.value.clone()),
            _ => (EventKind::Ok, output(n, &op)),
        };
        let completion =
            Event { kind, time: time_ms * 1_000_000, node: Some(name.into()), ..ok(n, &op, value) };
        load.observe(&completion);
        if let Some(end_state) = &mut end_state {
            end_state.observe(&op, &completion);
        }
        ops.push(op);
    }
    let mut last = end_state.map_or_else(|| workload.final_generator(plan), |mut state| state.next_round());
    for n in 0..DRAWS {
        if let Next::Op(op) = last.next(ask(n % plan.nodes)) {
            ops.push(op);
        }
    }
    ops.extend((0..2).filter_map(|attempt| workload.final_write(plan, attempt)));
    ops
}

/// The first request for a change that is sent a second time, whatever the history calls it.
fn repeated_change(workload: &dyn Workload, plan: &Plan) -> Option<String> {
    let mut sent = HashSet::new();
    let request = |op: Op| match http_exchange(&plan.workload, &invocation(&op), None) {
        Some(exchange) => format!("{} {} {}", exchange.method, exchange.url, exchange.body),
        None => format!("{op:?}"),
    };
    let is_change = |op: &Op| workload.mutates(&op.f) && !WITHOUT_ID.contains(&&*op.f);
    generated(workload, plan)
        .into_iter()
        .filter(is_change)
        .map(request)
        .find(|request| !sent.insert(request.clone()))
}

fn invocation(op: &Op) -> Event {
    event_of(op, EventKind::Invoke, op.value.clone())
}

fn on_key(f: &'static str, value: Value) -> Op {
    Op::new(f, Key::Text("k".to_owned()), value)
}

#[test]
fn the_shared_promises_are_accepted() {
    assert_none(true, |workload, plan| {
        plan.promise
            .keys()
            .find(|name| workload.promises().iter().all(|promise| promise.name != *name))
            .cloned()
    });
}

#[test]
fn exactly_the_cores_say_that_they_leave_out_the_pattern() {
    assert_none(true, |workload, plan| {
        let scopes = workload.checkers(plan).into_iter().filter(|checker| checker.name() == "scope");
        let says_so = scopes
            .filter_map(|scope| scope.check(&history(&[], Vec::new())).remarks.remove(&Remark::LeftOut))
            .any(|left_out| left_out.concat().contains("(pattern=false)"));
        (says_so != core_of(plan).is_some()).then(|| "the finding `scope` is missing or wrong".to_owned())
    });
}

#[test]
fn changes_are_sent_again_only_with_idempotency_keys() {
    assert_none(false, repeated_change);
    assert_none(true, |workload, plan| {
        repeated_change(workload, plan).is_none().then(|| "nothing is sent again".to_owned())
    });
}

#[test]
fn every_operation_is_a_request_of_the_contract() {
    assert_none(true, |workload, plan| {
        let is_request = |op: &Op| {
            let exchange = http_exchange(&plan.workload, &invocation(op), None);
            workload.functions().contains(&&*op.f)
                && exchange.is_some_and(|exchange| !exchange.url.contains('{'))
        };
        generated(workload, plan).iter().find(|op| !is_request(op)).map(|op| format!("{op:?}"))
    });
}

#[test]
fn requests_of_cores_are_shown_without_fields_of_the_pattern() {
    assert_none(true, |workload, plan| {
        core_of(plan)?;
        let body = |op: &Op| Some(http_exchange(&plan.workload, &invocation(op), None)?.body);
        let has_any = |body: &Value| ["depends_on", "token"].iter().any(|it| body.get(it).is_some());
        generated(workload, plan).iter().filter_map(body).find(has_any).map(|body| body.to_string())
    });
}

#[test]
fn responses_have_the_fields_of_the_contract() {
    let read = |f| on_key(f, Value::Null);
    let list = |f| Op { key: None, ..read(f) };
    let stock_takes = json!([{"warehouse": "a", "number": 1}, {"warehouse": "b", "number": 2}]);
    let cases = [
        ("patients", read("read-summary"), "/patients/k/summary", json!("s1"), json!({"text": "s1"})),
        ("claims", read("read"), "/claims/k", Value::Null, json!("not found")),
        (
            "claims",
            read("read-documents"),
            "/policies/k/documents",
            json!({"documents": [{"document": "d", "version": 0, "other_text": ""}]}),
            json!({"documents": [{"document": "d", "text": ""}]}),
        ),
        ("inventory", on_key("move", json!([5, 1])), "/stock/k/movements", json!(7), json!({"level": 7})),
        (
            "inventory",
            list("conflicts"),
            "/conflicts",
            json!({"k": [[["a", 1], ["b", 2]]]}),
            json!({"conflicts": [{"sku": "k", "stock_takes": stock_takes}]}),
        ),
        ("trades", read("copy"), "/trades/k?from=local", json!({"vote": null}), json!({"vote": null})),
        (
            "trades",
            list("copies"),
            "/copies",
            json!({"copies": {"k": {"vote": null}}}),
            json!({"copies": [{"correlation_id": "k", "vote": null}]}),
        ),
    ];
    for (workload, op, url, output, response) in cases {
        let exchange = http_exchange(workload, &invocation(&op), Some(&output)).unwrap();
        assert_eq!((&*exchange.url, exchange.response), (url, response));
    }
}

#[tokio::test]
async fn a_core_may_answer_404_for_what_was_never_written() {
    let base = spawn(Router::new()).await;
    for (name, f, expected) in [
        ("patients", "read-entries", json!([])),
        ("patients", "read-summary", Value::Null),
        ("claims", "read-policy", json!({"policy": null})),
        ("inventory", "read", json!(0)),
        ("trades", "read", json!({"correlation_id": "k", "status": "none", "details": null})),
    ] {
        let mut client = variant(name, false, true).0.http_client(base).unwrap();
        assert_eq!(client.invoke(&on_key(f, Value::Null)).await, Outcome::Ok(expected), "{name}");
    }
}
