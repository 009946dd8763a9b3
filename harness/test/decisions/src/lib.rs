//! The decisions of `ordeal test`. Nothing here does I/O or reads a clock.
//!
//! Source: Meiklejohn et al., Service-Level Fault Injection Testing (SoCC 2021). As there, a passing run shows the calls
//! at which faults can strike, and calls are named so that another run finds them again. Here the services are not
//! instrumented, so their calls are read from the network, and the tests need not allow for faults.

#![doc(hidden)]

mod baseline;
mod evidence;
mod observation;
mod tester;
#[cfg(test)]
mod testing;
mod trials;
pub mod verdict;

pub use baseline::Baseline;
pub use baseline::call_names::{IDLE_MS, Points};
pub use evidence::reconnect::turns_at;
pub use observation::connection::Connection;
pub use observation::output::{excerpt, names_a_test};
pub use observation::request::{
    Calls, Form, Moment, Reply, Request, Work, asks_to_retry, is_idempotency_key, is_read_method,
};
pub use observation::service_call::{Access, CallAnswer, Label, ServiceCall};
pub use observation::{Aftermath, Injection, Probed, Ran};
pub use tester::{Stack, conduct};
pub use trials::faults::Services;
pub use trials::script::{Echo, PlacedFault, Probe, Script, Wait};
