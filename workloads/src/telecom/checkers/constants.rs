//! What never changes: the owners and ranges at an epoch, and the call in the response to a request.

use ordeal_core::Operation;
use serde_json::{Value, json};

use crate::responses::{Constant, response_to};

pub(in crate::telecom) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    let of_shard = |what: &str, shard: &Value, value| {
        (format!("the {what} of shard {} at epoch {}", shard["shard"], shard["epoch"]), value)
    };
    let owner = |shard: &Value| of_shard("owner", shard, shard["node"].clone());
    match (op.f(), op.key()) {
        ("routing", _) => {
            let range = |shard: &Value| of_shard("range", shard, json!([shard["from"], shard["to"]]));
            let shards = output["shards"].as_array().into_iter().flatten();
            shards.flat_map(|shard| [owner(shard), range(shard)]).collect()
        }
        (f, Some(customer)) if !output.is_null() => {
            let shard = format!("the shard of {customer} at epoch {}", output["epoch"]);
            let mut constants = vec![owner(output), (shard, output["shard"].clone())];
            if matches!(f, "put" | "put-again") {
                let call = json!([output["version"], output["plan"], output["balance"]]);
                constants.push(response_to(&op.input()[0], &call));
            }
            constants
        }
        _ => Vec::new(),
    }
}
