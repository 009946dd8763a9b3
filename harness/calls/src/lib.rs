//! Reads the calls between services. No value of a call is kept.

mod label;
mod protocol;

pub use label::{Access, CallAnswer, Label, is_read_method};
pub use protocol::Decoder;
