//! How the harness sends operations to a system.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use crate::{BoxFuture, Op, Outcome};

/// A connection to one node, used by one process of the workload.
pub trait Client: Send {
    /// Runs the operation. Return `Ok` if it took effect, `Fail` only if it certainly did not, and `Info` in every
    /// other case. The runner enforces the timeout. After a timeout or an `Info`, it drops the client and requests a
    /// new one from the target.
    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome>;

    /// True while the client itself is still starting, which does not count towards the operation's timeout. `None` if
    /// it needs no time to start.
    fn starting(&self) -> Option<Arc<AtomicBool>> {
        None
    }

    /// The process id of its program, if it has one that is running.
    fn pid(&self) -> Option<i32> {
        None
    }

    /// The name or address, with or without a port, of the node that answered the last operation. Only used if
    /// [clients route](crate::Topology::client_routes) their requests.
    fn answered_by(&self) -> Option<&str> {
        None
    }
}
