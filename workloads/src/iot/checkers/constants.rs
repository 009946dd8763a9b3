//! What never changes: the response to a request.

use ordeal_core::Operation;
use serde_json::{Value, json};

use crate::responses::{Constant, response_to};

pub(in crate::iot) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    let (Some(request), Some(index)) = (op.input().get("request"), output.get("index")) else {
        return Vec::new();
    };
    vec![response_to(request, &json!({ "state": output["state"], "index": index, "term": output["term"] }))]
}
