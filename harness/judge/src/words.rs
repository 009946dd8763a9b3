//! Phrases that several findings share.

use ordeal_core::text::cut;

/// At most so many characters of a text, in backticks.
pub(crate) fn code(text: &str, chars: usize) -> String {
    format!("`{}`", cut(text, chars).replace('`', "'"))
}

/// `1.8 s`: a duration.
pub(crate) fn seconds(ms: u64) -> String {
    format!("{:.1} s", ms as f64 / 1e3)
}
