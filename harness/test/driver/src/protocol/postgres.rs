//! Labels the statements of PostgreSQL. A prepared one counts when it is executed, so a warm cache changes no label.
//! Source: the chapter "Frontend/Backend Protocol" of its manual.

use std::collections::VecDeque;

use ordeal_test_decisions::{Access, CallAnswer, Label};

use super::parser::{Foreign, Input, Parser, Transaction};
use super::sql::{self, Statement};

/// How much is read of a message.
const MESSAGE_BYTES_MAX: usize = 16 << 10;
/// The most prepared statements that are kept, and the server's limit for their names.
const PREPARED_MAX: usize = 1_024;
const NAME_BYTES_MAX: usize = 63;

#[derive(Default)]
pub(super) struct Postgres {
    has_started: bool,
    /// By name, the newest first.
    prepared: VecDeque<(Vec<u8>, Option<Statement>)>,
    bound: Option<Statement>,
    transaction: Transaction,
}

impl Parser for Postgres {
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), Foreign> {
        while !self.has_started {
            let Some(&[0, 0, high, low, major_high, major_low]) = input.bytes.get(..6) else {
                return if input.bytes.len() < 6 { Ok(()) } else { Err(Foreign) };
            };
            let length = u16::from_be_bytes([high, low]);
            match u16::from_be_bytes([major_high, major_low]) {
                3 if length >= 8 => self.has_started = true,
                // It asks for encryption, which the server may decline.
                1234 if length == 8 => {}
                _ => return Err(Foreign),
            }
            input.skip(length.into());
        }
        while let Some((kind, length)) = header(&input.bytes) {
            if !kind.is_ascii_alphabetic() || length < 5 {
                return Err(Foreign);
            }
            let Some(body) = input.bytes.get(5..length.min(MESSAGE_BYTES_MAX)) else { break };
            self.message(kind, body, labels);
            input.skip(length);
        }
        Ok(())
    }

    fn answer(&self, mut bytes: &[u8]) -> Option<CallAnswer> {
        let mut answer = CallAnswer::default();
        while let Some((kind, length)) = header(bytes) {
            answer.is_error |= kind == b'E';
            // Rows and notifications.
            answer.size += if matches!(kind, b'D' | b'A') { length } else { 0 };
            bytes = bytes.get(length..).unwrap_or_default();
        }
        Some(answer)
    }
}

impl Postgres {
    fn message(&mut self, kind: u8, body: &[u8], labels: &mut Vec<Label>) {
        let mut strings = body.split(|byte| *byte == 0);
        let first = strings.next().unwrap_or_default();
        let second = strings.next().unwrap_or_default();
        let name = |text: &[u8]| text[..text.len().min(NAME_BYTES_MAX)].to_vec();
        match kind {
            b'Q' => labels.extend(sql::statements(first).into_iter().filter_map(|it| self.execute(it))),
            b'P' => {
                let name = name(first);
                self.prepared.retain(|(known, _)| *known != name);
                self.prepared.push_front((name, sql::statements(second).pop()));
                self.prepared.truncate(PREPARED_MAX);
            }
            b'B' => {
                let name = name(second);
                let forgotten = || Some(Statement::query("EXECUTE", "", Access::Unknown, ()));
                let known = self.prepared.iter().find(|(known, _)| *known == name);
                self.bound = known.map_or_else(forgotten, |(_, statement)| statement.clone());
            }
            b'E' => labels.extend(self.bound.take().and_then(|it| self.execute(it))),
            _ => {}
        }
    }

    fn execute(&mut self, statement: Statement) -> Option<Label> {
        match statement {
            Statement::Begin => self.transaction.begin(),
            Statement::Rollback => _ = self.transaction.end("ROLLBACK"),
            Statement::Commit => return self.transaction.end("COMMIT"),
            Statement::Query { label, object } => return Some(self.transaction.include(label, &object)),
        }
        None
    }
}

/// The kind of the first message, and its whole length.
fn header(bytes: &[u8]) -> Option<(u8, usize)> {
    let &[kind, a, b, c, d] = bytes.first_chunk()?;
    Some((kind, 1 + u32::from_be_bytes([a, b, c, d]) as usize))
}
