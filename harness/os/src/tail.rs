//! Keeps or follows the end of a stream or file, however long it is.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use ordeal_core::Lines;
use tokio::io::{AsyncRead, AsyncReadExt};

use crate::beneath::open_log;

const PART_BYTES: usize = 8192;

/// The last bytes of a [log](open_log), as text without secrets.
///
/// # Errors
/// If it cannot be read.
pub fn of_file(path: &Path, bytes_max: u64) -> io::Result<String> {
    let mut file = open_log(path)?;
    file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(bytes_max)))?;
    let mut bytes = Vec::new();
    file.take(bytes_max).read_to_end(&mut bytes)?;
    Ok(crate::secrets::mask_log(&bytes))
}

/// The last bytes of a stream, as text. Reads until the stream ends or fails.
pub fn of_stream(mut stream: impl Read, bytes_max: usize) -> String {
    let mut tail = Tail::new(bytes_max);
    let mut part = [0; PART_BYTES];
    while let Ok(read @ 1..) = stream.read(&mut part) {
        tail.push(&part[..read]);
    }
    tail.text()
}

/// The last bytes of an asynchronous stream. They remain available if the reading is cancelled.
pub struct Tail {
    bytes: Vec<u8>,
    bytes_max: usize,
}

impl Tail {
    /// Keeps this many bytes.
    pub fn new(bytes_max: usize) -> Self {
        Tail { bytes: Vec::new(), bytes_max }
    }

    /// Reads a child's pipe, if it has one, until that ends or fails.
    pub async fn read(&mut self, pipe: Option<impl AsyncRead + Unpin>) {
        let Some(mut pipe) = pipe else { return };
        let mut part = vec![0; PART_BYTES];
        while let Ok(read @ 1..) = pipe.read(&mut part).await {
            self.push(&part[..read]);
        }
    }

    /// The end of what was read.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.bytes[self.excess()..]).into_owned()
    }

    /// Adds the next bytes of the stream.
    pub fn push(&mut self, part: &[u8]) {
        self.bytes.extend(part);
        // Not after every part, which would move the whole tail each time.
        if self.excess() > self.bytes_max {
            self.bytes.drain(..self.excess());
        }
    }

    fn excess(&self) -> usize {
        self.bytes.len().saturating_sub(self.bytes_max)
    }
}

/// A log file that is read while it grows.
pub struct GrowingLog {
    path: PathBuf,
    /// Positioned after the last read byte; `None` while the file does not exist.
    file: Option<File>,
    lines: Lines,
}

impl GrowingLog {
    /// Skips what has been logged so far.
    pub fn at_end(path: PathBuf) -> Self {
        let file = open_log(&path).ok().filter(|mut file| file.seek(SeekFrom::End(0)).is_ok());
        GrowingLog { path, file, lines: Lines::default() }
    }

    /// The lines that were completed since the last call, or why the file cannot be read.
    pub fn fresh(&mut self) -> Result<Vec<String>, String> {
        if self.file.is_none() {
            // A log does not exist before its node first starts.
            self.file = open_log(&self.path).ok();
        }
        let mut text = Vec::new();
        if let Some(file) = &mut self.file {
            file.read_to_end(&mut text).map_err(|e| format!("cannot read {}: {e}", self.path.display()))?;
        }
        Ok(self.lines.add(&text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_the_end_is_kept() {
        let output = "y\n".repeat(1 << 20) + "the end";
        let mut tail = Tail::new(7);
        tail.read(Some(output.as_bytes())).await;
        assert_eq!(tail.text(), "the end");
        assert!(tail.bytes.capacity() < 1 << 16);
        assert_eq!(of_stream(output.as_bytes(), 7), "the end");
    }
}
