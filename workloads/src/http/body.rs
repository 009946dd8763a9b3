//! Parses response bodies, and accepts what JSON libraries commonly write if it is unambiguous: a byte order mark,
//! `45.0` for 45, an omitted null, and null for an empty list or map.

use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer};
use serde_json::{Error, Value};

/// The most memory that a parsed body may take, and about what an object and any other value take.
const PARSED_BYTES_MAX: usize = 512 << 20;
const OBJECT_BYTES: usize = 700;
const VALUE_BYTES: usize = 64;
/// The most characters of a body that are quoted.
const QUOTE_CHARS_MAX: usize = 200;

/// The beginning of a body or an invalid result, for an error message.
pub fn quote(bytes: &[u8]) -> String {
    // A character has at most four bytes.
    let head = &bytes[..bytes.len().min(QUOTE_CHARS_MAX * 4)];
    String::from_utf8_lossy(head).trim().chars().take(QUOTE_CHARS_MAX).collect()
}

pub(crate) fn without_byte_order_mark(body: &[u8]) -> &[u8] {
    body.strip_prefix("\u{feff}".as_bytes()).unwrap_or(body)
}

/// Refuses JSON that would take too much memory: up to 200 times its length.
pub(crate) fn check_size(json: &[u8]) -> Result<(), String> {
    if json.len() < PARSED_BYTES_MAX / OBJECT_BYTES {
        return Ok(());
    }
    let (mut bytes, mut is_in_string, mut rest) = (0, false, json.iter());
    while let Some(byte) = rest.next() {
        match (byte, is_in_string) {
            (b'"', _) => is_in_string = !is_in_string,
            (b'\\', true) => drop(rest.next()),
            (b'{', false) => bytes += OBJECT_BYTES,
            (b'[', false) => bytes += 2 * VALUE_BYTES,
            (b',', false) => bytes += VALUE_BYTES,
            _ => {}
        }
    }
    match bytes > PARSED_BYTES_MAX {
        true => Err(format!(
            "has so many values that it would take over {} MiB of memory",
            PARSED_BYTES_MAX >> 20
        )),
        false => Ok(()),
    }
}

/// Parses a body as `T`. Use [`parse_untyped`] if `T` contains a [`Value`].
pub(crate) fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(body).or_else(|_| parse_untyped(body))
}

/// Like [`parse`], but also converts whole numbers to integers where `T` would take any number.
pub(crate) fn parse_untyped<T: DeserializeOwned>(body: &[u8]) -> Result<T, Error> {
    T::deserialize(&value_of(body)?)
}

fn value_of(body: &[u8]) -> Result<Value, Error> {
    check_size(body).map_err(|why| Error::custom(format!("it {why}")))?;
    let mut value = serde_json::from_slice(without_byte_order_mark(body))?;
    ordeal_core::whole_numbers(&mut value);
    Ok(value)
}

/// Parses a body whose fields may all be null. Without `field`, it must have no other content either: that would be
/// a response in another format rather than an omitted null.
pub(crate) fn parse_nullable<T: DeserializeOwned>(body: &[u8], field: &'static str) -> Result<T, Error> {
    let value = value_of(body)?;
    let is_empty = value.as_object().is_some_and(|fields| fields.values().all(Value::is_null));
    if value.get(field).is_none() && !is_empty {
        return Err(Error::missing_field(field));
    }
    T::deserialize(&value)
}

/// For `deserialize_with`: a list or map that may be null if it is empty.
pub(crate) fn or_empty<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(
    from: D,
) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exact_whole_numbers_are_integers() {
        assert_eq!(parse::<Vec<i64>>(b"[45.0, -1e3, 9007199254740993]").unwrap(), [45, -1000, (1 << 53) + 1]);
        for ambiguous in ["45.5", "9007199254740994.0", "\"45\"", "null"] {
            assert!(parse::<i64>(ambiguous.as_bytes()).is_err(), "{ambiguous}");
        }
    }
}
