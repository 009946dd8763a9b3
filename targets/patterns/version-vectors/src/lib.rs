//! Reference node of the workload `inventory`: a warehouse whose stock levels converge with the others' by version
//! vectors.
//!
//! Any warehouse accepts movements and stock-takes for any SKU, even while it is partitioned from all others; what it
//! acknowledged is on its disk. Anti-entropy merges the states: movements add up, and concurrent stock-takes are
//! detected exactly by their version vectors, reported, and resolved by the SKU's rule. `stock.rs` defines the state
//! and says why merging is correct. Planted bugs: [`BUGS`].

mod bugs;
mod exchange;
mod routes;
mod rule;
mod stock;
mod store;
mod vector;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use ordeal_kit::{BoxFuture, NodeArgs, PeerClient, Server};

pub use bugs::{BUGS, Bug};
use exchange::Exchange;
pub use rule::Priority;
use store::{Store, StoreOptions};

/// The arguments of a node.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The arguments that all reference nodes take.
    #[command(flatten)]
    pub node: NodeArgs<Bug>,
    /// SKUs with this prefix are resolved by the priority of this warehouse, all others by merging. Must be the same on
    /// every node.
    #[arg(long, value_name = "PREFIX=WAREHOUSE", value_delimiter = ',')]
    pub priority: Vec<Priority>,
    /// How often each other warehouse is asked for new updates.
    #[arg(long, value_name = "MS", default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..=60_000))]
    pub exchange_ms: u64,
}

/// Runs a node until SIGTERM or SIGINT, or until its store fails.
///
/// # Errors
/// Contradictory arguments, an unusable address or directory, or a store that fails.
pub fn run(args: Args) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async move { serve(Server::bind(args.node.listen).await?, args).await })
}

/// Checks the arguments, and returns this node's position among the peers.
fn check_args(args: &Args) -> anyhow::Result<usize> {
    let known = |name: &String| args.node.peers.iter().any(|peer| peer.id == *name);
    if let Some(unknown) = args.priority.iter().find(|priority| !known(&priority.warehouse)) {
        anyhow::bail!("--priority: {} is not among --peers", unknown.warehouse);
    }
    Ok(args.node.own()?)
}

async fn serve(server: Server, args: Args) -> anyhow::Result<()> {
    let own = check_args(&args)?;
    let Args { node: NodeArgs { id, listen, peers, data_dir, bug }, priority: priorities, exchange_ms } =
        args;
    let options = StoreOptions { node: id.clone(), priorities: priorities.clone(), bug };
    let store = Store::open(&data_dir, options)
        .with_context(|| format!("cannot open the store in {}", data_dir.display()))?;
    let store = Arc::new(store);
    let failed = store.failed();
    let exchange = Arc::new(Exchange {
        own,
        nodes: peers.len(),
        store,
        peers: PeerClient::new(&peers, exchange::options())?,
        interval: Duration::from_millis(exchange_ms),
        bug,
    });
    let mut pulling = exchange.start();
    tracing::info!(%id, %listen, ?priorities, ?bug, "serving");
    let outcome =
        server.run(routes::router(routes::Node { id: id.clone(), priorities, exchange }), failed).await;
    // These tasks hold the store, which must be closed when this function returns.
    pulling.shutdown().await;
    tracing::info!(%id, "stopped");
    Ok(outcome?)
}

#[cfg(test)]
mod tests;
