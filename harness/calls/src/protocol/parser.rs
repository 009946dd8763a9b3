//! What the parsers of all protocols share.

/// The most names in a label.
pub(super) const NAMES_MAX: usize = 3;
/// A longer text is no name that a programmer has chosen.
const WORD_BYTES_MAX: usize = 40;

/// The bytes are not of the parser's protocol.
#[derive(Debug)]
pub(super) struct WrongProtocol;

pub(super) trait Parser: Send {
    /// Takes what it can from the caller's bytes, and adds a label for each command.
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), WrongProtocol>;

    /// Reads the callee's bytes. Returns an answer if they show that it has done the work of a call, or refused it.
    fn answer(&mut self, bytes: &[u8]) -> Result<Option<CallAnswer>, WrongProtocol>;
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
    /// `None` if no transaction is open.
    writes: Option<Writes>,
}

#[derive(Default)]
struct Writes {
    /// The first few objects that were written.
    objects: Vec<String>,
    /// The shape of the first write.
    first_shape: Option<u64>,
    /// The first function that may have written.
    function: Option<String>,
    /// Whether the callee has shown that a function was called for its effect.
    is_confirmed: bool,
    isolation_level: Option<&'static str>,
}

impl Transaction {
    pub(super) fn begin(&mut self) {
        self.writes.get_or_insert_default();
    }

    pub(super) fn begin_at(&mut self, isolation_level: Option<&'static str>) {
        self.writes.get_or_insert_default().isolation_level = isolation_level;
    }

    /// Returns the label that a command has here: a write in a transaction takes effect only with the commit.
    pub(super) fn include(&mut self, label: Label, object: &str) -> Label {
        let Some(writes) = &mut self.writes else { return label };
        if label.access <= Access::Uncommitted {
            return label;
        }
        writes.first_shape.get_or_insert(label.shape);
        if label.is_write_presumed {
            writes.function.get_or_insert_with(|| object.to_owned());
            return Label { access: Access::Read, ..label };
        }
        if writes.objects.len() <= NAMES_MAX && !writes.objects.iter().any(|known| known == object) {
            writes.objects.push(object.to_owned());
        }
        Label { access: Access::Uncommitted, ..label }
    }

    pub(super) fn confirm_presumed_write(&mut self) {
        if let Some(writes) = &mut self.writes {
            writes.is_confirmed = true;
        }
    }

    /// Ends the transaction. Returns the label of its commit, if it may have written something.
    pub(super) fn commit(&mut self, verb: &str) -> Option<Label> {
        let writes = self.writes.take()?;
        let mut label = if writes.objects.is_empty() {
            let access = if writes.is_confirmed { Access::Write } else { Access::Unknown };
            let label = Label::new(format!("{verb} {}", writes.function?), access, ());
            Label { is_write_presumed: !writes.is_confirmed, ..label }
        } else {
            let objects = list_names(writes.objects.iter().map(String::as_str));
            Label::new(format!("{verb} {objects}"), Access::Write, ())
        };
        if let Some(level) = writes.isolation_level {
            label.statement += &format!(" (at {level})");
        }
        Some(Label { is_commit: true, ..label }.with_variant(writes.first_shape))
    }

    pub(super) fn roll_back(&mut self) {
        self.writes = None;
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
use crate::label::{Access, CallAnswer, Label};
