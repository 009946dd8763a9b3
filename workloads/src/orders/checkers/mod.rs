//! The checkers of `orders`.
//!
//! - Shared parts: `observed.rs` has the parsed history, `rules.rs` the rules of the contract, `marks.rs` the bounds of
//!   event time, and `drain.rs` when the buffer must be drained.
//! - Each of the other files checks one promise.

mod constants;
mod delays;
mod drain;
mod marks;
mod observed;
mod outcomes;
mod promises;
mod rules;
mod sequences;

pub(super) use constants::constants;
pub(super) use delays::Delays;
pub(super) use drain::quiet_ms;
pub(super) use outcomes::Outcomes;
pub(super) use promises::Promises;
pub(super) use sequences::Sequences;

#[cfg(test)]
mod tests;
