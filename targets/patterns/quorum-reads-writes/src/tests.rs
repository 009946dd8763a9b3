//! Tests with several nodes: the contract, node failures, and planted bugs.

use ordeal_kit::testing::{
    Nodes, PATIENCE, answer, assert_contract, assert_definite, assert_ok, assert_refused, id,
};
use reqwest::StatusCode;
use serde_json::{Value, json};

use super::*;
use crate::protocol::{Cell, Update, Version};

/// Five nodes.
struct TestCluster {
    nodes: Nodes,
    args: Vec<Args>,
    /// Whether nodes catch up in the background, which would undo the states that most tests set up.
    catches_up: bool,
}

ordeal_kit::deref_to_nodes!(TestCluster);

impl TestCluster {
    /// Creates the cluster without starting nodes.
    async fn new(bug: Option<&str>) -> Self {
        let nodes = Nodes::new(5);
        let args = |node| Args {
            node: nodes.args(node, bug),
            read_quorum: None,
            write_quorum: None,
            node_version: 1,
            quorum_timeout_ms: 5_000,
            catch_up: true,
        };
        TestCluster { args: (0..5).map(args).collect(), nodes, catches_up: false }
    }

    async fn with_all(bug: Option<&str>) -> Self {
        let mut cluster = Self::new(bug).await;
        cluster.start([0, 1, 2, 3, 4]).await;
        cluster
    }

    async fn start(&mut self, nodes: impl IntoIterator<Item = usize>) {
        for node in nodes {
            let args = Args { catch_up: self.catches_up, ..self.args[node].clone() };
            self.nodes.start(node, |server| serve(server, args)).await;
            self.ready([node]).await;
        }
    }

    async fn stop(&mut self, nodes: impl IntoIterator<Item = usize>) {
        for node in nodes {
            self.nodes.stop(node).await;
        }
    }

    /// Writes an update into the store of a stopped node, as an incomplete write would leave it.
    async fn plant(&self, node: usize, update: Update) {
        let NodeArgs { id, data_dir, .. } = &self.args[node].node;
        let options =
            StoreOptions { node: id.clone(), order: protocol::VersionOrder::Total, lazy_sync: false };
        let store = Store::open(data_dir, options).unwrap();
        store.update(update).await.unwrap();
    }

    async fn append(&self, node: usize, request_id: &str) -> (StatusCode, Value) {
        let body = json!({"request_id": request_id, "kind": "lab", "text": format!("of {request_id}")});
        answer(self.http().post(self.url(node, "/patients/p1/entries")).json(&body)).await
    }

    async fn put(&self, node: usize, request_id: &str, text: &str) -> (StatusCode, Value) {
        let body = json!({"request_id": request_id, "text": text});
        answer(self.http().put(self.url(node, "/patients/p1/summary")).json(&body)).await
    }

    async fn entries(&self, node: usize) -> Value {
        assert_ok(self.get(node, "/patients/p1/entries").await)["entries"].clone()
    }

    async fn summary(&self, node: usize) -> Value {
        assert_ok(self.get(node, "/patients/p1/summary").await)["text"].clone()
    }
}

fn half_written_cell() -> Cell {
    let version = Version { counter: 1, node: "n1".to_owned() };
    Cell { version, request_id: id("r-half"), text: "half".to_owned() }
}

fn half_written_summary() -> Update {
    Update::Summary { patient: id("p1"), cell: half_written_cell() }
}

fn half_written_entry() -> Update {
    let entry = protocol::Entry { kind: protocol::Kind::Lab, text: String::new() };
    Update::Entries { patient: id("p1"), entries: protocol::Entries::from([(id("e-half"), entry)]) }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_catches_up_without_being_read() {
    let mut cluster = TestCluster::new(None).await;
    cluster.catches_up = true;
    cluster.plant(0, half_written_entry()).await;
    cluster.plant(1, half_written_summary()).await;
    cluster.start([0, 1, 2]).await;
    let whole = json!({"patients": {"p1": {"entries": ["e-half"], "summary": "half"}}});
    let caught_up = async {
        while assert_ok(cluster.get(2, "/copy").await) != whole {
            tokio::time::sleep(catch_up::PAUSE).await;
        }
    };
    tokio::time::timeout(PATIENCE, caught_up).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_serves_the_contract() {
    let cluster = TestCluster::with_all(None).await;
    assert_eq!(cluster.get(2, "/health").await.1, json!({"id": "n3", "ready": true}));
    assert_eq!(cluster.entries(0).await, json!([]));
    assert_eq!(
        cluster.get(4, "/patients/p1/summary").await,
        (StatusCode::OK, json!({"text": null, "version": null}))
    );
    assert_eq!(cluster.append(0, "r-2").await, (StatusCode::OK, json!({"entry": "r-2"})));
    assert_eq!(cluster.append(3, "r-1").await.0, StatusCode::OK);
    assert_eq!(cluster.append(1, "r-1").await.0, StatusCode::OK, "a retry elsewhere");
    for node in 0..5 {
        assert_eq!(cluster.entries(node).await, json!(["r-1", "r-2"]));
    }
    let (_, full) = cluster.get(4, "/patients/p1/entries?full=true").await;
    assert_eq!(full["entries"][0], json!({"entry": "r-1", "kind": "lab", "text": "of r-1"}));

    let (status, first) = cluster.put(0, "s-1", "one").await;
    assert_eq!((status, &first), (StatusCode::OK, &json!({"version": {"counter": 1, "node": "n1"}})));
    assert_eq!(cluster.summary(4).await, "one");
    let (_, second) = cluster.put(4, "s-2", "two").await;
    assert_eq!(second["version"], json!({"counter": 2, "node": "n5"}));
    // Retries at any node keep their version and don't overwrite newer ones.
    assert_eq!(cluster.put(0, "s-1", "one").await.1, first);
    assert_eq!(cluster.put(2, "s-1", "one").await.1, first);
    assert_eq!(cluster.summary(1).await, "two");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn malformed_requests_are_rejected() {
    let mut cluster = TestCluster::new(None).await;
    cluster.start([0]).await;
    let http = cluster.http();
    let (entries, summary) = (cluster.url(0, "/patients/p1/entries"), cluster.url(0, "/patients/p1/summary"));
    let long = json!({"request_id": "r", "text": "x".repeat(routes::BODY_BYTES_MAX)}).to_string();
    let cases = [
        (http.post(&entries).body("{"), 400, "EOF"),
        (http.post(&entries).body(r#"{"kind": "lab", "text": ""}"#), 400, "request_id"),
        (http.post(&entries).body(r#"{"request_id": "", "kind": "lab", "text": ""}"#), 400, "1 to 128 bytes"),
        (http.post(&entries).body(r#"{"request_id": "r", "kind": "x", "text": ""}"#), 400, "prescription"),
        (http.put(&summary).body(r#"{"request_id": "r", "text": 3}"#), 400, "string"),
        (http.put(&summary).body(r#"{"request_id": "r", "text": "", "more": 1}"#), 400, "more"),
        (http.put(&summary).body(long), 413, "too long"),
        (http.get(cluster.url(0, "/patients/a%20b/summary")), 400, "not ' '"),
        (http.get(cluster.url(0, "/patients/p1/entries?full=maybe")), 400, "full"),
        (http.get(cluster.url(0, "/patients")), 404, "path"),
        (http.delete(&summary), 405, "method"),
    ];
    for (request, status, reason) in cases {
        assert_refused(request, status, reason).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_id_cannot_be_reused() {
    let cluster = TestCluster::with_all(None).await;
    assert_eq!(cluster.put(0, "s-1", "one").await.0, StatusCode::OK);
    assert_eq!(cluster.append(0, "r-1").await.0, StatusCode::OK);
    for node in [0, 3] {
        assert_definite(cluster.put(node, "s-1", "other").await, StatusCode::CONFLICT);
    }
    let other = json!({"request_id": "r-1", "kind": "history", "text": ""});
    let post = cluster.http().post(cluster.url(0, "/patients/p1/entries")).json(&other);
    assert_eq!(answer(post).await.0, StatusCode::CONFLICT);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_cluster_tolerates_two_failures_and_reports_three() {
    let mut cluster = TestCluster::with_all(None).await;
    cluster.stop([3, 4]).await;
    assert_eq!(cluster.append(0, "r-1").await.0, StatusCode::OK);
    assert_eq!(cluster.put(1, "s-1", "one").await.0, StatusCode::OK);
    assert_eq!((cluster.entries(2).await, cluster.summary(2).await), (json!(["r-1"]), json!("one")));

    cluster.stop([2]).await;
    for path in ["/patients/p1/entries", "/patients/p1/summary"] {
        assert_definite(cluster.get(0, path).await, StatusCode::SERVICE_UNAVAILABLE);
    }
    assert_definite(cluster.put(0, "s-2", "two").await, StatusCode::SERVICE_UNAVAILABLE);
    // The node now knows which peers it cannot reach, so it rejects the append before storing it.
    assert_definite(cluster.append(0, "r-2").await, StatusCode::SERVICE_UNAVAILABLE);

    // Reads bring the two restarted nodes up to date.
    cluster.start([3, 4]).await;
    cluster.stop([0]).await;
    assert_eq!((cluster.entries(4).await, cluster.summary(4).await), (json!(["r-1"]), json!("one")));
    cluster.stop([1]).await;
    cluster.start([2]).await;
    assert_eq!((cluster.entries(3).await, cluster.summary(3).await), (json!(["r-1"]), json!("one")));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_append_without_a_quorum_has_an_indefinite_outcome() {
    let mut cluster = TestCluster::new(None).await;
    cluster.start([0]).await;
    // The node has not contacted its peers yet, so it detects the failure only after it has stored the entry.
    let (status, body) = cluster.append(0, "r-1").await;
    assert_eq!((status, &body["definite"]), (StatusCode::GATEWAY_TIMEOUT, &json!(false)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stale_replicas_are_repaired_by_reads() {
    let mut cluster = TestCluster::new(None).await;
    for node in 0..4 {
        cluster.plant(node, half_written_summary()).await;
        cluster.plant(node, half_written_entry()).await;
    }
    cluster.start([0, 1, 2, 3, 4]).await;
    let query = json!({"patient": "p1", "request_id": null});
    let offer = json!({"patient": "p1", "entries": {}, "digest": {"entries": 0, "sums": [0, 0]}});
    let has = async |path: &str, body: &Value| {
        let (_, held) = answer(cluster.http().post(cluster.url(4, path)).json(body)).await;
        held.to_string().contains("-half")
    };
    let repaired = async {
        while !(has(replicas::QUERY, &query).await && has(replicas::OFFER, &offer).await) {
            cluster.summary(0).await;
            cluster.entries(0).await;
        }
    };
    tokio::time::timeout(PATIENCE, repaired).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_clients_lose_nothing_and_reads_only_grow() {
    let cluster = Arc::new(TestCluster::with_all(None).await);
    let mut writers = JoinSet::new();
    for node in 0..5 {
        let cluster = Arc::clone(&cluster);
        writers.spawn(async move {
            for n in 0..10 {
                assert_eq!(cluster.append(node, &format!("e-{node}-{n}")).await.0, StatusCode::OK);
                assert_eq!(cluster.put(node, &format!("s-{node}-{n}"), "x").await.0, StatusCode::OK);
            }
        });
    }
    let mut seen = 0;
    let begun = std::time::Instant::now();
    for turn in 0_usize.. {
        let now = cluster.entries(turn % 5).await.as_array().unwrap().len();
        assert!(now >= seen, "{now} after {seen}");
        seen = now;
        if seen == 50 {
            break;
        }
        assert!(begun.elapsed() < PATIENCE, "only {seen} of 50 entries arrived");
    }
    writers.join_all().await;
    let (_, body) = cluster.get(0, "/patients/p1/summary").await;
    assert!(body["version"]["counter"].as_u64().unwrap() >= 10, "{body}");
}

#[test]
fn quorums_that_do_not_overlap_are_rejected() {
    let nodes = Nodes::new(5);
    let args = |id: &str, read, write, bug: Option<&str>| Args {
        node: NodeArgs { id: id.to_owned(), ..nodes.args(0, bug) },
        read_quorum: read,
        write_quorum: write,
        node_version: 1,
        quorum_timeout_ms: 1_000,
        catch_up: true,
    };
    let refusal = |args: &Args| quorums(args).unwrap_err().to_string();
    assert!(quorums(&args("n1", None, None, None)).is_ok());
    assert!(refusal(&args("n1", Some(2), Some(3), None)).contains("2 + 3 is not more than 5"));
    assert!(refusal(&args("n1", Some(4), Some(2), None)).contains("2 * 2 is not more than 5"));
    assert!(args("n9", None, None, None).node.own().unwrap_err().to_string().contains("not one of"));
    let broken = quorums(&args("n1", None, None, Some("r-plus-w"))).unwrap();
    assert_eq!((broken.read, broken.write), (2, 3));
    for (name, _) in BUGS {
        assert!(quorums(&args("n1", None, None, Some(name))).is_ok(), "{name}");
    }
}

/// The contract lists exactly the node's paths, and its status codes.
#[test]
fn the_contract_has_the_expected_paths_and_statuses() {
    let contract = include_str!("../../../../workloads/src/use_cases/patients/openapi.yaml");
    let paths = ["patients/{id}/entries:", "patients/{id}/summary:", "copy:", "health:"];
    assert_contract(contract, &paths, &[200, 400, 409, 413, 429, 500, 503, 504]);
    for kind in ["history", "lab", "prescription"] {
        let parsed: Result<protocol::Kind, _> = serde_json::from_value(kind.into());
        assert!(contract.contains(kind) && parsed.is_ok());
    }
}

mod bugs;
