//! The processes of [further stacks](ordeal_test_decisions::sharing).
//!
//! The own stack is in a sandbox, from which it can neither see the machine nor start another sandbox. So a *keeper* is
//! started before, which measures the machine, starts a *worker* for each further stack, and passes messages on:
//!
//! ```text
//! own stack (`stack::relay`) ── socket ── `keeper` ── sockets ── `worker`s
//! ```
//!
//! When its socket is closed, however that comes, the keeper kills the workers and deletes their runs. If the keeper is
//! killed, the kernel kills the workers.

mod keeper;
mod worker;

pub use self::keeper::keep;
pub use self::worker::{WORKER_COMMAND, work};
pub use crate::channel::KEEPER_COMMAND;
