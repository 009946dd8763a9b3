//! Finds where a message of HTTP/1 ends, and what it says. It rejects nothing and rewrites nothing: what has no known
//! length lasts until the connection ends. Source: RFC 9112, sections 6 and 7.

use std::hash::{DefaultHasher, Hasher};

/// The most that is kept of a body, and of the lines between and after its chunks.
const CONTENT_BYTES_MAX: usize = 1 << 20;
const LINE_BYTES_MAX: usize = 8 << 10;
const REPEATED_BYTES_MAX: usize = 16 << 10;

/// What comes next in a body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Next {
    #[default]
    Nothing,
    Bytes(u64),
    ChunkSize,
    Chunk(u64),
    ChunkEnd,
    Trailer,
    Rest,
}

/// A request or an answer, as far as it has arrived.
#[derive(Default)]
pub struct Message {
    head: String,
    trailers: String,
    next: Next,
    /// The unfinished line between two chunks.
    line: Vec<u8>,
    content: Vec<u8>,
    hasher: DefaultHasher,
    /// Its bytes that have not been passed on.
    pub(super) raw: Vec<u8>,
}

impl Message {
    /// Takes the head of a request from the input, if it is complete.
    pub fn request(input: &mut Vec<u8>) -> Option<Message> {
        let mut message = Message::head(input)?;
        message.next = message.framing().unwrap_or(Next::Nothing);
        Some(message)
    }

    /// The same for the answer to a request with this method.
    pub fn answer(input: &mut Vec<u8>, method: &str) -> Option<Message> {
        let mut message = Message::head(input)?;
        if method != "HEAD" && !matches!(message.status(), ..200 | 204 | 304) {
            message.next = message.framing().unwrap_or(Next::Rest);
        }
        Some(message)
    }

    fn head(input: &mut Vec<u8>) -> Option<Message> {
        let mut length = 0;
        input.split_inclusive(|byte| *byte == b'\n').find(|line| {
            length += line.len();
            matches!(*line, b"\r\n" | b"\n")
        })?;
        let raw: Vec<u8> = input.drain(..length).collect();
        Some(Message { head: String::from_utf8_lossy(&raw).into_owned(), raw, ..Message::default() })
    }

    fn framing(&self) -> Option<Next> {
        if self.header("transfer-encoding").is_some() {
            return Some(if self.has("transfer-encoding", "chunked") { Next::ChunkSize } else { Next::Rest });
        }
        Some(match self.header("content-length")?.parse() {
            Ok(0) => Next::Nothing,
            Ok(length) => Next::Bytes(length),
            Err(_) => Next::Rest,
        })
    }

    fn first_words(&self) -> impl Iterator<Item = &str> {
        self.head.lines().take(1).flat_map(str::split_ascii_whitespace)
    }

    /// The method of a request.
    pub fn method(&self) -> &str {
        self.first_words().next().unwrap_or_default()
    }

    /// The path and query of a request.
    pub fn target(&self) -> &str {
        self.first_words().nth(1).unwrap_or_default()
    }

    /// The status of an answer; 0 if it has none.
    pub fn status(&self) -> u16 {
        self.first_words().nth(1).and_then(|word| word.parse().ok()).unwrap_or(0)
    }

    /// The names and values of its headers and trailers.
    pub fn headers(&self) -> impl Iterator<Item = (&str, &str)> {
        let lines = self.head.lines().skip(1).chain(self.trailers.lines());
        lines.filter_map(|line| line.split_once(':')).map(|(name, value)| (name, value.trim()))
    }

    /// The value of the first with this name.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }

    /// Whether that value contains this word, which is in lower case.
    pub fn has(&self, name: &str, word: &str) -> bool {
        self.header(name).is_some_and(|value| value.to_ascii_lowercase().contains(word))
    }

    /// The first MiB of its body.
    pub fn content(&self) -> &[u8] {
        &self.content
    }

    /// Equal bodies have the same.
    pub fn digest(&self) -> u64 {
        self.hasher.finish()
    }

    /// Whether all of it has arrived.
    pub fn is_whole(&self) -> bool {
        self.next == Next::Nothing
    }

    /// How many bytes are missing, if that is known.
    pub(super) fn missing(&self) -> Option<u64> {
        if let Next::Bytes(length) = self.next { Some(length) } else { None }
    }

    /// Whether its connection ends after this exchange.
    pub(super) fn is_last(&self) -> bool {
        let is_old = self.first_words().any(|word| word == "HTTP/1.0");
        self.has("connection", "close") || (is_old && !self.has("connection", "keep-alive"))
    }

    /// Takes note that its sender has closed the connection in order. Returns whether that has completed it.
    pub(super) fn close(&mut self) -> bool {
        let is_completed = self.next == Next::Rest;
        if is_completed {
            self.next = Next::Nothing;
        }
        is_completed
    }

    /// Takes from the input what belongs to its body.
    pub fn take(&mut self, input: &mut Vec<u8>) {
        let mut taken = 0;
        while taken < input.len() && !self.is_whole() {
            let rest = &input[taken..];
            taken += match self.next {
                Next::Bytes(left) => self.take_data(rest, left, Next::Bytes, Next::Nothing),
                Next::Chunk(left) => self.take_data(rest, left, Next::Chunk, Next::ChunkEnd),
                Next::Rest => self.take_data(rest, u64::MAX, |_| Next::Rest, Next::Rest),
                _ => self.take_line(rest),
            };
        }
        self.raw.extend_from_slice(&input[..taken]);
        input.drain(..taken);
    }

    /// The same, but it keeps none of that.
    pub fn skip(&mut self, input: &mut Vec<u8>) {
        self.take(input);
        self.raw.clear();
        self.content.clear();
    }

    /// Its head without what describes the transfer; `None` if the message is too long to be given again.
    pub fn bare_head(&self) -> Option<String> {
        const TRANSFER: [&str; 5] =
            ["connection:", "content-encoding:", "content-length:", "keep-alive:", "transfer-encoding:"];
        let is_kept = |line: &&str| !TRANSFER.iter().any(|name| line.to_ascii_lowercase().starts_with(name));
        let is_short = self.head.len() + self.content.len() <= REPEATED_BYTES_MAX;
        is_short.then(|| Vec::from_iter(self.head.trim_end().lines().filter(is_kept)).join("\r\n"))
    }

    fn take_data(&mut self, bytes: &[u8], left: u64, partly: fn(u64) -> Next, wholly: Next) -> usize {
        let length = left.min(bytes.len() as u64);
        let data = &bytes[..length as usize];
        self.hasher.write(data);
        self.content.extend_from_slice(&data[..data.len().min(CONTENT_BYTES_MAX - self.content.len())]);
        self.next = if length < left { partly(left - length) } else { wholly };
        data.len()
    }

    fn take_line(&mut self, bytes: &[u8]) -> usize {
        let part = bytes.split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default();
        self.line.extend_from_slice(part);
        if self.line.len() + self.trailers.len() > LINE_BYTES_MAX {
            self.next = Next::Rest;
        } else if part.ends_with(b"\n") {
            let line = String::from_utf8_lossy(&std::mem::take(&mut self.line)).into_owned();
            let size = u64::from_str_radix(line.split(';').next().unwrap_or_default().trim(), 16);
            self.next = match (self.next, size) {
                (Next::ChunkSize, Ok(0)) => Next::Trailer,
                (Next::ChunkSize, Ok(size)) => Next::Chunk(size),
                (Next::ChunkEnd, _) if line.trim().is_empty() => Next::ChunkSize,
                (Next::Trailer, _) if line.trim().is_empty() => Next::Nothing,
                (Next::Trailer, _) => {
                    self.trailers += &line;
                    Next::Trailer
                }
                _ => Next::Rest,
            };
        }
        part.len()
    }

    /// The answer with these bytes.
    #[cfg(test)]
    pub(crate) fn parsed(bytes: &[u8]) -> Message {
        let mut input = bytes.to_vec();
        let mut message = Message::answer(&mut input, "GET").unwrap();
        message.take(&mut input);
        message
    }
}

/// Whether these bytes begin with the first line of a request; `None` if more are needed.
pub fn is_request(bytes: &[u8]) -> Option<bool> {
    let line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let method = line.split(|byte| *byte == b' ').next().unwrap_or_default();
    if !method.iter().all(|byte| byte.is_ascii_uppercase() || *byte == b'-') || method == b"CONNECT" {
        return Some(false);
    }
    (line.len() < bytes.len()).then(|| line.ends_with(b" HTTP/1.1\r") || line.ends_with(b" HTTP/1.0\r"))
}

#[cfg(test)]
mod tests {
    use ordeal_core::Rng;

    use super::*;

    #[test]
    fn no_byte_is_lost_however_a_body_is_split_or_damaged() {
        const HEAD: &[u8] = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
        for seed in 0..2_000 {
            let mut rng = Rng::new(seed);
            let mut body = b"2;x=y\r\nab\r\nA\r\n0123456789\r\n0\r\nsum: 7\r\n\r\nnext".to_vec();
            for _ in 0..seed % 3 {
                let at = rng.next_u64() as usize % body.len();
                body[at] = rng.next_u64() as u8;
            }
            let mut message = Message::parsed(HEAD);
            let mut input = Vec::new();
            for piece in body.chunks(rng.between(1, 20) as usize) {
                input.extend(piece);
                message.take(&mut input);
            }
            assert_eq!([&message.raw[..], &input].concat(), [HEAD, &body].concat(), "{seed}");
            if seed % 3 == 0 {
                assert_eq!(message.content(), b"ab0123456789");
                assert_eq!(message.header("Sum"), Some("7"));
                assert_eq!(input, b"next");
            }
        }
    }
}
