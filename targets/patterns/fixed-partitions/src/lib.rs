//! A retail bank with a fixed number of partitions: the reference node for the workload `accounts`.
//!
//! An account's partition is a hash of its name and never changes. The initial members replicate a map from partitions
//! to nodes. When a node joins, as many whole partitions move to it as balance requires. Transfers are atomic, even
//! between nodes. Planted bugs: [`BUGS`].
//!
//! - `assign.rs`, `map.rs`: the assignment of partitions, and the map as a replicated state machine; without I/O.
//! - `ledger.rs`, `ownership.rs`, `rows.rs`: accounts, two-phase commit and handoff as steps on rows; without I/O.
//! - `store.rs`: the rows on disk; every step is one commit.
//! - `node.rs`: request routing. `coordinator.rs`, `settle.rs`: two-phase commit. `snapshot.rs`: reads of several
//!   accounts. `handoff.rs`: moving partitions. `map_cache.rs`: the node's copy of the map.
//! - `messages.rs`, `routes.rs`: messages between nodes, and HTTP.

mod assign;
mod bugs;
mod coordinator;
mod handoff;
mod ledger;
mod map;
mod map_cache;
mod messages;
mod node;
mod ownership;
mod routes;
mod rows;
mod settle;
mod snapshot;
mod store;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use ordeal_kit::{BoxFuture, NodeArgs, PeerClient, PeerOptions, RequestIds, Server};
use ordeal_raft::{Consensus, Defects, Options, RaftArgs};
use tokio::sync::watch;
use tokio::task::JoinSet;

pub use bugs::{BUGS, Bug};
use map::Map;
use map_cache::MapCache;
use node::Node;
use store::Store;

/// The maximum number of partitions.
pub const PARTITIONS_MAX: u16 = 1_024;

/// A node of the target `fixed-partitions`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The arguments of all nodes.
    #[command(flatten)]
    pub node: NodeArgs<Bug>,
    /// The arguments of the initial members' Raft.
    #[command(flatten)]
    pub raft: RaftArgs,
    /// The number of partitions, which can never change and must be the same on every node.
    #[arg(long, value_name = "N", default_value_t = 8, value_parser = clap::value_parser!(u16).range(1..=i64::from(PARTITIONS_MAX)))]
    pub partitions: u16,
    /// The first N peers are the initial members, which replicate the partition map; the others join later [default:
    /// all]
    #[arg(long, value_name = "N")]
    pub founders: Option<usize>,
}

/// Runs a node until SIGTERM or SIGINT, or until its storage fails.
///
/// # Errors
/// If the arguments are contradictory, the address or the directory cannot be used, or the log or store is damaged or
/// fails.
pub fn run(args: Args) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async move { serve(Server::bind(args.node.listen).await?, args).await })
}

async fn start(args: &Args) -> anyhow::Result<Arc<Node>> {
    let NodeArgs { id, peers: all, data_dir, bug, .. } = &args.node;
    let own = args.node.own()?;
    let founders = args.founders.unwrap_or(all.len());
    ensure!((1..=all.len()).contains(&founders), "--founders {founders}: must be from 1 to {}", all.len());
    let timeout = Duration::from_millis(args.raft.request_timeout_ms);
    let options = PeerOptions::usual(timeout, routes::MESSAGE_BYTES_MAX);
    let peers = Arc::new(PeerClient::new(all, options)?);
    let partitions = usize::from(args.partitions);
    let lazy = *bug == Some(Bug::AckBeforeSync);
    let store = Store::open(data_dir, id, lazy, |rows| ledger::recover(rows, partitions, *bug))
        .with_context(|| format!("cannot open the store in {}", data_dir.display()))?;
    let consensus = if own < founders { Some(start_consensus(args, founders).await?) } else { None };
    let map_cache = MapCache {
        own,
        initial_members: founders,
        partitions,
        consensus,
        peers: Arc::clone(&peers),
        newest: watch::Sender::default(),
    };
    Ok(Arc::new(Node {
        own,
        names: all.iter().map(|peer| peer.id.clone()).collect(),
        map_cache,
        peers,
        store,
        transactions: RequestIds::new(id),
        timeout,
        bug: *bug,
    }))
}

async fn start_consensus(args: &Args, founders: usize) -> anyhow::Result<Consensus<Map>> {
    let mut options = Options::new(&args.node, args.raft, Defects::default())?;
    options.peers.truncate(founders);
    Ok(Consensus::start(options).await?)
}

async fn serve(server: Server, args: Args) -> anyhow::Result<()> {
    let node = start(&args).await?;
    let NodeArgs { id, listen, bug, .. } = &args.node;
    let founders = node.map_cache.initial_members;
    tracing::info!(%id, %listen, founders, partitions = args.partitions, ?bug, "serving");
    let mut background = JoinSet::new();
    let this = Arc::clone(&node);
    background.spawn(async move { this.map_cache.keep_updated().await });
    background.spawn(Arc::clone(&node).settle());
    background.spawn(Arc::clone(&node).hand_over());
    let consensus_failed = async {
        match &node.map_cache.consensus {
            Some(consensus) => consensus.failed().await,
            None => std::future::pending().await,
        }
    };
    let failed = async {
        tokio::select! {
            why = node.store.failed() => why,
            why = consensus_failed => why,
        }
    };
    let outcome = server.run(routes::router(&node), failed).await;
    // These tasks use the store, which must be closed when this function returns.
    background.shutdown().await;
    if let Some(consensus) = &node.map_cache.consensus {
        consensus.shutdown().await;
    }
    tracing::info!(%id, "stopped");
    Ok(outcome?)
}

#[cfg(test)]
mod tests;
