//! Fills in the placeholders of a probe, and compares responses with its patterns.

use serde_json::{Map, Value};

/// The most characters of a string, and the most items of a list, that evidence quotes.
const CHARS_MAX: usize = 48;
const ITEMS_MAX: usize = 4;

/// The values of the placeholders.
#[derive(Clone, Default)]
pub(super) struct Scope {
    /// What `$` stands for.
    pub(super) prefix: String,
    /// A name, and the length to which it is padded.
    pub(super) long_name: Option<(String, usize)>,
    /// What `#` stands for at the end of a name.
    pub(super) repetition: usize,
    pub(super) now_ms: u64,
    /// The fields of the request under test: `=field`.
    pub(super) request: Map<String, Value>,
    /// The fields of earlier responses: `@field`.
    pub(super) responses: Map<String, Value>,
}

impl Scope {
    /// A field is left out if its placeholder has no value.
    pub(super) fn fill_fields(&self, fields: &Map<String, Value>) -> Map<String, Value> {
        let field = |(name, value): (&String, _)| Some((self.name(name), self.fill(value)?));
        fields.iter().filter_map(field).collect()
    }

    pub(super) fn fill(&self, value: &Value) -> Option<Value> {
        match value {
            Value::Object(fields) => Some(self.fill_fields(fields).into()),
            Value::Array(items) => match &items[..] {
                [keyword, times, item] if keyword == "repeat" => {
                    let nth = |repetition| Scope { repetition, ..self.clone() }.fill(item);
                    (0..times.as_u64()? as usize).map(nth).collect()
                }
                _ => items.iter().map(|item| self.fill(item)).collect(),
            },
            Value::String(text) => self.fill_text(text),
            _ => Some(value.clone()),
        }
    }

    fn fill_text(&self, text: &str) -> Option<Value> {
        if let Some(offset) = text.strip_prefix("@now+") {
            return Some((self.now_ms + offset.parse::<u64>().ok()?).into());
        }
        if let Some(field) = text.strip_prefix('@') {
            return self.responses.get(field).cloned();
        }
        if let Some(field) = text.strip_prefix('=') {
            return self.request.get(field).cloned();
        }
        Some(match text.strip_suffix('#') {
            Some(stem) => format!("{}{}", self.name(stem), self.repetition).into(),
            None => self.name(text).into(),
        })
    }

    fn name(&self, text: &str) -> String {
        let Some(name) = text.strip_prefix('$') else { return text.to_owned() };
        let name = format!("{}{name}", self.prefix);
        match &self.long_name {
            // Every kind of character that an id may have.
            Some((long, chars)) if long == text => format!("{:x<chars$}", name + "._Z"),
            _ => name,
        }
    }
}

/// How a response compares with a pattern, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fit {
    Same,
    Different,
    /// A field is missing or has another type. That may be the mistake of an adapter, so it is no evidence.
    Unreadable,
}

/// A response may have fields that the pattern lacks. It may omit a null, and have null for an empty list or object.
pub(super) fn fit(pattern: &Value, actual: &Value) -> Fit {
    let worst = |fits: &mut dyn Iterator<Item = Fit>| fits.max().unwrap_or(Fit::Same);
    match (pattern, actual) {
        _ if pattern == actual => Fit::Same,
        (Value::Array(due), Value::Null) if due.is_empty() => Fit::Same,
        (Value::Object(due), Value::Null) if due.is_empty() => Fit::Same,
        (Value::Object(due), Value::Object(fields)) => {
            worst(&mut due.iter().map(|(name, due)| match fields.get(name) {
                None if !due.is_null() => Fit::Unreadable,
                found => fit(due, found.unwrap_or(&Value::Null)),
            }))
        }
        (Value::Array(due), Value::Array(items)) if due.len() == items.len() => {
            worst(&mut due.iter().zip(items).map(|(due, item)| fit(due, item)))
        }
        (Value::Null, _) | (_, Value::Null) => Fit::Different,
        _ if std::mem::discriminant(pattern) == std::mem::discriminant(actual) => Fit::Different,
        _ => Fit::Unreadable,
    }
}

/// A value as evidence quotes it.
pub(super) fn abridged(value: &Value) -> String {
    match value {
        Value::String(text) if text.chars().count() > CHARS_MAX => {
            let head = String::from_iter(text.chars().take(CHARS_MAX / 3));
            format!("\"{head}…\" ({} characters)", text.chars().count())
        }
        Value::Array(items) if items.len() > ITEMS_MAX => {
            format!("[{}, … ({} items)]", abridged(&items[0]), items.len())
        }
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(abridged)).join(", ")),
        Value::Object(fields) if fields.len() > 3 * ITEMS_MAX => format!("{{… ({} fields)}}", fields.len()),
        Value::Object(fields) => {
            let fields = fields.iter().map(|(name, value)| format!("{name}: {}", abridged(value)));
            format!("{{{}}}", Vec::from_iter(fields).join(", "))
        }
        _ => value.to_string(),
    }
}
