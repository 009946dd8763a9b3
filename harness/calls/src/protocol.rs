//! Finds the calls in a connection between services, and labels them without their values.
//!
//! Parsers only read a copy. A connection that none of them understands consists of turns from then on.

mod http;
mod parser;
mod postgres;
mod redis;
mod sql;

use ordeal_core::suite::TURN;

use self::parser::{Input, Parser, list_names};
use crate::label::{Access, CallAnswer, Label};

/// The most bytes that wait for the rest of their message.
const BUFFERED_BYTES_MAX: usize = 64 << 10;
/// A shorter message of an unknown protocol is a heartbeat.
const HEARTBEAT_BYTES_MAX: usize = 8;

/// What is known about the protocol of a connection.
#[derive(Default)]
enum Protocol {
    /// Nothing was sent yet.
    #[default]
    Undetermined,
    Parsed(Box<dyn Parser>),
    /// Only turns are seen.
    Opaque,
}

impl Protocol {
    /// Guesses the protocol from the caller's first bytes. Its parser notices if the guess is wrong.
    fn detect(bytes: &[u8]) -> Protocol {
        Protocol::Parsed(match bytes.first() {
            None => return Protocol::Opaque,
            Some(0) => Box::<postgres::Postgres>::default(),
            Some(b'*') => Box::<redis::Redis>::default(),
            Some(_) if redis::InlineRedis::begins(bytes) => Box::<redis::InlineRedis>::default(),
            Some(_) => Box::<http::Http>::default(),
        })
    }
}

/// Reads one connection.
#[derive(Default)]
pub(crate) struct Decoder {
    protocol: Protocol,
    input: Input,
    is_callers_turn: bool,
    /// The length with which the caller's last turn began.
    last_turn_bytes: usize,
}

impl Decoder {
    /// Returns the call that the callee can begin with these bytes. Commands that are sent together are one call.
    ///
    /// With `follows_pause`, the bytes begin a turn even if the last one has no answer.
    pub(crate) fn caller_sent(&mut self, bytes: &[u8], follows_pause: bool) -> Option<Label> {
        let is_new_turn = !self.is_callers_turn || follows_pause;
        self.is_callers_turn = true;
        match self.parse(bytes) {
            Some(labels) => combine(labels),
            None if is_new_turn => {
                // All commits look alike, but what precedes them does not.
                let previous_bytes = std::mem::replace(&mut self.last_turn_bytes, bytes.len());
                Some(Label::new(TURN.to_owned(), Access::Unknown, bytes.len()).with_variant(previous_bytes))
            }
            None => None,
        }
    }

    /// Returns the labels of the commands that these bytes complete, or `None` if the connection is opaque.
    fn parse(&mut self, bytes: &[u8]) -> Option<Vec<Label>> {
        if let Protocol::Undetermined = self.protocol {
            self.protocol = Protocol::detect(bytes);
        }
        let Protocol::Parsed(parser) = &mut self.protocol else { return None };
        let mut labels = Vec::new();
        self.input.push(bytes);
        let is_understood = parser.read(&mut self.input, &mut labels).is_ok();
        if !is_understood || self.input.bytes.len() > BUFFERED_BYTES_MAX {
            self.protocol = Protocol::Opaque;
            self.input = Input::default();
            return None;
        }
        Some(labels)
    }

    /// Reads the callee's bytes. Returns `None` if the real answer is still to come.
    pub(crate) fn callee_sent(&mut self, bytes: &[u8]) -> Option<CallAnswer> {
        self.is_callers_turn = false;
        if let Protocol::Parsed(parser) = &mut self.protocol
            && let Ok(answer) = parser.answer(bytes)
        {
            return answer;
        }
        // The callee has spoken first, which it does in no parsed protocol, or it was not understood.
        self.protocol = Protocol::Opaque;
        let size = if bytes.len() > HEARTBEAT_BYTES_MAX { bytes.len() } else { 0 };
        Some(CallAnswer { size, is_error: false })
    }
}

/// Makes one label of several commands. It names those with the strongest access, such as the writes among reads.
fn combine(mut labels: Vec<Label>) -> Option<Label> {
    let access = labels.iter().map(|label| label.access).max()?;
    labels.retain(|label| label.access == access);
    let text = list_names(labels.iter().map(|label| label.text.as_str()));
    let is_write_presumed = labels.iter().all(|label| label.is_write_presumed);
    Some(Label { text, is_write_presumed, ..labels.swap_remove(0) })
}

#[cfg(test)]
mod tests;
