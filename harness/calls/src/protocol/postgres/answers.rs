//! Reads the server's side of a connection to PostgreSQL.
//!
//! An answer ends at `ReadyForQuery`, because only then has the server committed. It sends one after the startup, and one
//! for each `Query`, `Sync` and `FunctionCall`. The messages that it answers with one are a *round*.

use std::collections::VecDeque;
use std::mem::take;

use super::framing::{HEADER_BYTES, MESSAGE_BYTES_MAX, header};
use crate::label::CallAnswer;
use crate::protocol::parser::{Input, Transaction, WrongProtocol};

/// The most unanswered calls that are kept.
const CALLS_MAX: usize = 1_024;

/// The kinds of the server's messages.
const COMMAND_COMPLETE: u8 = b'C';
const COPY_IN_RESPONSE: u8 = b'G';
const DATA_ROW: u8 = b'D';
const ERROR_RESPONSE: u8 = b'E';
const NOTIFICATION: u8 = b'A';
const PARAMETER_STATUS: u8 = b'S';
const READY_FOR_QUERY: u8 = b'Z';
const ROW_DESCRIPTION: u8 = b'T';

/// The status of `ReadyForQuery` outside a transaction.
const IDLE: &[u8] = b"I";
/// The OID of the type `void`.
const VOID: [u8; 4] = 2278_u32.to_be_bytes();

/// A call that waits for its answer.
#[derive(Clone, Copy)]
pub(super) struct OpenCall {
    /// The number of the round that ends it.
    pub(super) round: u64,
    /// Whether its last statement is a `COMMIT`.
    pub(super) is_commit: bool,
}

#[derive(Default)]
pub(super) struct Answers {
    input: Input,
    /// How many rounds the client has ended, and how many the server has.
    rounds_sent: u64,
    rounds_answered: u64,
    /// Whether the client has run a statement after the end of its last round.
    is_in_round: bool,
    /// Whether its last round ended with `Sync`.
    has_synced: bool,
    calls: VecDeque<OpenCall>,
    /// What has arrived of the next answer.
    partial: CallAnswer,
    /// Whether the last completed command was a rollback.
    has_rolled_back: bool,
    /// Whether `standard_conforming_strings` is off.
    pub(super) always_escapes: bool,
}

impl Answers {
    /// Notes that the client runs a statement, and returns the number of its round.
    pub(super) fn join_round(&mut self) -> u64 {
        self.is_in_round = true;
        self.rounds_sent + 1
    }

    pub(super) fn end_round(&mut self, is_sync: bool) {
        self.rounds_sent += 1;
        self.is_in_round = false;
        self.has_synced = is_sync;
    }

    pub(super) fn expect(&mut self, call: OpenCall) {
        if self.calls.back().is_some_and(|last| last.round == call.round) {
            self.calls.pop_back();
        }
        if self.calls.len() == CALLS_MAX {
            self.calls.pop_front();
        }
        self.calls.push_back(call);
    }

    /// Returns the first answer that these bytes complete, and corrects the transaction by what the server says.
    pub(super) fn read(
        &mut self,
        bytes: &[u8],
        transaction: &mut Transaction,
    ) -> Result<Option<CallAnswer>, WrongProtocol> {
        let mut input = take(&mut self.input);
        input.push(bytes);
        let mut answer = None;
        let mut at = 0;
        while let Some((kind, length)) = header(input.bytes.get(at..).unwrap_or_default()) {
            if !kind.is_ascii_alphanumeric() || length < HEADER_BYTES {
                return Err(WrongProtocol);
            }
            let end = at + length.min(MESSAGE_BYTES_MAX);
            let Some(body) = input.bytes.get(at + HEADER_BYTES..end) else { break };
            if self.read_message(kind, length, body, transaction) {
                answer.get_or_insert(take(&mut self.partial));
            }
            at += length;
        }
        input.skip(at);
        self.input = input;
        Ok(answer)
    }

    /// Returns whether this message ends an answer.
    fn read_message(&mut self, kind: u8, length: usize, body: &[u8], transaction: &mut Transaction) -> bool {
        match kind {
            DATA_ROW => self.partial.size += length,
            NOTIFICATION => {
                self.partial.size += length;
                return self.calls.is_empty();
            }
            ERROR_RESPONSE => {
                self.partial.is_error = true;
                // The server skips the rest of the round, and after a fatal error it sends nothing more.
                return self.take_call(self.rounds_answered + 1).is_some();
            }
            COMMAND_COMPLETE => self.has_rolled_back = body == b"ROLLBACK\0",
            // The server ignores a `Sync` that was sent before the data.
            COPY_IN_RESPONSE if self.has_synced => self.rounds_sent = self.rounds_answered,
            ROW_DESCRIPTION if returns_void(body) => transaction.confirm_presumed_write(),
            PARAMETER_STATUS => {
                if let Some(value) = body.strip_prefix(b"standard_conforming_strings\0") {
                    self.always_escapes = value == b"off\0";
                }
            }
            READY_FOR_QUERY => return self.read_status(body, transaction),
            _ => {}
        }
        false
    }

    /// Returns whether the round that ends here is the last of a call.
    fn read_status(&mut self, status: &[u8], transaction: &mut Transaction) -> bool {
        self.rounds_answered += 1;
        self.rounds_sent = self.rounds_sent.max(self.rounds_answered);
        // In a pipeline, the status is older than what the client has sent since.
        let is_current = self.rounds_answered == self.rounds_sent && !self.is_in_round;
        if is_current && status == IDLE {
            transaction.roll_back();
        } else if is_current {
            transaction.begin();
        }
        let Some(call) = self.take_call(self.rounds_answered) else {
            if self.calls.is_empty() {
                self.partial = CallAnswer::default();
            }
            return false;
        };
        // The `COMMIT` of a failed transaction gets no error, but is completed as a rollback.
        self.partial.is_error |= call.is_commit && self.has_rolled_back;
        true
    }

    fn take_call(&mut self, round: u64) -> Option<OpenCall> {
        if self.calls.front()?.round <= round { self.calls.pop_front() } else { None }
    }
}

/// Whether the last column of a `RowDescription` has no value. Such a function is only called for its effect.
fn returns_void(body: &[u8]) -> bool {
    // The type is followed by its size, its modifier and the format, in eight bytes.
    body.last_chunk::<12>().is_some_and(|end| end.starts_with(&VOID))
}
