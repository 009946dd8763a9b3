//! The arguments with which Ordeal itself asks for a fault. A fault reads them like those of a user, and draws what they
//! leave open, so a list such as `survives` limits both alike.

use ordeal_core::names;

use crate::network::link::which::EVERYWHERE;

/// One argument of a fault.
#[derive(Clone, Copy, Debug)]
pub enum Argument<'a> {
    /// Any one node.
    AnyNode,
    /// One of the primaries.
    Primary,
    /// All nodes, or all links between them.
    All,
    /// All links, also those to the clients.
    Everywhere,
    /// The links to the clients.
    Clients,
    /// These nodes.
    Nodes(&'a [usize]),
    /// The nodes of this role.
    Role(&'a str),
    /// These nodes, as one side of a partition.
    Side(&'a [usize]),
    /// These links, in both directions.
    Links(&'a [(usize, usize)]),
    /// The delay in each direction.
    LatencyMs(u64),
    /// By how much that delay varies.
    JitterMs(u64),
    /// The share of the traffic that is hit.
    Percent(u8),
    /// After how many bytes a connection is hit.
    Bytes(u64),
}

impl Argument<'_> {
    pub(super) fn words(self) -> Vec<String> {
        let word = match self {
            Argument::Primary => return vec!["one".to_owned(), "primary".to_owned()],
            Argument::Nodes(nodes) => return node_names(nodes),
            Argument::Links(links) => {
                return links.iter().map(|&(a, b)| node_names(&[a, b]).join("-")).collect();
            }
            Argument::AnyNode => "one".to_owned(),
            Argument::All => "all".to_owned(),
            Argument::Everywhere => EVERYWHERE.to_owned(),
            Argument::Clients => "clients".to_owned(),
            Argument::Role(name) => name.to_owned(),
            Argument::Side(nodes) => node_names(nodes).join("+"),
            Argument::LatencyMs(ms) => format!("{ms}ms"),
            Argument::JitterMs(ms) => format!("jitter={ms}ms"),
            Argument::Percent(percent) => format!("{percent}%"),
            Argument::Bytes(bytes) => format!("bytes={bytes}"),
        };
        vec![word]
    }
}

fn node_names(nodes: &[usize]) -> Vec<String> {
    nodes.iter().copied().map(names::node).collect()
}
