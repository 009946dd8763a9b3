//! Waits for the nodes of a live cluster, for as long as they make progress.

use std::time::Duration;

use ordeal_core::internal::TimeLimit;

use super::LiveCluster;
use crate::Progress;
use crate::advance::{Awaited, Deadline, Sign};
use crate::cluster::OnExit;

/// For how long a system without requests is watched for progress.
const IDLE_WATCH: Duration = Duration::from_secs(4);

impl LiveCluster {
    /// Begins a wait for the healed system, of the plan's length.
    pub(super) fn deadline(&self) -> Deadline {
        deadline(self, self.recovery_limit)
    }
}

/// How a wait for all members has ended.
#[derive(Debug)]
pub enum Readiness {
    /// All are ready.
    Ready,
    /// This one has exited by itself, and nothing starts it again.
    Exited(usize),
    /// This one is not ready, with its latest sign of progress if it is making any.
    Late(usize, Option<Sign>),
}

/// Begins a wait during which the nodes are watched for progress.
pub fn deadline(cluster: &LiveCluster, limit: TimeLimit) -> Deadline {
    match &cluster.driver {
        Some(driver) => driver.cluster.0.deadline(limit),
        None => Deadline::fixed(limit.timeout()),
    }
}

/// Waits until all members are ready, or one has exited.
pub async fn until_ready(cluster: &LiveCluster, limit: TimeLimit) -> Readiness {
    let Some(driver) = &cluster.driver else { return Readiness::Ready };
    let nodes = &driver.cluster.0;
    let config = &cluster.config;
    let deadline = nodes.deadline(limit);
    let unready = nodes
        .wait_ready(nodes.members(), &deadline, OnExit::GiveUp, &config.interrupt, &config.progress)
        .await;
    if let Some(node) = nodes.exited().into_iter().find(|&node| !nodes.stays_idle(node)) {
        return Readiness::Exited(node);
    }
    match deadline.progressing(Awaited::Programs(&unready)).into_iter().next() {
        Some((node, sign)) => Readiness::Late(node, Some(sign)),
        None => unready.first().map_or(Readiness::Ready, |&node| Readiness::Late(node, None)),
    }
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
