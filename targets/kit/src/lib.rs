//! Shared code of the reference nodes: limits on request bodies and concurrency, error responses, validated ids, an
//! HTTP client for peers, common arguments, planted bugs, a store with group commit, a clock for leases, and graceful
//! shutdown.
//!
//! Invariants:
//! - every error response is JSON, `{"error": "<reason>", "definite": <bool>}`, and `definite` is true only if the
//!   request certainly had no effect;
//! - every body, every queue and every wait has a limit.
//!
//! Neither this crate nor the nodes depend on the harness that tests them.

mod bugs;
mod error;
mod extract;
mod helpers;
mod id;
pub mod lease;
mod node;
mod peers;
mod router;
mod serve;
pub mod store;
pub mod tables;
#[cfg(feature = "testing")]
pub mod testing;
mod throttle;

pub use error::ApiError;
pub use extract::{Json, PageQuery, Path, Query, page_limit};
pub use helpers::{JsonResult, fnv1a, locked, post_json, wall_clock};
pub use id::{ID_BYTES_MAX, Id, IdError, RequestIds};
pub use node::{ArgsError, NodeArgs, PlantedBug, ServeError, Server};
pub use peers::{Peer, PeerClient, PeerError, PeerOptions, encode};
pub use router::{health, limited, strict};
pub use serve::{BoxFuture, listen, serve, terminated};
pub use throttle::Throttle;

#[cfg(test)]
mod tests;
