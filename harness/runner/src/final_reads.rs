//! One round of final reads. Each read is repeated until it succeeds or the time is up.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use ordeal_core::{ErrorKind, EventKind};
use ordeal_os::mutex;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::RunError;
use crate::advance::{Awaited, Deadline};
use crate::load::{CLIENT_ERRORS_MAX, Cause, Clients, Source, Worker, join_workers};
use crate::pause::Retry;

/// After the deadline, a worker tries each remaining read once, and ends when failures have taken this long in all.
const OVERTIME: Duration = Duration::from_secs(5);

/// The settings of a round.
#[derive(Clone)]
pub(crate) struct Round {
    /// When retries end.
    pub(crate) deadline: Deadline,
    /// Whether one worker looks for the node that answers. Otherwise, each node has a worker.
    pub(crate) only_primary: bool,
    /// The nodes that did not become ready in all that time. Their reads are not repeated.
    pub(crate) unready: Vec<usize>,
    pub(crate) stop: watch::Receiver<bool>,
    /// The first read that the system refused until the deadline.
    pub(crate) refused: Arc<OnceLock<RefusedRead>>,
    /// The functions of its reads.
    pub(crate) functions: Arc<Mutex<BTreeSet<String>>>,
}

pub(crate) struct RefusedRead {
    /// The node that was asked; `None` if any could have answered.
    pub(crate) node: Option<usize>,
    /// The operation, with its error.
    pub(crate) why: String,
}

impl RefusedRead {
    /// Who has kept the run waiting.
    pub(crate) fn awaited(&self) -> Awaited<'_> {
        awaited(&self.node)
    }
}

fn awaited(node: &Option<usize>) -> Awaited<'_> {
    match node {
        Some(_) => Awaited::Programs(node.as_slice()),
        None => Awaited::System,
    }
}

impl Round {
    /// Runs the reads. If a node has not joined, an initial member takes its place.
    pub(crate) async fn run(&self, clients: &Arc<Clients>, reads: Source) -> Result<(), RunError> {
        let (reads, mut tasks) = (Arc::new(reads), JoinSet::new());
        let workers = if self.only_primary { 1 } else { clients.serving.len() };
        for thread in 0..workers {
            let (mut round, clients, reads) = (self.clone(), Arc::clone(clients), Arc::clone(&reads));
            let node = clients.bound_node(clients.stand_in(thread)).filter(|_| !self.only_primary);
            if node.is_some_and(|node| self.unready.contains(&node)) {
                round.deadline = Deadline::fixed(Duration::ZERO);
            }
            tasks.spawn(async move {
                round.read_all(&clients, node, Worker::new(&clients, &reads, thread)).await
            });
        }
        join_workers(&mut tasks).await
    }

    /// Whether the server lacks the reads, so that no further round can show more.
    pub(crate) fn is_unimplemented(&self, clients: &Clients) -> bool {
        let functions = mutex::lock(&self.functions);
        clients.unimplemented.rules_out(|f| functions.contains(f))
    }

    async fn read_all(
        &self,
        clients: &Clients,
        node: Option<usize>,
        mut worker: Worker<'_>,
    ) -> Result<(), RunError> {
        let mut overtime = Duration::ZERO;
        let nodes_to_try = if self.only_primary { clients.serving.len() } else { 1 };
        let attempts_max = if clients.properties.may_refuse { nodes_to_try } else { usize::MAX };
        while overtime < OVERTIME
            && let Some(op) = worker.next(&self.stop).await
        {
            // A client that answers at once would otherwise never let the others run.
            tokio::task::consume_budget().await;
            mutex::lock(&self.functions).insert(op.f.to_string());
            let begun = Instant::now();
            let mut client_errors = 0;
            let limit = (self.deadline.end(awaited(&node)) - begun).max(clients.op_timeout());
            let wait = clients.progress.waits.begin(format!("a final `{}` to succeed", op.f), limit);
            let mut retry = Retry::new(&self.deadline, awaited(&node), &self.stop, &wait);
            for _ in 0..attempts_max {
                let ended = worker.invoke(&op).await?;
                if ended.kind == EventKind::Ok {
                    break;
                }
                if clients.unimplemented.contains(&op.f) {
                    overtime += begun.elapsed();
                    break;
                }
                if self.only_primary {
                    worker.move_on();
                }
                client_errors += usize::from(ended.cause == Some(Cause::Client));
                if client_errors >= CLIENT_ERRORS_MAX || retry.pause().await.is_err() {
                    let is_systems =
                        |why: &String| client_errors == 0 && ErrorKind::of(why) != ErrorKind::ClientExited;
                    if let Some(why) = ended.error.filter(is_systems) {
                        self.refused.get_or_init(|| RefusedRead { node, why: format!("`{}`: {why}", op.f) });
                    }
                    overtime += begun.max(self.deadline.end(awaited(&node))).elapsed();
                    break;
                }
            }
        }
        Ok(())
    }
}
