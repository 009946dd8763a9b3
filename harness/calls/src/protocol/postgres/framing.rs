//! The form that the messages of client and server share.

/// How much is read of a message, apart from its SQL.
pub(super) const MESSAGE_BYTES_MAX: usize = 16 << 10;
/// The kind and the length with which each message after the startup begins.
pub(super) const HEADER_BYTES: usize = 5;

/// The kind of the first message, and its whole length.
pub(super) fn header(bytes: &[u8]) -> Option<(u8, usize)> {
    let &[kind, length @ ..] = bytes.first_chunk::<HEADER_BYTES>()?;
    Some((kind, 1 + u32::from_be_bytes(length) as usize))
}
