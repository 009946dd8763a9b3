//! Files whose lines end in a carriage return alone.

use std::io::{self, Read};

/// Whether the first line ends that way.
pub(crate) fn are_carriage_returns(beginning: &[u8]) -> bool {
    let end = memchr::memchr2(b'\r', b'\n', beginning).unwrap_or(beginning.len());
    beginning[end..].iter().find(|byte| **byte != b'\r').is_some_and(|byte| *byte != b'\n')
}

/// Replaces carriage returns with newlines.
pub(crate) struct Newlines(pub(crate) Box<dyn Read>);

impl Read for Newlines {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let length = self.0.read(out)?;
        out[..length].iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        Ok(length)
    }
}
