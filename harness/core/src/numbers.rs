//! Numbers in JSON, which some languages only have as floats.

use serde_json::Value;

/// From here on, a float may be a rounded integer.
const EXACT_MAX: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

/// Replaces `45.0` with `45`, at any depth.
pub fn whole_numbers(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(whole_numbers),
        Value::Object(fields) => fields.values_mut().for_each(whole_numbers),
        Value::Number(number) if number.is_f64() => {
            if let Some(whole) = number.as_f64().filter(|n| n.fract() == 0.0 && n.abs() < EXACT_MAX) {
                *value = (whole as i64).into();
            }
        }
        _ => {}
    }
}
