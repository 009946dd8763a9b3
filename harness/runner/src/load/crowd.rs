//! A burst of clients: for a moment, one node has more requests at once than a usual pool has connections.
//!
//! A correct server may refuse them, or answer late. So each client leaves at most one operation with an unknown outcome
//! to the checkers, and the burst is over before the first fault.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{EventKind, RunEvent, names};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::{Cause, Clients, Source, Worker, join_workers};
use crate::RunError;

/// The operations of each client. The history of a fast system would otherwise be mostly the burst.
const OPERATIONS_MAX: usize = 24;
/// No operation begins after this time.
const DURATION_MAX: Duration = Duration::from_secs(2);

impl Clients {
    /// Lets so many more clients send operations of the load without a pause, to the node that last acknowledged a write.
    pub(crate) async fn burst(
        self: &Arc<Self>,
        source: &Arc<Source>,
        count: u16,
        stop: &watch::Receiver<bool>,
    ) -> Result<(), RunError> {
        let writer = self.shared.last_acknowledged();
        let place = self.serving.iter().position(|node| Some(*node) == writer).unwrap_or(0);
        self.journal
            .note_run(RunEvent::Burst { node: names::node(self.serving[place]), clients: count })
            .await?;
        let places = self.serving.len();
        let threads = (self.plan.concurrency.next_multiple_of(places) + place..).step_by(places);
        let end = Instant::now() + DURATION_MAX;
        let mut tasks = JoinSet::new();
        for thread in threads.take(count.into()) {
            let clients = Arc::clone(self);
            let source = Arc::clone(source);
            let stop = stop.clone();
            tasks.spawn(async move {
                let mut worker = Worker::new(&clients, &source, thread);
                for _ in 0..OPERATIONS_MAX {
                    let Ok(Some(op)) = timeout_at(end, worker.next(&stop)).await else { break };
                    let ended = worker.invoke(&op).await?;
                    let is_overloaded = ended.kind == EventKind::Info || ended.cause == Some(Cause::Timeout);
                    if is_overloaded || Instant::now() >= end {
                        break;
                    }
                }
                worker.release(end + clients.plan.ready_timeout(), &stop).await
            });
        }
        join_workers(&mut tasks).await
    }
}
