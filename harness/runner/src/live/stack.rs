//! What a driver needs that runs a test suite many times against one cluster.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use ordeal_core::{BoxFuture, Cluster, Container, InjectionId, TimeLimit};

use super::LiveCluster;
use super::lifecycle::{self, Setup};
use crate::RunError;
use crate::cluster::OnExit;
use crate::listening::{listening, peers};

impl LiveCluster {
    /// Starts the nodes that have exited, and waits until all are ready, for `timeout` unless they make progress.
    /// No fault may be active.
    ///
    /// # Errors
    /// If a node cannot be started.
    pub fn revive(&self, timeout: Duration) -> BoxFuture<'_, Result<(), RunError>> {
        Box::pin(async move {
            let (nodes, config) = (&self.driver()?.cluster.0, &self.config);
            nodes.start_nodes(&nodes.exited()).await.map_err(RunError::Start)?;
            let unshown = crate::Progress::default();
            let deadline = nodes.deadline(TimeLimit::chosen(timeout));
            nodes
                .wait_ready(nodes.members(), &deadline, OnExit::WaitForOthers, &config.interrupt, &unshown)
                .await;
            Ok(())
        })
    }

    /// Whether the stack makes progress while no suite runs.
    pub async fn is_progressing(&self) -> bool {
        !self.progress_when_idle().await.is_empty()
    }

    /// Stops all nodes, deletes their data, and starts the system as at the beginning. No fault may be active.
    ///
    /// # Errors
    /// Why the system did not come up.
    pub fn renew(&self) -> BoxFuture<'_, Result<(), RunError>> {
        Box::pin(async move {
            let (nodes, config) = (&self.driver()?.cluster, &self.config);
            nodes.0.stop().await;
            let mut folders = vec![config.dir.path().join(Container::SHARED)];
            for node in &nodes.spec().nodes {
                nodes.discard(node.index, false).await.map_err(RunError::Start)?;
                folders.push(config.dir.node(&node.id).join(Container::LAYER));
            }
            for folder in folders.into_iter().filter(|folder| folder.exists()) {
                let failed = |e| RunError::Harness(format!("cannot delete {}: {e}", folder.display()));
                tokio::fs::remove_dir_all(&folder).await.map_err(failed)?;
            }
            lifecycle::start(config, self.driver()?, self.first_start_limit(), &|| Setup::Run).await?;
            // Their stop was no fault, so it excuses no later exit.
            nodes.0.end_tolerance();
            Ok(())
        })
    }

    /// An id for a fault that the caller injects and records itself; `None` if the target has no processes.
    pub fn lend_injection_id(&self) -> Option<InjectionId> {
        Some(self.driver().ok()?.injections.lend_id())
    }

    /// Whether the node is a job that is over for good. For some, only the run shows that.
    pub fn has_finished(&self, node: usize) -> bool {
        self.driver().is_ok_and(|driver| driver.cluster.0.stays_idle(node))
    }

    /// How often a node has ended by itself, and no restart policy has started it again.
    pub fn crashes(&self) -> u64 {
        self.driver().map_or(0, |driver| driver.cluster.0.crashes())
    }

    /// Which nodes have a TCP connection to which others, or had one in the last minute: pairs of client and server.
    pub fn connections(&self) -> BTreeSet<(usize, usize)> {
        let (nodes, mut found) = (&self.spec().nodes, BTreeSet::new());
        for node in nodes {
            let Some(pid) = self.processes().and_then(|all| all.init_pid(node.index)) else { continue };
            let served = listening(pid);
            for (local, remote) in peers(pid) {
                let other = nodes.iter().position(|other| IpAddr::from(other.ip) == remote.ip());
                let Some(other) = other.filter(|other| *other != node.index) else { continue };
                let is_server = served.iter().any(|address| address.port() == local.port());
                found.insert(if is_server { (other, node.index) } else { (node.index, other) });
            }
        }
        found
    }
}
