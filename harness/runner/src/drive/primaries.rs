//! What a run learns about its primaries: which there were before the faults, and how long a failover takes.

use std::sync::MutexGuard;

use ordeal_core::Cluster;

use super::{Driver, Primaries};

impl Driver {
    pub(super) fn known_primaries(&self) -> MutexGuard<'_, Primaries> {
        ordeal_os::mutex::lock(&self.primaries)
    }

    /// Asks for the primaries; `None` if the target cannot tell. One query may miss a slow node, and after a fault, a
    /// former primary may still answer as one.
    pub(crate) async fn ask_for_primaries(&self) -> Option<Vec<usize>> {
        let primaries = self.cluster.primaries().await?;
        if self.injections.have_begun() {
            return Some(primaries);
        }
        let clients = &self.clients;
        let asked = &clients.serving[..clients.serving_founders];
        let are_alike = !clients.topology.client_routes() && !clients.plan.only_primary_answers();
        let mut known = self.known_primaries();
        if primaries.len() > known.usual.len() {
            known.usual.clone_from(&primaries);
        }
        if are_alike && asked.iter().all(|node| clients.shared.has_acknowledged(*node)) {
            known.writers = asked.to_vec();
        }
        Some(primaries)
    }

    /// The initial members that have the role of this node.
    pub(super) fn group_of(&self, node: usize) -> Vec<usize> {
        let topology = &self.clients.topology;
        let is_peer = |other: &usize| topology.role_of(*other) == topology.role_of(node);
        (0..self.clients.spec.founders).filter(is_peer).collect()
    }
}
