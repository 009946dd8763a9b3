//! Numbers, lists and long strings for people to read.

use std::borrow::Cow;

/// A number with commas between thousands.
pub fn thousands(n: u64) -> String {
    let digits = n.to_string();
    let mut out = String::new();
    for (i, c) in digits.chars().enumerate() {
        if i > 0 && (digits.len() - i).is_multiple_of(3) {
            out.push(',');
        }
        out.push(c);
    }
    out
}

/// At most this many characters of a text, with `…` for the rest.
pub fn cut(text: &str, chars: usize) -> Cow<'_, str> {
    match text.char_indices().nth(chars) {
        Some((at, _)) => Cow::Owned(format!("{}…", &text[..at])),
        None => Cow::Borrowed(text),
    }
}

/// At most `limit` items, and the number of those left out.
pub fn listed<T: AsRef<str>>(items: &[T], limit: usize, separator: &str) -> String {
    let shown: Vec<&str> = items.iter().take(limit).map(AsRef::as_ref).collect();
    let more = items.len().saturating_sub(limit);
    let tail = if more == 0 { String::new() } else { format!(" and {more} more") };
    shown.join(separator) + &tail
}

/// `1 operation`, `2 operations`.
pub fn count(n: usize, noun: &str) -> String {
    let s = if n == 1 { "" } else { "s" };
    format!("{n} {noun}{s}")
}

/// `n1, n2 and n3`.
pub fn joined(items: &[String]) -> String {
    match items {
        [first @ .., last] if !first.is_empty() => format!("{} and {last}", first.join(", ")),
        _ => items.concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_and_lists_are_shortened() {
        assert_eq!((cut("häuser", 3), cut("abc", 3)), ("häu…".into(), "abc".into()));
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        assert_eq!([0, 1, 3].map(|length| joined(&nodes[..length])), ["", "n1", "n1, n2 and n3"]);
        assert_eq!(listed(&nodes, 2, ", "), "n1, n2 and 1 more");
    }
}
