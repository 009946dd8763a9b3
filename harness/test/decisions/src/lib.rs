//! The decisions of `ordeal test`. Nothing here does I/O or reads a clock.
//!
//! Source: Meiklejohn et al., Service-Level Fault Injection Testing (SoCC 2021). As there, a passing run shows the calls
//! at which faults can strike, and calls are named so that another run finds them again. Here the services are not
//! instrumented, so their calls are read from the network, and the tests need not allow for faults.

#![doc(hidden)]

mod baseline;
mod call_queue;
mod connection;
mod course;
mod difference;
mod explore;
mod failure;
mod faults;
mod outcome;
mod pattern;
mod points;
mod ran;
mod reach;
mod reconnect;
mod request;
mod script;
mod sequence;
mod service_call;
mod template;
#[cfg(test)]
mod testing;
mod trace;
pub mod verdict;

pub use baseline::Baseline;
pub use connection::Connection;
pub use course::{Stack, conduct};
pub use failure::{excerpt, names_a_test};
pub use faults::Services;
pub use points::{IDLE_MS, Points};
pub use ran::{Aftermath, Injection, Probed, Ran};
pub use reconnect::turns_at;
pub use request::{
    Calls, Form, Moment, Reply, Request, Work, asks_to_retry, is_idempotency_key, is_read_method,
};
pub use script::{Echo, PlacedFault, Probe, Script, Wait};
pub use service_call::{Access, CallAnswer, Label, ServiceCall};
