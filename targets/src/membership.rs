//! Tells a system that nodes join or leave: `POST /nodes` and `POST /leaving`, as in the contracts of workloads with
//! membership changes.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use ordeal_core::{BoxFuture, ClusterSpec, NodeSpec};
use ordeal_os::mutex::lock;
use ordeal_workloads::http::{HttpClient, Method};
use serde_json::json;

/// The timeout of one node's answer. A majority may have to agree first.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Request ids of membership changes. All attempts at one change have the same id, so that it takes effect once; a node
/// that joins again gets a new one.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    /// How often each node has left, and whether it is gone now.
    left: Mutex<BTreeMap<usize, (u64, bool)>>,
}

impl Requests {
    fn name(&self, node: &NodeSpec, leaves: bool) -> String {
        let verb = if leaves { "leave" } else { "join" };
        let mut left = lock(&self.left);
        let (times, away) = left.entry(node.index).or_default();
        *times += u64::from(leaves && !*away);
        *away = leaves;
        match *times {
            0 => format!("{verb}-{}", node.id),
            times => format!("{verb}-{}-{times}", node.id),
        }
    }

    /// Asks the initial members, one after another, to add this node.
    pub(crate) fn join<'a>(
        &self,
        node: &'a NodeSpec,
        cluster: &'a ClusterSpec,
        address: impl Fn(&NodeSpec) -> SocketAddr + Send + 'a,
    ) -> BoxFuture<'a, Result<(), String>> {
        ask("/nodes", &self.name(node, false), node, cluster, address)
    }

    /// Asks the initial members, one after another, to remove this node.
    pub(crate) fn leave<'a>(
        &self,
        node: &'a NodeSpec,
        cluster: &'a ClusterSpec,
        address: impl Fn(&NodeSpec) -> SocketAddr + Send + 'a,
    ) -> BoxFuture<'a, Result<(), String>> {
        ask("/leaving", &self.name(node, true), node, cluster, address)
    }
}

fn ask<'a>(
    path: &'static str,
    request: &str,
    node: &'a NodeSpec,
    cluster: &'a ClusterSpec,
    address: impl Fn(&NodeSpec) -> SocketAddr + Send + 'a,
) -> BoxFuture<'a, Result<(), String>> {
    let request = json!({ "request_id": request, "id": node.id });
    Box::pin(async move {
        let mut refusals = Vec::new();
        for founder in cluster.nodes[..cluster.founders].iter().filter(|founder| founder.index != node.index)
        {
            let mut http = HttpClient::new(address(founder));
            let asked = http.json(Method::POST, path, &request);
            let why = match tokio::time::timeout(TIMEOUT, asked).await {
                Ok(Ok(reply)) if (200..=299).contains(&reply.status) => return Ok(()),
                Ok(Ok(reply)) => format!("HTTP {}: {}", reply.status, String::from_utf8_lossy(&reply.body)),
                Ok(Err(e)) => e.to_string(),
                Err(_) => format!("no answer within {} ms", TIMEOUT.as_millis()),
            };
            refusals.push(format!("{}: {why}", founder.id));
        }
        Err(refusals.join("; "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_joins_again_gets_new_request_ids() {
        let node = crate::tests::cluster(4).nodes.remove(3);
        let requests = Requests::default();
        let names = [false, false, true, true, false, true, false].map(|leaves| requests.name(&node, leaves));
        let expected =
            ["join-n4", "join-n4", "leave-n4-1", "leave-n4-1", "join-n4-1", "leave-n4-2", "join-n4-2"];
        assert_eq!(names, expected);
    }
}
