//! Tests of the client against a server whose behaviour depends on the name of the match.

use std::sync::{Arc, Mutex};

use axum::extract::{Path, Query, State};
use axum::http::StatusCode;
use axum::routing::{get, put};
use axum::{Json, Router};
use ordeal_core::{Key, Op};

use super::*;
use crate::http::mock::{JsonResponse, ok, refused, spawn};

/// Request ids in order of arrival.
type Asked = Arc<Mutex<Vec<String>>>;

async fn tell(State(asked): State<Asked>, Path(of): Path<String>, Json(body): Json<Value>) -> JsonResponse {
    let mut asked = asked.lock().unwrap();
    assert_eq!(body["request_id"], body["event"]);
    asked.push(body["request_id"].as_str().unwrap().to_owned());
    let score = json!({ "home": body["home"], "away": body["away"], "event": body["event"] });
    match of.as_str() {
        "late" => refused(StatusCode::GATEWAY_TIMEOUT, false),
        "refused" => refused(StatusCode::SERVICE_UNAVAILABLE, true),
        "garbled" => ok(json!({ "sequence": 3 })),
        _ => ok(json!({ "sequence": 3, "score": score })),
    }
}

async fn show(Path(of): Path<String>, Query(query): Query<Value>) -> Json<Value> {
    Json(match (of.as_str(), query["from"].as_str()) {
        ("new", _) => json!({ "sequence": 0, "score": null, "hit": false }),
        ("garbled", _) => json!({ "hit": false }),
        (_, Some("database")) => {
            json!({ "sequence": 2, "score": { "home": 1, "away": 1, "event": "g2" }, "hit": false })
        }
        _ => json!({ "sequence": 1, "score": { "home": 1, "away": 0, "event": "g1" }, "hit": true }),
    })
}

/// Five events, two per page.
async fn events(Query(query): Query<Value>) -> Json<Value> {
    let from: u64 = query["from"].as_str().unwrap().parse().unwrap();
    let first = from.max(1);
    let event = |n| json!({ "sequence": n, "request_id": format!("g{n}"), "home": n, "away": 0, "event": format!("g{n}") });
    let events: Vec<Value> = (first..=5).take(2).map(event).collect();
    let next = (events.len() == 2).then_some(first + 2);
    Json(json!({ "events": events, "next": next }))
}

async fn serve() -> (Box<dyn Client>, Asked) {
    let asked = Asked::default();
    let routes = Router::new()
        .route("/matches/{id}/score", put(tell))
        .route("/matches/{id}", get(show))
        .route("/matches/{id}/events", get(events))
        .with_state(Arc::clone(&asked));
    (client(spawn(routes).await), asked)
}

async fn ask(of: &str, op: ScoreOp) -> (Outcome, usize) {
    let (mut client, asked) = serve().await;
    let outcome = client.invoke(&op.on(of.to_owned())).await;
    let sent = asked.lock().unwrap().len();
    (outcome, sent)
}

fn goal(n: u64) -> ScoreOp {
    ScoreOp::Goal(Score(2, 1, format!("g{n}")))
}

#[tokio::test]
async fn a_goal_is_sent_once_whatever_its_outcome() {
    assert_eq!(ask("m1", goal(8)).await, (Outcome::Ok(json!([3, [2, 1, "g8"]])), 1));
    for of in ["late", "garbled"] {
        let (outcome, sent) = ask(of, goal(1)).await;
        assert!(matches!(outcome, Outcome::Info(_)), "{of}: {outcome:?}");
        assert_eq!(sent, 1, "{of}");
    }
    let (outcome, sent) = ask("refused", goal(8)).await;
    assert!(matches!(outcome, Outcome::Fail(_)) && sent == 1, "{outcome:?}");
}

#[tokio::test]
async fn scores_and_streams_are_recorded_for_the_checkers() {
    assert_eq!(ask("m1", ScoreOp::Read).await.0, Outcome::Ok(json!([1, [1, 0, "g1"], true])));
    assert_eq!(ask("m1", ScoreOp::ReadDatabase).await.0, Outcome::Ok(json!([2, [1, 1, "g2"], false])));
    assert_eq!(ask("new", ScoreOp::Read).await.0, Outcome::Ok(json!([0, null, false])));
    assert!(matches!(ask("garbled", ScoreOp::Read).await.0, Outcome::Fail(_)));
    let (outcome, _) = ask("m1", ScoreOp::Events(0)).await;
    let Outcome::Ok(Value::Array(events)) = outcome else { panic!("{outcome:?}") };
    assert_eq!((events.len(), &events[4]), (5, &json!([5, [5, 0, "g5"], "g5"])));
}

#[tokio::test]
async fn a_foreign_operation_fails() {
    let (mut client, _) = serve().await;
    let outcome = client.invoke(&Op::new("delete", Key::Int(1), Value::Null)).await;
    assert!(matches!(outcome, Outcome::Fail(_)));
}
