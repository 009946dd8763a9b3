//! An insurer's cluster with a consistent core: the reference node for the workload `claims`.
//!
//! The first 3 or 5 nodes are the core, which decides on policies, claims and premium adjustments by Raft. The others
//! are data nodes, which store documents and replicate the core's policies. Adding data nodes does not slow down the
//! core's decisions. Planted bugs: [`BUGS`].
//!
//! - `machine.rs`, `claim.rs`, `lease.rs`: the replicated state machine, without I/O.
//! - `core_node.rs`, `adjusting.rs`: a core node, and its premium adjustments. `errors.rs`: its error responses.
//! - `view.rs`, `placement.rs`: a data node's copy of the policies, and the placement of documents, without I/O.
//! - `data_node.rs`, `follow.rs`, `store.rs`: a data node, its replication from the core, its storage.
//! - `forward.rs`, `messages.rs`, `routes.rs`: every node accepts every request and forwards it if necessary.

mod adjusting;
mod bugs;
mod claim;
mod core_node;
mod data_node;
mod errors;
mod follow;
mod forward;
mod lease;
mod machine;
mod messages;
mod placement;
mod routes;
mod store;
mod view;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use ordeal_kit::{BoxFuture, NodeArgs, PeerClient, PeerOptions, RequestIds, Server};
use ordeal_raft::{Consensus, Defects, Options, RaftArgs};
use tokio::task::JoinSet;

use adjusting::Adjuster;
pub use bugs::{BUGS, Bug};
use claim::Rule;
use core_node::CoreNode;
use data_node::{DataNode, View};
use forward::{Node, Role};
use machine::Core;
use placement::Placement;
use store::Store;

/// A node of the target `consistent-core`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The arguments of all nodes.
    #[command(flatten)]
    pub node: NodeArgs<Bug>,
    /// The arguments of the core's Raft.
    #[command(flatten)]
    pub raft: RaftArgs,
    /// The first N peers form the core; the others are data nodes.
    #[arg(long, value_name = "N", default_value_t = 3)]
    pub core: usize,
    /// How long a premium adjustment may make no progress before it loses its lease.
    #[arg(long, value_name = "MS", default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..=60_000))]
    pub lease_ms: u64,
}

/// Runs a node until SIGTERM or SIGINT, or until its storage fails.
///
/// # Errors
/// If the arguments are contradictory, the address or the directory cannot be used, or the log or store is damaged or
/// fails.
pub fn run(args: Args) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async move { serve(Server::bind(args.node.listen).await?, args).await })
}

/// Starts a node and its background tasks.
async fn start(args: &Args) -> anyhow::Result<(Arc<Node>, JoinSet<()>)> {
    let NodeArgs { id, peers: all, data_dir, .. } = &args.node;
    let own = args.node.own()?;
    ensure!((1..=all.len()).contains(&args.core), "--core {}: must be from 1 to {}", args.core, all.len());
    let placement = Placement { first: args.core, count: all.len() - args.core };
    // A forwarded request may take as long as the core's timeout, plus 500 ms for the network.
    let timeout = Duration::from_millis(args.raft.request_timeout_ms + 500);
    let peers = Arc::new(PeerClient::new(all, PeerOptions::usual(timeout, routes::MESSAGE_BYTES_MAX))?);
    let mut background = JoinSet::new();
    let role = if own < args.core {
        Role::Core(Box::new(core_node(args).await?))
    } else {
        let store = Store::open(data_dir, id.as_str())
            .with_context(|| format!("cannot open {}", data_dir.display()))?;
        let view = View::new(store.policies()?);
        let ignores_epoch = args.node.has(Bug::EpochIgnored);
        let write_quorum = match args.node.bug {
            Some(Bug::OneHomeSuffices) => 1,
            Some(Bug::AllHomesNeeded) => placement.copies(),
            _ => placement.quorum(),
        };
        let peers = Arc::clone(&peers);
        let data = Arc::new(DataNode {
            own,
            id: id.clone(),
            peers,
            store,
            placement,
            ignores_epoch,
            write_quorum,
            view,
        });
        let ignore_gaps = args.node.has(Bug::WatchGap);
        background.spawn(follow::follow(Arc::clone(&data), args.core, ignore_gaps));
        Role::Data(data)
    };
    let node = Arc::new(Node { own, role, core: args.core, placement, peers, timeout, turns: 0.into() });
    Ok((node, background))
}

async fn core_node(args: &Args) -> anyhow::Result<CoreNode> {
    let defects = Defects { local_reads: args.node.has(Bug::StaleCoreRead), ..Defects::default() };
    let mut options = Options::new(&args.node, args.raft, defects)?;
    options.peers.truncate(args.core);
    let core = Consensus::<Core>::start(options).await?;
    let rule = Rule {
        enough: if args.node.has(Bug::OneVoteSuffices) { 1 } else { Rule::RIGHT.enough },
        saved: !args.node.has(Bug::VotesLostOnRestart),
    };
    let lease = Duration::from_millis(args.lease_ms);
    let timeout = Duration::from_millis(args.raft.request_timeout_ms);
    let adjuster = Adjuster::new(core.clone(), RequestIds::new(&args.node.id), lease, timeout, args.node.bug);
    Ok(CoreNode::new(core, adjuster, rule))
}

async fn serve(server: Server, args: Args) -> anyhow::Result<()> {
    let (node, mut background) = start(&args).await?;
    let NodeArgs { id, listen, bug, .. } = &args.node;
    let role = if node.own < node.core { "core" } else { "data" };
    tracing::info!(%id, %listen, role, core = node.core, ?bug, "serving");
    let failed = async {
        match &node.role {
            Role::Core(core) => core.core.failed().await,
            Role::Data(data) => data.store.failed().await,
        }
    };
    let outcome = server.run(routes::router(&node), failed).await;
    background.abort_all();
    if let Role::Core(core) = &node.role {
        core.core.shutdown().await;
    }
    tracing::info!(%id, "stopped");
    Ok(outcome?)
}

#[cfg(test)]
mod tests;
