//! The members of a manifest's cluster: how they join and leave, and which are primary.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{BoxFuture, ClusterSpec, Membership, NodeSpec, Primary, Target};
use tokio::task::JoinSet;

use super::ManifestTarget;
use crate::manifest::run::NO_TIMEOUT;
use crate::probe;

/// The timeout of `join` and `leave`.
const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(10);

impl Membership for ManifestTarget {
    fn join<'a>(&'a self, node: &'a NodeSpec, cluster: &'a ClusterSpec) -> BoxFuture<'a, Result<(), String>> {
        let Some(command) = &self.of(node).join else {
            return self.requests.join(node, cluster, |founder| self.address(founder));
        };
        Box::pin(async move {
            let program = self.harness_command(command, node, cluster).map_err(|e| e.to_string())?;
            program.run(MEMBERSHIP_TIMEOUT).await
        })
    }

    fn can_leave(&self, node: &NodeSpec, cluster: &ClusterSpec) -> bool {
        let role = self.of(node);
        // A contract with `POST /nodes` has `POST /leaving` too.
        let has_request = role.join.is_none() && self.patterns().any(|it| it.has_members);
        (role.leave.is_some() || has_request) && node.index >= cluster.founders
    }

    fn leave<'a>(
        &'a self,
        node: &'a NodeSpec,
        cluster: &'a ClusterSpec,
    ) -> BoxFuture<'a, Result<(), String>> {
        let Some(command) = &self.of(node).leave else {
            return self.requests.leave(node, cluster, |founder| self.address(founder));
        };
        Box::pin(async move {
            let program = self.harness_command(command, node, cluster).map_err(|e| e.to_string())?;
            program.run(MEMBERSHIP_TIMEOUT).await
        })
    }
}

impl Primary for ManifestTarget {
    fn primaries<'a>(&'a self, cluster: &'a ClusterSpec, down: &'a [usize]) -> BoxFuture<'a, Vec<usize>> {
        Box::pin(async move {
            let mut asked = JoinSet::new();
            for node in cluster.nodes.iter().filter(|node| !down.contains(&node.index)) {
                let index = node.index;
                if let Some(command) = &self.of(node).primary {
                    let program = self.harness_command(command, node, cluster).ok();
                    asked.spawn(async move { program?.run(NO_TIMEOUT).await.is_ok().then_some(index) });
                } else if let (None, Some(_), Ok(service)) =
                    (self.primary(), self.http_port(node), self.service(node))
                {
                    let says = probe::leads(self.address(node), "/health");
                    asked.spawn(async move { Arc::new(service).during(says).await.then_some(index) });
                }
            }
            self.primaries.ask(asked).await
        })
    }
}
