//! The driver of `ordeal test`: runs stacks and their suite, as [`ordeal_test_decisions`] says.
//!
//! Only Ordeal's own crates use this one. It may change in any release.

#![doc(hidden)]

mod injector;
mod observer;
mod protocol;
mod reply;
mod stack;
pub mod stacks;
