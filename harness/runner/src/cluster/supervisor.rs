//! Restarts nodes that exit by themselves, if their role has a restart policy.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::BoxFuture;

use super::LocalCluster;

/// The pause before a restart. It doubles while the node keeps exiting.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// After a node has run for this long, the pause is the shortest again.
const STABLE_AFTER: Duration = Duration::from_secs(10);

impl LocalCluster {
    /// Whether a node that exits by itself with this code is restarted.
    pub(super) fn is_supervised(&self, node: usize, code: Option<i32>) -> bool {
        self.topology.role_of(node).is_some_and(|role| role.restart.covers(code))
    }

    /// Restarts a node after a pause, unless a fault or the end of the run has stopped it meanwhile.
    pub(super) fn restart(self: Arc<Self>, node: usize, uptime: Duration) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let pause = {
                let mut state = self.state(node);
                let doubled = if uptime < STABLE_AFTER { state.restart_pause * 2 } else { Duration::ZERO };
                state.restart_pause = doubled.clamp(PAUSE_MIN, PAUSE_MAX);
                state.restart_pause
            };
            tokio::time::sleep(pause).await;
            let starting = self.nodes[node].starting.lock().await;
            self.state(node).restart_due = false;
            if !self.state(node).death_expected
                && let Err(why) = self.spawn_locked(node, starting).await
            {
                // The node stays down until the faults are healed.
                tracing::error!(why, "not restarted");
            }
        })
    }

    /// Takes every node to have been started so often, which decides its process ids.
    pub(crate) fn assume_starts(&self, starts: u64) {
        (0..self.nodes.len()).for_each(|node| self.state(node).starts = starts);
    }

    /// Whether a node is down and will not come back by itself.
    pub(super) fn stays_down(&self, node: usize) -> bool {
        let is_starting = self.nodes[node].starting.try_lock().is_err();
        self.init_pid(node).is_none() && !self.state(node).restart_due && !is_starting
    }

    /// Notes that a fault denies the node a resource.
    pub(crate) fn note_starved(&self, node: usize) {
        self.state(node).was_starved = true;
    }
}
