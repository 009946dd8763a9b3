//! The I/O of `ordeal test`: reads the requests of a suite and the calls between services, and injects faults at them.
//!
//! The [`relay`] carries the suite's connections, and the switch shows those between services to a [`Tracer`]. The
//! [`Observer`] behind both follows a script of [`ordeal_test_decisions`], and acts as a patient client.
//! Only Ordeal's own crates use this one. It may change in any release.

#![doc(hidden)]

mod observer;
mod protocol;
pub mod relay;
mod reply;
mod striker;

pub use observer::{Observed, Observer, Reading, Sensors, Tracer};
pub use reply::Refusal;
pub use striker::Injector;
