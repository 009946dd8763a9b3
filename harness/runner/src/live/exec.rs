//! Runs the user's commands in a live cluster.

use std::time::Duration;

use ordeal_core::BoxFuture;

use super::{LiveCluster, NodeState};
use crate::CallError;
use crate::command::{CommandOutput, collect, in_node};

impl LiveCluster {
    /// Runs a command in a node's namespaces and data directory, or without a node in the clients' network. What it
    /// leaves running is killed.
    ///
    /// # Errors
    /// If the node is down, or the command cannot be started or does not exit in time.
    pub fn exec<'a>(
        &'a self,
        node: Option<usize>,
        (program, args): (&'a str, &'a [String]),
        timeout: Duration,
    ) -> BoxFuture<'a, Result<CommandOutput, CallError>> {
        Box::pin(async move {
            let command = match node.map(|node| &self.spec().nodes[node]) {
                None => ordeal_os::program::command(program),
                Some(node) => {
                    let NodeState::Running { init_pid } = self.node_status(node.index)?.state else {
                        return Err(CallError::Down(node.id.clone()));
                    };
                    in_node(&self.config.harness, init_pid, &node.data_dir, program)
                }
            };
            collect(command, (program, args), timeout).await
        })
    }
}
