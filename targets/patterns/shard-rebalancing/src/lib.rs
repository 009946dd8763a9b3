//! Reference node of the workload `telecom`: a telecom provider's customers, in shards that are split and moved between
//! nodes while they are served.
//!
//! The first three nodes are metadata nodes: they agree through Raft on who owns which customers, watch the load, and
//! drive splits and moves. All others, including those that join later, are data nodes. Planted bugs: [`BUGS`]; steps
//! at which a node can be stopped: [`STEPS`].
//!
//! - `routing.rs`, `conduct.rs`, `balance.rs`: the replicated routing, the next orders for a change, load balancing;
//!   pure.
//! - `held.rs`, `key.rs`, `customer.rs`: what a data node holds and serves; pure. `store.rs`: its disk. `meter.rs`:
//!   request rates.
//! - `metadata_node.rs`, `data_node.rs`: the two roles. `conductor.rs`, `memory.rs`: the leader's control loop.
//!   `steps.rs`: the steps and their log lines.
//! - `node.rs`, `messages.rs`, `routes.rs`: requests, which any node accepts.

mod balance;
mod bugs;
mod conduct;
mod conductor;
mod customer;
mod data_node;
mod held;
mod key;
mod memory;
mod messages;
mod metadata_node;
mod meter;
mod node;
mod routes;
mod routing;
mod steps;
mod store;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, ensure};
use ordeal_kit::{BoxFuture, Id, NodeArgs, PeerClient, PeerOptions, RequestIds, Server};
use ordeal_raft::{Consensus, Defects, Options, RaftArgs};
use tokio::sync::Notify;
use tokio::task::JoinSet;

pub use bugs::{BUGS, Bug};
use data_node::DataNode;
pub use metadata_node::METADATA_NODES;
use metadata_node::MetadataNode;
use node::{Node, Role};
use routing::Routing;
pub use steps::STEPS;
use store::Store;

/// How long a node waits for another's answer: short enough to ask a second node before a client gives up.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(700);

/// The arguments of a node.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The arguments that all reference nodes take.
    #[command(flatten)]
    pub node: NodeArgs<Bug>,
    /// The Raft settings of the metadata nodes.
    #[command(flatten)]
    pub raft: RaftArgs,
    /// The first N peers are the initial members: three metadata nodes and at least one data node. The others join when
    /// the cluster is told about them [default: all peers].
    #[arg(long, value_name = "N")]
    pub founders: Option<usize>,
    /// The regions that start with a shard of their own, in alphabetical order.
    #[arg(long, value_name = "REGION,…", value_delimiter = ',', default_values = ["r1", "r2", "r3", "r4"])]
    pub regions: Vec<Id>,
    /// Requests per second that a data node can serve; above 90 % of it, load moves to other nodes.
    #[arg(long, value_name = "N", default_value_t = 150, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    pub capacity: u64,
}

/// Runs a node until SIGTERM or SIGINT, or until its store fails.
///
/// # Errors
/// Contradictory arguments, an unusable address or directory, or a log or store that is damaged or fails.
pub fn run(args: Args) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async move { serve(Server::bind(args.node.listen).await?, args).await })
}

/// Starts a node and its background tasks.
async fn start(args: &Args) -> anyhow::Result<(Arc<Node>, JoinSet<()>)> {
    let NodeArgs { id, peers: all, data_dir, bug, .. } = &args.node;
    let own = args.node.own()?;
    let founders = args.founders.unwrap_or(all.len());
    let possible = METADATA_NODES + 1..=all.len();
    ensure!(possible.contains(&founders), "--founders must be in {possible:?}, not {founders}");
    ensure!(args.regions.is_sorted_by(|a, b| a < b), "--regions must be in alphabetical order, each once");
    let client = || PeerClient::new(all, PeerOptions::usual(ANSWER_TIMEOUT, messages::MESSAGE_BYTES_MAX));
    let names: Vec<String> = all.iter().map(|peer| peer.id.clone()).collect();
    let mut background = JoinSet::new();
    let role = if own < METADATA_NODES {
        let defects = Defects { local_reads: *bug == Some(Bug::StaleRouting), ..Defects::default() };
        let mut options = Options::new(&args.node, args.raft, defects)?;
        options.peers.truncate(METADATA_NODES);
        let metadata = Arc::new(MetadataNode {
            core: Consensus::<Routing>::start(options).await?,
            peers: client()?,
            addresses: all.iter().map(|peer| (peer.id.clone(), peer.address)).collect(),
            first: names[METADATA_NODES..founders].to_vec(),
            names,
            regions: args.regions.clone(),
            capacity: args.capacity,
            request_ids: RequestIds::new(id),
            bug: *bug,
            memory: Mutex::default(),
            news: Notify::new(),
        });
        background.spawn(conductor::conduct(Arc::clone(&metadata)));
        Role::Metadata(metadata)
    } else {
        let store = Store::open(data_dir, id, *bug)
            .with_context(|| format!("cannot open the store in {}", data_dir.display()))?;
        Role::Data(Arc::new(DataNode::new(names, store, client()?, *bug)))
    };
    let initial_member = own < founders;
    let node = Node { id: id.clone(), role, peers: client()?, initial_member };
    Ok((Arc::new(node), background))
}

async fn serve(server: Server, args: Args) -> anyhow::Result<()> {
    let (node, mut background) = start(&args).await?;
    let NodeArgs { id, listen, bug, .. } = &args.node;
    let role = if node.data().is_some() { "data" } else { "metadata" };
    tracing::info!(%id, %listen, role, initial_member = node.initial_member, ?bug, "serving");
    let failed = async {
        match &node.role {
            Role::Metadata(metadata) => metadata.core.failed().await,
            Role::Data(data) => data.store.failed().await,
        }
    };
    let outcome = server.run(routes::router(Arc::clone(&node)), failed).await;
    background.abort_all();
    match &node.role {
        Role::Metadata(metadata) => metadata.core.shutdown().await,
        Role::Data(data) => data.stop(),
    }
    tracing::info!(%id, "stopped");
    Ok(outcome?)
}

#[cfg(test)]
mod tests;
