//! Which nodes have joined, and what clients do: shared by the cluster and its clients.

use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use ordeal_core::ClusterSpec;
use ordeal_os::mutex::lock;

use super::client_gate::ClientGate;
use crate::operations::Operations;

/// State shared by the cluster and its clients. Nodes join in order, so the counts refer to the first nodes.
pub(crate) struct SharedState {
    /// The number of nodes that were started.
    started: AtomicUsize,
    /// The number of nodes that the system has confirmed as members.
    members: AtomicUsize,
    /// The node that last acknowledged a write, plus one; 0 before the first.
    acknowledged: AtomicUsize,
    /// For each node, whether it has acknowledged a write.
    writers: Vec<AtomicBool>,
    /// The last nodes that were seen to be primary.
    primaries: Mutex<Vec<usize>>,
    /// The longest that nodes have taken to become ready after their start.
    pub(crate) start_ms: AtomicU64,
    /// The faults that wait for operations of clients.
    pub(crate) operations: Operations,
    pub(crate) gate: ClientGate,
}

impl SharedState {
    /// The initial state.
    pub(crate) fn of(spec: &ClusterSpec) -> Arc<Self> {
        let founders = || AtomicUsize::new(spec.founders);
        Arc::new(SharedState {
            started: founders(),
            members: founders(),
            acknowledged: AtomicUsize::new(0),
            writers: spec.nodes.iter().map(|_| AtomicBool::new(false)).collect(),
            primaries: Mutex::default(),
            start_ms: AtomicU64::new(0),
            operations: Operations::default(),
            gate: ClientGate::default(),
        })
    }

    /// Records that the node acknowledged a write.
    pub(crate) fn acknowledge(&self, node: usize) {
        self.acknowledged.store(node + 1, Ordering::Relaxed);
        self.writers[node].store(true, Ordering::Relaxed);
    }

    /// Whether the node has ever acknowledged a write.
    pub(crate) fn has_acknowledged(&self, node: usize) -> bool {
        self.writers[node].load(Ordering::Relaxed)
    }

    /// The node that last acknowledged a write.
    pub(crate) fn last_acknowledged(&self) -> Option<usize> {
        self.acknowledged.load(Ordering::Relaxed).checked_sub(1)
    }

    /// Records the primaries, if there are any. Returns whether they differ from the last ones.
    pub(super) fn set_primaries(&self, nodes: &[usize]) -> bool {
        let mut known = lock(&self.primaries);
        !nodes.is_empty() && std::mem::replace(&mut *known, nodes.to_vec()) != nodes
    }

    /// Whether any node has ever said that it is primary.
    pub(super) fn has_had_primary(&self) -> bool {
        !lock(&self.primaries).is_empty()
    }

    /// The number of members.
    pub(crate) fn members(&self) -> usize {
        self.members.load(Ordering::Relaxed)
    }

    /// The number of nodes that were started.
    pub(super) fn started(&self) -> usize {
        self.started.load(Ordering::Relaxed)
    }

    /// Records that this node, the next one, was started.
    pub(super) fn start(&self, node: usize) {
        self.started.store(node + 1, Ordering::Relaxed);
    }

    /// Records that the system has confirmed this node as a member.
    pub(super) fn join(&self, node: usize) {
        self.members.fetch_max(node + 1, Ordering::Relaxed);
    }

    /// Records that this node, the last one that joined, has left.
    pub(super) fn leave(&self, node: usize) {
        self.members.store(node, Ordering::Relaxed);
        self.started.store(node, Ordering::Relaxed);
    }
}
