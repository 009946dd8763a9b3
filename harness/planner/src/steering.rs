//! Which runs steer their races at the calls to a store.

use ordeal_core::{Plan, Topology, Workload};

use crate::stages::burst;

/// Whether the servers have a store that Ordeal can stand before, and the clients may be kept waiting.
pub(crate) fn is_possible(plan: &Plan, topology: &Topology, workload: &dyn Workload) -> bool {
    let has_store =
        topology.roles().iter().any(|role| !role.clients) && ordeal_nemesis::machine().no_switch.is_none();
    let properties = workload.properties(plan);
    if properties.judges_by_replay {
        return has_store || plan.settings.stores.is_some();
    }
    // Other workloads are steered in their warm-up. A client that waits there must not lose a lease.
    let has_writes = workload.functions().iter().any(|f| workload.mutates(f));
    let may_wait = plan.warmup_ms > 0 && properties.lock_lease.is_none() && !burst::is_excluded(plan);
    has_store && has_writes && may_wait && !topology.client_routes()
}
