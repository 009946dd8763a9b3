use ordeal_core::Key;

use super::*;
use crate::registry::{WORKLOADS, find};

/// A program that expects this request, and ends it like this.
struct Expecting(&'static str, Value, Outcome);

impl Client for Expecting {
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        assert_eq!((&*op.f, &op.value), (self.0, &self.1));
        Box::pin(std::future::ready(self.2.clone()))
    }
}

async fn through(workload: &str, op: &Op, program: Expecting) -> Outcome {
    let base = SocketAddr::from(([10, 78, 0, 1], 0));
    let http = find(workload).unwrap().client.unwrap()(base);
    Contract::of(workload).unwrap().forward(http, base, Box::new(program)).invoke(op).await
}

#[test]
fn every_use_case_has_its_operations() {
    for entry in WORKLOADS {
        let contract = Contract::of(entry.name);
        assert_eq!(contract.is_some(), entry.calls.is_empty(), "{}", entry.name);
        let has = |mutates| contract.is_none_or(|it| it.calls().iter().any(|call| call.mutates == mutates));
        assert!(has(true) && has(false), "{}", entry.name);
    }
}

#[tokio::test]
async fn answers_stand_for_responses() {
    let details = json!({ "price": 1, "volume": 2, "counterparty": "p" });
    let submit = Op::new("submit", Key::Text("t1".to_owned()), details.clone());
    let request = json!({ "correlation_id": "t1", "price": 1, "volume": 2, "counterparty": "p" });
    let answer =
        async |outcome| through("trades", &submit, Expecting("submit", request.clone(), outcome)).await;
    for status in ["pending", "confirmed"] {
        let trade = Outcome::Ok(json!({ "correlation_id": "t1", "status": status, "details": details }));
        assert_eq!(answer(trade.clone()).await, trade);
    }
    let busy = answer(Outcome::Fail(r#"{"status":429}"#.into())).await;
    assert!(matches!(busy, Outcome::Fail(why) if why.text.starts_with("HTTP 429")));
    assert!(matches!(answer(Outcome::Fail("no".into())).await, Outcome::Fail(_)));
    assert!(matches!(answer(Outcome::Info("reset".into())).await, Outcome::Info(_)));
    let exited = Outcome::Info("client exited: it ended".into());
    assert_eq!(answer(exited.clone()).await, exited);
    assert!(
        matches!(answer(Outcome::Ok(json!({ "id": 1 }))).await, Outcome::Info(why) if why.kind.is_client_error())
    );
}

#[tokio::test]
async fn a_request_has_the_parameters_of_its_path_and_its_query() {
    let op = |f, value| Op::new(f, Key::Text("p1".to_owned()), value);
    let absent = Expecting("document", json!({ "id": "p1", "document": "d2" }), Outcome::Ok(Value::Null));
    assert_eq!(through("claims", &op("read-document", json!("d2")), absent).await, Outcome::Ok(Value::Null));
    let copy =
        Expecting("policy", json!({ "id": "p1", "from": "data", "version": 7 }), Outcome::Info("".into()));
    assert!(matches!(through("claims", &op("read-copy", json!(7)), copy).await, Outcome::Fail(_)));
}

#[test]
fn parameters_go_into_the_url_and_leave_the_body() {
    let request = |workload: &str, operation: &str, mut fields: Value| {
        let contract = Contract::of(workload).unwrap();
        let (method, url) = contract.request_line(operation, fields.as_object_mut().unwrap()).unwrap();
        format!("{method} {url} {fields}")
    };
    let put = json!({ "region": "r1", "id": "c2", "epoch": 3, "plan": "p" });
    assert_eq!(request("telecom", "put", put), r#"PUT /customers/r1/c2?epoch=3 {"plan":"p"}"#);
    assert_eq!(request("accounts", "balances", json!({ "ids": ["a", "b"] })), "GET /balances?ids=a,b {}");
    assert_eq!(request("iot", "log", json!({ "from": 1, "limit": 2 })), "GET /log?from=1&limit=2 {}");
}
