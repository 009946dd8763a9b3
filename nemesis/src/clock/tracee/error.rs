//! The errors of tracing.

use std::io;

use nix::errno::Errno;
use nix::libc;
use serde::{Deserialize, Serialize};

/// Why an operation on a process failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::clock) enum TraceError {
    /// It has exited.
    Gone,
    /// It has no vDSO.
    NoVdso,
    /// It is not patched.
    Unpatched,
    /// Anything else.
    Failed(String),
}

impl From<Errno> for TraceError {
    fn from(e: Errno) -> Self {
        if e == Errno::ESRCH { TraceError::Gone } else { TraceError::Failed(e.to_string()) }
    }
}

impl From<io::Error> for TraceError {
    fn from(e: io::Error) -> Self {
        match e.kind() {
            // The memory of a process that has exited reads as empty.
            io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof => TraceError::Gone,
            _ if e.raw_os_error() == Some(libc::ESRCH) => TraceError::Gone,
            _ => TraceError::Failed(e.to_string()),
        }
    }
}
