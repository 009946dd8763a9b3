//! Converts UTF-16, as some shells write it, to UTF-8.

use std::collections::VecDeque;
use std::io::{self, Read};

/// Reads UTF-16 as UTF-8.
pub(crate) struct Utf16<R> {
    inner: R,
    /// Makes a unit of two bytes, in the order of the file.
    unit: fn([u8; 2]) -> u16,
    /// Bytes that were read but not decoded: half a unit, or half a surrogate pair.
    left: Vec<u8>,
    /// Text that was decoded but not returned.
    decoded: VecDeque<u8>,
}

impl<R: Read> Utf16<R> {
    pub(crate) fn new(inner: R, unit: fn([u8; 2]) -> u16) -> Self {
        Utf16 { inner, unit, left: Vec::new(), decoded: VecDeque::new() }
    }
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let mut chunk = [0; 8192];
        while self.decoded.is_empty() {
            let length = self.inner.read(&mut chunk)?;
            if length == 0 {
                return if self.left.is_empty() { Ok(0) } else { Err(malformed()) };
            }
            self.left.extend_from_slice(&chunk[..length]);
            let mut units = Vec::from_iter(self.left.as_chunks().0.iter().copied().map(self.unit));
            // The other half of a surrogate pair may follow.
            units.pop_if(|last| (0xd800..0xdc00).contains(last));
            self.left.drain(..2 * units.len());
            self.decoded = String::from_utf16(&units).map_err(|_| malformed())?.into_bytes().into();
        }
        self.decoded.read(out)
    }
}

fn malformed() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "it is neither UTF-8 nor UTF-16")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns one byte per read.
    struct Slow<'b>(&'b [u8]);

    impl Read for Slow<'_> {
        fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
            self.0.read(&mut out[..1])
        }
    }

    #[test]
    fn text_is_decoded_correctly_from_single_bytes() {
        let text = "{\"value\":\"é 🦀\"}\n";
        let encoded: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
        let read = |bytes| io::read_to_string(Utf16::new(Slow(bytes), u16::from_be_bytes));
        assert_eq!(read(&encoded).unwrap(), text);
        assert!(read(&encoded[1..]).is_err());
    }
}
