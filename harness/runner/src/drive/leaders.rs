//! Waits until each group that had one primary before the faults has at most one.

use std::time::Duration;

use ordeal_core::{Cluster, Phase, RunEvent, names};
use tokio::sync::watch;
use tokio::time::Instant;

use super::Driver;
use crate::RecorderError;
use crate::pause::wait_until;

/// The pause after a query that has found several.
const QUERY_INTERVAL: Duration = Duration::from_millis(500);
/// So many queries in a row must find at most one, because a query may miss a slow node.
const CALM_QUERIES: usize = 2;

impl Driver {
    /// Records how the wait has ended; during the load, only if several stay. There is no wait after that, nor without a
    /// fault, nor if no group has a single primary and a standby.
    pub(crate) async fn await_one_primary(
        &self,
        time: Duration,
        mut stop: watch::Receiver<bool>,
    ) -> Result<(), RecorderError> {
        let among = |primaries: &[usize], group: &[usize]| {
            Vec::from_iter(primaries.iter().copied().filter(|node| group.contains(node)))
        };
        let usual = self.known_primaries().usual.clone();
        let mut groups = Vec::from_iter(usual.iter().map(|&primary| self.group_of(primary)));
        groups.retain(|group| group.len() > 1 && among(&usual, group).len() == 1);
        let is_needless = self.clients.topology.has_fixed_primary() || self.known_primaries().have_stayed;
        if groups.is_empty() || !self.injections.have_begun() || is_needless {
            return Ok(());
        }
        let begun = Instant::now();
        let _wait = self.progress.waits.begin("all primaries but one to resign", time);
        let mut calm_queries = 0;
        loop {
            let waited = begun.elapsed();
            let primaries = self.cluster.primaries().await.unwrap_or_default();
            let several = groups.iter().map(|group| among(&primaries, group)).find(|found| found.len() > 1);
            calm_queries = if several.is_some() { 0 } else { calm_queries + 1 };
            if calm_queries == CALM_QUERIES || several.is_some() && waited >= time {
                if several.is_none() && self.progress.phase() == Some(Phase::Load) {
                    return Ok(());
                }
                self.known_primaries().have_stayed = several.is_some();
                let several = several.into_iter().flatten().map(names::node).collect();
                let awaited = RunEvent::PrimariesAwaited { several, for_ms: waited.as_millis() as u64 };
                return self.journal.note_run(awaited).await;
            }
            if several.is_some() && wait_until(Instant::now() + QUERY_INTERVAL, &mut stop).await {
                return Ok(());
            }
        }
    }
}
