//! What a node does that a run can show, and at which a fault can be aimed.

use serde::{Deserialize, Serialize};

/// The length of a log template, in bytes. Shorter texts occur in too many lines.
const TEMPLATE_BYTES: (usize, usize) = (8, 80);

/// Something that a node does, and at which a fault can be aimed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Event {
    /// It logs a line with this text: see [`log_template`].
    Log(String),
    /// It makes this call on a file with this pattern of its path.
    File(String, String),
    /// It becomes primary.
    Primary,
}

/// The fault that came before an event: its kind, and its name if it is an operator's action.
pub type Cause = (String, Option<String>);

/// An event, with its cause if there was one.
pub type Sighting = (Event, Option<Cause>);

/// The text that a line shares with others of its kind: its longest series of words without digits. Of a structured
/// line, only the message counts.
pub fn log_template(line: &str) -> Option<&str> {
    let message = [r#""msg":""#, r#""message":""#, r#"msg=""#].iter().find_map(|key| line.split_once(key));
    let message = message.map_or(line, |(_, rest)| rest.split('"').next().unwrap_or(rest));
    let (mut longest, mut from, mut at) = ("", 0, 0);
    for word in message.split_inclusive(' ') {
        at += word.len();
        if word.contains(|c: char| c.is_ascii_digit() || c.is_control() || c == '\u{fffd}') {
            from = at;
        } else if message[from..at].trim().len() > longest.len() {
            longest = message[from..at].trim();
        }
    }
    let (least, most) = TEMPLATE_BYTES;
    let end = (0..=longest.len().min(most)).rfind(|&end| longest.is_char_boundary(end))?;
    (end >= least && longest.contains(char::is_alphabetic)).then(|| &longest[..end])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_template_is_the_part_of_a_line_that_recurs() {
        for (line, template) in [
            ("2026-01-02 10:00:01 I | n1 became leader at term 7", Some("became leader at term")),
            (
                r#"{"level":"info","caller":"a long path without digits","msg":"saved snapshot","index":5}"#,
                Some("saved snapshot"),
            ),
            ("\u{1b}[31m failed to sync the log", Some("failed to sync the log")),
            ("12 34 ok", None),
            ("------------", None),
        ] {
            assert_eq!(log_template(line), template);
        }
        assert_eq!(log_template(&"€".repeat(100).replacen('€', "a", 1)).map(str::len), Some(79));
    }
}
