//! Lets a shell or a test drive a live cluster: the control socket, and the sessions of `ordeal up`.
//!
//! `harness/manual/reference/control-protocol.md` describes the protocol.
//! An [`Endpoint`] and an [`Owner`] are made outside the sandbox,
//! because they need the host's network, processes and terminal; everything else runs inside.

mod calls;
mod endpoint;
mod forward;
mod owner;
mod protocol;
mod server;
mod session;
mod terminal;

pub use endpoint::Endpoint;
pub use owner::Owner;
pub use protocol::VERSION;
pub use server::Server;
pub use session::{SessionEnd, drive, start};
pub use terminal::Terminal;

/// Why a cluster cannot be controlled.
#[derive(Debug, thiserror::Error)]
pub enum ControlError {
    /// The socket or its folder cannot be made.
    #[error("cannot create the control socket: {0}")]
    Socket(#[source] std::io::Error),
}
