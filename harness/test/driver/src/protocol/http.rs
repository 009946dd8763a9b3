//! Labels the requests of HTTP/1 by method and path: `POST /orders/*/pay`.

use ordeal_proxy::relay::{Message, is_request};
use ordeal_test_decisions::{Access, CallAnswer, Label, is_read_method};

use super::parser::{Input, Parser, WrongProtocol, is_word};

/// The most segments of a path that a label has.
const SEGMENTS_MAX: usize = 10;
/// The status of an interim answer.
const CONTINUE: u16 = 100;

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

    fn answer(&self, bytes: &[u8]) -> Option<CallAnswer> {
        let Some(head) = Message::answer(&mut bytes.to_vec(), "") else {
            return Some(CallAnswer { size: bytes.len(), is_error: false });
        };
        if head.status() == CONTINUE {
            return None;
        }
        let is_error = head.status() >= 400;
        let has_no_body = head.is_whole();
        let length = head.header("content-length").and_then(|length| length.parse().ok());
        let size = if has_no_body || is_error { 0 } else { length.unwrap_or(bytes.len()) };
        Some(CallAnswer { size, is_error })
    }
}

fn label(request: &Message) -> Label {
    let path = ordeal_os::secrets::mask(request.target().split('?').next().unwrap_or_default());
    let segments: Vec<&str> = path
        .split('/')
        .take(SEGMENTS_MAX)
        .map(|segment| if is_word(segment) { segment } else { "*" })
        .collect();
    let access = if is_read_method(request.method()) { Access::Read } else { Access::Write };
    Label::new(format!("{:.16} {}", request.method(), segments.join("/")), access, ())
}
