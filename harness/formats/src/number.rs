//! Numbers of any length, without loss: what no number type of JSON holds becomes text, so that different numbers stay
//! different.

use serde_json::{Number, Value};

/// An integer of any length; text if it fits no machine word.
pub(crate) fn whole(digits: &str) -> Value {
    if let Ok(number) = digits.parse::<i64>() {
        return number.into();
    }
    match digits.parse::<u64>() {
        Ok(number) => number.into(),
        Err(_) => Value::String(digits.trim_start_matches('+').to_owned()),
    }
}

/// The same for a word that may be something else: only digits, perhaps after a minus sign.
pub(crate) fn integer(word: &str) -> Option<Value> {
    let digits = word.strip_prefix('-').unwrap_or(word);
    (!digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit())).then(|| whole(word))
}

/// With this many digits, each float differs from all others.
const DIGITS_OF_FLOAT: usize = 17;

/// A number with a fraction or an exponent; text if no float holds it.
pub(crate) fn float(text: &str) -> Value {
    let number =
        text.parse::<f64>().ok().filter(|&number| text.len() <= DIGITS_OF_FLOAT || holds(number, text));
    number.and_then(Number::from_f64).map_or_else(|| Value::String(text.to_owned()), Value::Number)
}

/// Whether a decimal with many digits is how programs write this float, and not a number close to it.
fn holds(number: f64, text: &str) -> bool {
    let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, ""));
    let significant =
        digits.trim_start_matches(['+', '-', '0', '.']).bytes().filter(u8::is_ascii_digit).count();
    let decimals = digits.split_once('.').map_or(0, |(_, decimals)| decimals.len());
    significant <= DIGITS_OF_FLOAT || !exponent.is_empty() || format!("{number:.decimals$}") == digits
}
