//! The errors of tracing.

use std::io;

use nix::errno::Errno;
use nix::libc;
use serde::{Deserialize, Serialize};

/// Why an operation on a process failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::clock) enum Trouble {
    /// It has exited.
    Gone,
    /// It has no vDSO.
    NoVdso,
    /// It is not patched.
    Unpatched,
    /// Anything else.
    Failed(String),
}

impl From<Errno> for Trouble {
    fn from(e: Errno) -> Self {
        if e == Errno::ESRCH { Trouble::Gone } else { Trouble::Failed(e.to_string()) }
    }
}

impl From<io::Error> for Trouble {
    fn from(e: io::Error) -> Self {
        match e.kind() {
            // The memory of a process that has exited reads as empty.
            io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof => Trouble::Gone,
            _ if e.raw_os_error() == Some(libc::ESRCH) => Trouble::Gone,
            _ => Trouble::Failed(e.to_string()),
        }
    }
}
