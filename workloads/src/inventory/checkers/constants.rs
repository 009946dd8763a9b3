//! What never changes: the response to a request.

use ordeal_core::Operation;
use serde_json::Value;

use crate::responses::{Constant, response_to};

pub(in crate::inventory) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    match op.f() {
        "move" | "count" => vec![response_to(&op.input()[1], output)],
        _ => Vec::new(),
    }
}
