//! Lays text out for a terminal: lines break between words, and paths and commands stay whole.

use ordeal_core::Verdict;
use textwrap::core::{Word, display_width};
use textwrap::{Options, WordSeparator, WordSplitter};

use crate::escape::line;

/// The longest line, and the shortest even on a narrow terminal, in columns.
const COLUMNS_MAX: usize = 100;
const COLUMNS_MIN: usize = 30;
/// Longer text in backticks is a quotation, unless it is one of Ordeal's commands.
const CODE_COLUMNS_MAX: usize = 80;
/// The column where the text of a row begins.
const ROW_INDENT: usize = 14;

/// How text is formatted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Style {
    /// ANSI colours.
    pub colours: bool,
    /// The width of the terminal in characters; `None` for a file or a pipe.
    pub width: Option<usize>,
}

impl Style {
    pub(crate) fn paint(self, verdict: Verdict, text: &str) -> String {
        let code = match verdict {
            Verdict::Valid => "32",
            Verdict::Vacuous | Verdict::Unknown => "33",
            Verdict::Invalid => "31",
        };
        if self.colours { format!("\x1b[1;{code}m{text}\x1b[0m") } else { text.to_owned() }
    }

    /// The columns left in a line after the indentation.
    pub(crate) fn room(self, indent: usize) -> usize {
        let width = self.width.map_or(COLUMNS_MAX, |width| width.min(COLUMNS_MAX));
        width.saturating_sub(indent).max(COLUMNS_MIN)
    }

    /// A text that begins at this column. In a log, it stays in one line, where it can be searched for.
    pub(crate) fn lines(self, text: &str, indent: usize) -> Vec<String> {
        match self.width {
            Some(_) => wrap(text, self.room(indent)),
            None => vec![text.to_owned()],
        }
    }
}

/// The lines of a text below each other, the first after this label.
pub fn row(mut label: &str, text: &str, style: Style) -> String {
    let lines = text.lines().flat_map(|text| style.lines(&line(text), ROW_INDENT));
    lines.map(|text| unbroken_row(std::mem::take(&mut label), &text)).collect()
}

/// The same for paths and commands, which people copy.
pub fn unbroken_row(label: &str, text: &str) -> String {
    format!("{:ROW_INDENT$}{}\n", format!("  {label}"), line(text))
}

/// The columns that a text takes.
pub fn columns(text: &str) -> usize {
    display_width(text)
}

/// Breaks a line to fit this width. Longer words stay whole, and so do commands in backticks.
pub fn wrap(line: &str, room: usize) -> Vec<String> {
    let options = Options::new(room)
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation)
        .word_separator(WordSeparator::Custom(words));
    textwrap::wrap(line, options).into_iter().map(Into::into).collect()
}

fn words(line: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    let mut words = Vec::new();
    let mut start = 0;
    let mut end = 0;
    for word in WordSeparator::AsciiSpace.find_words(line) {
        end += word.word.len() + word.whitespace.len();
        if !is_inside_command(&line[start..], end - start) {
            words.push(Word::from(&line[start..end]));
            start = end;
        }
    }
    Box::new(words.into_iter())
}

/// Whether this offset is between the backticks of a command.
fn is_inside_command(text: &str, at: usize) -> bool {
    let (before, after) = text.split_at(at);
    let (Some((_, begun)), Some((rest, _))) = (before.rsplit_once('`'), after.split_once('`')) else {
        return false;
    };
    let is_open = before.matches('`').count() % 2 == 1;
    is_open && (begun.starts_with("ordeal ") || columns(begun) + columns(rest) <= CODE_COLUMNS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_are_broken_between_words_and_nothing_is_lost() {
        let text = "word ".repeat(100) + &"x-y/".repeat(80);
        let lines = wrap(&text, 60);
        assert_eq!(lines.join(" "), text);
        assert!(lines.iter().all(|line| line.len() <= 60 || !line.contains(' ')));
    }

    #[test]
    fn a_command_stays_whole() {
        assert_eq!(
            wrap("try `ordeal list targets`, or not", 16),
            ["try", "`ordeal list targets`,", "or not"]
        );
        assert_eq!(wrap("`ordeal list has no end", 12), ["`ordeal list", "has no end"]);
    }
}
