//! Undoes the content codings of HTTP. Source: RFC 9110, section 8.4.

use std::io::Read;

use brotli_decompressor::Decompressor;
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use ruzstd::decoding::StreamingDecoder;
use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};

/// The most that is decoded of a body.
const BODY_BYTES_MAX: usize = 1 << 20;
/// The most codings of one body.
const ENCODINGS_MAX: usize = 4;
const BROTLI_BUFFER_BYTES: usize = 4 << 10;

/// Returns the beginning of a body, or `None` if a coding is unknown or the body is damaged. The codings are in the order
/// in which they were applied.
pub(super) fn decode(content: &[u8], encodings: &[&str]) -> Option<Vec<u8>> {
    if content.is_empty() {
        return Some(Vec::new());
    }
    if encodings.len() > ENCODINGS_MAX {
        return None;
    }
    let mut bytes = read_bounded(content)?;
    for encoding in encodings.iter().rev() {
        let packed = &bytes[..];
        bytes = match encoding.trim().to_ascii_lowercase().as_str() {
            "" | "identity" => continue,
            "gzip" | "x-gzip" => read_bounded(MultiGzDecoder::new(packed))?,
            // Some servers leave out the frame of zlib, and clients accept that.
            "deflate" => read_bounded(ZlibDecoder::new(packed))
                .or_else(|| read_bounded(DeflateDecoder::new(packed)))?,
            "br" => read_bounded(Decompressor::new(packed, BROTLI_BUFFER_BYTES))?,
            "zstd" => read_zstd(packed)?,
            _ => return None,
        };
    }
    Some(bytes)
}

fn read_bounded(reader: impl Read) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    reader.take(BODY_BYTES_MAX as u64).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}

/// A body may have several frames, and the library reads one at a time.
fn read_zstd(mut packed: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::new();
    while !packed.is_empty() && bytes.len() < BODY_BYTES_MAX {
        match StreamingDecoder::new(&mut packed) {
            Ok(frame) => bytes.extend(read_bounded(frame)?),
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length, ..
            })) => {
                packed = packed.get(length as usize..)?;
            }
            Err(_) => return None,
        }
    }
    bytes.truncate(BODY_BYTES_MAX);
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use flate2::Compression;
    use flate2::read::{DeflateEncoder, ZlibEncoder};
    use ruzstd::encoding::{CompressionLevel, compress_to_vec};

    use super::*;

    const TEXT: &[u8] = b"abababababababababababababababababababab";
    /// What Node.js makes of that text, and of 8 MiB of zeros.
    const BROTLI: &[u8] = b"\x1b\x27\x00\xf8\xa5\xc2\xc4\xa2\x8c\x00\xc0\x0a";
    const GZIP_THEN_BROTLI: &[u8] = b"\x0b\x0c\x80\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\x03\x4b\x4c\x4a\x24\x0a\x02\x00\x13\x5a\xd4\xbc\x28\x00\x00\x00\x03";
    const ZEROS_IN_BROTLI: &[u8] = b"\x9b\xff\xff\x7f\x00\x24\x00\xe2\xb1\x40\x72\xef\xff\x00";

    #[test]
    fn the_usual_encodings_are_read_and_half_a_body_is_not() {
        let zstd = |bytes: &[u8]| compress_to_vec(bytes, CompressionLevel::Fastest);
        let skipped_frame = b"\x50\x2a\x4d\x18\x01\0\0\0x".to_vec();
        for (encodings, packed) in [
            (&["br"][..], BROTLI.to_vec()),
            (&["GZIP", " identity", " br"], GZIP_THEN_BROTLI.to_vec()),
            (&["deflate"], read_bounded(ZlibEncoder::new(TEXT, Compression::fast())).unwrap()),
            (&["deflate"], read_bounded(DeflateEncoder::new(TEXT, Compression::fast())).unwrap()),
            (&["zstd"], zstd(TEXT)),
            (&["zstd"], [zstd(&TEXT[..7]), skipped_frame, zstd(&TEXT[7..])].concat()),
        ] {
            assert_eq!(decode(&packed, encodings).as_deref(), Some(TEXT), "{encodings:?}");
            assert_eq!(decode(&packed[..packed.len() / 2], encodings), None, "{encodings:?}");
        }
        assert_eq!(decode(TEXT, &["compress"]), None);
    }

    #[test]
    fn a_small_body_does_not_grow_beyond_the_bound() {
        assert_eq!(decode(ZEROS_IN_BROTLI, &["br"]).unwrap().len(), BODY_BYTES_MAX);
    }
}
