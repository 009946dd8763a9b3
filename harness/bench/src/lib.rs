//! Measures checkers on the [suite](ordeal_simulator::suite).
//!
//! Each row is checked in a separate process, so that its peak memory can be measured. A program calls [`run`], which
//! starts the same program again for each row; the new process calls [`child`]. The history is simulated while it is
//! checked, and is never in memory as a whole unless the checker needs that. Only the checker's own time counts. The
//! program decides what to print.

mod measure;
mod process;
mod table;

pub use measure::{Measured, child, peak_bytes};
pub use process::run;
pub use table::{Tally, header, line};

use ordeal_core::Checker;

/// Returns the checker for the model with this name, if there is one.
pub type Judges = fn(&str) -> Option<Box<dyn Checker>>;

/// Whether a name matches a pattern in which `*` stands for anything.
pub fn fits(pattern: &str, name: &str) -> bool {
    match pattern.split_once('*') {
        None => pattern == name,
        Some((start, rest)) => name.strip_prefix(start).is_some_and(|name| {
            let mut ends = (0..=name.len()).filter(|&i| name.is_char_boundary(i));
            ends.any(|skipped| fits(rest, &name[skipped..]))
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_names() {
        for (pattern, name, expected) in [
            ("R-1k-c10", "R-1k-c10", true),
            ("R-*", "R-1k-c10", true),
            ("R-*", "XR-1k", false),
            ("*-bad", "R-10k-c10-bad", true),
            ("*-10k-*", "R-10k-c10", true),
            ("*-10k-*", "R-100k-c10", false),
            ("*", "", true),
            ("", "x", false),
        ] {
            assert_eq!(fits(pattern, name), expected, "{pattern} {name}");
        }
    }
}
