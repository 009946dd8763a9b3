//! What never changes: the settings of the buffer, which all nodes share.

use ordeal_core::Operation;
use serde_json::Value;

use crate::responses::Constant;

pub(in crate::orders) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    match op.f() {
        "status" => ["capacity", "window_ms", "idle_ms"]
            .map(|field| (format!("`{field}`"), output[field].clone()))
            .into(),
        _ => Vec::new(),
    }
}
