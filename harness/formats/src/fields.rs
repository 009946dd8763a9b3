//! Fields that several formats have in common.

use std::borrow::Cow;

use ordeal_core::{EventKind, Key};
use serde_json::Value;

use crate::json::{Why, unsigned};

/// The type of an event.
pub(crate) fn read_kind(text: &str) -> Result<EventKind, Why> {
    match text {
        "invoke" => Ok(EventKind::Invoke),
        "ok" => Ok(EventKind::Ok),
        "fail" => Ok(EventKind::Fail),
        "info" => Ok(EventKind::Info),
        other => Err(format!("expected the type invoke, ok, fail or info, not `{other}`")),
    }
}

/// A key. Anything but an integer becomes text.
pub(crate) fn read_key(value: Value) -> Option<Key> {
    let number = value.as_i64().or_else(|| unsigned(&value).and_then(|n| i64::try_from(n).ok()));
    number.map(Key::Int).or_else(|| as_text(value).map(Key::Text))
}

/// Text, or data that some tools write instead, such as a list as the reason of a failure.
pub(crate) fn as_text(value: Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::String(text) => Some(text),
        other => Some(other.to_string()),
    }
}

/// A function's name. Common names are not allocated.
pub(crate) fn function(name: Cow<'_, str>) -> Cow<'static, str> {
    const KNOWN: &[&str] = &[
        "read", "write", "cas", "txn", "add", "append", "enqueue", "dequeue", "push", "pop", "remove",
        "contains", "insert", "poll", "peek", "acquire", "release", "get", "put", "transfer",
    ];
    match KNOWN.iter().find(|known| **known == name) {
        Some(known) => Cow::Borrowed(known),
        None => Cow::Owned(name.into_owned()),
    }
}

/// Replaces the value that a format uses for "nothing" with null.
pub(crate) fn nothing_if(value: Value, nothing: i64) -> Value {
    if value.as_i64() == Some(nothing) { Value::Null } else { value }
}

/// Assigns a value. This saves the call that drops the old one, if that owns no memory.
#[inline(always)]
pub(crate) fn overwrite(old: &mut Value, new: Value) {
    if matches!(old, Value::String(_) | Value::Array(_) | Value::Object(_)) {
        *old = Value::Null;
    }
    std::mem::forget(std::mem::replace(old, new));
}
