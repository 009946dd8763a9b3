//! The part of an operation that matters: what a list says about one key, and what makes reads equal.

use ordeal_core::{Event, Operation};
use serde_json::{Map, Value, json};

use super::row::Read;
use crate::keys::{is_about, mentions, shows};
use crate::request::Request;

/// An inner object with more fields than this stays whole.
const LIFTED_MAX: usize = 6;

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
        let mut fields = Map::new();
        flatten(record, Some(key), &mut fields);
        Value::from(fields)
    }));
    request.response = match flat.len() {
        0 => return,
        1 => flat.remove(0),
        _ => flat.into(),
    };
    request.line += &format!(" [{key}]");
}

/// Flattens the record that a request without a body has returned.
pub(super) fn lift_fields(request: &mut Request) {
    if let (Value::Null, Value::Object(record)) = (&request.body, &request.response) {
        let mut flat = Map::new();
        flatten(record, None, &mut flat);
        request.response = flat.into();
    }
}

/// The completion with only the reason of its error, if that is like `HTTP 503 {"error": …}`.
pub(super) fn with_short_error(end: &Event) -> Option<Event> {
    let error = end.error.as_deref()?;
    let (status, body) = error.split_at(error.find('{')?);
    let body: Value = body.parse().ok()?;
    let reason = body["error"].as_str()?;
    Some(Event { error: Some(format!("{status}{reason}")), ..end.clone() })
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

/// Lifts the fields of inner objects, so that a narrow line can leave them out one by one. Leaves out the key.
fn flatten(record: &Map<String, Value>, key: Option<&str>, flat: &mut Map<String, Value>) {
    for (name, value) in record {
        let is_free = |name: &String| !record.contains_key(name) && !flat.contains_key(name);
        match value {
            Value::Object(inner) if (1..=LIFTED_MAX).contains(&inner.len()) && inner.keys().all(is_free) => {
                flatten(inner, key, flat)
            }
            Value::String(text) if Some(text.as_str()) == key && record.len() > 1 => {}
            _ => _ = flat.insert(name.clone(), value.clone()),
        }
    }
}

/// `None` unless the operation is a `GET`, or, without a contract, has no argument.
pub(super) fn read(op: &Operation<'_>, request: Option<&Request>) -> Option<Read> {
    let (request, output) = match request {
        Some(request) if request.line.starts_with("GET ") => (request.line.clone(), Some(&request.response)),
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
