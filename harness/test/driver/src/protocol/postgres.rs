//! Labels the statements of PostgreSQL. A prepared one counts when it is executed, so a warm cache changes no label.
//! Source: the chapter "Frontend/Backend Protocol" of its manual.

use std::collections::VecDeque;

use ordeal_test_decisions::{Access, CallAnswer, Label};

use super::parser::{Input, Parser, Transaction, WrongProtocol};
use super::sql::{self, Statement};

/// How much is read of a message.
const MESSAGE_BYTES_MAX: usize = 16 << 10;
/// The most prepared statements that are kept.
const PREPARED_MAX: usize = 1_024;
/// The server's limit for the name of a prepared statement.
const NAME_BYTES_MAX: usize = 63;
/// The kind and the length with which each message after the startup begins.
const HEADER_BYTES: usize = 5;

/// The major versions in a startup message, and in a request for encryption.
const PROTOCOL_VERSION: u16 = 3;
const ENCRYPTION_REQUEST: u16 = 1234;

/// The kinds of the client's messages.
const QUERY: u8 = b'Q';
const PARSE: u8 = b'P';
const BIND: u8 = b'B';
const EXECUTE: u8 = b'E';
/// The kinds of the server's messages.
const ERROR_RESPONSE: u8 = b'E';
const DATA_ROW: u8 = b'D';
const NOTIFICATION: u8 = b'A';

#[derive(Default)]
pub(super) struct Postgres {
    has_started: bool,
    /// The prepared statements by name, the newest first. `None` stands for one that uses no data.
    prepared: VecDeque<(Vec<u8>, Option<Statement>)>,
    /// The statement that the next `Execute` runs.
    bound: Option<Statement>,
    transaction: Transaction,
}

impl Parser for Postgres {
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), WrongProtocol> {
        while !self.has_started {
            let Some(&beginning) = input.bytes.first_chunk() else { return Ok(()) };
            let length = self.read_startup(beginning)?;
            input.skip(length);
        }
        while let Some((kind, length)) = header(&input.bytes) {
            if !kind.is_ascii_alphabetic() || length < HEADER_BYTES {
                return Err(WrongProtocol);
            }
            let Some(body) = input.bytes.get(HEADER_BYTES..length.min(MESSAGE_BYTES_MAX)) else { break };
            self.read_message(kind, body, labels);
            input.skip(length);
        }
        Ok(())
    }

    fn answer(&self, mut bytes: &[u8]) -> Option<CallAnswer> {
        let mut answer = CallAnswer::default();
        while let Some((kind, length)) = header(bytes) {
            match kind {
                ERROR_RESPONSE => answer.is_error = true,
                DATA_ROW | NOTIFICATION => answer.size += length,
                _ => {}
            }
            bytes = bytes.get(length..).unwrap_or_default();
        }
        Some(answer)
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
            PROTOCOL_VERSION if length >= 8 => self.has_started = true,
            // The server may decline, and then the real startup follows.
            ENCRYPTION_REQUEST if length == 8 => {}
            _ => return Err(WrongProtocol),
        }
        Ok(length.into())
    }

    fn read_message(&mut self, kind: u8, body: &[u8], labels: &mut Vec<Label>) {
        let mut strings = body.split(|byte| *byte == 0);
        let first = strings.next().unwrap_or_default();
        let second = strings.next().unwrap_or_default();
        match kind {
            QUERY => {
                for statement in sql::statements(first) {
                    labels.extend(self.execute(statement));
                }
            }
            PARSE => self.prepare(statement_name(first), second),
            BIND => self.bind(statement_name(second)),
            EXECUTE => {
                if let Some(statement) = self.bound.take() {
                    labels.extend(self.execute(statement));
                }
            }
            _ => {}
        }
    }

    fn prepare(&mut self, name: &[u8], text: &[u8]) {
        self.prepared.retain(|(known, _)| known != name);
        self.prepared.push_front((name.to_vec(), sql::statements(text).pop()));
        self.prepared.truncate(PREPARED_MAX);
    }

    fn bind(&mut self, name: &[u8]) {
        self.bound = match self.prepared.iter().find(|(known, _)| known == name) {
            Some((_, statement)) => statement.clone(),
            // The statement is no longer kept, so it may do anything.
            None => Some(Statement::query("EXECUTE", "", Access::Unknown, ())),
        };
    }

    /// Returns the label of a statement, unless it only delimits a transaction and commits nothing.
    fn execute(&mut self, statement: Statement) -> Option<Label> {
        match statement {
            Statement::Begin => {
                self.transaction.begin();
                None
            }
            Statement::Rollback => {
                self.transaction.roll_back();
                None
            }
            Statement::Commit => self.transaction.commit("COMMIT"),
            Statement::Query { label, object } => Some(self.transaction.include(label, &object)),
        }
    }
}

/// The part of a name that the server compares.
fn statement_name(text: &[u8]) -> &[u8] {
    &text[..text.len().min(NAME_BYTES_MAX)]
}

/// The kind of the first message, and its whole length.
fn header(bytes: &[u8]) -> Option<(u8, usize)> {
    let &[kind, length @ ..] = bytes.first_chunk::<HEADER_BYTES>()?;
    Some((kind, 1 + u32::from_be_bytes(length) as usize))
}
