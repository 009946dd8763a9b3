//! Reads the calls between services, and holds a request at one of them. No value of a call is kept.

mod gate;
mod label;
mod port;
mod protocol;

pub use gate::Gate;
pub use label::{Access, CallAnswer, Label, is_read_method};
pub use port::open_port;
pub use protocol::Decoder;
