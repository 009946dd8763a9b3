//! Why a call failed.

use std::io;
use std::path::PathBuf;

use serde::Deserialize;

/// Why a cluster could not be started or reached, or refused a call.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The program `ordeal` could not be run.
    #[error("cannot run {}: {error}; install Ordeal, or name its program in the variable ORDEAL", program.display())]
    Program {
        /// The program.
        program: PathBuf,
        /// The operating system's error.
        error: io::Error,
    },
    /// The cluster did not start, for this reason.
    #[error("{0}")]
    Start(String),
    /// This process does not run inside a cluster.
    #[error(
        "there is no cluster here (ORDEAL_CONTROL is not set): run this inside `ordeal up` or `ordeal run --load`"
    )]
    NoCluster,
    /// The control socket does not answer.
    #[error("cannot reach the cluster at {}, which may have ended: {error}", socket.display())]
    Connection {
        /// The socket.
        socket: PathBuf,
        /// The operating system's error.
        error: io::Error,
    },
    /// The cluster answered with an error.
    #[error("{message}")]
    Refused {
        /// Its kind.
        code: ErrorCode,
        /// What happened, and what to do.
        message: String,
    },
    /// The answer does not follow the protocol.
    #[error("the cluster's answer is not understood: {0}")]
    Protocol(#[from] serde_json::Error),
}

/// The kinds of error that a cluster answers with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ErrorCode {
    /// The request is malformed, or names something that this cluster lacks.
    Invalid,
    /// An active fault excludes this one.
    Conflict,
    /// The request is impossible now: there is no primary, a node is down or not ready, a command timed out.
    Unavailable,
    /// A fault was not seen to take effect, or to be healed.
    NotProved,
    /// The cluster is being stopped.
    Ending,
    /// The cluster itself has failed, or the error is of a later version.
    #[serde(other)]
    Failed,
}
