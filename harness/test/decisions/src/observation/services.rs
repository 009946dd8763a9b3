//! The nodes of a stack, and how they use each other.

use std::collections::BTreeSet;

use ordeal_core::{Topology, names};

use super::call_times::CallTimes;
use super::request::NodeTraffic;
use super::service_call::ServiceCall;

/// What the driver knows about a stack once the suite has passed without faults.
#[derive(Clone, Debug, Default)]
pub struct Services {
    pub topology: Topology,
    /// The nodes that keep running, each with its published ports.
    pub nodes: Vec<(usize, Vec<u16>)>,
    /// Who was seen to connect to whom.
    pub connections: BTreeSet<(usize, usize)>,
    /// The kinds of fault that stop a node.
    pub stopping_kinds: Vec<String>,
    /// The kinds of fault that act on links.
    pub link_kinds: Vec<String>,
    /// The node in which the suite runs. Only its links can fail.
    pub home: Option<usize>,
    /// What the nodes sent while no suite ran.
    pub idle_traffic: Vec<NodeTraffic>,
    /// The calls that they made then.
    pub idle_calls: Vec<ServiceCall>,
    /// When they made these calls, and those of the repetitions before.
    pub call_times: CallTimes,
    /// The service of each node, as calls name it.
    pub names: Vec<String>,
}

/// Pairs of a client and its server.
pub(crate) struct Links(BTreeSet<(usize, usize)>);

impl Links {
    pub(crate) fn iter(&self) -> impl Iterator<Item = (usize, usize)> {
        self.0.iter().copied()
    }

    pub(crate) fn contains(&self, client: usize, server: usize) -> bool {
        self.0.contains(&(client, server))
    }

    pub(crate) fn is_client(&self, node: usize) -> bool {
        self.iter().any(|(client, _)| client == node)
    }

    pub(crate) fn is_server(&self, node: usize) -> bool {
        self.iter().any(|(_, server)| server == node)
    }
}

impl Services {
    /// The links between running nodes, by their traffic and by the dependencies that they declare.
    pub(crate) fn links(&self) -> Links {
        let mut links = self.connections.clone();
        for role in self.topology.roles() {
            let dependencies = role.after.iter().filter_map(|name| self.topology.role(name));
            for server in dependencies.flat_map(|dependency| &dependency.nodes) {
                links.extend(role.nodes.iter().map(|client| (*client, *server)));
            }
        }
        let is_running = |node: &usize| self.nodes.iter().any(|(running, _)| running == node);
        links.retain(|(client, server)| is_running(client) && is_running(server));
        Links(links)
    }

    /// The name of a node's service.
    pub(crate) fn service_name(&self, node: usize) -> String {
        self.topology.role_of(node).map_or_else(|| names::node(node), |role| role.name.clone())
    }

    /// The name of one node: that of its service, unless it has replicas.
    pub(crate) fn replica_name(&self, node: usize) -> String {
        if self.replicas(node).len() == 1 {
            self.service_name(node)
        } else {
            self.topology.alias(node).unwrap_or_else(|| names::node(node))
        }
    }

    /// All nodes of this node's service.
    pub(crate) fn replicas(&self, node: usize) -> Vec<usize> {
        self.topology.role_of(node).map_or_else(|| vec![node], |role| role.nodes.clone())
    }

    /// The nodes that publish this port.
    pub(crate) fn publishers(&self, port: u16) -> impl Iterator<Item = usize> {
        self.nodes.iter().filter(move |(_, ports)| ports.contains(&port)).map(|(node, _)| *node)
    }

    pub(crate) fn publishes_ports(&self, node: usize) -> bool {
        self.nodes.iter().any(|(other, ports)| *other == node && !ports.is_empty())
    }
}
