//! Labels the statements of PostgreSQL. A prepared one counts when it is executed, so a warm cache changes no label.
//! Source: the chapter "Frontend/Backend Protocol" of its manual.

mod answers;
mod framing;

use std::collections::VecDeque;

use self::answers::{Answers, OpenCall};
use self::framing::{HEADER_BYTES, MESSAGE_BYTES_MAX, header};
use super::parser::{Input, NAMES_MAX, Parser, Transaction, WrongProtocol};
use super::sql::{Script, Statement, UNKNOWN_FUNCTION};
use crate::label::{Access, CallAnswer, Label};

/// The most prepared statements that are kept.
const PREPARED_MAX: usize = 1_024;
/// The server's limit for the name of a prepared statement.
const NAME_BYTES_MAX: usize = 63;

/// The major versions in a startup message, and in a request for encryption.
const PROTOCOL_VERSION: u16 = 3;
const ENCRYPTION_REQUEST: u16 = 1234;

/// The kinds of the client's messages.
const QUERY: u8 = b'Q';
const PARSE: u8 = b'P';
const BIND: u8 = b'B';
const EXECUTE: u8 = b'E';
const SYNC: u8 = b'S';
const FUNCTION_CALL: u8 = b'F';

#[derive(Default)]
pub(super) struct Postgres {
    has_started: bool,
    /// The prepared statements by name, the one that was used last first. `None` stands for one that uses no data.
    prepared: VecDeque<(Vec<u8>, Option<Statement>)>,
    /// The statement that the next `Execute` runs.
    bound: Option<Statement>,
    text: Option<Text>,
    transaction: Transaction,
    /// The call that the bytes in hand make.
    call: Option<OpenCall>,
    answers: Answers,
}

/// The SQL of a message that is being read.
struct Text {
    script: Script,
    /// How much of the message is still to come.
    bytes_left: usize,
    purpose: Purpose,
}

enum Purpose {
    /// The labels wait for the end of the message, because the server does.
    Run {
        labels: Vec<Label>,
    },
    Prepare {
        name: Vec<u8>,
        statement: Option<Statement>,
    },
}

impl Parser for Postgres {
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), WrongProtocol> {
        while !self.has_started {
            let Some(&beginning) = input.bytes.first_chunk() else { return Ok(()) };
            let length = self.read_startup(beginning)?;
            input.skip(length);
        }
        loop {
            if let Some(text) = self.text.take() {
                self.read_text(text, input, labels);
            }
            let Some((kind, length)) = header(&input.bytes) else { break };
            if !kind.is_ascii_alphabetic() || length < HEADER_BYTES {
                return Err(WrongProtocol);
            }
            let Some(body) = input.bytes.get(HEADER_BYTES..length.min(MESSAGE_BYTES_MAX)) else { break };
            let bytes_read = self.read_message(kind, length - HEADER_BYTES, body, labels);
            input.skip(HEADER_BYTES + bytes_read);
        }
        if !labels.is_empty()
            && let Some(call) = self.call.take()
        {
            self.answers.expect(call);
        }
        Ok(())
    }

    fn answer(&mut self, bytes: &[u8]) -> Result<Option<CallAnswer>, WrongProtocol> {
        // The answer to a request for encryption is a single byte, and no message.
        if self.has_started { self.answers.read(bytes, &mut self.transaction) } else { Ok(None) }
    }
}

impl Postgres {
    /// Reads the length and the major version with which a connection begins, and returns that length.
    fn read_startup(&mut self, beginning: [u8; 6]) -> Result<usize, WrongProtocol> {
        let [0, 0, length_high, length_low, major_high, major_low] = beginning else {
            return Err(WrongProtocol);
        };
        let length = u16::from_be_bytes([length_high, length_low]);
        match u16::from_be_bytes([major_high, major_low]) {
            PROTOCOL_VERSION if length >= 8 => {
                self.has_started = true;
                self.answers.end_round(false);
            }
            // The server may decline, and then the real startup follows.
            ENCRYPTION_REQUEST if length == 8 => {}
            _ => return Err(WrongProtocol),
        }
        Ok(length.into())
    }

    /// Reads the beginning of a body that has this length. Returns how many of its bytes are done with.
    fn read_message(&mut self, kind: u8, length: usize, body: &[u8], labels: &mut Vec<Label>) -> usize {
        let mut strings = body.split(|byte| *byte == 0);
        let first = strings.next().unwrap_or_default();
        let second = strings.next().unwrap_or_default();
        match kind {
            QUERY => {
                self.begin_text(length, Purpose::Run { labels: Vec::new() });
                return 0;
            }
            PARSE => {
                let name_bytes = length.min(first.len() + 1);
                let name = statement_name(first).to_vec();
                self.begin_text(length - name_bytes, Purpose::Prepare { name, statement: None });
                return name_bytes;
            }
            BIND => self.bind(statement_name(second)),
            EXECUTE => {
                if let Some(statement) = self.bound.take() {
                    labels.extend(self.execute(statement));
                }
            }
            SYNC => self.answers.end_round(true),
            FUNCTION_CALL => {
                // Drivers use this for large objects, which need a transaction. Its commit is the call that matters.
                let label = Label::new(String::new(), Access::Unknown, ());
                self.transaction
                    .include(Label { is_write_presumed: true, ..label }, &format!("{UNKNOWN_FUNCTION}()"));
                self.answers.end_round(false);
            }
            _ => {}
        }
        length
    }

    fn begin_text(&mut self, bytes_left: usize, purpose: Purpose) {
        self.text = Some(Text { script: Script::new(self.answers.always_escapes), bytes_left, purpose });
    }

    /// Takes as much of a text as has arrived.
    fn read_text(&mut self, mut text: Text, input: &mut Input, labels: &mut Vec<Label>) {
        let length = text.bytes_left.min(input.bytes.len());
        for next in text.script.read(&input.bytes[..length]) {
            match &mut text.purpose {
                Purpose::Run { labels } => {
                    if let Some(label) = self.execute(next) {
                        add_if_named(labels, label);
                    }
                }
                Purpose::Prepare { statement, .. } => *statement = Some(next),
            }
        }
        input.skip(length);
        text.bytes_left -= length;
        match text.purpose {
            _ if text.bytes_left > 0 => self.text = Some(text),
            Purpose::Run { labels: own } => {
                labels.extend(own);
                self.answers.end_round(false);
            }
            Purpose::Prepare { name, statement } => {
                self.prepared.retain(|(known, _)| *known != name);
                self.prepared.push_front((name, statement));
                self.prepared.truncate(PREPARED_MAX);
            }
        }
    }

    fn bind(&mut self, name: &[u8]) {
        let place = self.prepared.iter().position(|(known, _)| known == name);
        let Some(used) = place.and_then(|place| self.prepared.remove(place)) else {
            // The statement is no longer kept, so it may do anything.
            self.bound = Some(Statement::query("EXECUTE", "", Access::Unknown, ()));
            return;
        };
        self.bound.clone_from(&used.1);
        self.prepared.push_front(used);
    }

    /// Returns the label of a statement, unless it only delimits a transaction and commits nothing.
    fn execute(&mut self, statement: Statement) -> Option<Label> {
        let round = self.answers.join_round();
        let is_commit = matches!(statement, Statement::Commit(_));
        let label = match statement {
            Statement::Begin(level) => {
                self.transaction.begin_at(level);
                None
            }
            Statement::Rollback => {
                self.transaction.roll_back();
                None
            }
            Statement::Commit(verb) => self.transaction.commit(verb),
            Statement::Query { label, object } => Some(self.transaction.include(label, &object)),
        }?;
        self.call = Some(OpenCall { round, is_commit });
        Some(label)
    }
}

/// Adds a label to those of a script, unless the label of the whole script could not name it.
fn add_if_named(labels: &mut Vec<Label>, label: Label) {
    let peers = Vec::from_iter(labels.iter().filter(|known| known.access == label.access));
    if peers.len() <= NAMES_MAX && peers.iter().all(|known| known.text != label.text) {
        labels.push(label);
    }
}

/// The part of a name that the server compares.
fn statement_name(text: &[u8]) -> &[u8] {
    &text[..text.len().min(NAME_BYTES_MAX)]
}
