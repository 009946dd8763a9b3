//! Tests of the contract with a single node on the loopback interface.

use ordeal_kit::testing::{Nodes, PATIENCE, assert_ok};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::*;

/// Starts the only node, and waits until the operator's status is this state.
async fn start(nodes: &mut Nodes, bug: Option<&str>, state: &str) -> Value {
    let raft = RaftArgs { heartbeat_ms: 50, snapshot_every: 10, request_timeout_ms: 2_000 };
    let args = Args { node: nodes.args(0, bug), raft };
    nodes.start(0, |server| serve(server, args)).await;
    nodes.until(0, gate::STATUS, |status| status["state"] == state).await
}

async fn serving_node() -> Nodes {
    let mut nodes = Nodes::new(1);
    start(&mut nodes, None, "serving").await;
    nodes
}

async fn send_reading(nodes: &Nodes, request: &str, value: f64) -> Value {
    let body = json!({ "request_id": request, "sensor": "s1", "kind": "temperature", "value": value });
    assert_ok(nodes.ask(Method::POST, 0, "/machines/m1/readings", body).await)
}

#[tokio::test]
async fn readings_escalate_and_a_reset_makes_the_machine_run_again() {
    let mut nodes = serving_node().await;
    for (request, expected) in [("r1", "alert"), ("r2", "slowed"), ("r2", "slowed"), ("r3", "shutdown")] {
        assert_eq!(send_reading(&nodes, request, 90.0).await["state"], expected);
    }
    let (_, machine) = nodes.get(0, "/machines/m1").await;
    assert_eq!(machine["state"], "shutdown");
    let (_, after) = nodes.ask(Method::POST, 0, "/machines/m1/reset", json!({ "request_id": "r4" })).await;
    assert_eq!(after["state"], "running");
    let (_, log) = nodes.get(0, "/log?from=0&consistency=strong").await;
    let entries = log["entries"].as_array().unwrap();
    assert_eq!(
        (entries.len(), &entries[3]["action"], &entries[3]["index"]),
        (4, &json!("reset"), &after["index"])
    );
    assert_eq!((&entries[0]["kind"], &entries[0]["value"]), (&json!("temperature"), &json!(90.0)));
    let (_, events) = nodes.get(0, "/events?from=2&limit=2").await;
    assert_eq!((&events["events"][0]["number"], &events["next"]), (&json!(2), &json!(4)));
    nodes.stop(0).await;
}

#[tokio::test]
async fn malformed_and_conflicting_requests_get_definite_errors() {
    let mut nodes = serving_node().await;
    send_reading(&nodes, "r1", 1.0).await;
    let path = "/machines/m1/readings";
    let reading = |id: &str, kind: &str, value: Value| json!({ "request_id": id, "sensor": "s1", "kind": kind, "value": value });
    for (status, method, path, body) in [
        (400, Method::POST, path, reading("r2", "pressure", json!(1))),
        (400, Method::POST, path, reading("r2", "energy", json!(1.0001))),
        (400, Method::POST, path, reading("", "energy", json!(1))),
        (409, Method::POST, path, reading("r1", "energy", json!(1))),
        (409, Method::POST, "/machines/m1/reset", json!({ "request_id": "r1" })),
        (413, Method::POST, path, reading(&"x".repeat(20_000), "energy", json!(1))),
        (400, Method::GET, "/log?limit=0", Value::Null),
        (400, Method::GET, "/log?from=x", Value::Null),
        (404, Method::GET, "/nothing", Value::Null),
        (405, Method::DELETE, "/log", Value::Null),
    ] {
        let (answered, why) = nodes.ask(method, 0, path, body).await;
        assert_eq!((answered.as_u16(), &why["definite"]), (status, &json!(true)), "{path}: {why}");
    }
    nodes.stop(0).await;
}

#[tokio::test]
async fn the_stream_has_past_and_new_events() {
    let mut nodes = serving_node().await;
    send_reading(&nodes, "r1", 90.0).await;
    let url = nodes.url(0, "/events/stream?from=1&limit=2");
    let streaming = tokio::spawn(nodes.http().get(url).send());
    send_reading(&nodes, "r2", 90.0).await;
    let stream = streaming.await.unwrap().unwrap();
    assert_eq!(stream.headers()["content-type"], "text/event-stream");
    let text = tokio::time::timeout(PATIENCE, stream.text()).await.unwrap().unwrap();
    let messages: Vec<&str> = text.lines().filter(|line| line.starts_with("id:")).collect();
    assert_eq!(messages, ["id: 1", "id: 2"], "{text}");
    assert!(text.contains("\"before\":\"alert\",\"after\":\"slowed\""), "{text}");
    let url = nodes.url(0, "/events/stream?from=3&for_ms=1");
    assert_eq!(nodes.http().get(url).send().await.unwrap().text().await.unwrap(), "");
    nodes.stop(0).await;
}

#[tokio::test]
async fn log_and_events_survive_a_restart_unless_the_bug_skips_events() {
    let mut nodes = serving_node().await;
    for n in 0..40 {
        send_reading(&nodes, &format!("r{n}"), 90.0).await;
    }
    let (_, log) = nodes.get(0, "/log").await;
    assert_eq!(log["entries"].as_array().unwrap().len(), 40);
    nodes.stop(0).await;

    start(&mut nodes, None, "serving").await;
    assert_eq!(nodes.get(0, "/log").await.1["entries"], log["entries"]);
    assert_eq!(nodes.get(0, "/events").await.1["events"].as_array().unwrap().len(), 3);
    nodes.stop(0).await;

    start(&mut nodes, Some("event-skipped-after-restart"), "serving").await;
    nodes.ask(Method::POST, 0, "/machines/m1/reset", json!({ "request_id": "reset" })).await;
    assert_eq!(nodes.get(0, "/events?from=1").await.1["events"][0]["number"], 4);
    nodes.stop(0).await;
}

#[tokio::test]
async fn a_node_with_a_damaged_log_reports_it_and_refuses_requests() {
    let mut nodes = serving_node().await;
    send_reading(&nodes, "r1-marked", 90.0).await;
    nodes.stop(0).await;
    let file = nodes.args::<Bug>(0, None).data_dir.join("log.redb");
    let mut bytes = std::fs::read(&file).unwrap();
    let places: Vec<usize> = (0..bytes.len()).filter(|&at| bytes[at..].starts_with(b"r1-marked")).collect();
    assert!(!places.is_empty());
    places.into_iter().for_each(|at| bytes[at] = b'x');
    std::fs::write(&file, bytes).unwrap();

    let status = start(&mut nodes, None, "damaged").await;
    assert!(status["reason"].as_str().unwrap().contains("the log is damaged at"), "{status}");
    assert_eq!(nodes.get(0, "/health").await, (StatusCode::OK, json!({ "id": "n1", "ready": false })));
    for path in ["/machines/m1", "/log", "/events", "/raft/status"] {
        let (answered, why) = nodes.get(0, path).await;
        assert_eq!((answered, &why["definite"]), (StatusCode::SERVICE_UNAVAILABLE, &json!(true)), "{path}");
    }
    nodes.stop(0).await;
}
