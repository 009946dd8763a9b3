//! The requests with which a rehearsal finds out who serves: the workload's final write, and its first final read.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::{Duration, Instant};

use ordeal_core::{Ask, Client, Key, Next, Op, Outcome, Plan, Workload};
use ordeal_engine::error::Result;
use ordeal_runner::{LiveCluster, answer};
use serde_json::Value;

/// The pause between two attempts.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// One write may succeed by the luck of its key, as in a shard that has lost no node.
const WRITES_IN_A_ROW: usize = 5;
/// How long a healthy system gets to answer, and to show a write.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(5);
/// The function with which standard objects read a key.
const READ: &str = "read";

/// The answer, or the error.
type Answer<T = Value> = std::result::Result<T, String>;

pub(super) struct Probe<'a> {
    cluster: &'a LiveCluster,
    workload: &'a dyn Workload,
    plan: &'a Plan,
    /// The nodes that have clients.
    serving: Vec<usize>,
    clients: BTreeMap<usize, Box<dyn Client>>,
    writes: u64,
    /// Whether the healthy system has accepted the writes.
    can_write: bool,
    /// Whether they go to a key of the load, because the system has no others.
    reuses_keys: bool,
    /// A read that a healthy node has answered.
    read: Option<Op>,
    /// The nodes that refused it while the system was healthy.
    pub(super) refusing: Vec<usize>,
    /// The longest that the healthy system took for a success, except for the first request of a client.
    pub(super) slowest_answer: Duration,
    /// When a request last failed that a slow disk does not explain: a read, or a write that was refused.
    pub(super) last_refusal: Option<Instant>,
    /// How long clients have at least taken to start, which is not the system's time.
    pub(super) client_starts: Duration,
}

impl<'a> Probe<'a> {
    /// Learns what the system answers before any fault.
    pub(super) async fn of_healthy(
        cluster: &'a LiveCluster,
        workload: &'a dyn Workload,
        plan: &'a Plan,
    ) -> Result<Self> {
        let mut probe = Probe {
            cluster,
            workload,
            plan,
            serving: cluster.topology().serving(cluster.spec().founders),
            clients: BTreeMap::new(),
            writes: 0,
            can_write: workload.final_write(plan, 0).is_some(),
            reuses_keys: false,
            read: None,
            refusing: Vec::new(),
            slowest_answer: Duration::ZERO,
            last_refusal: None,
            client_starts: Duration::ZERO,
        };
        let began = Instant::now();
        while probe.write_without(None).await?.is_err() {
            probe.can_write = !probe.reuses_keys || began.elapsed() < HEALTHY_TIMEOUT;
            probe.reuses_keys = !probe.reuses_keys;
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        let Next::Op(read) = workload.final_generator(plan).next(Ask::default()) else {
            return Ok(probe);
        };
        if workload.is_write(&read.f, &read.value) {
            return Ok(probe);
        }
        let began = Instant::now();
        for node in probe.serving.clone() {
            while probe.invoke(node, &read).await?.is_err() {
                if began.elapsed() >= HEALTHY_TIMEOUT {
                    probe.refusing.push(node);
                    break;
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
        if probe.refusing == probe.serving {
            probe.refusing.clear();
        } else {
            probe.read = Some(read);
        }
        Ok(probe)
    }

    pub(super) fn can_write(&self) -> bool {
        self.can_write
    }

    /// Tries a series of writes on each node but this one. Returns when the first of a whole series has succeeded; at once
    /// if the system has no writes.
    pub(super) async fn write_without(&mut self, absent: Option<usize>) -> Result<Answer<Instant>> {
        if !self.can_write {
            return Ok(Ok(Instant::now()));
        }
        let mut last_error = String::new();
        'nodes: for node in self.serving.clone().into_iter().filter(|node| Some(*node) != absent) {
            let mut first_at = None;
            for _ in 0..WRITES_IN_A_ROW {
                if let Err(error) = self.write(node).await? {
                    last_error = error;
                    continue 'nodes;
                }
                first_at.get_or_insert_with(Instant::now);
            }
            return Ok(Ok(first_at.unwrap_or_else(Instant::now)));
        }
        Ok(Err(last_error))
    }

    /// Reads from a node, if every node must answer.
    pub(super) async fn ask(&mut self, node: usize) -> Result<Answer<()>> {
        let must_answer =
            self.serving.contains(&node) && self.refusing.is_empty() && !self.plan.only_primary_answers();
        match self.read.clone() {
            Some(read) if must_answer => Ok(self.invoke(node, &read).await?.map(drop)),
            _ => Ok(Ok(())),
        }
    }

    /// Writes a key of a standard object. Returns it if a read shows that it is not empty.
    pub(super) async fn store(&mut self) -> Result<Option<Key>> {
        if !self.can_write || self.read.as_ref().is_none_or(|read| read.f != READ) {
            return Ok(None);
        }
        for node in self.serving.clone() {
            if let Ok(Some(key)) = self.write(node).await? {
                let is_stored = self.is_empty(&key).await? == Some(false);
                return Ok(if is_stored { Some(key) } else { None });
            }
        }
        Ok(None)
    }

    /// Whether a key from [`Probe::store`] has become empty, and stays so.
    pub(super) async fn has_lost(&mut self, key: &Key) -> Result<bool> {
        let began = Instant::now();
        while self.is_empty(key).await? == Some(true) {
            if began.elapsed() >= HEALTHY_TIMEOUT {
                return Ok(true);
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        Ok(false)
    }

    /// Whether no node shows anything under a key; `None` if none answers.
    async fn is_empty(&mut self, key: &Key) -> Result<Option<bool>> {
        let read = Op::new(READ, key.clone(), Value::Null);
        let mut is_empty = None;
        for node in self.serving.clone() {
            match self.invoke(node, &read).await? {
                Ok(value) if value.is_null() || value == 0 || value.as_array().is_some_and(Vec::is_empty) => {
                    is_empty = Some(true);
                }
                Ok(_) => return Ok(Some(false)),
                Err(_) => {}
            }
        }
        Ok(is_empty)
    }

    /// Returns the key of the write.
    async fn write(&mut self, node: usize) -> Result<Answer<Option<Key>>> {
        // The attempts at a final write take fresh keys in one pass over the nodes, and one of the load in the next.
        let pass = 2 * self.writes + u64::from(self.reuses_keys);
        let attempt = pass * self.plan.all_nodes().max(1) as u64;
        let Some(write) = self.workload.final_write(self.plan, attempt) else { return Ok(Ok(None)) };
        self.writes += 1;
        Ok(self.invoke(node, &write).await?.map(|_| write.key))
    }

    async fn invoke(&mut self, node: usize, op: &Op) -> Result<Answer> {
        let is_first = !self.clients.contains_key(&node);
        let client = match self.clients.entry(node) {
            Entry::Occupied(client) => client.into_mut(),
            Entry::Vacant(place) => place.insert(
                self.cluster.config().target.client_for(self.workload, &self.cluster.spec().nodes[node])?,
            ),
        };
        let timeout = Duration::from_millis(self.plan.op_timeout_ms);
        let asked = Instant::now();
        let outcome = answer(&mut **client, op, timeout).await;
        // The timeout only begins when the client has started.
        self.client_starts += asked.elapsed().saturating_sub(timeout);
        let is_write = self.workload.is_write(&op.f, &op.value);
        let is_refusal = match &outcome {
            Some(Outcome::Ok(_)) => false,
            Some(Outcome::Fail(_)) => true,
            // A slow disk causes no HTTP status.
            Some(Outcome::Info(why)) => !is_write || why.kind.status().is_some(),
            None => !is_write,
        };
        if is_refusal {
            self.last_refusal = Some(Instant::now());
        }
        let error = match outcome {
            Some(Outcome::Ok(value)) => {
                let is_healthy =
                    self.cluster.requested_steps().is_empty() && self.cluster.active_faults().is_empty();
                if is_healthy && !is_first {
                    self.slowest_answer = self.slowest_answer.max(asked.elapsed());
                }
                return Ok(Ok(value));
            }
            Some(Outcome::Fail(why)) => return Ok(Err(why.text)),
            Some(Outcome::Info(why)) => why.text,
            None => format!("no answer within {} ms", timeout.as_millis()),
        };
        // As in a run, a client is replaced after an unknown outcome.
        self.clients.remove(&node);
        Ok(Err(error))
    }
}
