//! Labels the requests of HTTP/1 by method and path: `POST /orders/*/pay`.

use ordeal_os::secrets::mask;
use ordeal_proxy::relay::{Message, is_request};

use super::parser::{Input, Parser, WrongProtocol, is_word};
use crate::label::{Access, CallAnswer, Label, is_read_method};

/// The most segments of a path that a label has.
const SEGMENTS_MAX: usize = 10;
/// The only status below 200 after which no other answer follows.
const SWITCHING_PROTOCOLS: u16 = 101;

#[derive(Default)]
pub(super) struct Http {
    /// The last request, whose body may still have to be skipped.
    request: Message,
}

impl Parser for Http {
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), WrongProtocol> {
        loop {
            self.request.skip(&mut input.bytes);
            let request = match is_request(&input.bytes) {
                Some(false) => return Err(WrongProtocol),
                Some(true) => Message::request(&mut input.bytes),
                None => None,
            };
            let Some(request) = request else { return Ok(()) };
            labels.push(label(&request));
            self.request = request;
        }
    }

    fn answer(&mut self, bytes: &[u8]) -> Result<Option<CallAnswer>, WrongProtocol> {
        let mut rest = bytes.to_vec();
        while !rest.is_empty() {
            let length = rest.len();
            let Some(head) = Message::answer(&mut rest, "") else {
                return Ok(Some(CallAnswer { size: length, is_error: false }));
            };
            let is_interim = (100..200).contains(&head.status()) && head.status() != SWITCHING_PROTOCOLS;
            if !is_interim {
                return Ok(Some(read_answer(&head, length)));
            }
        }
        Ok(None)
    }
}

/// `bytes_seen` stands for the size of a body whose head does not state it.
fn read_answer(head: &Message, bytes_seen: usize) -> CallAnswer {
    let is_error = head.status() >= 400;
    let has_no_body = head.is_whole();
    let length = head.header("content-length").and_then(|length| length.parse().ok());
    let size = if has_no_body || is_error { 0 } else { length.unwrap_or(bytes_seen) };
    CallAnswer { size, is_error }
}

fn label(request: &Message) -> Label {
    // A secret is only found as a whole, and may have a question mark.
    let target = mask(request.target());
    let path = target.split('?').next().unwrap_or_default();
    let segments: Vec<&str> = path
        .split('/')
        .take(SEGMENTS_MAX)
        .map(|segment| if is_word(segment) { segment } else { "*" })
        .collect();
    let access = if is_read_method(request.method()) { Access::Read } else { Access::Write };
    let text = format!("{:.16} {}", mask(request.method()), segments.join("/"));
    // Some APIs have one path, and name the operation in the query, in a header or in the body.
    let header_names = Vec::from_iter(request.headers().map(|(name, _)| name));
    Label::new(text, access, ()).with_variant((target.len(), header_names, request.header("content-length")))
}
