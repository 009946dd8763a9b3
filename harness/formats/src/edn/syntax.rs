//! What both parsers of EDN must agree on.

use serde_json::Value;

/// The items of a set, in an order that does not depend on the file.
pub(super) fn sorted(mut items: Vec<Value>) -> Value {
    if items.iter().all(Value::is_i64) {
        items.sort_unstable_by_key(Value::as_i64);
    } else {
        items.sort_by_cached_key(Value::to_string);
    }
    Value::Array(items)
}

/// Whether a byte ends a symbol, a keyword or a number.
pub(super) const ENDS_TOKEN: [bool; 256] = {
    let mut ends = [false; 256];
    let delimiters = b" \t\n\r\x0c,;()[]{}\"";
    let mut at = 0;
    while at < delimiters.len() {
        ends[delimiters[at] as usize] = true;
        at += 1;
    }
    ends
};
