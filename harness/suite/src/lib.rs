//! `ordeal test`: repeats an ordinary test suite, and places faults at the requests that it sends.
//!
//! [`decide`] says what to run and what a failure means, without I/O. The [`proxy`] carries its connections, and the
//! [`Observer`] behind it places the faults and acts as a patient client. The engine connects these with a live cluster.
//! Only Ordeal's own crates use this one. It may change in any release.

#![doc(hidden)]

pub mod decide;
mod observer;
pub mod proxy;
mod reply;
mod striker;
pub mod verdict;

pub use observer::{Observed, Observer, Reading, Sensors};
pub use reply::Refusal;
pub use striker::Injector;
