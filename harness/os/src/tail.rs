//! Keeps the end of a stream or file, however long it is.

use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use tokio::io::{AsyncRead, AsyncReadExt};

const PART_BYTES: usize = 8192;

/// The last bytes of a [log](crate::beneath::open_log), as text without secrets.
///
/// # Errors
/// If it cannot be read.
pub fn of_file(path: &Path, bytes_max: u64) -> io::Result<String> {
    let mut file = crate::beneath::open_log(path)?;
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
