//! What never changes: the policy and the amount of a claim, and the response of the core to a request.

use ordeal_core::{EventKind, Operation};
use serde_json::Value;

use crate::report::name_of;
use crate::responses::{Constant, response_to};

pub(in crate::claims) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    let input = op.input();
    let of_claim = |claim: &Value| {
        ["policy", "amount"]
            .map(|field| (format!("the {field} of claim {}", name_of(op)), claim[field].clone()))
    };
    let mut constants = Vec::new();
    if op.f() == "submit" && op.kind() != EventKind::Fail {
        constants.extend(of_claim(input));
    }
    if matches!(op.f(), "submit" | "confirm" | "read") {
        constants.extend(of_claim(output));
    }
    let request = match op.f() {
        "put-policy" => input,
        "submit" | "confirm" => &input["request_id"],
        "adjust" => &input["id"],
        _ => return constants,
    };
    constants.push(response_to(request, output));
    constants
}
