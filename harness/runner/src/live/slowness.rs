//! Tells a slow node from a stuck one, and records that for the verdict.

use std::time::Duration;

use ordeal_core::internal::TimeLimit;
use ordeal_core::{RunEvent, names};

use super::LiveCluster;
use super::status::deadline;
use crate::advance::{Awaited, Deadline, Sign};
use crate::cluster::OnExit;
use crate::{Journal, Progress, RunError};

/// For how long a system without requests is watched for progress.
const IDLE_WATCH: Duration = Duration::from_secs(4);

impl LiveCluster {
    /// Begins a wait for the healed system, of the plan's length.
    pub(super) fn deadline(&self) -> Deadline {
        deadline(self, self.recovery_limit)
    }
}

/// Records which of these nodes are still making progress, at the end of a wait that was in vain.
pub(super) async fn note_progress(
    journal: &Journal,
    deadline: &Deadline,
    awaited: Awaited<'_>,
) -> Result<(), RunError> {
    note_signs(journal, deadline.progressing(awaited)).await
}

/// The same for signs that are known.
pub(super) async fn note_signs(journal: &Journal, signs: Vec<(usize, Sign)>) -> Result<(), RunError> {
    for (node, sign) in signs {
        journal
            .note_run(RunEvent::StillProgressing { node: names::node(node), sign: sign.to_string() })
            .await?;
    }
    Ok(())
}

/// Watches the nodes for a moment in which nothing is sent to them, since requests that succeed in part change logs and
/// files too. Returns those that make progress.
pub(super) async fn progress_when_idle(cluster: &LiveCluster) -> Vec<(usize, Sign)> {
    let Some(driver) = &cluster.driver else { return Vec::new() };
    let nodes = &driver.cluster.0;
    let deadline = nodes.deadline(TimeLimit::promised(IDLE_WATCH));
    let at_once = Deadline::fixed(Duration::ZERO);
    let unshown = Progress::default();
    let unready = nodes
        .wait_ready(nodes.members(), &at_once, OnExit::WaitForOthers, &cluster.config.interrupt, &unshown)
        .await;
    deadline.passed(Awaited::System).await;
    [deadline.progressing(Awaited::System), deadline.progressing(Awaited::Programs(&unready))].concat()
}

/// Records which nodes make no progress and are idle, if the wait was long enough to tell.
pub(super) async fn note_idle(journal: &Journal, deadline: &Deadline) -> Result<(), RunError> {
    let Some(idle) = deadline.idle() else { return Ok(()) };
    let nodes = idle.into_iter().map(names::node).collect();
    let for_ms = deadline.limit().window().as_millis() as u64;
    Ok(journal.note_run(RunEvent::NoGrowth { nodes, for_ms }).await?)
}
