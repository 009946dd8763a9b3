//! What the parsers of all protocols share.

use ordeal_test_decisions::{Access, CallAnswer, Label};

/// The most names in a label.
const NAMES_MAX: usize = 3;
/// A longer text is no name that a programmer has chosen.
const WORD_BYTES_MAX: usize = 40;

/// The bytes are not of the parser's protocol.
#[derive(Debug)]
pub(super) struct WrongProtocol;

pub(super) trait Parser: Send {
    /// Takes what it can from the caller's bytes, and adds a label for each command.
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), WrongProtocol>;

    /// Reads the first bytes of an answer. Returns `None` if it is only an interim one.
    fn answer(&self, bytes: &[u8]) -> Option<CallAnswer>;
}

/// The unread bytes of a stream.
#[derive(Default)]
pub(super) struct Input {
    pub(super) bytes: Vec<u8>,
    /// How many bytes were skipped before they arrived.
    to_skip: usize,
}

impl Input {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        let skipped = self.to_skip.min(bytes.len());
        self.to_skip -= skipped;
        self.bytes.extend_from_slice(&bytes[skipped..]);
    }

    /// Drops so many bytes, also those that have not arrived yet.
    pub(super) fn skip(&mut self, length: usize) {
        let present = length.min(self.bytes.len());
        self.bytes.drain(..present);
        self.to_skip = length - present;
    }
}

/// Follows the transactions of a connection.
#[derive(Default)]
pub(super) struct Transaction {
    /// The first few objects that the open transaction has written; `None` if none is open.
    written: Option<Vec<String>>,
}

impl Transaction {
    pub(super) fn begin(&mut self) {
        self.written.get_or_insert_default();
    }

    /// Returns the label that a command has here: a write in a transaction takes effect only with the commit.
    pub(super) fn include(&mut self, label: Label, object: &str) -> Label {
        let Some(written) = &mut self.written else { return label };
        if label.access <= Access::Uncommitted {
            return label;
        }
        if written.len() <= NAMES_MAX && !written.iter().any(|known| known == object) {
            written.push(object.to_owned());
        }
        Label { access: Access::Uncommitted, ..label }
    }

    /// Ends the transaction. Returns the label of its commit, if it has written something.
    pub(super) fn commit(&mut self, verb: &str) -> Option<Label> {
        let written = self.written.take()?;
        if written.is_empty() {
            return None;
        }
        let objects = list_names(written.iter().map(String::as_str));
        Some(Label::new(format!("{verb} {objects}"), Access::Write, ()))
    }

    pub(super) fn roll_back(&mut self) {
        self.written = None;
    }
}

/// Lists the first few names, once each.
pub(super) fn list_names<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let mut listed = Vec::new();
    for name in names {
        if listed.contains(&name) {
            continue;
        }
        if listed.len() == NAMES_MAX {
            listed.push("…");
            break;
        }
        listed.push(name);
    }
    listed.join(", ")
}

/// Whether a text looks like a name that a programmer has chosen, and not like an id, an address or a token.
pub(super) fn is_word(text: &str) -> bool {
    let is_version = matches!(text.as_bytes(), [b'v', b'0'..=b'9']);
    let has_only_letters = text.bytes().all(|byte| byte.is_ascii_alphabetic() || b"-_.".contains(&byte));
    is_version || (has_only_letters && text.len() <= WORD_BYTES_MAX)
}
