//! A burst of clients: for a moment, one node has more requests at once than a usual pool has connections.
//!
//! A correct server may refuse them, or answer late. So each client leaves at most one operation with an unknown outcome
//! to the checkers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use ordeal_core::{BURST_STAGE, EventKind, RunEvent, Settings, names};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use super::{Cause, Clients, Source, Worker, join_workers};
use crate::RunError;
use crate::pause::wait_until;

/// The operations of each client. The history of a fast system would otherwise be mostly the burst.
const OPERATIONS_MAX: usize = 24;
/// No operation begins after this time.
const DURATION_MAX: Duration = Duration::from_secs(2);
/// The clients of a slow node arrive over this time, so that each step of a request is under way in one of them.
const ARRIVAL: Duration = Duration::from_millis(1_500);
/// A read holds up a client of a deposed leader too, so it may take this many clients to send one write.
const CLIENTS_PER_WRITE: u32 = 8;

/// Which node gets a burst.
#[derive(Clone, Copy)]
pub(crate) enum SpikeTarget {
    /// The one that last acknowledged a write. All clients arrive at once.
    Writer,
    /// This one, which a fault slows down.
    Slow(usize),
    /// This former leader, which is cut off. It gets one write for each client of a burst, at once, before it resigns.
    Deposed(usize),
}

impl Clients {
    /// Lets the clients of the plan's burst send operations of the load without a pause. A node without clients gets none.
    pub(crate) async fn burst(
        self: Arc<Self>,
        source: Arc<Source>,
        target: SpikeTarget,
        stop: watch::Receiver<bool>,
    ) -> Result<(), RunError> {
        let place_of = |node| self.serving.iter().position(|serving| *serving == node);
        let Settings { burst_clients, spike_clients, .. } = self.plan.settings;
        let (place, count, arrival) = match target {
            SpikeTarget::Writer => (
                self.shared.last_acknowledged().and_then(place_of).or(Some(0)),
                burst_clients,
                Duration::ZERO,
            ),
            SpikeTarget::Slow(node) => (place_of(node), spike_clients.or(burst_clients), ARRIVAL),
            SpikeTarget::Deposed(node) => (place_of(node), spike_clients.or(burst_clients), Duration::ZERO),
        };
        let (Some(place), Some(count @ 1..)) = (place, count) else { return Ok(()) };
        if matches!(target, SpikeTarget::Writer) {
            self.progress.enter_stage(Some(BURST_STAGE));
        }
        self.journal
            .note_run(RunEvent::Burst { node: names::node(self.serving[place]), clients: count })
            .await?;
        let places = self.serving.len();
        let threads = (self.plan.concurrency.next_multiple_of(places) + place..).step_by(places);
        let start = Instant::now();
        let end = start + DURATION_MAX;
        let mut tasks = JoinSet::new();
        let (arrivals, writes_max) = match target {
            SpikeTarget::Deposed(_) if !self.target.has_client_programs() => {
                (u32::from(count) * CLIENTS_PER_WRITE, u32::from(count))
            }
            _ => (u32::from(count), u32::MAX),
        };
        let writes = Arc::new(AtomicU32::new(0));
        for (number, thread) in (0..arrivals).zip(threads) {
            let writes = Arc::clone(&writes);
            let clients = Arc::clone(&self);
            let source = Arc::clone(&source);
            let mut stop = stop.clone();
            tasks.spawn(async move {
                wait_until(start + arrival * number / u32::from(count), &mut stop).await;
                let mut worker = Worker::new(&clients, &source, thread);
                for _ in (0..OPERATIONS_MAX).take_while(|_| writes.load(Ordering::Relaxed) < writes_max) {
                    let Ok(Some(op)) = timeout_at(end, worker.next(&stop)).await else { break };
                    writes.fetch_add(clients.workload.is_write(&op.f, &op.value).into(), Ordering::Relaxed);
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
