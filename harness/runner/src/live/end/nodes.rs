//! Waits for the nodes after the healing, and keeps track of those that do not return.

use std::time::Duration;

use ordeal_core::{Cluster, OperatorStatus, RunEvent, names};
use tokio::time::Instant;

use crate::advance::{Awaited, Deadline};
use crate::cluster::OnExit;
use crate::{LiveCluster, RunError};

/// The nodes for which the run waits no longer.
#[derive(Default)]
pub(super) struct Absent {
    /// The wait for them has timed out.
    unready: Vec<usize>,
    /// They have reported damaged files, and may refuse clients until an operator comes.
    damaged: Vec<usize>,
}

impl Absent {
    pub(super) fn all(&self) -> Vec<usize> {
        [&self.unready[..], &self.damaged].concat()
    }

    /// Records the status of those among these nodes whose files a fault has damaged, if the workload can ask for it.
    pub(super) async fn ask_damaged(
        &mut self,
        cluster: &LiveCluster,
        nodes: &[usize],
    ) -> Result<(), RunError> {
        let LiveCluster { driver: Some(driver), clients, journal, .. } = cluster else { return Ok(()) };
        let Some(question) = &clients.properties.operator_status else { return Ok(()) };
        for (place, &node) in clients.serving.iter().enumerate() {
            if !nodes.contains(&node) || !driver.injections.have_damaged(node) {
                continue;
            }
            let Some(answer) = clients.ask_optional(place, question).await? else { continue };
            let Ok(status) = serde_json::from_value::<OperatorStatus>(answer) else { continue };
            if status.reports_damage() {
                self.damaged.push(node);
            }
            journal.note_run(RunEvent::OperatorTold { node: names::node(node), status }).await?;
        }
        Ok(())
    }

    /// Restarts nodes that exited, and waits until all are ready, except those that have reported damage.
    pub(super) async fn await_readiness(
        &mut self,
        cluster: &LiveCluster,
        healing: &Deadline,
    ) -> Result<(), RunError> {
        let LiveCluster { driver: Some(driver), config, .. } = cluster else { return Ok(()) };
        let plan = &config.plan;
        let restarted = driver.cluster.0.start_nodes(&driver.cluster.0.started()).await;
        restarted.map_err(|why| RunError::Start(format!("when it was restarted after the faults: {why}")))?;
        let begun = Instant::now();
        let mut unready = cluster.members();
        unready.retain(|node| !self.damaged.contains(node));
        // A node that misses the promised time may still become ready for the final reads.
        let promised = plan.settings.recovery_ms.map(Duration::from_millis);
        let earlier = promised.filter(|promised| *promised < plan.ready_timeout()).map(Deadline::fixed);
        let last = healing.renewed(healing.limit());
        for deadline in earlier.iter().chain([&last]) {
            unready = cluster.unready_at(deadline, unready, OnExit::WaitForOthers).await;
            if cluster.is_interrupted() {
                break;
            }
            cluster.note_unready(&unready, begun.elapsed()).await?;
        }
        cluster.note_progress(healing.progressing(Awaited::Programs(&unready))).await?;
        self.ask_damaged(cluster, &unready).await?;
        self.unready = unready;
        // The history gets the last change of primary.
        driver.cluster.primaries().await;
        Ok(())
    }

    /// The nodes that run, but do not serve yet. They may hold what the others lack.
    pub(super) fn starting(&self, cluster: &LiveCluster, refusing: Option<usize>) -> Vec<usize> {
        let exited = cluster.exited();
        let mut nodes = cluster.members();
        nodes.retain(|node| self.unready.contains(node) || refusing == Some(*node));
        nodes.retain(|node| !exited.contains(node) && !self.damaged.contains(node));
        nodes
    }
}

/// Whether most nodes have exited for good. The others cannot be expected to serve clients, however long the run waits.
pub(super) fn have_most_exited(cluster: &LiveCluster) -> bool {
    2 * cluster.exited().len() > cluster.members().len()
}

pub(super) async fn await_one_primary(cluster: &LiveCluster) -> Result<(), RunError> {
    let LiveCluster { driver: Some(driver), config, .. } = cluster else { return Ok(()) };
    let plan = &config.plan;
    Ok(driver.await_one_primary(plan.recovery_wait(), config.interrupt.clone()).await?)
}

/// Records which nodes make no progress and are idle, if the wait was long enough to tell.
pub(super) async fn note_idle(cluster: &LiveCluster, deadline: Deadline) -> Result<(), RunError> {
    let Some(idle) = deadline.idle() else { return Ok(()) };
    let nodes = idle.into_iter().map(names::node).collect();
    let for_ms = deadline.limit().window().as_millis() as u64;
    Ok(cluster.journal.note_run(RunEvent::NoGrowth { nodes, for_ms }).await?)
}
