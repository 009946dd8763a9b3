//! The decisions of `ordeal test`. Nothing here does I/O or reads a clock.
//!
//! Source: Meiklejohn et al., Service-Level Fault Injection Testing (SoCC 2021). As there, a passing run shows the calls
//! at which faults can strike, and calls are named so that another run finds them again. Here the services are not
//! instrumented, so only the suite's own requests are seen, and the tests need not allow for faults.

mod connection;
mod course;
mod difference;
mod explore;
mod failure;
mod faults;
mod outcome;
mod pattern;
mod ran;
mod reach;
mod reconnect;
mod request;
mod script;
#[cfg(test)]
mod testing;
mod usual;

pub use connection::Connection;
pub use course::{Stack, conduct};
pub use failure::{excerpt, names_a_test};
pub use faults::Services;
pub use outcome::{is_evidence, may_be_leftovers};
pub use ran::{Injection, Probed, Ran};
pub use reconnect::{breaks_promise, turns_at};
pub use request::{Calls, Form, Moment, Reply, Request, Work, asks_to_retry, is_idempotency_key};
pub use script::{Echo, Probe, Script, Strike};
pub use usual::Usual;
