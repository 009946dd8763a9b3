//! First contact with a system: prepares it for the load, and checks that clients and the system understand each other.
//!
//! Otherwise, a wrong protocol, path or field would only show at the end of the run, as a run without successful
//! operations.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use ordeal_core::speed::in_real_time;
use ordeal_core::{EventKind, HttpStatus, Op};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::RunError;
use crate::load::{CLIENT_ERRORS_MAX, Cause, Clients, Ended, Source, Worker};
use crate::pause::Backoff;

/// The number of operations to try; only [`OPERATIONS_MIN`] if they take longer than [`SLOW_AFTER`].
const OPERATIONS_MAX: usize = 24;
const OPERATIONS_MIN: usize = 8;
const SLOW_AFTER: Duration = Duration::from_secs(2);
/// The pause after the generator had no operation for any client.
const ALL_WAIT_PAUSE: Duration = Duration::from_millis(5);
/// The run is given up if no operation succeeds within this time after all nodes were ready.
const GIVE_UP_AFTER: Duration = Duration::from_secs(20);
/// After this time, the progress shows what fails.
const EXPLAIN_AFTER: Duration = Duration::from_secs(3);

/// The results of operations with one function.
#[derive(Default)]
struct Attempts {
    succeeded: usize,
    /// Failures that cannot be a temporary state of the system.
    hopeless: usize,
    last_error: String,
    last_cause: Option<Cause>,
}

impl Attempts {
    /// Whether the client and the system have only misunderstood each other so far.
    fn is_misfit(&self) -> bool {
        self.succeeded == 0 && self.hopeless > 0 && self.last_cause == Some(Cause::Client)
    }
}

/// What to do if all operations fail for this cause, in parentheses.
fn remedy(cause: Option<Cause>, has_program: bool) -> String {
    let remedy = match (cause, has_program) {
        (Some(Cause::Timeout), true) => "does the client flush its output after every line?",
        (Some(Cause::Unauthorized), false) => HttpStatus::UNAUTHORIZED_REMEDY,
        (Some(Cause::Closed), false) => "if the port has TLS, serve plain HTTP, or write a `client`",
        _ => return String::new(),
    };
    format!(" ({remedy})")
}

impl Clients {
    /// Runs these operations in order, each on one node after another until it succeeds.
    pub(crate) async fn open(
        self: &Arc<Self>,
        ops: Vec<Op>,
        stop: &watch::Receiver<bool>,
        deadline: Instant,
    ) -> Result<(), RunError> {
        let source = Source::nothing();
        let _wait = self.progress.waits.begin("the opening operations", deadline - Instant::now());
        for op in ops {
            let mut backoff = Backoff::default();
            for place in (0..self.serving_founders).cycle() {
                let mut worker = Worker::new(self, &source, place);
                let Ended { kind, error, cause } = worker.invoke(&op).await?;
                if kind == EventKind::Ok || self.unimplemented.contains(&op.f) || *stop.borrow() {
                    break;
                }
                let why = error.unwrap_or_default();
                if Instant::now() >= deadline || cause == Some(Cause::Client) {
                    return Err(RunError::NoContact(format!(
                        "{} did not succeed: {why}{}",
                        self.name(&op, place),
                        remedy(cause, worker.asks_a_program())
                    )));
                }
                backoff.wait().await;
            }
        }
        Ok(())
    }

    /// Runs the first operations of the load, on each node in turn, and fails as soon as it is clear that some of them
    /// will never succeed, for example because no node is left (`all_exited`). The load has `concurrency` clients.
    pub(crate) async fn meet(
        self: &Arc<Self>,
        (source, concurrency): (&Source, usize),
        stop: &watch::Receiver<bool>,
        deadline: Instant,
        all_exited: impl Fn() -> bool,
    ) -> Result<(), RunError> {
        let begun = Instant::now();
        let limit = in_real_time(GIVE_UP_AFTER).min(deadline - begun);
        let wait = self.progress.waits.begin("the first operations", limit);
        let mut workers: Vec<Worker<'_>> =
            (0..self.serving_founders).map(|thread| Worker::new(self, source, thread)).collect();
        let mut tried: BTreeMap<String, Attempts> = BTreeMap::new();
        let (mut has_explained, mut backoff) = (false, Backoff::default());
        let mut has_written = false;
        let mut first = 0;
        for turn in 0.. {
            let Some((at, op)) = self.next_of_any((source, concurrency), &mut workers, first, stop).await
            else {
                break;
            };
            first = at + 1;
            let Ended { kind, error, cause } = workers[at].invoke(&op).await?;
            if self.workload.is_write(&op.f, &op.value) {
                has_written |= kind == EventKind::Ok;
                if !has_written && cause == Some(Cause::Timeout) && tried.values().any(|of| of.succeeded > 0)
                {
                    self.allow_slowness(true);
                }
            }
            let of = tried.entry(op.f.to_string()).or_default();
            if let Some(why) = error {
                of.hopeless += usize::from(matches!(
                    cause,
                    Some(Cause::Client | Cause::NotServed | Cause::Unauthorized)
                ));
                of.last_cause = cause;
                of.last_error = format!("{}: {why}", self.name(&op, at % self.serving.len()));
            }
            of.succeeded += usize::from(kind == EventKind::Ok);
            if let Some(misfit) = tried.values().find(|of| of.is_misfit() && of.hopeless >= CLIENT_ERRORS_MAX)
            {
                return Err(RunError::NoContact(misfit.last_error.clone()));
            }
            let succeeded = tried.values().any(|of| of.succeeded > 0);
            let over = begun.elapsed() >= limit;
            let enough = turn >= OPERATIONS_MAX || (turn >= OPERATIONS_MIN && begun.elapsed() >= SLOW_AFTER);
            // A slow machine may have shown a misfit only once by now.
            if succeeded && (over || (enough && !tried.values().any(Attempts::is_misfit))) {
                break;
            }
            // The verdict says what the server lacks.
            if enough && self.unimplemented.rules_out(|_| true) {
                break;
            }
            let nobody_serves = tried.values().all(|of| of.hopeless >= CLIENT_ERRORS_MAX);
            let deserted = !succeeded && all_exited();
            if !succeeded && (deserted || begun.elapsed() >= EXPLAIN_AFTER) {
                let all: Vec<&str> = tried.values().map(|of| &*of.last_error).collect();
                let common = cause.filter(|cause| tried.values().all(|of| of.last_cause == Some(*cause)));
                let hint = remedy(common, workers[at].asks_a_program());
                let why = format!("no operation succeeded: {}{hint}", all.join("; "));
                if over || deserted || (turn >= OPERATIONS_MAX && nobody_serves) {
                    return Err(RunError::NoContact(why));
                }
                if !has_explained {
                    wait.explain(why);
                }
                has_explained = true;
            }
            if !succeeded && turn >= OPERATIONS_MAX {
                backoff.wait().await;
            }
        }
        for worker in &mut workers {
            worker.release(deadline, stop).await?;
        }
        Ok(())
    }

    /// The next operation of worker `first`, or if the generator lets that wait, of another one. `None` if all have to
    /// wait for long: the load can do that as well.
    async fn next_of_any<'w>(
        &'w self,
        (source, concurrency): (&'w Source, usize),
        workers: &mut Vec<Worker<'w>>,
        first: usize,
        stop: &watch::Receiver<bool>,
    ) -> Option<(usize, Op)> {
        let deadline = Instant::now() + SLOW_AFTER;
        while Instant::now() < deadline {
            let known = workers.len();
            for at in (first..first + known).map(|at| at % known).chain(known..concurrency) {
                if at == workers.len() {
                    workers.push(Worker::new(self, source, at));
                }
                // It is asked once; then it would sleep.
                if let Poll::Ready(op) =
                    poll_fn(|cx| Poll::Ready(pin!(workers[at].next(stop)).poll(cx))).await
                {
                    return Some((at, op?));
                }
            }
            tokio::time::sleep(ALL_WAIT_PAUSE).await;
        }
        None
    }

    /// `write of 7 at n1`, without the node if clients choose it themselves.
    pub(crate) fn name(&self, op: &Op, place: usize) -> String {
        let value = if op.value.is_null() { String::new() } else { format!(" of {}", op.value) };
        let node = self
            .bound_node(place)
            .map_or_else(String::new, |node| format!(" at {}", self.spec.nodes[node].id));
        format!("`{}`{value}{node}", op.f)
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::{BoxFuture, Client, ClusterSpec, Launch, NodeSpec, Outcome, Plan, Target, TargetError};

    use super::*;
    use crate::cluster::{SharedState, cluster_spec};
    use crate::{Recorder, RunConfig};

    /// A system that refuses all connections.
    struct Refusing;

    impl Target for Refusing {
        fn name(&self) -> &str {
            "refusing"
        }

        fn workloads(&self) -> &[&'static str] {
            &["echo"]
        }

        fn launch(&self, _: &NodeSpec, _: &ClusterSpec) -> Result<Option<Launch>, TargetError> {
            Ok(None)
        }

        fn ready<'a>(&'a self, _: &'a NodeSpec) -> BoxFuture<'a, bool> {
            Box::pin(std::future::ready(false))
        }

        fn client(&self, _: &str, _: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
            Ok(Box::new(Refusing))
        }
    }

    impl Client for Refusing {
        fn invoke<'a>(&'a mut self, _: &'a Op) -> BoxFuture<'a, Outcome> {
            Box::pin(std::future::ready(Outcome::Fail("connection refused".into())))
        }
    }

    #[tokio::test]
    async fn a_run_without_a_running_node_is_given_up_at_once() {
        let folder = tempfile::tempdir().unwrap();
        let plan = Plan { nodes: 2, op_timeout_ms: 1_000, ..Plan::nothing("echo", "refusing") };
        let mut config = RunConfig::null(plan, folder.path());
        config.target = Arc::new(Refusing);
        config.workload = (ordeal_workloads::find("echo").unwrap().build)().into();
        let (_recorder, journal) = Recorder::start(&config.dir.history()).unwrap();
        let source = Source::new(config.workload.generator(&config.plan), None, 1);
        let spec = cluster_spec(config.plan.nodes, 0, &config.dir);
        let clients = Arc::new(Clients::new(&config, spec.clone(), journal, SharedState::of(&spec)));
        let (begun, deadline) = (Instant::now(), Instant::now() + GIVE_UP_AFTER);
        let met = clients.meet((&source, 2), &config.interrupt, deadline, || true).await;
        assert!(matches!(met, Err(RunError::NoContact(why)) if why.contains("connection refused")));
        assert!(begun.elapsed() < GIVE_UP_AFTER / 2);
    }
}
