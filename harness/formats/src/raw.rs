//! An event of Jepsen before it is sorted and paired.

use std::borrow::Cow;

use ordeal_core::{EventKind, Key, NEMESIS};
use serde_json::Value;

use crate::fields::{as_text, function, read_key, read_kind};
use crate::json::unsigned;
use crate::stamp::{Stamp, stamp};

/// A map as it is in the file.
#[derive(Debug, Default)]
pub(crate) struct Raw {
    pub(crate) process: Value,
    pub(crate) kind: Option<EventKind>,
    pub(crate) f: Option<Cow<'static, str>>,
    pub(crate) value: Value,
    pub(crate) index: Option<u64>,
    pub(crate) time: Option<u64>,
    pub(crate) stamp: Option<Stamp>,
    pub(crate) key: Option<Key>,
    pub(crate) node: Option<String>,
    pub(crate) error: Option<String>,
    /// Marked as a final read.
    pub(crate) last: bool,
}

/// A name as text, without the colon of an EDN keyword.
pub(crate) fn plain(value: Value) -> Value {
    match value {
        Value::String(text) => Value::String(text.strip_prefix(':').map(str::to_owned).unwrap_or(text)),
        other => other,
    }
}

/// The number of values within a value.
fn nested_values(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.len() + items.iter().map(nested_values).sum::<usize>(),
        Value::Object(fields) => 2 * fields.len() + fields.values().map(nested_values).sum::<usize>(),
        _ => 0,
    }
}

impl Raw {
    /// The stamp, if it determines the event's place.
    pub(crate) fn order_stamp(&self) -> Option<Stamp> {
        self.stamp.filter(|_| self.index.is_none() && self.process != NEMESIS)
    }

    pub(crate) fn is_invocation(&self) -> bool {
        self.kind == Some(EventKind::Invoke)
    }

    /// An estimate of its memory.
    pub(crate) fn bytes(&self) -> usize {
        size_of::<Raw>() + size_of::<Value>() * nested_values(&self.value)
    }

    pub(crate) fn set(&mut self, name: &str, value: Value) -> Result<(), String> {
        let text = |value: Value, name: &str| match plain(value) {
            Value::String(text) => Ok(text),
            other => Err(format!("expected a name as `{name}`, not {other}")),
        };
        match name {
            "process" => self.process = plain(value),
            "type" => self.kind = Some(read_kind(&text(value, name)?)?),
            "f" if value.is_null() => self.f = None,
            "f" => self.f = Some(function(text(value, name)?.into())),
            "value" => self.value = value,
            "index" => self.index = unsigned(&value),
            "time" => (self.time, self.stamp) = (unsigned(&value), stamp(&value)),
            "key" => self.key = read_key(plain(value)),
            "node" => self.node = as_text(plain(value)),
            "error" => self.error = as_text(plain(value)),
            "final?" => self.last = value == Value::Bool(true),
            _ => {}
        }
        Ok(())
    }
}
