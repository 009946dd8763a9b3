//! Reads the calls between services, and holds or fails a request at one of them. No value of a call is kept.

mod connection;
mod gate;
mod label;
mod port;
mod protocol;

pub use connection::{CallObserver, gated};
pub use gate::Gate;
pub use label::{Access, CallAnswer, Label, is_read_method};
pub use port::open_port;
