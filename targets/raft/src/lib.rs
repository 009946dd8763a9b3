//! A replicated state machine for reference nodes: openraft with a durable log and vote, snapshots, HTTP between the
//! nodes, linearizable reads, and deduplicated requests.
//!
//! A [`Machine`] is replicated by nodes, each a [`Consensus`]. openraft implements the protocol; this crate gives the
//! guarantees that it requires: entries and votes are on disk before they are acknowledged, a damaged log is detected
//! when it is opened, and a snapshot is complete or absent.
//!
//! # Building a node
//!
//! A node needs a machine, the defects that its bugs enable, routes that propose and read, and a `run`:
//!
//! ```
//! use axum::{Router, extract::State, routing::post};
//! use ordeal_kit::{ApiError, Id, Json, NodeArgs, Server, limited, strict};
//! use ordeal_raft::{Consensus, Defects, Machine, Options, Position, RaftArgs};
//! use serde::{Deserialize, Serialize};
//!
//! ordeal_kit::bugs! { AckEarly = "ack-early": "the leader answers before the command is replicated" }
//!
//! #[derive(Clone, Debug, clap::Args)]
//! pub struct Args {
//!     #[command(flatten)]
//!     pub node: NodeArgs<Bug>,
//!     #[command(flatten)]
//!     pub raft: RaftArgs,
//! }
//!
//! #[derive(Clone, Default, Serialize, Deserialize)]
//! struct Counter(u64);
//!
//! impl Machine for Counter {
//!     type Command = u64;
//!     type Answer = u64;
//!     fn apply(&mut self, _at: Position, by: u64) -> u64 {
//!         self.0 += by;
//!         self.0
//!     }
//! }
//!
//! #[derive(Deserialize)]
//! struct Add { request_id: Id, by: u64 }
//!
//! type Node = Consensus<Counter>;
//!
//! async fn add(State(node): State<Node>, Json(add): Json<Add>) -> Result<Json<u64>, ApiError> {
//!     Ok(Json(node.propose(add.request_id.as_str(), &add.by).await?.answer))
//! }
//!
//! async fn total(State(node): State<Node>) -> Result<Json<u64>, ApiError> {
//!     Ok(Json(node.read(|counter| counter.0).await?))
//! }
//!
//! pub async fn run(args: Args) -> anyhow::Result<()> {
//!     let defects = Defects { ack_early: args.node.has(Bug::AckEarly), ..Defects::default() };
//!     let server = Server::bind(args.node.listen).await?;
//!     let node = Node::start(Options::new(&args.node, args.raft, defects)?).await?;
//!     let clients = Router::new().route("/counter", post(add).get(total)).with_state(node.clone());
//!     // Only requests of clients are limited here: the nodes limit their own requests to each other.
//!     let router = strict(vec![limited(clients, 256, 4 << 10), node.routes()]);
//!     let served = server.run(router, node.failed()).await;
//!     node.shutdown().await;
//!     Ok(served?)
//! }
//! ```
//!
//! A handler can wait for an entry to be applied with [`Consensus::follow`]. A command that must take effect only once
//! needs a fixed request id, even if the node itself proposes it (passing time, a repair).

mod consensus;
mod defects;
#[cfg(test)]
mod deposed_tests;
mod elections;
mod log;
mod machine;
mod network;
mod node;
mod options;
mod types;

pub use consensus::{Consensus, Done};
pub use defects::Defects;
pub use log::LogError;
pub use machine::{Machine, REMEMBERED};
pub use node::{COMMAND_BYTES_MAX, Node, Status};
pub use options::{Options, RaftArgs, Refused, StartError};
pub use types::Position;

#[cfg(test)]
mod tests;
