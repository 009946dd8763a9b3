//! Finds the calls in a connection between services, and labels them without their values.
//!
//! Parsers only read a copy. A connection that none of them understands consists of turns from then on.

mod http;
mod parser;
mod postgres;
mod redis;
mod sql;

use ordeal_core::internal::suite::TURN;
use ordeal_test_decisions::{Access, CallAnswer, Label};

use self::parser::{Foreign, Input, Parser, listed};

/// The most bytes that wait for the rest of their message.
const BUFFERED_BYTES_MAX: usize = 64 << 10;
/// A shorter message of an unknown protocol is a heartbeat.
const HEARTBEAT_BYTES_MAX: usize = 8;

/// Reads one connection.
#[derive(Default)]
pub(crate) struct Decoder {
    has_begun: bool,
    /// `None`: only turns are seen.
    parser: Option<Box<dyn Parser>>,
    input: Input,
    is_callers_turn: bool,
}

impl Decoder {
    /// The call that the callee can begin with these bytes. Commands that are sent together are one call.
    /// `follows_pause`: whether they begin a turn even if the last one has no answer.
    pub(crate) fn caller_sent(&mut self, bytes: &[u8], follows_pause: bool) -> Option<Label> {
        let is_new_turn = !std::mem::replace(&mut self.is_callers_turn, true) || follows_pause;
        let Some(mut labels) = self.parse(bytes) else {
            return is_new_turn.then(|| Label::new(TURN.to_owned(), Access::Unknown, bytes.len()));
        };
        let access = labels.iter().map(|label| label.access).max()?;
        labels.retain(|label| label.access == access);
        Some(Label { text: listed(labels.iter().map(|label| &*label.text)), access, shape: labels[0].shape })
    }

    fn parse(&mut self, bytes: &[u8]) -> Option<Vec<Label>> {
        if !std::mem::replace(&mut self.has_begun, true) {
            self.parser = match bytes.first()? {
                0 => Some(Box::<postgres::Postgres>::default()),
                b'*' => Some(Box::<redis::Redis>::default()),
                _ if redis::Inline::begins(bytes) => Some(Box::<redis::Inline>::default()),
                _ => Some(Box::<http::Http>::default()),
            };
        }
        let parser = self.parser.as_mut()?;
        let mut labels = Vec::new();
        self.input.push(bytes);
        if parser.read(&mut self.input, &mut labels) == Err(Foreign)
            || self.input.bytes.len() > BUFFERED_BYTES_MAX
        {
            self.parser = None;
            self.input = Input::default();
            return None;
        }
        Some(labels)
    }

    /// What these bytes say, if they begin an answer; `None` if the real one is still to come.
    pub(crate) fn callee_sent(&mut self, bytes: &[u8]) -> Option<CallAnswer> {
        self.has_begun = true;
        self.is_callers_turn = false;
        let size = if bytes.len() > HEARTBEAT_BYTES_MAX { bytes.len() } else { 0 };
        self.parser.as_ref().map_or(Some(CallAnswer { size, is_error: false }), |parser| parser.answer(bytes))
    }
}

#[cfg(test)]
mod tests;
