//! Clients: workers that take operations from the generator, run them, and record their invocations and completions.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ordeal_core::{
    Ask, Client, ClusterSpec, EndState, Event, EventKind, Generator, Next, Op, Outcome, Process, Rng,
    Sequence, Target, TargetError, Workload,
};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::cluster::Standing;
use crate::drive::wait_until;
use crate::operations::Seen;
use crate::{Journal, Progress, RecorderError};

/// Timeout for a client to start.
const START: Duration = Duration::from_secs(30);
/// Prefix of the error of an operation that timed out.
pub(crate) const NO_ANSWER: &str = "no answer within";
/// The longest error that a history keeps.
const ERROR_BYTES_MAX: usize = 4096;
/// An operation with this many client errors is given up, because it will never succeed.
pub(crate) const HOPELESS: usize = 3;
/// Pause before asking a generator that had no operation again.
const AGAIN: Duration = Duration::from_millis(5);

/// The state shared by all workers of a run.
pub(crate) struct Clients {
    pub(crate) journal: Journal,
    pub(crate) target: Arc<dyn Target>,
    pub(crate) workload: Arc<dyn Workload>,
    pub(crate) spec: ClusterSpec,
    pub(crate) op_timeout: Duration,
    pub(crate) progress: Arc<Progress>,
    /// The number of the next client. Numbers are unique in a run, and never reused after an unknown outcome.
    pub(crate) next_process: AtomicU64,
    pub(crate) standing: Arc<Standing>,
    pub(crate) end_state: Option<Mutex<Box<dyn EndState>>>,
}

/// Why the load ended early.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LoadError {
    #[error(transparent)]
    Recorder(#[from] RecorderError),
    #[error(transparent)]
    Target(#[from] TargetError),
    #[error("a client of the workload panicked: {0}")]
    Panic(String),
    /// Operations fail in a way that cannot be a state of the system.
    #[error("{0}")]
    NoContact(String),
}

/// A generator that many workers share, with a common rate.
pub(crate) struct Source {
    state: Mutex<(Box<dyn Generator>, Pace)>,
}

/// When operations are due: a Poisson process, like the requests of many independent clients. Each waiting worker has
/// its own due time.
struct Pace {
    rate: Option<f64>,
    next: Instant,
    rng: Rng,
}

impl Pace {
    /// When the next operation is due. A load that fell behind does not catch up in a burst.
    fn due(&mut self) -> Option<Instant> {
        let rate = self.rate?;
        let due = self.next.max(Instant::now());
        // In (0, 1], so that its logarithm is finite.
        let uniform = ((self.rng.next_u64() >> 11) + 1) as f64 / (1_u64 << 53) as f64;
        self.next = due + Duration::from_secs_f64(-uniform.ln() / rate);
        Some(due)
    }
}

impl Source {
    /// `rate`: operations per second on average; `None`: as fast as possible.
    pub(crate) fn new(generator: Box<dyn Generator>, rate: Option<f64>, seed: u64) -> Self {
        let pace = Pace { rate, next: Instant::now(), rng: Rng::fork(seed, "pace") };
        Source { state: Mutex::new((generator, pace)) }
    }

    /// An empty source, for operations that are chosen elsewhere.
    pub(crate) fn nothing() -> Self {
        Source::new(Box::new(Sequence::new(Vec::new())), None, 0)
    }

    /// Starts a phase: discards due times that workers of the previous phase were still waiting for.
    fn begin(&self) {
        self.lock().1.next = Instant::now();
    }

    fn lock(&self) -> MutexGuard<'_, (Box<dyn Generator>, Pace)> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn due(&self) -> Option<Instant> {
        self.lock().1.due()
    }

    fn next(&self, ask: Ask) -> Next {
        self.lock().0.next(ask)
    }

    fn observe(&self, event: &Event) {
        self.lock().0.observe(event);
    }

    fn may_go(&self, process: u64) -> bool {
        self.lock().0.may_go(process)
    }
}

impl Clients {
    /// Runs workers until `stop` becomes true or the generator is exhausted for each.
    pub(crate) async fn load(
        self: &Arc<Self>,
        source: &Arc<Source>,
        workers: usize,
        stop: &watch::Receiver<bool>,
    ) -> Result<(), LoadError> {
        source.begin();
        let mut tasks = JoinSet::new();
        for thread in 0..workers {
            let (clients, source, stop) = (Arc::clone(self), Arc::clone(source), stop.clone());
            tasks.spawn(async move { Worker::new(&clients, &source, thread).run(stop).await });
        }
        let mut starts = self.journal.node_starts();
        loop {
            tokio::select! {
                ended = join_workers(&mut tasks) => return ended,
                Ok(start) = starts.recv() => source.observe(&start),
            }
        }
    }

    /// What follows the run to recognise its end state, if the workload has that.
    pub(crate) fn end_state(&self) -> Option<MutexGuard<'_, Box<dyn EndState>>> {
        Some(self.end_state.as_ref()?.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The node that clients assigned to this node currently use.
    pub(crate) fn stand_in(&self, place: usize) -> usize {
        self.spec.stand_in(place, self.standing.members())
    }

    fn new_process(&self) -> u64 {
        self.next_process.fetch_add(1, Ordering::Relaxed)
    }
}

/// Waits until all workers have ended, or one has failed.
pub(crate) async fn join_workers(tasks: &mut JoinSet<Result<(), LoadError>>) -> Result<(), LoadError> {
    while let Some(ended) = tasks.join_next().await {
        ended.map_err(|e| LoadError::Panic(e.to_string()))??;
    }
    Ok(())
}

/// Cuts an error to the length that a history keeps.
pub(crate) fn shortened(error: String) -> String {
    match error.char_indices().find(|(at, _)| *at >= ERROR_BYTES_MAX) {
        Some((at, _)) => format!("{}… ({} bytes in all)", &error[..at], error.len()),
        None => error,
    }
}

/// Runs an operation; `None` if it times out. The time that the client itself needs to start does not count.
pub async fn answer(client: &mut dyn Client, op: &Op, timeout: Duration) -> Option<Outcome> {
    let (starting, begun) = (client.starting(), Instant::now());
    let mut answered = client.invoke(op);
    loop {
        match tokio::time::timeout(timeout, &mut answered).await {
            Ok(outcome) => return Some(outcome),
            Err(_) => {
                let starting = starting.as_ref().is_some_and(|starting| starting.load(Ordering::Relaxed));
                if !starting || begun.elapsed() >= START {
                    return None;
                }
            }
        }
    }
}

/// The result of an operation.
pub(crate) struct Ended {
    pub(crate) kind: EventKind,
    /// Why it failed, or why its outcome is unknown.
    pub(crate) error: Option<String>,
}

/// A worker: a sequence of clients, all bound to one node. Until that node has joined, they use an initial member.
pub(crate) struct Worker<'a> {
    clients: &'a Clients,
    source: &'a Source,
    thread: usize,
    place: usize,
    node: usize,
    process: u64,
    client: Option<Box<dyn Client>>,
}

impl<'a> Worker<'a> {
    pub(crate) fn new(clients: &'a Clients, source: &'a Source, thread: usize) -> Self {
        let place = thread % clients.spec.nodes.len();
        let (node, process) = (clients.stand_in(place), clients.new_process());
        Worker { clients, source, thread, place, node, process, client: None }
    }

    async fn run(mut self, mut stop: watch::Receiver<bool>) -> Result<(), LoadError> {
        loop {
            // A client that answers at once would otherwise never let the others run.
            tokio::task::consume_budget().await;
            if let Some(due) = self.source.due()
                && wait_until(due, &mut stop).await
            {
                break;
            }
            // Taken only when it is due, because the generator relies on every operation being run.
            let Some(op) = self.next(&stop).await else { break };
            self.invoke(&op).await?;
        }
        Ok(())
    }

    /// The next operation; `None` when stopped or out of operations.
    pub(crate) async fn next(&mut self, stop: &watch::Receiver<bool>) -> Option<Op> {
        while !*stop.borrow() {
            self.settle();
            match self.source.next(Ask { process: self.process, thread: self.thread, node: self.node }) {
                Next::Op(op) => return Some(op),
                Next::Exhausted => return None,
                Next::Pending => tokio::time::sleep(AGAIN).await,
            }
        }
        None
    }

    /// Whether its client is an external program.
    pub(crate) fn asks_a_program(&self) -> bool {
        self.client.as_ref().is_some_and(|client| client.starting().is_some())
    }

    /// Whether its client may be replaced now.
    pub(crate) fn may_go(&self) -> bool {
        self.source.may_go(self.process)
    }

    /// Continues on the next node, as a new client.
    pub(crate) fn move_on(&mut self) {
        self.place = (self.place + 1) % self.clients.spec.nodes.len();
        self.settle();
    }

    /// Switches to its own node once that has joined, as a new client, because session guarantees do not extend across
    /// nodes.
    fn settle(&mut self) {
        let node = self.clients.stand_in(self.place);
        if node != self.node && self.may_go() {
            self.node = node;
            self.process = self.clients.new_process();
            self.client = None;
        }
    }

    /// Runs one operation, and records its invocation and completion with timestamps taken here, next to the client.
    pub(crate) async fn invoke(&mut self, op: &Op) -> Result<Ended, LoadError> {
        let (clients, index) = (self.clients, self.node);
        let node = &clients.spec.nodes[index];
        let client = match &mut self.client {
            Some(client) => client,
            empty => empty.insert(clients.target.client(clients.workload.name(), node)?),
        };
        let event = |kind, value, error| Event {
            index: 0,
            time: clients.journal.now(),
            process: Process::Client(self.process),
            kind,
            f: op.f.clone(),
            value,
            key: op.key.clone(),
            node: Some(node.id.clone().into()),
            error,
        };
        let tell = |acknowledged| {
            let operations = &clients.standing.operations;
            if operations.are_awaited() {
                let mutates = clients.workload.mutates(&op.f);
                operations.tell(Seen { acknowledged, f: &op.f, mutates, node: index });
            }
        };
        clients.journal.record(event(EventKind::Invoke, op.value.clone(), None)).await?;
        tell(false);
        let answered = answer(&mut **client, op, clients.op_timeout).await;
        let timed_out = answered.is_none();
        let outcome = answered.unwrap_or_else(|| {
            let why = format!("{NO_ANSWER} {} ms", clients.op_timeout.as_millis());
            match clients.workload.mutates(&op.f) {
                true => Outcome::Info(why),
                false => Outcome::Fail(why),
            }
        });
        let completion = match outcome {
            Outcome::Ok(value) => event(EventKind::Ok, value, None),
            Outcome::Fail(why) => event(EventKind::Fail, op.value.clone(), Some(shortened(why))),
            Outcome::Info(why) => event(EventKind::Info, op.value.clone(), Some(shortened(why))),
        };
        let (kind, error) = (completion.kind, completion.error.clone());
        if kind == EventKind::Ok {
            if clients.workload.mutates(&op.f) {
                clients.standing.acknowledge(index);
            }
            tell(true);
        }
        clients.progress.ended(kind);
        self.source.observe(&completion);
        if let Some(mut end_state) = clients.end_state() {
            end_state.observe(op, &completion);
        }
        clients.journal.record(completion).await?;
        if kind == EventKind::Info {
            // The operation may still take effect, so it must stay open: this client number is not used again.
            self.process = clients.new_process();
        }
        if timed_out || kind == EventKind::Info {
            self.client = None;
        }
        Ok(Ended { kind, error })
    }
}
