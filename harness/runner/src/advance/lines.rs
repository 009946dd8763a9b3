//! Tells log lines that show advance from those of a loop.
//!
//! The *shape* of a line is its text without numbers, times, addresses and ids. A line shows advance if its shape is new,
//! or if one of its numbers has always moved in one direction and does so again. A complaint shows none, since loops
//! count their attempts too; but a percentage always counts.

use std::cmp::Ordering;
use std::collections::HashMap;

use ordeal_os::text::without_colours;

/// The words of errors.
const ERRORS: [&str; 14] = [
    "cannot",
    "denied",
    "error",
    "exception",
    "fail",
    "failed",
    "failure",
    "fatal",
    "panic",
    "refused",
    "timed",
    "timeout",
    "unable",
    "unreachable",
];
/// The words of loops that only pass the time.
const WAITS: [&str; 12] = [
    "alive",
    "attempt",
    "election",
    "heartbeat",
    "reconnect",
    "reconnecting",
    "retries",
    "retry",
    "retrying",
    "uptime",
    "wait",
    "waiting",
];
/// The most shapes that are remembered. Further ones count as new.
const SHAPES_MAX: usize = 10_000;
/// How much of a line is looked at.
const LINE_BYTES_MAX: usize = 400;
/// The fewest characters of an id in hexadecimal.
const ID_CHARS_MIN: usize = 4;

/// The lines of one log.
#[derive(Default)]
pub(super) struct LogLines {
    /// The beginning of the next line.
    partial: Vec<u8>,
    shapes: HashMap<String, Vec<Counter>>,
}

/// The number at one place of a shape.
struct Counter {
    last: f64,
    trend: Trend,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Trend {
    Constant,
    Steady(Ordering),
    Erratic,
}

impl Counter {
    /// Takes the next value, and returns whether it continues a trend.
    fn advances_to(&mut self, value: f64) -> bool {
        let step = value.total_cmp(&self.last);
        self.last = value;
        if step == Ordering::Equal {
            return false;
        }
        let is_steady = [Trend::Constant, Trend::Steady(step)].contains(&self.trend);
        self.trend = if is_steady { Trend::Steady(step) } else { Trend::Erratic };
        is_steady
    }
}

impl LogLines {
    /// Takes the next bytes of the log. Returns the last line in them that shows advance.
    pub(super) fn take(&mut self, bytes: &[u8]) -> Option<String> {
        let mut advancing = None;
        for &byte in bytes {
            // Progress bars end their lines with a carriage return.
            if matches!(byte, b'\n' | b'\r') {
                let line =
                    without_colours(String::from_utf8_lossy(&std::mem::take(&mut self.partial)).trim());
                if self.shows_advance(&line) {
                    advancing = Some(line);
                }
            } else if self.partial.len() < LINE_BYTES_MAX {
                self.partial.push(byte);
            }
        }
        advancing
    }

    fn shows_advance(&mut self, line: &str) -> bool {
        let is_complaint = is_complaint(line);
        let tokens = tokens(line);
        let shape = shape(line);
        let numbers = tokens.iter().filter_map(|token| match *token {
            Token::Number { value, is_percentage, .. } => Some((value, is_percentage)),
            _ => None,
        });
        let Some(counters) = self.shapes.get_mut(&shape) else {
            if self.shapes.len() < SHAPES_MAX {
                self.shapes.insert(
                    shape,
                    numbers.map(|(last, _)| Counter { last, trend: Trend::Constant }).collect(),
                );
            }
            return !is_complaint && !line.is_empty();
        };
        let mut advances = false;
        for (counter, (value, is_percentage)) in counters.iter_mut().zip(numbers) {
            advances |= counter.advances_to(value) && (is_percentage || !is_complaint);
        }
        advances
    }
}

/// Whether a line reports an error.
pub(crate) fn is_error(line: &str) -> bool {
    let is_exception = |word: &str| word.ends_with("Error") || word.ends_with("Exception");
    words(line).any(is_exception) || has_any(line, &ERRORS)
}

/// Whether a line reports an error, or that the program is waiting.
pub(super) fn is_complaint(line: &str) -> bool {
    is_error(line) || has_any(line, &WAITS)
}

fn words(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_ascii_alphabetic())
}

fn has_any(line: &str, wanted: &[&str]) -> bool {
    words(line).any(|word| wanted.iter().any(|wanted| word.eq_ignore_ascii_case(wanted)))
}

/// What lines of one kind have in common.
pub(crate) fn shape(line: &str) -> String {
    let part = |token| match token {
        Token::Text(text) => text,
        Token::Number { .. } | Token::Id(_) => "#",
        Token::Time => "",
    };
    // Columns are padded to the width of their numbers.
    tokens(line).into_iter().map(part).filter(|part| *part != " ").collect()
}

/// A line without its times and addresses.
pub(super) fn without_times(line: &str) -> String {
    let part = |token| match token {
        Token::Text(text) | Token::Id(text) | Token::Number { text, .. } => text,
        Token::Time => "",
    };
    tokens(line).into_iter().map(part).collect()
}

#[derive(Clone, Copy)]
enum Token<'a> {
    Text(&'a str),
    Number {
        text: &'a str,
        value: f64,
        is_percentage: bool,
    },
    Id(&'a str),
    /// Also a date, or an address.
    Time,
}

fn tokens(line: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    let mut rest = line;
    while let Some(first) = rest.chars().next() {
        let word = prefix(rest, |c| c.is_ascii_alphanumeric());
        let is_id = word.len() >= ID_CHARS_MIN
            && word.chars().all(|c| c.is_ascii_hexdigit())
            && word.chars().any(|c| c.is_ascii_alphabetic());
        let text = if is_id {
            word
        } else if first.is_ascii_digit() {
            prefix(rest, |c| c.is_ascii_digit() || ":.,/-T".contains(c))
                .trim_end_matches(|c: char| !c.is_ascii_digit())
        } else if first.is_ascii_alphabetic() {
            prefix(rest, |c| c.is_ascii_alphabetic())
        } else {
            &rest[..first.len_utf8()]
        };
        let before = &line[..line.len() - rest.len()];
        rest = &rest[text.len()..];
        tokens.push(if is_id {
            Token::Id(text)
        } else if first.is_ascii_digit() {
            numeric(before, text, rest)
        } else {
            Token::Text(text)
        });
    }
    tokens
}

fn prefix(text: &str, belongs: impl Fn(char) -> bool) -> &str {
    &text[..text.find(|c| !belongs(c)).unwrap_or(text.len())]
}

/// Reads digits with separators between them.
fn numeric<'a>(before: &str, text: &'a str, after: &str) -> Token<'a> {
    let is_percentage = after.trim_start().starts_with('%');
    let whole = prefix(text, |c| c.is_ascii_digit());
    let is_unix_time = whole.starts_with('1') && [10, 13, 16, 19].contains(&whole.len());
    let is_uptime = before.trim_matches([' ', '[']).is_empty() && text.contains('.') && !is_percentage;
    let is_date_or_address = text.contains(':') || text.matches(['.', '/', '-']).count() > 1;
    // Of `12/500`, the first number moves.
    let value = prefix(text, |c| !"/-T".contains(c)).replace(',', "").parse();
    match value {
        Ok(value) if !(is_unix_time || is_uptime || is_date_or_address) => {
            Token::Number { text, value, is_percentage }
        }
        _ => Token::Time,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Whether the last line shows advance, after one with each of these values in place of `@`.
    fn advances(template: &str, values: [u32; 3]) -> bool {
        let mut log = LogLines::default();
        let shown = values
            .map(|value| log.take(format!("{}\n", template.replace('@', &value.to_string())).as_bytes()));
        shown[2].is_some()
    }

    #[test]
    fn a_counter_that_keeps_its_direction_shows_advance() {
        for template in [
            "recovering: @.3%",
            "2026-12-30T12:00:01.123Z replayed @/500 segments, 0 errors",
            r#"{"ts":1798670001.5,"msg":"loaded","keys":@,"took":"3ms"}"#,
            "waiting for the replay: @ %",
            "@.5%",
        ] {
            assert!(advances(template, [11, 12, 13]), "{template}");
        }
        assert!(advances("@ entries left", [13, 12, 11]));
        assert!(!advances("memory: @ MB", [11, 13, 12]));
    }

    #[test]
    fn a_loop_shows_no_advance() {
        for template in [
            "no leader",
            "2026-12-30 12:00:@,0@ no leader",
            "[  @.123] no leader",
            "17986700@ no leader",
            r#"10.78.0.254:500@ - "GET /health" 503"#,
            "request 3fa9c@ has no leader",
            "retry @/100",
            "\u{1b}[1;31mERROR\u{1b}[0m in round @",
            "starting a new election at term @",
            "java.net.ConnectException: peer @",
        ] {
            assert!(!advances(template, [11, 12, 13]), "{template}");
        }
    }

    #[test]
    fn a_new_kind_of_line_shows_advance_once_it_is_whole() {
        let mut log = LogLines::default();
        assert_eq!(log.take(b"opening the in"), None);
        assert_eq!(log.take(b"dex\ncannot bind\n\n").as_deref(), Some("opening the index"));
        assert_eq!(log.take(b"opening the index\n"), None);
    }
}
