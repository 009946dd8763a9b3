//! The decisions of `ordeal test`, which runs a suite on a stack. Nothing here does I/O or reads a clock.
//!
//! | module | what it holds |
//! |---|---|
//! | `observation` | what one repetition of the suite has shown |
//! | `baseline` | what the suite and the stack do without faults |
//! | `trials` | which faults to try, where, and in which order |
//! | `evidence` | what one repetition says about the stack |
//! | `tester` | the loop that tries the faults, and the further repetitions that confirm a failure |
//! | [`verdict`] | the verdict and its messages, from the history alone |
//!
//! Source: Meiklejohn et al., Service-Level Fault Injection Testing (SoCC 2021). As there, a passing run shows the calls
//! at which faults can be injected, and calls are named so that another run finds them again. Here the services are not
//! instrumented, so their calls are read from the network, and the tests need not allow for faults.

#![expect(missing_docs, reason = "fields and variants whose names say all have no comment")]

mod baseline;
mod counter;
mod evidence;
mod observation;
mod tester;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod trials;
pub mod verdict;

pub use baseline::Baseline;
pub use baseline::call_names::CallNamer;
pub use baseline::polls::IDLE_MS;
pub use baseline::request_names::RequestNamer;
pub use observation::call_times::CallTimes;
pub use observation::connection::{Connection, turns_at};
pub use observation::output::{excerpt, names_a_test};
pub use observation::request::{
    Form, Moment, NodeTraffic, Reply, Request, asks_to_retry, is_idempotency_key,
};
pub use observation::service_call::ServiceCall;
pub use observation::services::Services;
pub use observation::test_span::{Selection, TestSpan};
pub use observation::{Aftermath, Injection, Observation, ProbeResult};
pub use tester::stack::Stack;
pub use tester::test_stack;
pub use trials::fault_spec::{FaultSpec, UnavailableFault};
pub use trials::script::{DueWrites, PlacedFault, Probe, ProbeGoal, Script, SideEffect, Wait};
