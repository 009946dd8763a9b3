//! The clients of a run, and the nodes that they use.
//!
//! A *place* is a position among the nodes that serve clients. Generators know only places.

mod bursts;
mod drain;
mod first_writes;
mod latencies;
mod overload;
mod probes;
mod rendezvous;
mod schedules;
mod service;
mod source;
mod spike;
mod spread;
mod steering;
mod unanswered;
mod unimplemented;
mod worker;

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::net::Ipv4Addr;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::task::Poll;
use std::time::Duration;

use ordeal_core::speed::in_real_time;
use ordeal_core::{
    Adaptation, Client, ClusterSpec, Derived, EndState, ErrorKind, Event, EventKind, Op, OpError, Outcome,
    Plan, Properties, Target, TargetError, Topology, Workload, watch_pages,
};
use ordeal_os::mutex::lock;
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::Instant;

use self::bursts::Bursts;
use self::first_writes::FirstWrites;
use self::latencies::Latencies;
use self::overload::Overload;
use self::service::Service;
pub(crate) use self::source::Source;
pub(crate) use self::spike::SpikeTarget;
use self::steering::Steering;
use self::unanswered::Unanswered;
pub(crate) use self::unanswered::is_unanswered;
use self::unimplemented::Unimplemented;
pub(crate) use self::worker::{Cause, Ended, Worker, join_workers};
use crate::cluster::SharedState;
use crate::{Journal, Progress, RunConfig};

/// Timeout for a client to start.
const CLIENT_START_TIMEOUT: Duration = Duration::from_secs(30);
const CLIENT_START_POLL: Duration = Duration::from_millis(10);
/// The least timeout of an operation if only slowness can delay it, because no fault is active.
const PATIENT_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest error that a history keeps.
const ERROR_BYTES_MAX: usize = 4096;
/// An operation with this many client errors is given up, because it will never succeed.
pub(crate) const CLIENT_ERRORS_MAX: usize = 3;

/// The state shared by all workers of a run.
pub(crate) struct Clients {
    pub(crate) journal: Journal,
    target: Arc<dyn Target>,
    pub(crate) workload: Arc<dyn Workload>,
    /// As the workload sees it.
    pub(crate) plan: Plan,
    pub(crate) properties: Properties,
    pub(crate) spec: ClusterSpec,
    pub(crate) topology: Topology,
    /// The node at each place.
    pub(crate) serving: Vec<usize>,
    /// How many of them are initial members.
    pub(crate) serving_founders: usize,
    latencies: Mutex<Latencies>,
    may_be_slow: AtomicBool,
    /// Set when the measuring has ended.
    pub(crate) adaptation: OnceLock<Adaptation>,
    overload: Overload,
    interrupt: watch::Receiver<bool>,
    pub(crate) progress: Arc<Progress>,
    pub(crate) bursts: Bursts,
    pub(crate) service: Option<Service>,
    pub(crate) steering: Option<Steering>,
    first_writes: Option<FirstWrites>,
    pub(crate) unimplemented: Unimplemented,
    is_draining: AtomicBool,
    /// The number of the next client. Numbers are unique in a run, and never reused after an unknown outcome.
    next_process: AtomicU64,
    pub(crate) shared: Arc<SharedState>,
    parked: Mutex<BTreeMap<usize, Connection>>,
    unanswered: Mutex<Unanswered>,
    end_state: Option<Mutex<Box<dyn EndState>>>,
}

/// A client with its number in the history.
pub(crate) struct Connection {
    pub(crate) process: u64,
    /// The place that it uses.
    place: usize,
    /// Made at the first operation.
    client: Option<Box<dyn Client>>,
}

impl Connection {
    fn new(clients: &Clients, place: usize) -> Self {
        Connection { process: clients.next_process.fetch_add(1, Ordering::Relaxed), place, client: None }
    }
}

impl Clients {
    pub(crate) fn new(
        config: &RunConfig,
        spec: ClusterSpec,
        journal: Journal,
        shared: Arc<SharedState>,
    ) -> Self {
        let topology = config.target.topology();
        let plan = topology.workload_plan(&config.plan);
        let properties = config.workload.properties(&plan);
        Clients {
            journal,
            target: Arc::clone(&config.target),
            workload: Arc::clone(&config.workload),
            serving: topology.serving(spec.nodes.len()),
            serving_founders: topology.serving(spec.founders).len(),
            spec,
            latencies: Mutex::default(),
            may_be_slow: AtomicBool::new(false),
            adaptation: OnceLock::new(),
            overload: Overload::new(plan.concurrency),
            interrupt: config.interrupt.clone(),
            progress: Arc::clone(&config.progress),
            bursts: Bursts::default(),
            service: properties.availability.clone().map(Service::new),
            steering: (plan.settings.steers == Some(true)).then(Steering::default),
            first_writes: properties.read_of_key.map(FirstWrites::new),
            unimplemented: Unimplemented::default(),
            is_draining: AtomicBool::new(false),
            next_process: AtomicU64::new(0),
            shared,
            parked: Mutex::default(),
            unanswered: Mutex::default(),
            end_state: config.workload.end_state(&plan).map(Mutex::new),
            plan,
            properties,
            topology,
        }
    }

    /// The timeout of an operation that begins now.
    pub(crate) fn op_timeout(&self) -> Duration {
        let timeout =
            Duration::from_millis(self.adaptation().op_timeout_ms.unwrap_or(self.plan.op_timeout_ms));
        let is_patient =
            self.may_be_slow.load(Ordering::Relaxed) && self.plan.settings.derives(Derived::OpTimeout);
        if is_patient { timeout.max(PATIENT_TIMEOUT) } else { timeout }
    }

    /// The plan as the workload sees it, with what the measuring has changed.
    pub(crate) fn adapted_plan(&self) -> Plan {
        self.adaptation().apply(&self.plan)
    }

    /// It changes nothing until the measuring has ended.
    pub(crate) fn adaptation(&self) -> Adaptation {
        self.adaptation.get().copied().unwrap_or_default()
    }

    /// Gives operations more time, or ends that.
    pub(crate) fn allow_slowness(&self, is_allowed: bool) {
        self.may_be_slow.store(is_allowed, Ordering::Relaxed);
    }

    /// Notes the latency of a successful operation, until the measuring ends.
    fn measure(&self, op: &Op, latency: Duration) {
        if self.adaptation.get().is_some() {
            return;
        }
        // Other workloads have few samples, and some of their functions wait on purpose.
        let kind = if self.properties.judges_by_replay {
            Some(&*op.f)
        } else {
            self.workload.is_write(&op.f, &op.value).then_some("writes")
        };
        lock(&self.latencies).add(kind, latency);
    }

    /// What follows from the measurements so far.
    pub(crate) fn measured(&self) -> Adaptation {
        let latencies = lock(&self.latencies);
        let [slowest_ms, mean_ms] = [latencies.slowest(), latencies.mean()].map(|it| it.as_millis() as u64);
        Adaptation::of(&self.plan, self.shared.start_ms.load(Ordering::Relaxed), slowest_ms, mean_ms)
    }

    /// Takes over from the clients of an earlier history, all of whose operations have ended.
    pub(crate) fn recall(&self, events: &[Event]) {
        let mut open = BTreeMap::new();
        for event in events {
            let Some(process) = event.process.client() else { continue };
            self.next_process.fetch_max(process + 1, Ordering::Relaxed);
            if event.kind == EventKind::Ok {
                self.unimplemented.observe(&event.f, None);
            }
            if event.kind == EventKind::Invoke {
                open.insert(
                    process,
                    Op { f: event.f.clone(), key: event.key.clone(), value: event.value.clone() },
                );
            } else if let (Some(op), Some(mut end_state)) = (open.remove(&process), self.end_state()) {
                end_state.observe(&op, event);
            }
        }
    }

    /// The client of each worker while the load is stopped. It may hold a lock, which it must not lose unnoticed.
    pub(crate) fn parked(&self) -> MutexGuard<'_, BTreeMap<usize, Connection>> {
        lock(&self.parked)
    }

    /// The writes to send again in the end.
    pub(crate) fn unanswered(&self) -> MutexGuard<'_, Unanswered> {
        lock(&self.unanswered)
    }

    /// What follows the run to recognise its end state, if the workload has that.
    pub(crate) fn end_state(&self) -> Option<MutexGuard<'_, Box<dyn EndState>>> {
        Some(lock(self.end_state.as_ref()?))
    }

    /// Whether the workload is a queue whose consumers have delivered jobs, but none since this time of the history.
    pub(crate) fn are_consumers_silent(&self, since_ns: u64) -> bool {
        let consumers = self.end_state().map(|state| state.consumers()).unwrap_or_default();
        consumers.iter().map(|consumer| consumer.delivered_ns).max().is_some_and(|ns| ns < since_ns)
    }

    /// Whether no write can be expected to succeed, because the server lacks one and none has so far.
    pub(crate) fn lacks_writes(&self) -> bool {
        self.unimplemented.rules_out(|f| self.workload.mutates(f))
    }

    /// Whether members have different copies now. The history gets none of these: only the final reads are evidence.
    pub(crate) async fn are_divergent(&self) -> bool {
        let mut copies = Vec::new();
        for place in (0..self.serving.len()).filter(|&place| self.stand_in(place) == place) {
            let Some(op) = self.end_state().and_then(|state| state.copy_of(place)) else { return false };
            let Ok(mut client) = self.connect(place) else { continue };
            if let Some(Outcome::Ok(copy)) = answer(&mut *client, &op, self.op_timeout()).await {
                copies.push(copy);
            }
        }
        self.end_state().is_some_and(|state| state.are_divergent(&copies))
    }

    /// The answer of the node at this place to a request that a system need not know. The history does not get it.
    pub(crate) async fn ask_optional(&self, place: usize, op: &Op) -> Result<Option<Value>, TargetError> {
        let mut client = self.connect(place)?;
        // A client program may end at an operation that it does not know.
        if client.starting().is_some() {
            return Ok(None);
        }
        Ok(match answer(&mut *client, op, self.op_timeout()).await {
            Some(Outcome::Ok(value)) => Some(value),
            _ => None,
        })
    }

    /// The place that clients assigned to this place use: itself once its node has joined, else an initial member's.
    pub(crate) fn stand_in(&self, place: usize) -> usize {
        if self.serving[place] < self.shared.members() { place } else { place % self.serving_founders }
    }

    /// A new client for the node at this place.
    pub(crate) fn connect(&self, place: usize) -> Result<Box<dyn Client>, TargetError> {
        self.target.client_for(&*self.workload, &self.spec.nodes[self.serving[place]])
    }

    /// The node to which clients at this place send their requests; `None` if they choose it themselves.
    pub(crate) fn bound_node(&self, place: usize) -> Option<usize> {
        (!self.topology.client_routes()).then(|| self.serving[place])
    }

    /// The node with this name or address, which may have a port.
    fn find_node(&self, name: &str) -> Option<usize> {
        let host = name.split_once(':').map_or(name, |(host, _)| host);
        match host.parse::<Ipv4Addr>() {
            Ok(ip) => self.spec.nodes.iter().position(|node| node.ip == ip),
            Err(_) => self.topology.node(host).filter(|&node| node < self.spec.nodes.len()),
        }
    }
}

/// The error of an operation that timed out.
pub(crate) fn no_answer(timeout: Duration) -> OpError {
    OpError::new(ErrorKind::Timeout, format!("{} ms", timeout.as_millis()))
}

/// Cuts an error to the length that a history keeps.
pub(crate) fn shortened(error: String) -> String {
    match error.char_indices().find(|(at, _)| *at >= ERROR_BYTES_MAX) {
        Some((at, _)) => format!("{}… ({} bytes in all)", &error[..at], error.len()),
        None => error,
    }
}

/// Runs an operation; `None` if it times out. The time that the client itself needs to start does not count, and
/// each page of a read begins the time anew.
pub async fn answer(client: &mut dyn Client, op: &Op, timeout: Duration) -> Option<Outcome> {
    let starting = client.starting();
    let start_deadline = Instant::now() + in_real_time(CLIENT_START_TIMEOUT);
    let is_starting = || {
        starting.as_ref().is_some_and(|flag| flag.load(Ordering::Relaxed)) && Instant::now() < start_deadline
    };
    let time_limit = async || {
        loop {
            while is_starting() {
                tokio::time::sleep(CLIENT_START_POLL).await;
            }
            tokio::time::sleep(timeout).await;
            if !is_starting() {
                break;
            }
        }
    };
    let mut timed_out = pin!(time_limit());
    let mut invoked = client.invoke(op);
    // A client only begins to start when its operation is first polled.
    poll_fn(|cx| match watch_pages(|| invoked.as_mut().poll(cx)) {
        (Poll::Ready(outcome), _) => Poll::Ready(Some(outcome)),
        (Poll::Pending, has_new_page) => {
            if has_new_page {
                timed_out.set(time_limit());
            }
            timed_out.as_mut().poll(cx).map(|()| None)
        }
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_page_of_a_read_has_the_whole_timeout() {
        struct Paging(Duration);
        impl Client for Paging {
            fn invoke<'a>(&'a mut self, _: &'a Op) -> ordeal_core::BoxFuture<'a, Outcome> {
                Box::pin(async {
                    for _ in 0..60 {
                        ordeal_core::begin_page();
                        tokio::time::sleep(self.0).await;
                    }
                    Outcome::Ok(Value::Null)
                })
            }
        }
        let read = Op { f: "read".into(), key: None, value: Value::Null };
        for (page_ms, is_answered) in [(20, true), (3_600_000, false)] {
            let mut client = Paging(Duration::from_millis(page_ms));
            assert_eq!(answer(&mut client, &read, Duration::from_secs(1)).await.is_some(), is_answered);
        }
    }
}
