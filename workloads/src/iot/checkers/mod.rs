//! The checkers of `iot`.
//!
//! - [`TRANSITION_LOG`]: all nodes have the same log, every acknowledged request is in it exactly once and as
//!   acknowledged, and its transitions follow the rules.
//! - [`EVENT_STREAM`]: consumers see each change of state in that log once, in order and without gaps, at any node and
//!   after any restart.
//! - [`ANSWERS`]: no two responses contradict each other, none is older than an earlier one, and no shutdown is
//!   forgotten.

mod agreed;
mod answers;
mod events;
mod hindsight;
mod log;
mod observed;

pub(super) use answers::ANSWERS;
pub(super) use events::EVENT_STREAM;
pub(super) use log::TRANSITION_LOG;

use ordeal_checkers::internal::WithHindsight;
use ordeal_checkers::{Linearizable, Machine};
use ordeal_core::{Checker, Operation};
use serde_json::{Value, json};

use super::op::{READ, READING, RESET};
use crate::responses::{Constant, response_to};

/// Each machine is linearizable.
pub(super) fn linearizable() -> Box<dyn Checker> {
    let checker = Linearizable::new(Machine::default()).only(|f| matches!(f, READING | RESET | READ));
    Box::new(WithHindsight(checker, hindsight::ExpectedState))
}

/// What never changes: the response to a request.
pub(super) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    let (Some(request), Some(index)) = (op.input().get("request"), output.get("index")) else {
        return Vec::new();
    };
    vec![response_to(request, &json!({ "state": output["state"], "index": index, "term": output["term"] }))]
}

#[cfg(test)]
mod tests;
