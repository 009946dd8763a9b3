//! Transactions: lists of small operations, `["append", k, v]`, `["w", k, v]`, `["r", k, result]`.

use ordeal_core::EventKind;
use serde_json::Value;

/// Whether a value is a non-empty list of small operations. Reads may lack the place for their result.
pub(crate) fn is_txn(value: &Value) -> bool {
    let small = |op: &Value| match op.as_array().map(Vec::as_slice) {
        Some([Value::String(f), _, _]) => standard_name(f).is_some(),
        Some([Value::String(f), _]) => standard_name(f) == Some("r"),
        _ => false,
    };
    value.as_array().is_some_and(|ops| !ops.is_empty() && ops.iter().all(small))
}

/// The name by which the models know a small operation.
fn standard_name(name: &str) -> Option<&'static str> {
    match name.strip_prefix(':').unwrap_or(name) {
        "r" | "read" => Some("r"),
        "w" | "write" => Some("w"),
        "append" => Some("append"),
        _ => None,
    }
}

/// Gives the small operations of an event the form that the models know.
pub(crate) fn normalise(txn: &mut Value, kind: EventKind) {
    for op in txn.as_array_mut().into_iter().flatten().filter_map(Value::as_array_mut) {
        let Some(name) = op.first().and_then(Value::as_str).and_then(standard_name) else { continue };
        if let Value::String(given) = &mut op[0]
            && given != name
        {
            name.clone_into(given);
        }
        if let Some(Value::String(key)) = op.get_mut(1)
            && key.starts_with(':')
        {
            key.remove(0);
        }
        // In an `ok`, null would be a result.
        if name == "r" && op.len() == 2 && kind != EventKind::Ok {
            op.push(Value::Null);
        }
    }
}

/// The transaction as it was invoked: its reads without results.
pub(crate) fn asked(txn: &Value) -> Value {
    let mut asked = txn.clone();
    for op in asked.as_array_mut().into_iter().flatten() {
        if let Value::Array(op) = op
            && op.first().is_some_and(|f| f == "r")
            && let Some(result) = op.get_mut(2)
        {
            *result = Value::Null;
        }
    }
    asked
}
