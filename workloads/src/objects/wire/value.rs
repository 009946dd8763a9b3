//! The output of a successful operation, in the one form that checkers read.
//!
//! Other forms are accepted if they have only one meaning. Only the form is checked here: whether the system may return
//! this value is up to the checkers.

use serde_json::Value;
use serde_json::value::RawValue;

use crate::objects::{Call, Missing, is_integer};

/// The output of an operation with this input. `may_echo`: a value that equals the input may only repeat the request.
///
/// # Errors
/// A description of what was expected.
pub(super) fn output(
    call: &Call,
    input: &Value,
    raw: Option<&RawValue>,
    may_echo: bool,
) -> Result<Value, &'static str> {
    let expected = &call.answer;
    if expected.missing == Missing::Repeated {
        // Whatever else the driver returned, such as a number of rows, says nothing about the object.
        return Ok(input.clone());
    }
    let text = raw.map_or("null", RawValue::get);
    let mut value: Value = serde_json::from_str(text).map_err(|_| expected.what)?;
    ordeal_core::whole_numbers(&mut value);
    if expected.missing == Missing::Unspecified || (value.is_null() && expected.missing == Missing::Null) {
        return Ok(value);
    }
    if value.is_null() && !(expected.fits)(&value) {
        value = Value::Array(Vec::new());
    }
    if !(expected.fits)(&value) {
        return Err(expected.what);
    }
    let fits = match call.f {
        // `[old, new]` must not be taken for `[version, value]`, nor an entry for its offset.
        "cas" | "append" if may_echo && value == *input => return Ok(Value::Null),
        "write" | "cas" if value.is_number() && value != *input.get(1).unwrap_or(input) => {
            return Err("null, the value written, or [version, value]");
        }
        // Rounding would make different identifiers equal.
        "generate" if value.is_f64() => return Ok(text.into()),
        "echo" => raw.is_some(),
        "watch" => true,
        "poll" => items(&value).iter().all(|entry| is_integer(&entry[1])),
        "txn" => are_same_steps(items(input), items(&value)),
        // The only other objects are balances, by the numbers of the accounts.
        _ => value.as_object().is_none_or(|accounts| accounts.keys().all(|name| name.parse::<u64>().is_ok())),
    };
    if fits { Ok(value) } else { Err(expected.what) }
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Whether the steps of a transaction differ from those requested only in what they read.
fn are_same_steps(requested: &[Value], returned: &[Value]) -> bool {
    let is_same_read = |asked: &Value, step: &Value| asked[0] == "r" && step[0] == "r" && step[1] == asked[1];
    let is_same = |(asked, step): (&Value, &Value)| step == asked || is_same_read(asked, step);
    requested.len() == returned.len() && requested.iter().zip(returned).all(is_same)
}
