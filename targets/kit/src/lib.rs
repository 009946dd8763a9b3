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
mod compat;
mod error;
mod extract;
mod id;
#[doc(hidden)]
pub mod internal;
pub mod lease;
mod limit;
mod node;
mod peers;
mod serve;
pub mod store;
#[cfg(feature = "testing")]
pub mod testing;

pub use error::{ApiError, Failure};
pub use extract::{Json, PageQuery, Path, Query};
pub use id::{ID_BYTES_MAX, Id, IdError, RequestIds};
pub use limit::InFlight;
pub use node::{ArgsError, NodeArgs, PlantedBug, ServeError, Server};
pub use peers::{Peer, PeerClient, PeerError, PeerOptions, encode};
pub use serve::{BoxFuture, listen, log_to_stderr, serve, strict, terminated};

#[cfg(test)]
mod tests;
