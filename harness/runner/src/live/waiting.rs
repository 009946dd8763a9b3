//! Waits for the nodes of a live cluster, for as long as they make progress.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{HarnessEvent, RunEvent, TimeLimit, names};

use super::LiveCluster;
use crate::advance::{Awaited, Deadline, Sign};
use crate::cluster::OnExit;
use crate::final_reads::Round;
use crate::{Progress, RunError};

/// For how long a system without requests is watched for progress.
const IDLE_WATCH: Duration = Duration::from_secs(4);

impl LiveCluster {
    /// Begins a wait for the healed system, of the plan's length.
    pub(super) fn deadline(&self) -> Deadline {
        self.deadline_within(self.healing_limit())
    }

    /// A round of reads in which all nodes get retries until the deadline.
    pub(super) fn round(&self, deadline: Deadline) -> Round {
        Round {
            deadline,
            only_primary: self.clients.plan.only_primary_answers(),
            unready: Vec::new(),
            stop: self.config.interrupt.clone(),
            refused: Arc::default(),
            functions: Arc::default(),
        }
    }

    /// Waits until these nodes are ready. Returns those that are not at the deadline, or at an interrupt.
    pub(super) async fn unready_at(
        &self,
        deadline: &Deadline,
        nodes: Vec<usize>,
        on_exit: OnExit,
    ) -> Vec<usize> {
        let LiveCluster { driver: Some(driver), config, .. } = self else { return Vec::new() };
        driver.cluster.0.wait_ready(nodes, deadline, on_exit, &config.interrupt, &config.progress).await
    }

    /// Watches the nodes for a moment in which nothing is sent to them, since requests that succeed in part change logs
    /// and files too. Returns those that make progress.
    pub(super) async fn progress_when_idle(&self) -> Vec<(usize, Sign)> {
        let LiveCluster { driver: Some(driver), config, .. } = self else { return Vec::new() };
        let nodes = &driver.cluster.0;
        let deadline = nodes.deadline(TimeLimit::promised(IDLE_WATCH));
        let unshown = Progress::default();
        let unready = nodes
            .wait_ready(
                nodes.members(),
                &Deadline::fixed(Duration::ZERO),
                OnExit::WaitForOthers,
                &config.interrupt,
                &unshown,
            )
            .await;
        deadline.passed(Awaited::System).await;
        [deadline.progressing(Awaited::System), deadline.progressing(Awaited::Programs(&unready))].concat()
    }

    /// Records that these nodes were not ready after this time.
    pub(super) async fn note_unready(&self, nodes: &[usize], after: Duration) -> Result<(), RunError> {
        let after_ms = Some(after.as_millis() as u64);
        for &node in nodes {
            self.journal.note(&HarnessEvent::NodeNotReady { node: names::node(node), after_ms }).await?;
        }
        Ok(())
    }

    /// Records the nodes that were still making progress when a wait timed out, so that they do not count as stuck.
    pub(super) async fn note_progress(&self, signs: Vec<(usize, Sign)>) -> Result<(), RunError> {
        for (node, sign) in signs {
            let event = RunEvent::StillProgressing { node: names::node(node), sign: sign.to_string() };
            self.journal.note_run(event).await?;
        }
        Ok(())
    }

    /// Begins a wait during which the nodes are watched for progress.
    pub fn deadline_within(&self, limit: TimeLimit) -> Deadline {
        match &self.driver {
            Some(driver) => driver.cluster.0.deadline(limit),
            None => Deadline::fixed(limit.timeout()),
        }
    }

    /// Waits until all members are ready, or one has exited.
    pub async fn until_ready(&self, limit: TimeLimit) -> Readiness {
        let Some(driver) = &self.driver else { return Readiness::Ready };
        let nodes = &driver.cluster.0;
        let deadline = nodes.deadline(limit);
        let unready = self.unready_at(&deadline, nodes.members(), OnExit::GiveUp).await;
        if let Some(node) = nodes.exited().into_iter().find(|&node| !nodes.stays_idle(node)) {
            return Readiness::Exited(node);
        }
        match deadline.progressing(Awaited::Programs(&unready)).into_iter().next() {
            Some((node, sign)) => Readiness::Late(node, Some(sign)),
            None => unready.first().map_or(Readiness::Ready, |&node| Readiness::Late(node, None)),
        }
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
