//! The bytes of a file, decompressed, as lines or one by one, with their line numbers.

use std::io::{self, BufRead, Read};

use flate2::bufread::GzDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

use crate::ReadError;
use crate::detect::EXAMINED_BYTES;
use crate::newlines::{Newlines, are_carriage_returns};
use crate::utf16::{self, Utf16};

/// How much is read at a time, in bytes.
const CHUNK: usize = 256 * 1024;
/// The longest line, or element of a list, that is held in memory, in bytes.
pub(crate) const LONGEST: usize = 1 << 30;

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
    pub(crate) fn open(mut inner: Box<dyn Read>) -> Result<Source, ReadError> {
        let mut magic = [0; 4];
        let mut len = 0;
        while len < magic.len() {
            match inner.read(&mut magic[len..]) {
                Ok(0) => break,
                Ok(n) => len += n,
                Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
                Err(e) => return Err(unreadable(1, &e)),
            }
        }
        let magic = magic[..len].to_vec();
        let gzip = magic.starts_with(&[0x1f, 0x8b]);
        let zstd = magic == [0x28, 0xb5, 0x2f, 0xfd]
            || (len == 4 && magic[0] & 0xf0 == 0x50 && magic[1..] == [0x2a, 0x4d, 0x18]);
        let whole = io::BufReader::with_capacity(CHUNK, io::Cursor::new(magic).chain(inner));
        let inner: Box<dyn Read> = if gzip {
            Box::new(Members { decoder: Some(GzDecoder::new(whole)) })
        } else if zstd {
            Box::new(Frames { inner: whole, decoder: FrameDecoder::new(), within_frame: false })
        } else {
            Box::new(whole)
        };
        let mut source = Source::plain(inner);
        let begins = source.look(3)?;
        // A byte order mark has no meaning here.
        if begins.starts_with(&[0xef, 0xbb, 0xbf]) {
            source.at += 3;
        } else if let Some((order, mark)) = utf16::order(begins) {
            let left = begins[mark..].to_vec();
            let decoded = Vec::new();
            source = Source::plain(Box::new(Utf16 { inner: source.inner, order, left, decoded }));
        }
        let begins = source.look(EXAMINED_BYTES)?;
        if are_carriage_returns(begins) {
            let whole = io::Cursor::new(begins.to_vec()).chain(source.inner);
            source = Source::plain(Box::new(Newlines(Box::new(whole))));
        }
        Ok(source)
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
        if self.end >= LONGEST {
            return Err(ReadError::new(self.line, "longer than 1 GiB"));
        }
        if self.buffer.len() < self.end + CHUNK {
            // Doubled, so that a long line is not copied again for every chunk.
            self.buffer.resize((2 * self.buffer.len()).max(2 * CHUNK), 0);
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
            let enough = unread.len() >= CHUNK || self.ended;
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
        let (from, to) = (self.at, self.at + length);
        let mut buffer = spare.buffer;
        if buffer.len() < self.buffer.len() {
            buffer.resize(self.buffer.len(), 0);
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
        let (from, number) = (self.at, self.line);
        self.at += len + usize::from(whole);
        self.line += u64::from(whole);
        Ok(Some(Line { bytes: &self.buffer[from..from + len], number, whole }))
    }
}

pub(crate) fn unreadable(line: u64, error: &io::Error) -> ReadError {
    ReadError::new(line, format!("cannot be read: {error}"))
}

fn damaged() -> io::Error {
    io::Error::other("the compressed data is damaged or cut off")
}

/// Why a frame of Zstandard cannot be read.
fn unusual(error: &FrameDecoderError) -> io::Error {
    match error {
        FrameDecoderError::WindowSizeTooBig { .. } => io::Error::other(
            "it was compressed with a very long window: decompress it with `zstd -d --long=31` first",
        ),
        FrameDecoderError::DictNotProvided { .. } => io::Error::other(
            "it was compressed with a dictionary: decompress it with `zstd -d -D DICTIONARY` first",
        ),
        _ => damaged(),
    }
}

/// A gzip file: one member after another, perhaps followed by zeros, as on tapes.
struct Members<R> {
    /// `None` at the end.
    decoder: Option<GzDecoder<R>>,
}

impl<R: BufRead> Read for Members<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while let Some(decoder) = &mut self.decoder {
            let n = decoder.read(out)?;
            if n > 0 || out.is_empty() {
                return Ok(n);
            }
            let Some(mut inner) = self.decoder.take().map(GzDecoder::into_inner) else { break };
            loop {
                let unread = inner.fill_buf()?;
                let zeros = unread.iter().take_while(|byte| **byte == 0).count();
                match unread.len() {
                    0 => return Ok(0),
                    all if zeros == all => inner.consume(all),
                    _ => {
                        inner.consume(zeros);
                        break;
                    }
                }
            }
            self.decoder = Some(GzDecoder::new(inner));
        }
        Ok(0)
    }
}

/// A Zstandard file: one frame after another.
struct Frames<R> {
    inner: R,
    decoder: FrameDecoder,
    within_frame: bool,
}

impl<R: BufRead> Frames<R> {
    /// Starts the next frame with data; `false` at the end of the file.
    fn begin(&mut self) -> io::Result<bool> {
        while !self.inner.fill_buf()?.is_empty() {
            match self.decoder.reset(&mut self.inner) {
                Ok(()) => {
                    self.within_frame = true;
                    return Ok(true);
                }
                Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                    length,
                    ..
                })) => {
                    io::copy(&mut (&mut self.inner).take(u64::from(length)), &mut io::sink())?;
                }
                Err(error) => return Err(unusual(&error)),
            }
        }
        Ok(false)
    }
}

impl<R: BufRead> Read for Frames<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        while self.within_frame || self.begin()? {
            while self.decoder.can_collect() == 0 && !self.decoder.is_finished() {
                let one = BlockDecodingStrategy::UptoBlocks(1);
                self.decoder.decode_blocks(&mut self.inner, one).map_err(|_| damaged())?;
            }
            let n = self.decoder.read(out)?;
            if n > 0 || out.is_empty() {
                return Ok(n);
            }
            self.within_frame = false;
            let (declared, found) =
                (self.decoder.get_checksum_from_data(), self.decoder.get_calculated_checksum());
            if declared.is_some() && found.is_some() && declared != found {
                return Err(io::Error::other("the checksum of the compressed data is wrong"));
            }
        }
        Ok(0)
    }
}
