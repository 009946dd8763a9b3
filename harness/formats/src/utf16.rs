//! Converts UTF-16, as some shells write it, to UTF-8.

use std::io::{self, Read};

/// The byte order of a unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ByteOrder {
    Little,
    Big,
}

/// The byte order of a file that begins with these bytes, and how many of them are its byte order mark. Without a mark,
/// the zeros next to the first two characters reveal the order.
pub(crate) fn order(begins: &[u8]) -> Option<(ByteOrder, usize)> {
    match begins {
        [0xff, 0xfe, ..] => Some((ByteOrder::Little, 2)),
        [0xfe, 0xff, ..] => Some((ByteOrder::Big, 2)),
        [1..=255, 0, 1..=255, 0, ..] => Some((ByteOrder::Little, 0)),
        [0, 1..=255, 0, 1..=255, ..] => Some((ByteOrder::Big, 0)),
        _ => None,
    }
}

/// Reads UTF-16 as UTF-8.
pub(crate) struct Utf16<R> {
    pub(crate) inner: R,
    pub(crate) order: ByteOrder,
    /// Bytes that were read but not decoded: half a unit, or half a surrogate pair.
    pub(crate) left: Vec<u8>,
    /// Text that was decoded but not returned.
    pub(crate) decoded: Vec<u8>,
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let mut chunk = [0; 8192];
        while self.decoded.is_empty() {
            let n = self.inner.read(&mut chunk)?;
            self.left.extend_from_slice(&chunk[..n]);
            if n == 0 && self.left.is_empty() {
                return Ok(0);
            }
            self.decode(n == 0)?;
        }
        let n = out.len().min(self.decoded.len());
        out[..n].copy_from_slice(&self.decoded[..n]);
        self.decoded.drain(..n);
        Ok(n)
    }
}

impl<R> Utf16<R> {
    fn decode(&mut self, at_end: bool) -> io::Result<()> {
        let unit = |pair: &[u8]| match (self.order, pair) {
            (ByteOrder::Little, [a, b]) => u16::from_le_bytes([*a, *b]),
            (_, [a, b]) => u16::from_be_bytes([*a, *b]),
            _ => 0,
        };
        let mut units: Vec<u16> = self.left.chunks_exact(2).map(unit).collect();
        // The other half of a surrogate pair may follow.
        if !at_end && units.last().is_some_and(|last| (0xd800..0xdc00).contains(last)) {
            units.pop();
        }
        let wrong = || io::Error::new(io::ErrorKind::InvalidData, "it is neither UTF-8 nor UTF-16");
        if at_end && self.left.len() % 2 == 1 {
            return Err(wrong());
        }
        self.left.drain(..2 * units.len());
        let text = String::from_utf16(&units).map_err(|_| wrong())?;
        self.decoded = text.into_bytes();
        Ok(())
    }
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
        for order in [ByteOrder::Little, ByteOrder::Big] {
            let bytes =
                |unit: u16| if order == ByteOrder::Little { unit.to_le_bytes() } else { unit.to_be_bytes() };
            let encoded: Vec<u8> = text.encode_utf16().flat_map(bytes).collect();
            assert_eq!(super::order(&encoded), Some((order, 0)));
            let utf16 = |bytes| Utf16 { inner: Slow(bytes), order, left: Vec::new(), decoded: Vec::new() };
            let mut read = String::new();
            utf16(&encoded).read_to_string(&mut read).unwrap();
            assert_eq!(read, text);
            assert!(utf16(&encoded[1..]).read_to_string(&mut String::new()).is_err());
        }
        assert_eq!(order(b"{\"a\""), None);
        assert_eq!(order(b""), None);
    }
}
