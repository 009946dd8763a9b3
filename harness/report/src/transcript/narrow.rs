//! The part of an operation that matters: what a list says about one key, and what makes reads equal.

use ordeal_core::Operation;
use serde_json::{Map, Value, json};

use super::row::Read;
use crate::keys::{is_about, mentions, shows};
use crate::request::Request;

/// Whether the operation does not ask for the key, so that only its response can have it.
pub(super) fn is_only_listed(op: &Operation<'_>, request: Option<&Request>, key: &str) -> bool {
    let is_requested = request.is_some_and(|it| shows(&it.line, key) || mentions(&it.body, key));
    !is_requested && !is_about(op.invoke, key)
}

/// Replaces a response that lists records by those about the key. `[…]` after the request says so.
pub(super) fn to_key(request: &mut Request, key: &str) {
    let mut records = Vec::new();
    collect_records(&request.response, key, &mut records);
    let mut flat = Vec::from_iter(records.into_iter().map(|record| {
        let mut fields = record.clone();
        fields.retain(|_, value| record.len() == 1 || value.as_str() != Some(key));
        Value::from(fields)
    }));
    request.response = match flat.len() {
        0 => return,
        1 => flat.remove(0),
        _ => flat.into(),
    };
    request.line += &format!(" [{key}]");
}

fn collect_records<'v>(value: &'v Value, key: &str, records: &mut Vec<&'v Map<String, Value>>) {
    match value {
        Value::Array(items) => {
            records.extend(items.iter().filter(|item| mentions(item, key)).filter_map(Value::as_object));
        }
        Value::Object(fields) => fields.values().for_each(|field| collect_records(field, key, records)),
        _ => {}
    }
}

/// `None` unless the operation is a `GET`, or, without a contract, has no argument.
pub(super) fn read(op: &Operation<'_>, request: Option<&Request>) -> Option<Read> {
    let (request, output) = match request {
        Some(request) if request.is_get => (request.line.clone(), Some(&request.response)),
        None if op.input().is_null() => (json!([op.f(), op.key()]).to_string(), op.output()),
        _ => return None,
    };
    let end = op.complete?;
    let mut output = output.cloned().unwrap_or_default();
    // A node may sign its response.
    if let (Some(fields), Some(node)) = (output.as_object_mut(), op.node()) {
        fields.retain(|name, value| name != "node" || value.as_str() != Some(node));
    }
    Some(Read { request, result: Value::Array(vec![json!(end.kind), json!(end.error), output]) })
}
