//! What a load prints, which is what it has acknowledged.
//!
//! The disk empties the pipe before it records a call. So a line counts for a call exactly if it was printed before it.

use std::io::{self, PipeReader, PipeWriter, Read};
use std::path::Path;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use ordeal_engine::error::{Context, Result};
use ordeal_os::beneath;

pub(super) const BYTES_MAX: usize = 16 << 20;
/// The saved output, in the directory of the recording.
pub(super) const FILE: &str = "load.out";

pub(super) struct LoadOutput {
    pipe: PipeReader,
    pub(super) bytes: Vec<u8>,
    /// The length of the whole lines. A part of one could be taken for another acknowledgement, as `1` of `17`.
    whole: usize,
}

impl LoadOutput {
    pub(super) fn new() -> io::Result<(LoadOutput, PipeWriter)> {
        let (pipe, writer) = io::pipe()?;
        fcntl(&pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        Ok((LoadOutput { pipe, bytes: Vec::new(), whole: 0 }, writer))
    }

    /// Reads what has arrived, and returns the length of all whole lines.
    pub(super) fn catch_up(&mut self) -> u64 {
        let known = self.bytes.len();
        // It fails when the pipe is empty, and keeps what it has read.
        let _ = (&self.pipe).take((BYTES_MAX + 1 - known) as u64).read_to_end(&mut self.bytes);
        if let Some(end) = self.bytes[known..].iter().rposition(|byte| *byte == b'\n') {
            self.whole = known + end + 1;
        }
        self.whole as u64
    }

    pub(super) fn is_too_long(&self) -> bool {
        self.bytes.len() > BYTES_MAX
    }
}

/// Reads the first bytes of the saved output.
pub(crate) fn read(recording: &Path, length: u64) -> Result<Vec<u8>> {
    let file = recording.join(FILE);
    let mut bytes = Vec::new();
    let length = length.min(BYTES_MAX as u64);
    beneath::open(recording, &file).and_then(|file| file.take(length).read_to_end(&mut bytes)).at(&file)?;
    Ok(bytes)
}

/// The last line that is not empty, short enough for a sentence.
pub(crate) fn last_line(output: &[u8]) -> Option<String> {
    const CHARS_MAX: usize = 100;
    let output = String::from_utf8_lossy(output);
    output.trim_end().lines().next_back().map(|line| line.chars().take(CHARS_MAX).collect())
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn a_line_counts_as_soon_as_it_is_whole() {
        let (mut printed, mut writer) = LoadOutput::new().unwrap();
        for (piece, whole) in [("", 0), ("16\n1", 3), ("7", 3), ("\n", 6)] {
            writer.write_all(piece.as_bytes()).unwrap();
            assert_eq!(printed.catch_up(), whole);
        }
    }
}
