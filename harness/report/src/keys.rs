//! Which events are about a key: the one rule for `ordeal show` and for the table of a report.

use ordeal_core::{Event, names};
use serde_json::Value;

/// Whether a client's event has this key, has a step with it, or names it in its value.
pub fn is_about(event: &Event, key: &str) -> bool {
    let own = keys_of(event);
    // Beside a key, numbers are values.
    let may_be_inside = own.is_empty() || key.parse::<i64>().is_err();
    own.iter().any(|own| own == key) || (may_be_inside && mentions(&event.value, key))
}

/// The key of an event, or those in the steps of a transaction: `[f, key, value]` or `[f, {key: value}]`.
pub fn keys_of(event: &Event) -> Vec<String> {
    if let Some(key) = &event.key {
        return vec![key.to_string()];
    }
    let steps = event.value.as_array().filter(|steps| steps.iter().all(|step| step[0].is_string()));
    let keys = |step: &Value| match &step[1] {
        Value::Null => Vec::new(),
        Value::String(key) => vec![key.clone()],
        Value::Object(by_key) => by_key.keys().cloned().collect(),
        key => vec![key.to_string()],
    };
    steps.into_iter().flatten().flat_map(keys).collect()
}

/// Whether a string, a number or the name of a field in this value equals the key.
pub(crate) fn mentions(value: &Value, key: &str) -> bool {
    match value {
        Value::String(text) => text == key,
        Value::Number(number) => key.parse().is_ok_and(|key| number.as_i64() == Some(key)),
        Value::Array(items) => items.iter().any(|item| mentions(item, key)),
        Value::Object(fields) => fields.iter().any(|(name, value)| name == key || mentions(value, key)),
        Value::Null | Value::Bool(_) => false,
    }
}

/// The words of a text that are ids, such as `e975`. Names of nodes are none.
pub(crate) fn ids_in(text: &str) -> Vec<&str> {
    let words = text.split(|c: char| !c.is_alphanumeric() && !"/-_".contains(c));
    let is_id = |word: &&str| {
        word.contains(|c: char| c.is_ascii_digit())
            && word.parse::<i64>().is_err()
            && names::index(word).is_none()
    };
    words.filter(is_id).collect()
}

/// Whether a text has the key as a word of its own.
pub(crate) fn shows(text: &str, key: &str) -> bool {
    text.match_indices(key).any(|(at, _)| {
        !text[..at].ends_with(char::is_alphanumeric)
            && !text[at + key.len()..].starts_with(char::is_alphanumeric)
    })
}

#[cfg(test)]
mod tests {
    use ordeal_core::Key;

    use super::*;
    use crate::testing::history;

    #[test]
    fn keys_are_found_in_steps_and_inside_values() {
        for (own, value, key, expected) in [
            (None, r#"[["r",3,[16]],["append",16,1]]"#, "16", true),
            (None, r#"[["w","16",1]]"#, "16", true),
            (None, r#"[["poll",{"16":[[0,1]]}]]"#, "16", true),
            (None, r#"[["r",3,[16]],["append",160,16]]"#, "16", false),
            (None, r#"[["poll",{"1":[[16,16]]}]]"#, "16", false),
            (None, r#"{"from":16,"to":2}"#, "16", true),
            (None, "[1,2]", "16", false),
            (Some(3), "16", "16", false),
            (Some(3), r#"{"id":"o40"}"#, "o40", true),
            (Some(3), r#"{"id":"o407"}"#, "o40", false),
        ] {
            let mut event = history(&[(0, 0, "ok", "txn")]).events.remove(0);
            event.key = own.map(Key::Int);
            event.value = value.parse().unwrap();
            assert_eq!(is_about(&event, key), expected, "{value}");
        }
    }
}
