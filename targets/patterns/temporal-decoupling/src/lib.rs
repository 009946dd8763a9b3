//! Reference node of the workload `orders`: accepts the events of a flash sale in any order, and processes them in the
//! order in which they happened.
//!
//! Events go through a Raft log into a delay buffer, which is the same on every node. They leave it in the order of
//! (timestamp, source, id), once the watermark has passed them and their dependencies have been applied. Planted bugs:
//! [`BUGS`].
//!
//! - `event.rs`, `watermark.rs`, `buffer.rs`, `shop.rs`: events, event time, their order, their effects; pure.
//! - `machine.rs`, `rules.rs`: the replicated state, and the settings that travel with its commands; pure.
//! - `idle.rs`: idle time.
//! - `routes.rs`: the HTTP contract.

mod buffer;
mod bugs;
mod event;
mod idle;
mod machine;
mod routes;
mod rules;
mod shop;
mod watermark;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ordeal_kit::{BoxFuture, NodeArgs, RequestIds, Server, strict};
use ordeal_raft::{Consensus, Defects, Options, RaftArgs};

pub use bugs::{BUGS, Bug};
use machine::Sale;
use routes::Node;
use rules::Rules;
use watermark::SOURCES_NEEDED;

/// The longest idle time in milliseconds, unless the window is longer.
const IDLE_MS_MAX: u64 = 500;

/// The arguments of a node.
#[derive(Clone, Debug, clap::Args)]
pub struct Args {
    /// The arguments that all reference nodes take.
    #[command(flatten)]
    pub node: NodeArgs<Bug>,
    /// The Raft settings.
    #[command(flatten)]
    pub raft: RaftArgs,
    /// How long events wait for earlier ones, and so how late an event may arrive.
    #[arg(long, value_name = "MS", default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=60_000))]
    pub window_ms: u64,
    /// How many events the buffer holds.
    #[arg(long, value_name = "N", default_value_t = 150, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub buffer: u32,
    /// How long without an event until event time advances on its own; at most 500, or the window if that is longer.
    #[arg(long, value_name = "MS", default_value_t = 500, value_parser = clap::value_parser!(u64).range(1..=60_000))]
    pub idle_ms: u64,
}

/// Runs a node until SIGTERM or SIGINT, or until its store fails.
///
/// # Errors
/// Contradictory arguments, an unusable address or directory, a damaged log, or a store that fails.
pub fn run(args: Args) -> BoxFuture<'static, anyhow::Result<()>> {
    Box::pin(async move { serve(Server::bind(args.node.listen).await?, args).await })
}

async fn serve(server: Server, args: Args) -> anyhow::Result<()> {
    check_idle(&args)?;
    let rules = rules(&args);
    let options = Options::new(&args.node, args.raft, defects(&args.node))?;
    let consensus = Consensus::<Sale>::start(options).await?;
    let NodeArgs { id, listen, bug, .. } = args.node;
    let node = Node {
        request_ids: RequestIds::new(&id),
        id: id.clone(),
        consensus: consensus.clone(),
        rules,
        idle_ms: args.idle_ms,
        clock_ahead: OnceLock::new(),
    };
    let idle = Duration::from_millis(args.idle_ms);
    let watching = tokio::spawn(idle::watch(consensus.clone(), idle, rules));
    let router = strict(vec![routes::router(Arc::new(node)), consensus.routes()]);
    tracing::info!(%id, %listen, ?bug, "serving");
    let outcome = server.run(router, consensus.failed()).await;
    watching.abort();
    consensus.shutdown().await;
    tracing::info!(%id, "stopped");
    Ok(outcome?)
}

/// Refuses an idle time that would drain the buffer later than the contract allows.
fn check_idle(Args { window_ms, idle_ms, .. }: &Args) -> anyhow::Result<()> {
    let most = IDLE_MS_MAX.max(*window_ms);
    anyhow::ensure!(
        *idle_ms <= most,
        "--idle-ms must be at most {most} with a window of {window_ms} ms, not {idle_ms}"
    );
    Ok(())
}

fn rules(args: &Args) -> Rules {
    Rules {
        window_ms: args.window_ms,
        capacity: args.buffer as usize,
        sources: if args.node.has(Bug::OneSourceDecides) { 1 } else { SOURCES_NEEDED },
        bug: args.node.bug,
    }
}

fn defects(node: &NodeArgs<Bug>) -> Defects {
    Defects {
        ack_early: node.has(Bug::AckBeforeQuorum),
        local_reads: node.has(Bug::StaleRead),
        ..Defects::default()
    }
}

#[cfg(test)]
mod tests;
