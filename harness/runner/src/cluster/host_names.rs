//! The host names of the nodes.

use std::fmt::Write;
use std::net::Ipv4Addr;

use ordeal_core::{ClusterSpec, ComposeService, Container, NodeSpec, Topology};
use tokio::task::JoinSet;

use crate::sandbox::Replaced;

/// The names of each node, with its address.
pub(super) struct HostNames(Vec<(Ipv4Addr, Vec<String>)>);

/// The names resolve until this is dropped.
#[derive(Default)]
pub(super) struct Resolving {
    pub(super) files: Vec<Replaced>,
    pub(super) servers: JoinSet<()>,
}

impl HostNames {
    /// `containers`: that of each node.
    pub(super) fn of(spec: &ClusterSpec, topology: &Topology, containers: &[Option<Container>]) -> Self {
        let names = |node: &NodeSpec| {
            // The name of a role must not lead clients to a node that has not joined.
            let mut names = topology.host_names(node.index, node.index < spec.founders);
            names.insert(0, node.id.clone());
            let of_container = || {
                let name = containers[node.index].as_ref()?.details.service.as_ref()?.container.as_ref()?;
                let place = topology.role_of(node.index)?.nodes.iter().position(|it| *it == node.index)?;
                Some(format!("{name}-{}", place + 1))
            };
            names.extend(of_container());
            let service = containers[node.index].as_ref().and_then(|it| it.details.service.as_ref());
            let networks = service.iter().flat_map(|service| &service.networks);
            let in_networks =
                networks.flat_map(|network| names[1..].iter().map(move |name| format!("{name}.{network}")));
            let in_networks: Vec<String> = in_networks.collect();
            names.extend(in_networks);
            (node.ip, names)
        };
        HostNames(spec.nodes.iter().map(names).collect())
    }

    /// The nodes with this name.
    pub(super) fn nodes(&self, name: &str) -> Vec<usize> {
        let has_it = |node: &usize| self.0[*node].1.iter().any(|own| own.eq_ignore_ascii_case(name));
        (0..self.0.len()).filter(has_it).collect()
    }

    /// Lines of `/etc/hosts` with the names that `is_listed` accepts for their nodes.
    pub(super) fn lines(&self, is_listed: impl Fn(usize, &str) -> bool) -> String {
        let mut lines = "127.0.0.1 localhost\n".to_owned();
        for (node, (ip, names)) in self.0.iter().enumerate() {
            let names: Vec<&str> =
                names.iter().map(String::as_str).filter(|it| is_listed(node, it)).collect();
            let _ = writeln!(lines, "{ip} {}", names.join(" "));
        }
        lines
    }

    /// The `/etc/hosts` of a service of a Compose file. Names of several nodes are left to the name server, which spreads
    /// connections over them.
    pub(super) fn file_of(&self, own: usize, container: &Container, gateway: Ipv4Addr) -> Option<String> {
        let service = container.details.service.as_ref()?;
        let mut lines = self.lines(|node, name| {
            let is_first = node == own && container.hostname.as_deref() == Some(name);
            let is_extra = service.hosts.iter().any(|(extra, _)| extra == name);
            !is_extra && !is_first && (container.details.serves_dns || self.nodes(name).len() == 1)
        });
        if let Some(hostname) = &container.hostname {
            // `hostname -f` prints the first name of the line.
            let start = format!("\n{} ", self.0[own].0);
            lines = lines.replacen(&start, &format!("{start}{hostname} "), 1);
        }
        for (name, address) in &service.hosts {
            let address = address.replace(ComposeService::HOST_GATEWAY, &gateway.to_string());
            let _ = writeln!(lines, "{address} {name}");
        }
        Some(lines + "::1 ip6-localhost ip6-loopback\n")
    }
}
