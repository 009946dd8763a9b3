//! Nodes that speak Maelstrom's protocol: JSON messages on standard input and output.
//!
//! A [relay] runs each node and carries its messages over the network of the sandbox, so that faults affect them like
//! those of any system. The harness runs the services that Maelstrom offers to nodes (`lin-kv`, `seq-kv`, `lww-kv`,
//! `lin-tso`) outside all nodes ([`services`]). [`client`] translates the operations of a standard object.

pub mod client;
mod connections;
mod message;
pub(crate) mod network;
pub mod relay;
pub mod services;
pub(crate) mod traffic;

/// A workload of Maelstrom.
#[derive(Clone, Copy, Debug)]
pub struct MaelstromWorkload {
    /// Its name in Maelstrom.
    pub name: &'static str,
    /// The corresponding standard object.
    pub object: &'static str,
    /// What nodes promise by default; the manifest can change it.
    pub promise: &'static [(&'static str, &'static str)],
    /// Whether there is only one such object.
    pub single: bool,
}

/// How long nodes have to converge on an object of which there is only one, as in Maelstrom.
pub(crate) const SETTLE_MS: u64 = 10_000;

/// Maelstrom's exercises at weak levels are totally available stores, whose nodes need never see each other's writes.
const TRANSACTIONS: &[(&str, &str)] = &[("durability", "from-snapshot-isolation")];

const fn workload(name: &'static str, object: &'static str) -> MaelstromWorkload {
    MaelstromWorkload { name, object, promise: &[], single: false }
}

/// The workloads that nodes can be written for.
pub const WORKLOADS: &[MaelstromWorkload] = &[
    workload("echo", "echo"),
    workload("unique-ids", "ids"),
    MaelstromWorkload { single: true, ..workload("broadcast", "set") },
    MaelstromWorkload { single: true, ..workload("g-set", "set") },
    MaelstromWorkload { single: true, promise: &[("reads", "eventual")], ..workload("g-counter", "counter") },
    MaelstromWorkload {
        single: true,
        promise: &[("reads", "eventual"), ("amounts", "any")],
        ..workload("pn-counter", "counter")
    },
    workload("lin-kv", "register"),
    MaelstromWorkload { promise: TRANSACTIONS, ..workload("txn-list-append", "append") },
    MaelstromWorkload { promise: TRANSACTIONS, ..workload("txn-rw-register", "wr") },
    workload("kafka", "log"),
];

/// The workload of this name.
pub fn find(name: &str) -> Option<&'static MaelstromWorkload> {
    WORKLOADS.iter().find(|workload| workload.name == name)
}

/// The relay's port for other relays.
const NODES_PORT: u16 = 7301;
/// The relay's port for clients, open once its node is initialised.
pub(crate) const CLIENTS_PORT: u16 = 7302;
/// The harness's port for the services.
pub(crate) const SERVICES_PORT: u16 = 7303;
