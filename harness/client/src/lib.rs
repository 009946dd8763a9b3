//! Starts a cluster from a test, and injects faults into it.
//!
//! The cluster lives in a child process, `ordeal up --serve`, and ends with its [`Cluster`] or with the test's process.
//! Each has its own sandbox, so tests can run in parallel. All calls block, and may come from several threads.
//!
//! ```no_run
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let cluster = ordeal_client::Cluster::start("./mine")?;
//! let api = cluster.address("api-1", 8080)?; // for any driver
//! let partition = cluster.inject("partition(api | db)")?;
//! std::net::TcpStream::connect(api)?;
//! cluster.heal(&partition)?;
//! cluster.stop()?.assert_no_violation();
//! # Ok(())
//! # }
//! ```
//!
//! `harness/manual/reference/control-protocol.md` describes the calls and their protocol.

mod cluster;
mod control;
mod current_test;
mod error;
mod replies;

pub use cluster::{Builder, Cluster};
pub use control::Control;
pub use error::{Error, ErrorCode};
pub use replies::{
    Anomaly, CommandOutput, Completion, Injection, LogFile, Node, NodeState, Operations, Outcome, Report,
    Status, Verdict,
};

/// The version of the protocol that this library speaks.
const VERSION: u32 = 1;
