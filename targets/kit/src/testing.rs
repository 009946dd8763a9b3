//! Test clusters: several nodes in one process, each with a loopback address and a directory that survive restarts.

#![allow(clippy::unwrap_used, reason = "test code: a panic fails the test")]

use std::fmt::Debug;
use std::net::SocketAddr;
use std::time::Duration;

use reqwest::{Client, Method, RequestBuilder, StatusCode};
use serde_json::Value;
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use crate::{Id, NodeArgs, Peer, PlantedBug, Server};

/// The timeout for conditions that a test waits for.
pub const PATIENCE: Duration = Duration::from_secs(60);
/// The interval between two checks of such a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The listen backlog of a node: connections that can wait to be accepted.
const BACKLOG: u32 = 1_024;

struct RunningNode {
    stop: oneshot::Sender<()>,
    ended: JoinHandle<()>,
}

/// Nodes `n1`, `n2`, …, initially stopped.
pub struct Nodes {
    directory: TempDir,
    peers: Vec<Peer>,
    /// Sockets that reserve the nodes' addresses until their first start; they don't listen.
    reserved: Vec<Option<TcpSocket>>,
    running: Vec<Option<RunningNode>>,
    http: Client,
}

impl Nodes {
    /// Reserves addresses and a directory for this many nodes.
    ///
    /// # Panics
    /// If no port or temporary directory is available.
    pub fn new(count: usize) -> Nodes {
        let (mut peers, mut reserved) = (Vec::new(), Vec::new());
        for n in 1..=count {
            let socket = TcpSocket::new_v4().unwrap();
            socket.set_reuseaddr(true).unwrap();
            socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
            peers.push(Peer { id: format!("n{n}"), address: socket.local_addr().unwrap() });
            reserved.push(Some(socket));
        }
        Nodes {
            directory: tempfile::tempdir().unwrap(),
            peers,
            reserved,
            running: (0..count).map(|_| None).collect(),
            // A node that stops may close an idle connection just as it is used again.
            http: Client::builder().no_proxy().pool_max_idle_per_host(0).timeout(PATIENCE).build().unwrap(),
        }
    }

    /// The arguments of the node with this index.
    ///
    /// # Panics
    /// If there is no bug of this name.
    pub fn args<B: PlantedBug>(&self, node: usize, bug: Option<&str>) -> NodeArgs<B> {
        let Peer { id, address } = self.peers[node].clone();
        NodeArgs {
            listen: address,
            peers: self.peers.clone(),
            data_dir: self.directory.path().join(&id),
            bug: bug.map(|name| name.parse().unwrap()),
            id,
        }
    }

    /// Starts a node. `serve` runs it on the given [`Server`], and must return when that stops.
    ///
    /// # Panics
    /// If the node is already running, or its address stays in use.
    pub async fn start<F, E>(&mut self, node: usize, serve: impl FnOnce(Server) -> F)
    where
        F: Future<Output = Result<(), E>> + Send + 'static,
        E: Debug,
    {
        assert!(self.running[node].is_none(), "the node is already running");
        let listener = match self.reserved[node].take() {
            Some(socket) => socket.listen(BACKLOG).unwrap(),
            None => listen_again(self.peers[node].address).await,
        };
        let (stop, stopped) = oneshot::channel();
        let serving = serve(Server::until(listener, async move { drop(stopped.await) }));
        let ended = tokio::spawn(async move { serving.await.unwrap() });
        self.running[node] = Some(RunningNode { stop, ended });
    }

    /// Stops a node and waits until it has ended.
    ///
    /// # Panics
    /// If the node is not running, ends with an error, or does not end in time.
    pub async fn stop(&mut self, node: usize) {
        let running = self.running[node].take().unwrap();
        // An error means that the node has already ended; the next line reports why.
        let _ = running.stop.send(());
        tokio::time::timeout(PATIENCE, running.ended).await.unwrap().unwrap();
    }

    /// The URL of a path on this node.
    pub fn url(&self, node: usize, path: &str) -> String {
        format!("http://{}{path}", self.peers[node].address)
    }

    /// The HTTP client, for requests that [`Nodes::ask`] cannot make; see [`answer`].
    pub fn http(&self) -> &Client {
        &self.http
    }

    /// Sends a request to a node; `null` means no body.
    ///
    /// # Panics
    /// If there is no answer, or one that is not JSON.
    pub async fn ask(
        &self,
        method: Method,
        node: usize,
        path: &str,
        body: impl Into<Option<Value>>,
    ) -> (StatusCode, Value) {
        let request = self.http.request(method, self.url(node, path));
        match body.into().filter(|body| !body.is_null()) {
            Some(body) => answer(request.json(&body)).await,
            None => answer(request).await,
        }
    }

    /// Sends a GET request.
    ///
    /// # Panics
    /// See [`Nodes::ask`].
    pub async fn get(&self, node: usize, path: &str) -> (StatusCode, Value) {
        self.ask(Method::GET, node, path, None).await
    }

    /// Repeats a GET request until the answer is 200 with a body that satisfies `wanted`.
    ///
    /// # Panics
    /// After [`PATIENCE`], and as [`Nodes::ask`].
    pub async fn until(&self, node: usize, path: &str, wanted: impl Fn(&Value) -> bool) -> Value {
        let asking = async {
            loop {
                let (status, body) = self.get(node, path).await;
                if status == StatusCode::OK && wanted(&body) {
                    return body;
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(PATIENCE, asking).await.unwrap()
    }

    /// Waits until these nodes report that they are ready.
    ///
    /// # Panics
    /// See [`Nodes::until`].
    pub async fn ready(&self, nodes: impl IntoIterator<Item = usize>) {
        for node in nodes {
            self.until(node, "/health", |health| health["ready"] == true).await;
        }
    }
}

/// Sends a request and returns the status and the JSON body.
///
/// # Panics
/// If there is no answer, or one that is not JSON.
pub async fn answer(request: RequestBuilder) -> (StatusCode, Value) {
    let answer = request.send().await.unwrap();
    (answer.status(), answer.json().await.unwrap())
}

/// Checks that a request is refused with a definite error: this status, and a reason that contains this text.
///
/// # Panics
/// If it is answered differently.
pub async fn assert_refused(request: RequestBuilder, status: u16, reason: &str) {
    let (found, body) = answer(request).await;
    assert_eq!((found.as_u16(), &body["definite"]), (status, &Value::Bool(true)), "{body}");
    assert!(body["error"].as_str().unwrap().contains(reason), "{body} does not say {reason}");
}

/// Checks that the contract of a workload (`openapi.yaml`) has exactly these paths, and these status codes.
///
/// # Panics
/// If it does not.
#[track_caller]
pub fn assert_contract(contract: &str, paths: &[&str], statuses: &[u16]) {
    let found: Vec<&str> = contract.lines().filter_map(|line| line.strip_prefix("  /")).collect();
    assert_eq!(found, paths);
    for status in statuses {
        assert!(contract.contains(&format!("\"{status}\":")), "{status} is not in the contract");
    }
}

/// Gives a test cluster the methods of its field `nodes`, which are [`Nodes`](crate::testing::Nodes).
#[macro_export]
macro_rules! deref_to_nodes {
    ($cluster:ty) => {
        impl std::ops::Deref for $cluster {
            type Target = $crate::testing::Nodes;

            fn deref(&self) -> &Self::Target {
                &self.nodes
            }
        }
    };
}

/// Binds a restarted node's address, which stays in use until its last connection has ended.
async fn listen_again(address: SocketAddr) -> TcpListener {
    let binding = async {
        loop {
            if let Ok(listener) = TcpListener::bind(address).await {
                return listener;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    tokio::time::timeout(PATIENCE, binding).await.unwrap()
}

/// Parses an id that must be valid.
pub fn id(text: &str) -> Id {
    text.parse().expect("a valid id")
}

/// Checks that an answer has the status 200, and returns its body.
#[track_caller]
pub fn assert_ok((status, body): (StatusCode, Value)) -> Value {
    assert_eq!(status, StatusCode::OK, "{body}");
    body
}

/// Checks that an answer is a definite error with this status.
#[track_caller]
pub fn assert_definite((status, body): (StatusCode, Value), expected: StatusCode) {
    assert_eq!((status, &body["definite"]), (expected, &Value::Bool(true)), "{body}");
}

/// Checks that an answer reports an unknown outcome, with a reason that contains this text.
#[track_caller]
pub fn assert_maybe_done((status, body): (StatusCode, Value), reason: &str) {
    assert_eq!((status, &body["definite"]), (StatusCode::GATEWAY_TIMEOUT, &Value::Bool(false)), "{body}");
    assert!(body["error"].as_str().is_some_and(|error| error.contains(reason)), "{body}");
}

/// A deterministic random number generator (SplitMix64), from its seed.
pub struct TestRng(pub u64);

impl TestRng {
    /// A number in `0..bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % bound
    }

    /// An index into a list of this length.
    pub fn index(&mut self, length: usize) -> usize {
        self.below(length as u64) as usize
    }

    /// Puts the items into a random order.
    pub fn shuffle<T>(&mut self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.index(last + 1));
        }
    }
}
