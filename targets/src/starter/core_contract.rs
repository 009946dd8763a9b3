//! The business core of a contract: its OpenAPI document without what belongs to the pattern.
//!
//! It works on lines, so that the layout and the comments stay. An entry belongs to the pattern if [`MARK`] is on its
//! first line, or is one of its own keys. Where OpenAPI allows no extension, the mark is a comment.

use std::iter::Peekable;
use std::str::Lines;

const MARK: &str = "x-pattern: true";

/// The parts of the description that belong to the pattern: how each begins, and what may follow it.
const PATTERN_PARAGRAPHS: [(&str, &[&str]); 2] = [
    ("**What the pattern adds.**", &["<!-- rules: begin"]),
    ("It also lists these rules", &["With `pattern=false`, it adds", "<!-- rules: end"]),
];

pub(super) fn business_core(contract: &str) -> String {
    let mut text = contract.to_owned();
    for (begin, next) in PATTERN_PARAGRAPHS {
        if let Some(from) = text.find(begin)
            && let Some(length) = next.iter().find_map(|next| text[from..].find(next))
        {
            text.replace_range(from..from + length, "");
        }
    }
    entries(&mut text.lines().peekable(), 0).iter().map(Entry::core).collect()
}

/// A line, with the lines that are indented below it.
struct Entry<'a> {
    line: &'a str,
    children: Vec<Entry<'a>>,
}

/// Takes the entries up to the first line with less than this indentation.
fn entries<'a>(lines: &mut Peekable<Lines<'a>>, indent_min: usize) -> Vec<Entry<'a>> {
    let indent = |line: &str| line.find(|it| it != ' ').unwrap_or(usize::MAX);
    let mut found = Vec::new();
    while let Some(line) = lines.next_if(|line| indent(line) >= indent_min) {
        found.push(Entry { line, children: entries(lines, indent(line).saturating_add(1)) });
    }
    found
}

impl Entry<'_> {
    fn key(&self) -> &str {
        self.line.trim_start().split(':').next().unwrap_or_default()
    }

    fn is_pattern(&self) -> bool {
        let is_marked = self.line.contains(MARK) || self.children.iter().any(|it| it.line.trim() == MARK);
        // The parameters of a path are of no use without its operations.
        let mut contents = self.children.iter().filter(|it| it.key() != "parameters").peekable();
        let is_emptied =
            self.line.ends_with(':') && contents.peek().is_some() && contents.all(Entry::is_pattern);
        is_marked || is_emptied
    }

    /// Its lines, without those of the pattern.
    fn core(&self) -> String {
        if self.is_pattern() {
            return String::new();
        }
        let mut text = format!("{}\n", self.line);
        for child in &self.children {
            let required = child.line.split_once("required: [");
            let Some((indent, list)) = required.filter(|(before, _)| before.trim().is_empty()) else {
                text += &child.core();
                continue;
            };
            let names = list.trim_end_matches(']').split(", ");
            let names = Vec::from_iter(names.filter(|name| !self.has_pattern_property(name)));
            if !names.is_empty() {
                text += &format!("{indent}required: [{}]\n", names.join(", "));
            }
        }
        text
    }

    fn has_pattern_property(&self, name: &str) -> bool {
        let properties = self.children.iter().filter(|it| it.key() == "properties");
        properties.flat_map(|it| &it.children).any(|it| it.key() == name && it.is_pattern())
    }
}
