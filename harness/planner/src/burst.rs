//! Decides whether a run has a burst of clients in its warm-up.

use ordeal_core::Plan;
use ordeal_core::internal::Settings;
use ordeal_targets::internal::allows_burst;

use crate::RunRequest;
use crate::systems::System;

/// More than the connections of a usual pool, which has 5 to 20.
const CLIENTS: u16 = 32;
/// The search for a linearization grows exponentially with the concurrent operations on one key.
const CLIENTS_PER_KEY_MAX: u64 = 4;

/// Whether a new run is one with default faults and clients, on a system that Ordeal reaches by HTTP.
pub(crate) fn is_default(request: &RunRequest, system: &System) -> bool {
    let has_default_clients = request.concurrency.is_none() && system.defaults().concurrency.is_none();
    let has_default_faults = request.faults.is_none() && request.plan.is_none();
    has_default_clients && has_default_faults && system.manifest().is_none_or(allows_burst)
}

/// Sets the clients of the burst, unless the user has. `is_default`: see [`is_default`].
pub(crate) fn choose(plan: &Plan, settings: &mut Settings, is_default: bool) {
    if is_default && plan.warmup_ms > 0 && !plan.faults.is_empty() && plan.load_command().is_none() {
        let most = u16::try_from(plan.keys.saturating_mul(CLIENTS_PER_KEY_MAX)).unwrap_or(CLIENTS);
        settings.burst_clients.get_or_insert(CLIENTS.min(most));
    }
    // An overloaded system may refuse or delay requests, which these limits would hold against it.
    if plan.max_outage_ms.is_some() || settings.availability.is_some_and(|it| it.share() > 0.0) {
        settings.burst_clients = None;
    }
}
