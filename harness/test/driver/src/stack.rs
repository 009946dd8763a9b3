//! Runs a test suite on one stack.

mod command;
pub(crate) mod fault_log;
mod faults;
mod link;
mod live;
mod network;
mod plugins;
pub(crate) mod progress;
pub(crate) mod relay;

pub(crate) use self::link::SocketLink;
pub(crate) use self::live::{Role, drive};
