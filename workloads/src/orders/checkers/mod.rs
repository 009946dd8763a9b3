//! The checkers of `orders`.
//!
//! - Shared parts: `observed.rs` has the parsed history, `rules.rs` the rules of the contract, `marks.rs` the bounds of
//!   event time, and `drain.rs` when the buffer must be drained.
//! - Each of the other files checks one promise.

mod delays;
mod drain;
mod marks;
mod observed;
mod outcomes;
mod promises;
mod rules;
mod sequences;

pub(super) use delays::delays_checker;
pub(super) use drain::quiet_ms;
pub(super) use observed::with_advice;
pub(super) use outcomes::OUTCOMES;
pub(super) use promises::promises_checker;
pub(super) use rules::total_price;
pub(super) use sequences::sequences_checker;

use ordeal_core::Operation;
use serde_json::Value;

use crate::responses::Constant;

/// What never changes: the settings of the buffer, which all nodes share.
pub(super) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    match op.f() {
        "status" => ["capacity", "window_ms", "idle_ms"]
            .map(|field| (format!("`{field}`"), output[field].clone()))
            .into(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests;
