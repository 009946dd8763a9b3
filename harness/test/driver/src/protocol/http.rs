//! Labels the requests of HTTP/1 by method and path: `POST /orders/*/pay`.

use ordeal_proxy::relay::{Message, is_request};
use ordeal_test_decisions::{Access, CallAnswer, Label, is_read_method};

use super::parser::{Foreign, Input, Parser, is_word};

const SEGMENTS_MAX: usize = 10;

#[derive(Default)]
pub(super) struct Http {
    /// The last request.
    request: Message,
}

impl Parser for Http {
    fn read(&mut self, input: &mut Input, labels: &mut Vec<Label>) -> Result<(), Foreign> {
        loop {
            self.request.skip(&mut input.bytes);
            let request = match is_request(&input.bytes) {
                Some(false) => return Err(Foreign),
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
        let length = head.header("content-length").and_then(|length| length.parse().ok());
        let is_error = head.status() >= 400;
        let size = if head.is_whole() || is_error { 0 } else { length.unwrap_or(bytes.len()) };
        (head.status() != 100).then_some(CallAnswer { size, is_error })
    }
}

fn label(request: &Message) -> Label {
    let path = ordeal_os::secrets::mask(request.target().split('?').next().unwrap_or_default());
    let segments =
        path.split('/').take(SEGMENTS_MAX).map(|segment| if is_word(segment) { segment } else { "*" });
    let access = if is_read_method(request.method()) { Access::Read } else { Access::Write };
    Label::new(format!("{:.16} {}", request.method(), Vec::from_iter(segments).join("/")), access, ())
}
