//! What the parsers of all protocols share.

use ordeal_test_decisions::{Access, CallAnswer, Label};

/// The most names in a label, and the longest.
const LISTED_MAX: usize = 3;
const WORD_BYTES_MAX: usize = 40;

/// The bytes are not of this protocol.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Foreign;

pub(super) trait Parser: Send {
    /// Takes what it can from the caller's bytes, and adds a label for each command.
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), Foreign>;

    /// Reads the first bytes of an answer; `None` if it is only an interim one.
    fn answer(&self, bytes: &[u8]) -> Option<CallAnswer>;
}

/// The unread bytes of a stream.
#[derive(Default)]
pub(super) struct Input {
    pub(super) bytes: Vec<u8>,
    unwanted: usize,
}

impl Input {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        let skipped = self.unwanted.min(bytes.len());
        self.unwanted -= skipped;
        self.bytes.extend_from_slice(&bytes[skipped..]);
    }

    /// Drops so many bytes, also those that have not arrived yet.
    pub(super) fn skip(&mut self, length: usize) {
        self.unwanted = length.saturating_sub(self.bytes.len());
        self.bytes.drain(..length - self.unwanted);
    }
}

/// What the open transaction of a connection has written, if there is one.
#[derive(Default)]
pub(super) struct Transaction(Option<Vec<String>>);

impl Transaction {
    pub(super) fn begin(&mut self) {
        self.0.get_or_insert_default();
    }

    /// A write in it takes effect only with its commit.
    pub(super) fn include(&mut self, label: Label, object: &str) -> Label {
        let Some(written) = self.0.as_mut().filter(|_| label.access > Access::Uncommitted) else {
            return label;
        };
        if written.len() <= LISTED_MAX && !written.iter().any(|known| known == object) {
            written.push(object.to_owned());
        }
        Label { access: Access::Uncommitted, ..label }
    }

    /// Ends it. Returns the label of its commit, if it has written something.
    pub(super) fn end(&mut self, verb: &str) -> Option<Label> {
        let written = self.0.take().filter(|written| !written.is_empty())?;
        Some(Label::new(format!("{verb} {}", listed(written.iter().map(String::as_str))), Access::Write, ()))
    }
}

/// The first few, once each.
pub(super) fn listed<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let mut listed = Vec::new();
    for name in names {
        if listed.len() <= LISTED_MAX && !listed.contains(&name) {
            listed.push(if listed.len() < LISTED_MAX { name } else { "…" });
        }
    }
    listed.join(", ")
}

/// Whether it looks like a name that a programmer has chosen, and not like an id, an address or a token.
pub(super) fn is_word(text: &str) -> bool {
    let is_version = matches!(text.as_bytes(), [b'v', b'0'..=b'9']);
    is_version
        || (text.len() <= WORD_BYTES_MAX
            && text.bytes().all(|c| c.is_ascii_alphabetic() || b"-_.".contains(&c)))
}
