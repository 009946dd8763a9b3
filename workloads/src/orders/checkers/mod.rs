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
pub(super) use delays::delays_checker;
pub(super) use drain::quiet_ms;
pub(super) use outcomes::OUTCOMES;
pub(super) use promises::PROMISES;
pub(super) use sequences::sequences_checker;

#[cfg(test)]
mod tests;
