//! What never changes: the score of a goal, and the response to it.

use ordeal_core::Operation;
use serde_json::Value;

use crate::responses::{Constant, response_to};

pub(in crate::scores) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    let of_goal = |score: &Value| (format!("the score of goal {}", score[2]), score.clone());
    match op.f() {
        "goal" => vec![of_goal(op.input()), response_to(&op.input()[2], output)],
        "events" => output.as_array().into_iter().flatten().map(|event| of_goal(&event[1])).collect(),
        _ => Vec::new(),
    }
}
