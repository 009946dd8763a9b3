//! The state of a live cluster's nodes.

use std::path::PathBuf;
use std::time::Duration;

use ordeal_core::{Cluster, ExitReason};

use super::LiveCluster;
use crate::advance::Deadline;
use crate::cluster::OnExit;
use crate::{CallError, log_tail};

/// A node at this moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeStatus {
    /// Whether it runs.
    pub state: NodeState,
    /// Its log files; they may not exist yet.
    pub logs: Vec<PathBuf>,
}

/// Whether a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeState {
    /// It has processes, which may be paused.
    Running {
        /// The process id of its init process, inside the sandbox.
        init_pid: i32,
    },
    /// It has none.
    Down,
    /// It is not a member yet, or no longer.
    NotJoined,
}

impl LiveCluster {
    /// The state of a node.
    ///
    /// # Errors
    /// If the target has no processes.
    pub fn node_status(&self, node: usize) -> Result<NodeStatus, CallError> {
        let cluster = &self.driver()?.cluster;
        // A process loses its namespaces as soon as it exits, before the cluster has learnt of it.
        let is_alive = |pid: &i32| std::fs::read_link(format!("/proc/{pid}/ns/net")).is_ok();
        let state = match cluster.init_pid(node).filter(is_alive) {
            Some(init_pid) => NodeState::Running { init_pid },
            None if node < cluster.joined() => NodeState::Down,
            None => NodeState::NotJoined,
        };
        Ok(NodeStatus { state, logs: cluster.0.logs(node) })
    }

    /// Waits until these nodes are ready.
    ///
    /// # Errors
    /// Those that are down, or not ready within the timeout.
    pub async fn wait_ready(&self, nodes: Vec<usize>, timeout: Duration) -> Result<(), CallError> {
        let cluster = &self.driver()?.cluster.0;
        let mut unready = self.unready_at(&Deadline::fixed(timeout), nodes, OnExit::GiveUp).await;
        // After an exit, the others may only not have answered yet.
        let exited = cluster.exited();
        if unready.iter().any(|node| exited.contains(node)) {
            unready.retain(|node| exited.contains(node));
        }
        cluster.explain_unready(&unready).await.map_or(Ok(()), |why| Err(CallError::NotReady(why)))
    }

    /// How a node has ended that stays down, unless it is a job that is done.
    pub fn exit_status(&self, node: usize) -> Option<String> {
        let nodes = &self.driver.as_ref()?.cluster.0;
        if nodes.stays_idle(node) { None } else { nodes.exit_status(node) }
    }

    /// How often a node has ended by itself, and how it ended the last time, also if it runs again.
    pub fn exits(&self, node: usize) -> (u64, Option<ExitReason>) {
        self.driver.as_ref().map(|driver| driver.cluster.0.exits(node)).unwrap_or_default()
    }

    /// The lines of a node's logs that best explain a failure.
    pub fn telling_lines(&self, node: usize) -> Vec<String> {
        let logs = self.node_status(node).map(|status| status.logs).unwrap_or_default();
        log_tail::telling_lines(logs.into_iter())
    }
}
