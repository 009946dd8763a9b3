//! What never changes: the role of a node, and the details that it has confirmed for a trade.

use ordeal_core::Operation;
use serde_json::Value;

use crate::report::node;
use crate::responses::Constant;

pub(in crate::trades) fn constants(op: &Operation<'_>, output: &Value) -> Vec<Constant> {
    let node = node(op);
    let vote = |trade: &str, copy: &Value| (format!("the vote of {node} on {trade}"), copy["vote"].clone());
    let mut constants = match (op.f(), op.key(), output["copies"].as_object()) {
        ("copy", Some(trade), _) => vec![vote(&trade.to_string(), output)],
        ("copies", _, Some(copies)) => copies.iter().map(|(trade, copy)| vote(trade, copy)).collect(),
        _ => return Vec::new(),
    };
    constants.push((format!("the role of {node}"), output["role"].clone()));
    constants
}
