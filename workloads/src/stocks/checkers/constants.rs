//! What never changes: the holder of a token.

use ordeal_core::Operation;
use serde_json::Value;

use crate::responses::Constant;

pub(in crate::stocks) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    match (op.f(), op.key()) {
        ("lookup", Some(symbol)) => {
            vec![(format!("the holder of token {} of {symbol}", output[0]), output[1].clone())]
        }
        _ => Vec::new(),
    }
}
