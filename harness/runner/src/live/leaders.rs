//! Waits until each group that had one primary before the faults has at most one.

use std::time::Duration;

use ordeal_core::{Cluster, RunEvent, names};
use tokio::time::Instant;

use super::LiveCluster;
use crate::RunError;
use crate::pause::wait_until;

/// The pause after a query that has found several.
const QUERY_INTERVAL: Duration = Duration::from_millis(500);
/// So many queries in a row must find at most one, because a query may miss a slow node.
const CALM_QUERIES: usize = 2;

/// Records how the wait has ended. There is none without a fault, or if no group has a single primary and a standby.
pub(super) async fn await_one(cluster: &LiveCluster) -> Result<(), RunError> {
    let Some(driver) = &cluster.driver else { return Ok(()) };
    let among = |primaries: &[usize], group: &[usize]| {
        Vec::from_iter(primaries.iter().copied().filter(|node| group.contains(node)))
    };
    let usual = driver.known_primaries().usual.clone();
    let mut groups = Vec::from_iter(usual.iter().map(|&primary| driver.group_of(primary)));
    groups.retain(|group| group.len() > 1 && among(&usual, group).len() == 1);
    if groups.is_empty() || !driver.injections.have_begun() || cluster.topology.has_fixed_primary() {
        return Ok(());
    }
    let (begun, time) = (Instant::now(), cluster.plan.recovery_wait());
    let _wait = cluster.config.progress.waits.begin("all primaries but one to resign", time);
    let mut calm_queries = 0;
    loop {
        let waited = begun.elapsed();
        let primaries = driver.cluster.primaries().await.unwrap_or_default();
        let several = groups.iter().map(|group| among(&primaries, group)).find(|found| found.len() > 1);
        calm_queries = if several.is_some() { 0 } else { calm_queries + 1 };
        if calm_queries == CALM_QUERIES || several.is_some() && waited >= time {
            let several = several.into_iter().flatten().map(names::node).collect();
            let awaited = RunEvent::PrimariesAwaited { several, for_ms: waited.as_millis() as u64 };
            return Ok(cluster.journal.note_run(awaited).await?);
        }
        let mut interrupt = cluster.config.interrupt.clone();
        if several.is_some() && wait_until(Instant::now() + QUERY_INTERVAL, &mut interrupt).await {
            return Ok(());
        }
    }
}
