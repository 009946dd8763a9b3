//! The bytes of a file, decompressed, as lines or one by one, with their line numbers.

use std::io::{self, Read};

use crate::ReadError;
use crate::compressed::{CHUNK_BYTES, decompressed};
use crate::newlines::{Newlines, are_carriage_returns};
use crate::utf16::Utf16;

/// How much of a file is examined to detect its format, in bytes.
pub(crate) const EXAMINED_BYTES: usize = 64 * 1024;
/// The longest line, or element of a list, that is held in memory, in bytes.
pub(crate) const LINE_BYTES_MAX: usize = 1 << 30;

/// A buffered file.
pub(crate) struct Source {
    inner: Box<dyn Read>,
    buffer: Vec<u8>,
    /// The unread bytes are `buffer[at..end]`.
    at: usize,
    end: usize,
    ended: bool,
    /// The line number of the next byte.
    line: u64,
}

/// Whole lines of a file. Only the very last one may lack its newline.
#[derive(Debug, Default)]
pub(crate) struct Block {
    buffer: Vec<u8>,
    from: usize,
    to: usize,
}

impl Block {
    pub(crate) fn of(buffer: Vec<u8>) -> Self {
        Block { from: 0, to: buffer.len(), buffer }
    }

    /// Its memory, with only these bytes.
    pub(crate) fn refilled(mut self, bytes: &[u8]) -> Vec<u8> {
        bytes.clone_into(&mut self.buffer);
        self.buffer
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.buffer[self.from..self.to]
    }
}

/// A line without its newline.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Line<'s> {
    pub(crate) bytes: &'s [u8],
    pub(crate) number: u64,
    /// Whether a newline ends it, so that it was not cut off.
    pub(crate) whole: bool,
}

impl Source {
    /// Opens a file, detecting gzip and Zstandard by its first bytes.
    pub(crate) fn open(inner: Box<dyn Read>) -> Result<Source, ReadError> {
        let mut source = Source::plain(decompressed(inner).map_err(|e| unreadable(1, &e))?);
        match source.look(3)? {
            // A byte order mark has no meaning in UTF-8.
            [0xef, 0xbb, 0xbf, ..] => source.at += 3,
            [0xff, 0xfe, ..] => source = source.into_utf8(u16::from_le_bytes),
            [0xfe, 0xff, ..] => source = source.into_utf8(u16::from_be_bytes),
            [1..=255, 0, 1..=255, 0, ..] | [0, 1..=255, 0, 1..=255, ..] => {
                return Err(ReadError::new(
                    1,
                    "it looks like UTF-16 without a byte order mark; save it as UTF-8",
                ));
            }
            _ => {}
        }
        let begins = source.look(EXAMINED_BYTES)?;
        if are_carriage_returns(begins) {
            let whole = io::Cursor::new(begins.to_vec()).chain(source.inner);
            source = Source::plain(Box::new(Newlines(Box::new(whole))));
        }
        Ok(source)
    }

    /// Decodes the UTF-16 that follows a byte order mark.
    fn into_utf8(self, unit: fn([u8; 2]) -> u16) -> Source {
        let rest = io::Cursor::new(self.buffer[self.at + 2..self.end].to_vec()).chain(self.inner);
        Source::plain(Box::new(Utf16::new(rest, unit)))
    }

    /// Bytes that need no decoding.
    pub(crate) fn of(bytes: &[u8]) -> Source {
        Source {
            buffer: bytes.to_vec(),
            end: bytes.len(),
            ended: true,
            ..Source::plain(Box::new(io::empty()))
        }
    }

    fn plain(inner: Box<dyn Read>) -> Source {
        Source { inner, buffer: Vec::new(), at: 0, end: 0, ended: false, line: 1 }
    }

    /// The line number of the next byte.
    pub(crate) fn line_number(&self) -> u64 {
        self.line
    }

    /// Reads more; `false` at the end of the file.
    fn fill(&mut self) -> Result<bool, ReadError> {
        if self.ended {
            return Ok(false);
        }
        if self.at > 0 {
            self.buffer.copy_within(self.at..self.end, 0);
            self.end -= self.at;
            self.at = 0;
        }
        if self.end >= LINE_BYTES_MAX {
            return Err(ReadError::new(self.line, "longer than 1 GiB"));
        }
        if self.buffer.len() < self.end + CHUNK_BYTES {
            // Doubled, so that a long line is not copied again for every chunk.
            // Not `resize`, which writes byte by byte in builds with little optimisation.
            let mut larger = vec![0; (2 * self.buffer.len()).max(2 * CHUNK_BYTES)];
            larger[..self.end].copy_from_slice(&self.buffer[..self.end]);
            self.buffer = larger;
        }
        loop {
            match self.inner.read(&mut self.buffer[self.end..]) {
                Ok(0) => self.ended = true,
                Ok(n) => self.end += n,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => continue,
                Err(e) => return Err(unreadable(self.line, &e)),
            }
            return Ok(!self.ended);
        }
    }

    /// The unread bytes: more than `more` of them, if the file has that many.
    pub(crate) fn look(&mut self, more: usize) -> Result<&[u8], ReadError> {
        while self.end - self.at <= more && self.fill()? {}
        Ok(&self.buffer[self.at..self.end])
    }

    /// The unread bytes that are in memory already.
    #[inline]
    pub(crate) fn buffered(&self) -> &[u8] {
        &self.buffer[self.at..self.end]
    }

    /// The byte `ahead` positions after the next one.
    #[inline]
    pub(crate) fn peek_at(&mut self, ahead: usize) -> Result<Option<u8>, ReadError> {
        if self.end - self.at <= ahead {
            self.look(ahead)?;
        }
        Ok(self.buffer[self.at..self.end].get(ahead).copied())
    }

    /// The next byte, which is not consumed.
    #[inline]
    pub(crate) fn peek(&mut self) -> Result<Option<u8>, ReadError> {
        self.peek_at(0)
    }

    /// Consumes the byte that was just peeked.
    #[inline]
    pub(crate) fn skip(&mut self) {
        if let Some(&byte) = self.buffer[..self.end].get(self.at) {
            self.at += 1;
            self.line += u64::from(byte == b'\n');
        }
    }

    /// Consumes bytes that were looked at, none of which is a newline.
    pub(crate) fn skip_in_line(&mut self, count: usize) {
        self.at += count;
    }

    /// Consumes a line that was looked at, of this length with its newline.
    pub(crate) fn skip_line(&mut self, length: usize) {
        self.at += length;
        self.line += 1;
    }

    /// Consumes the next byte.
    #[inline]
    pub(crate) fn next(&mut self) -> Result<Option<u8>, ReadError> {
        let byte = self.peek()?;
        self.skip();
        Ok(byte)
    }

    /// Whether everything was read.
    pub(crate) fn is_at_end(&self) -> bool {
        self.ended && self.at == self.end
    }

    /// The next lines, some hundred kilobytes of them; `None` at the end of the file. Reuses the memory of an old
    /// block.
    pub(crate) fn block(&mut self, spare: Block) -> Result<Option<Block>, ReadError> {
        let mut searched = 0;
        let length = loop {
            let unread = &self.buffer[self.at..self.end];
            let enough = unread.len() >= CHUNK_BYTES || self.ended;
            if let Some(last) = memchr::memrchr(b'\n', &unread[searched..]).filter(|_| enough) {
                break searched + last + 1;
            }
            if self.ended {
                break unread.len();
            }
            searched = if enough { unread.len() } else { searched };
            self.fill()?;
        };
        if length == 0 {
            return Ok(None);
        }
        let from = self.at;
        let to = self.at + length;
        let mut buffer = spare.buffer;
        if buffer.len() < self.buffer.len() {
            buffer = vec![0; self.buffer.len()];
        }
        let rest = self.end - to;
        buffer[..rest].copy_from_slice(&self.buffer[to..self.end]);
        std::mem::swap(&mut buffer, &mut self.buffer);
        (self.at, self.end) = (0, rest);
        Ok(Some(Block { buffer, from, to }))
    }

    /// The next line; `None` at the end of the file.
    pub(crate) fn line(&mut self) -> Result<Option<Line<'_>>, ReadError> {
        let mut searched = 0;
        let (len, whole) = loop {
            let unread = &self.buffer[self.at..self.end];
            if let Some(found) = memchr::memchr(b'\n', &unread[searched..]) {
                break (searched + found, true);
            }
            searched = unread.len();
            if !self.fill()? {
                if searched == 0 {
                    return Ok(None);
                }
                break (searched, false);
            }
        };
        let from = self.at;
        let number = self.line;
        self.at += len + usize::from(whole);
        self.line += u64::from(whole);
        Ok(Some(Line { bytes: &self.buffer[from..from + len], number, whole }))
    }
}

pub(crate) fn unreadable(line: u64, error: &io::Error) -> ReadError {
    ReadError::new(line, format!("cannot be read: {error}"))
}
