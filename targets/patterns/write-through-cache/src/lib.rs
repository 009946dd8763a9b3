//! Reference node of the workload `scores`: live scores behind coherent write-through caches.
//!
//! The first node is the *database*, which stores everything durably (`store.rs`); the others are *caches*, which hold
//! nothing but copies. A write goes through any node to the database, which first has every cache drop its old copy
//! (`database.rs`); a cache serves copies only under a lease (`cache.rs`). Who may serve what is decided by `leases.rs`
//! at the database and `copies.rs` at a cache; how long a lease can be relied on, by [`Terms`]. Planted bugs:
//! [`BUGS`].

mod bugs;
mod cache;
mod copies;
mod database;
mod leases;
mod messages;
mod routes;
mod score;
mod store;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Context;
use cache::Cache;
use copies::Copies;
use database::Database;
use leases::Leases;
use messages::DATABASE;
use ordeal_kit::lease::{Clock, Terms};
use ordeal_kit::{BoxFuture, NodeArgs, PeerClient, PeerOptions, Server};
use routes::{Node, Role};
use store::Store;

pub use bugs::{BUGS, Bug};

/// The arguments of a node.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The arguments that all reference nodes take. The first peer is the database, the others are caches.
    #[command(flatten)]
    pub node: NodeArgs<Bug>,
    /// How long a cache's lease lasts. Must be the same on every node.
    #[arg(long, value_name = "MS", default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(50..=600_000))]
    pub lease_ms: u64,
    /// How much a clock may be too fast or too slow. Must be the same on every node.
    #[arg(long, value_name = "PERCENT", default_value_t = 5, value_parser = clap::value_parser!(u32).range(0..=20))]
    pub drift_percent: u32,
    /// How long a cache waits for the database before it reports that the outcome is unknown.
    #[arg(long, value_name = "MS", default_value_t = 2_000, value_parser = clap::value_parser!(u64).range(10..=600_000))]
    pub request_timeout_ms: u64,
}

impl Args {
    fn clock(&self) -> Clock {
        Clock::new(self.node.has(Bug::WallClockLease))
    }

    fn terms(&self) -> Terms {
        Terms { lease: Duration::from_millis(self.lease_ms), drift_percent: self.drift_percent }
    }
}

/// Runs a node until SIGTERM or SIGINT, or until its store fails.
///
/// # Errors
/// Contradictory arguments, an unusable address or directory, or a store that fails.
pub fn run(args: Args) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async move { serve(Server::bind(args.node.listen).await?, args).await })
}

async fn serve(server: Server, args: Args) -> anyhow::Result<()> {
    let own = args.node.own()?;
    let NodeArgs { id, listen, bug, .. } = &args.node;
    tracing::info!(%id, %listen, database = own == DATABASE, ?bug, "serving");
    let served = match own {
        DATABASE => serve_database(server, &args).await,
        _ => serve_cache(server, &args, own).await,
    };
    tracing::info!(id = args.node.id, "stopped");
    served
}

async fn serve_database(server: Server, args: &Args) -> anyhow::Result<()> {
    let NodeArgs { id, peers, data_dir, bug, .. } = &args.node;
    let store = Store::open(data_dir, id, *bug)
        .with_context(|| format!("cannot open the store in {}", data_dir.display()))?;
    let failed = store.failed();
    let clock = args.clock();
    let leases = Leases::new(args.terms(), (DATABASE, peers.len()), store.incarnation(), clock.now(), *bug);
    let peer_client = PeerClient::new(peers, messages::coherence_options(args.terms()))?;
    let database = Arc::new(Database::new(store, leases, clock, (peer_client, peers.len()), *bug));
    Ok(server.run(routes::router(Node { id: id.clone(), role: Role::Database(database) }), failed).await?)
}

async fn serve_cache(server: Server, args: &Args, own: usize) -> anyhow::Result<()> {
    let NodeArgs { id, peers, bug, .. } = &args.node;
    let timeout = Duration::from_millis(args.request_timeout_ms);
    let options = PeerOptions::usual(timeout, messages::MESSAGE_BYTES_MAX);
    let cache = Arc::new(Cache {
        own,
        clock: args.clock(),
        terms: args.terms(),
        copies: Mutex::new(Copies::new(args.terms(), *bug)),
        lease_client: PeerClient::new(peers, messages::coherence_options(args.terms()))?,
        database: PeerClient::new(peers, options)?,
        bug: *bug,
    });
    let keeping = tokio::spawn(Arc::clone(&cache).keep_lease());
    let router = routes::router(Node { id: id.clone(), role: Role::Cache(cache) });
    let served = server.run(router, std::future::pending()).await;
    keeping.abort();
    Ok(served?)
}

#[cfg(test)]
mod tests;
