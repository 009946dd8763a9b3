//! Nodes of a capital market that confirm and settle trades: the reference node for the workload `trades`.
//!
//! Every node accepts requests, and keeps them in its waiting list until enough nodes have confirmed: a majority for a
//! trade, all settlement nodes for a settlement. `condition.rs` explains why the decisions are consistent, and
//! `waiting_list.rs` the list. Planted bugs: [`BUGS`].

mod bugs;
mod cluster;
mod condition;
mod coordinator;
mod maintenance;
mod requests;
mod routes;
mod store;
mod trade;
mod waiting_list;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use ordeal_kit::{BoxFuture, NodeArgs, PeerClient, Server};

pub use bugs::{BUGS, Bug};
use cluster::Cluster;
use coordinator::Coordinator;
use store::Store;
pub use trade::role_sizes;
use trade::{NODES_MIN, Role, roles};

/// A node of the target `request-waiting-list`.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The arguments of all nodes. The order of the peers determines their roles: see `trade.rs`.
    #[command(flatten)]
    pub node: NodeArgs<Bug>,
    /// How long a request waits for other nodes before the client gets the answer `pending`.
    #[arg(long, value_name = "MS", default_value_t = 800, value_parser = clap::value_parser!(u64).range(50..=60_000))]
    pub expiry_ms: u64,
}

/// Runs a node until SIGTERM or SIGINT, or until its storage fails.
///
/// # Errors
/// If the arguments are contradictory, the address or the directory cannot be used, or the storage fails.
pub fn run(args: Args) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async move { serve(Server::bind(args.node.listen).await?, args).await })
}

/// The roles of this many nodes, if they are enough.
fn checked_roles(nodes: usize) -> anyhow::Result<Vec<Role>> {
    anyhow::ensure!(
        nodes >= NODES_MIN,
        "--peers: trading, clearing and settlement need at least {NODES_MIN} nodes, not {nodes}"
    );
    Ok(roles(nodes))
}

async fn serve(server: Server, args: Args) -> anyhow::Result<()> {
    let roles = checked_roles(args.node.peers.len())?;
    let own = args.node.own()?;
    let Args { node: NodeArgs { id, listen, peers, data_dir, bug }, expiry_ms } = args;
    let store = Store::open(&data_dir, &id, bug)
        .with_context(|| format!("cannot open the store in {}", data_dir.display()))?;
    let failed = store.failed();
    let role = roles[own];
    let peers = PeerClient::new(&peers, cluster::options())?;
    let cluster = Cluster { own, roles, store: Arc::new(store), peers };
    let coordinator = Arc::new(Coordinator::new(cluster, Duration::from_millis(expiry_ms), bug));
    let mut maintenance = maintenance::start(&coordinator);
    tracing::info!(%id, %listen, ?role, ?bug, "serving");
    let outcome = server.run(routes::router(routes::Node { id: id.clone(), coordinator }), failed).await;
    maintenance.shutdown().await;
    tracing::info!(%id, "stopped");
    Ok(outcome?)
}

#[cfg(test)]
mod tests;
