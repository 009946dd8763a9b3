//! Plays a steered race: the first write is held at a call to its store, until the second has ended or waits for it.

use std::fmt;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use ordeal_calls::Gate;
use ordeal_core::{Cluster, EventKind, RunEvent, Schedule, StreamTap, Topology, Wiretap};
use tokio::sync::{Mutex, OnceCell, RwLock, watch};
use tokio::time::{Instant, sleep};

use super::rendezvous::Rival;
use super::schedules::Schedules;
use crate::cluster::{Handle, LocalCluster};

/// Before the first race, the calls of earlier requests get this long to end, and then all calls count as background.
const SETTLING: Duration = Duration::from_millis(150);
const LISTENING: Duration = Duration::from_millis(500);
/// The time in which the further calls of a held request arrive.
const QUIET: Duration = Duration::from_millis(10);
/// A request waits in its process if it has made no call for this time and twice its usual one.
const SILENCE: Duration = Duration::from_millis(100);
/// No request is held for longer than this and the usual time of the other.
const HOLD_MAX: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(1);
const DONE_POLL: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(crate) struct Steering {
    pub(crate) gate: Gate,
    /// The cluster whose switch keeps the held calls, if Ordeal has started the system.
    cluster: OnceLock<Weak<LocalCluster>>,
    has_listened: OnceCell<()>,
    /// A schedule has it alone, and all other operations share it.
    pub(super) floor: RwLock<()>,
    /// It is there while the races of the ordinary load are steered. The race in progress holds its lock.
    pub(super) schedules: Mutex<Option<Schedules>>,
}

/// Shows the gate the connections to the nodes without clients, unless they come from the same role.
struct StoreTap {
    gate: Gate,
    topology: Topology,
}

impl fmt::Debug for StoreTap {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.topology.fmt(out)
    }
}

impl Wiretap for StoreTap {
    fn opened(&self, caller: usize, callee: usize) -> Option<Box<dyn StreamTap>> {
        let store = self.topology.role_of(callee)?;
        (!store.clients && !store.nodes.contains(&caller)).then(|| self.gate.connection())
    }
}

impl Steering {
    /// Must be called before the nodes connect to each other.
    pub(crate) fn tap(&self, cluster: &Handle, topology: Topology) {
        if let Some(switch) = cluster.fabric().switch() {
            switch.tap(Arc::new(StoreTap { gate: self.gate.clone(), topology }));
            self.cluster.get_or_init(|| Arc::downgrade(&cluster.0));
        }
    }

    /// Steers the races of the running load until their schedules are tried, or `limit` ends. Returns their count.
    pub(crate) async fn explore(&self, limit: impl Future) -> Option<RunEvent> {
        *self.schedules.lock().await = Some(Schedules::default());
        let done = async {
            while !self.schedules.lock().await.as_ref().is_some_and(Schedules::is_done) {
                sleep(DONE_POLL).await;
            }
        };
        tokio::select! {
            () = done => {}
            _ = limit => {}
        }
        self.schedules.lock().await.take().unwrap_or_default().summary()
    }

    /// Learns the calls that belong to no request, once. No operation may be running.
    pub(super) async fn listen(&self) {
        let listen = || async {
            sleep(SETTLING).await;
            self.gate.listen(true);
            sleep(LISTENING).await;
            self.gate.listen(false);
        };
        self.has_listened.get_or_init(listen).await;
    }

    /// Runs beside the first write, whose end `first` shows, and returns when both have ended. `usual`: how long the
    /// second takes alone.
    pub(super) async fn play(
        &self,
        first: watch::Receiver<Option<EventKind>>,
        mut second: Rival,
        usual: Duration,
    ) -> Schedule {
        let is_first_running = || first.borrow().is_none();
        while !self.gate.is_holding() && is_first_running() {
            sleep(POLL).await;
        }
        let held = Instant::now();
        let is_held = self.gate.is_holding();
        if is_held {
            sleep(QUIET).await;
        }
        self.gate.admit_second();
        second.start();
        let settle = second.settle;
        let silence = SILENCE + 2 * usual + settle;
        let waits = |since: Instant| self.gate.is_waiting(silence) || since.elapsed() >= HOLD_MAX + usual;
        while is_held && second.is_running() && !waits(held) {
            sleep(POLL).await;
        }
        let has_succeeded = *first.borrow() == Some(EventKind::Ok) && settle.is_zero();
        if has_succeeded {
            self.gate.disown();
        }
        let held_ms = (is_held && !has_succeeded).then(|| held.elapsed().as_millis() as u64);
        let is_second_held = is_held && self.gate.release_first(second.is_running());
        self.deliver();
        if is_second_held {
            let released = Instant::now();
            while is_first_running() && !waits(released) {
                sleep(POLL).await;
            }
            self.gate.release_second(is_first_running());
            self.deliver();
        }
        while is_first_running() || second.is_running() {
            sleep(POLL).await;
        }
        if is_held && !settle.is_zero() {
            sleep(settle).await;
        }
        Schedule { held_ms, ..self.gate.finish() }
    }

    /// Lets the switch pass on what the gate no longer holds.
    fn deliver(&self) {
        let cluster = self.cluster.get().and_then(Weak::upgrade).map(Handle::new);
        if let Some(switch) = cluster.as_ref().and_then(|cluster| cluster.fabric().switch()) {
            switch.release();
        }
    }
}
