//! Clinics that replicate patients' records by quorum-based reads and writes: the reference node for the workload
//! `patients`.
//!
//! Every node coordinates operations. A write is acknowledged when W of the N nodes have it on disk, and a read uses
//! the answers of R nodes. Both objects of a patient, the entries and the summary, are linearizable; `protocol.rs`
//! explains the protocol and why it is correct. Planted bugs: [`BUGS`].

mod bugs;
mod catch_up;
mod coordinator;
mod gather;
mod hints;
mod protocol;
mod repair;
mod replicas;
mod routes;
mod store;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use ordeal_kit::{BoxFuture, NodeArgs, PeerClient, PeerOptions, Server};
use tokio::task::JoinSet;

pub use bugs::{BUGS, Bug};
use coordinator::Coordinator;
use protocol::Quorums;
use replicas::{Replicas, Updates};
use store::{Store, StoreOptions};

/// A node of the target `quorum-reads-writes`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The arguments of all nodes.
    #[command(flatten)]
    pub node: NodeArgs<Bug>,
    /// R: replicas that must answer a read [default: a majority].
    #[arg(long, value_name = "R")]
    pub read_quorum: Option<usize>,
    /// W: replicas that must store a write before it is acknowledged [default: a majority].
    #[arg(long, value_name = "W")]
    pub write_quorum: Option<usize>,
    /// The node's version; from version 2 on, updates between nodes have a checksum.
    #[arg(long, value_name = "VERSION", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=2))]
    pub node_version: u8,
    /// Timeout of an operation.
    #[arg(long, value_name = "MS", default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=60_000))]
    pub quorum_timeout_ms: u64,
    /// Whether to fetch missed updates from the peers; `false` is the bug `no-catch-up`.
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set)]
    pub catch_up: bool,
}

/// Runs a node until SIGTERM or SIGINT, or until its storage fails.
///
/// # Errors
/// If the arguments are contradictory, the address or the directory cannot be used, or the storage fails.
pub fn run(args: Args) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async move { serve(Server::bind(args.node.listen).await?, args).await })
}

/// The quorums that the arguments ask for, if they overlap.
fn quorums(args: &Args) -> anyhow::Result<Quorums> {
    let nodes = args.node.peers.len();
    let write = args.write_quorum.unwrap_or(nodes / 2 + 1);
    if args.node.has(Bug::RPlusW) {
        return Ok(Quorums { nodes, read: nodes.saturating_sub(write).max(1), write });
    }
    let quorums = Quorums { nodes, read: args.read_quorum.unwrap_or(nodes / 2 + 1), write };
    quorums.check()?;
    Ok(quorums)
}

async fn serve(server: Server, args: Args) -> anyhow::Result<()> {
    let own = args.node.own()?;
    let quorums = quorums(&args)?;
    let NodeArgs { id, listen, peers, data_dir, bug } = args.node;
    let options = StoreOptions {
        node: id.clone(),
        order: coordinator::version_order(bug),
        lazy_sync: bug == Some(Bug::AckBeforeSync),
    };
    let store = Store::open(&data_dir, options)
        .with_context(|| format!("cannot open the store in {}", data_dir.display()))?;
    let store = Arc::new(store);
    let quorum_timeout = Duration::from_millis(args.quorum_timeout_ms);
    let peers = PeerClient::new(&peers, PeerOptions::usual(quorum_timeout, routes::MESSAGE_BYTES_MAX))?;
    let updates = match (args.node_version, bug) {
        (1, _) => Updates::Plain,
        (_, Some(Bug::OldVersionCounted)) => Updates::CheckedOnly,
        _ => Updates::Checked,
    };
    let replicas =
        Arc::new(Replicas { nodes: quorums.nodes, own, store: Arc::clone(&store), peers, updates });
    let mut background = JoinSet::new();
    if bug == Some(Bug::HintCounted) {
        background.spawn(hints::deliver(Arc::clone(&replicas)));
    }
    if args.catch_up {
        background.spawn(catch_up::follow_peers(Arc::clone(&replicas), coordinator::version_order(bug)));
    }
    let failed = store.failed();
    let node = routes::Node {
        id: id.clone(),
        coordinator: Coordinator::new(replicas, quorums, quorum_timeout, bug),
        store,
        checks_updates: args.node_version > 1,
    };
    tracing::info!(%id, %listen, version = args.node_version, ?quorums, ?bug, "serving");
    let outcome = server.run(routes::router(node), failed).await;
    background.shutdown().await;
    tracing::info!(%id, "stopped");
    Ok(outcome?)
}

#[cfg(test)]
mod tests;
