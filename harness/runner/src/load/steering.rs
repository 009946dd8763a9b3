//! Plays a steered race: the first write is held at a call to its store, until the second has ended or waits for it.

use std::fmt;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use ordeal_calls::Gate;
use ordeal_core::{Cluster, EventKind, Schedule, StreamTap, Topology, Wiretap};
use tokio::sync::{OnceCell, watch};
use tokio::time::{Instant, sleep};

use super::rendezvous::Rival;
use crate::cluster::{Handle, LocalCluster};

/// Before the first race, the calls of earlier requests get this long to end, and then all calls count as background.
const SETTLING: Duration = Duration::from_millis(150);
const LISTENING: Duration = Duration::from_millis(500);
/// The time in which the further calls of a held request arrive.
const QUIET: Duration = Duration::from_millis(10);
/// A request waits in its process if it has made no new call for this time and twice its usual one.
const SILENCE: Duration = Duration::from_millis(100);
/// No request is held for longer than this and the usual time of the other.
const HOLD_MAX: Duration = Duration::from_secs(1);
const POLL: Duration = Duration::from_millis(1);

#[derive(Default)]
pub(crate) struct Steering {
    pub(crate) gate: Gate,
    /// The cluster whose switch keeps the held calls, if Ordeal has started the system.
    cluster: OnceLock<Weak<LocalCluster>>,
    has_listened: OnceCell<()>,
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

    /// Prepares a race, before its first write is sent.
    pub(super) async fn arm(&self, key: &str, call: Option<usize>) {
        let listen = || async {
            sleep(SETTLING).await;
            self.gate.listen(true);
            sleep(LISTENING).await;
            self.gate.listen(false);
        };
        self.has_listened.get_or_init(listen).await;
        self.gate.arm(key, call);
    }

    /// Runs beside the first write, whose end `first` shows, and returns when both have ended. The schedule lacks its key
    /// and its call. `usual`: how long the second takes alone.
    pub(super) async fn play(
        &self,
        mut first: watch::Receiver<Option<EventKind>>,
        mut second: Rival,
        usual: Duration,
    ) -> Schedule {
        while !self.gate.is_holding() && first.borrow().is_none() {
            sleep(POLL).await;
        }
        let held = Instant::now();
        let is_held = self.gate.is_holding();
        if is_held {
            sleep(QUIET).await;
        }
        self.gate.admit_second();
        second.start();
        let waits = || self.gate.is_second_waiting(SILENCE + 2 * usual) || held.elapsed() >= HOLD_MAX + usual;
        while self.gate.is_holding() && second.is_running() && !waits() {
            sleep(POLL).await;
        }
        let has_succeeded = *first.borrow() == Some(EventKind::Ok);
        if has_succeeded {
            self.gate.disown();
        }
        let held_ms = (is_held && !has_succeeded).then(|| held.elapsed().as_millis() as u64);
        if is_held {
            self.release(second.is_running());
        }
        _ = first.wait_for(Option::is_some).await;
        while second.is_running() {
            sleep(POLL).await;
        }
        Schedule { held_ms, calls: self.gate.finish(), ..Schedule::default() }
    }

    fn release(&self, is_second_running: bool) {
        self.gate.release(is_second_running);
        let cluster = self.cluster.get().and_then(Weak::upgrade).map(Handle::new);
        if let Some(switch) = cluster.as_ref().and_then(|cluster| cluster.fabric().switch()) {
            switch.release();
        }
    }
}
