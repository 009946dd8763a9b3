//! A plain file in pieces that any thread can read. The thread that parses a piece then has it in its own cache, and the
//! one that checks need not copy it from the kernel.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::source::LINE_BYTES_MAX;

/// How much is read beyond a piece at first, for the end of its last line.
const BEYOND_BYTES: usize = 512;

pub(crate) struct Pieces {
    file: File,
    /// What is appended later is not read.
    pub(crate) length: u64,
    /// How far the file was read.
    progress: Arc<AtomicU64>,
}

impl Pieces {
    /// `None` unless it is a regular file that begins with these bytes: one that needs decoding does not.
    pub(crate) fn of(file: File, beginning: &[u8], progress: Arc<AtomicU64>) -> Option<Pieces> {
        let length = file.metadata().ok().filter(std::fs::Metadata::is_file)?.len();
        let mut raw = vec![0; beginning.len()];
        file.read_exact_at(&mut raw, 0).ok()?;
        (raw == beginning && length > raw.len() as u64).then_some(Pieces { file, length, progress })
    }

    pub(crate) fn progress(&self) -> u64 {
        self.progress.load(Ordering::Relaxed)
    }

    /// Goes back to an earlier progress, from which the file is read again.
    pub(crate) fn reset_progress(&self, bytes: u64) {
        self.progress.store(bytes, Ordering::Relaxed);
    }

    /// The lines that begin in this range, which starts within the file.
    pub(crate) fn lines<'b>(&self, range: Range<u64>, buffer: &'b mut Vec<u8>) -> io::Result<&'b [u8]> {
        // The byte before the range tells whether a line begins with it.
        let from = range.start.saturating_sub(1);
        let end = range.end.min(self.length);
        let last = (end - 1 - from) as usize;
        let mut filled = self.fill(buffer, from, 0..last + BEYOND_BYTES)?;
        self.progress.fetch_max(end, Ordering::Relaxed);
        let first = match memchr::memchr(b'\n', &buffer[..last]) {
            _ if range.start == 0 => 0,
            Some(newline) => newline + 1,
            None => return Ok(&[]),
        };
        loop {
            match memchr::memchr(b'\n', &buffer[last..filled]) {
                Some(newline) => return Ok(&buffer[first..=last + newline]),
                None if from + filled as u64 == self.length => return Ok(&buffer[first..filled]),
                None if filled >= LINE_BYTES_MAX => {
                    return Err(io::Error::other("a line is longer than 1 GiB"));
                }
                None => filled = self.fill(buffer, from, filled..(2 * filled - last).min(LINE_BYTES_MAX))?,
            }
        }
    }

    /// Fills a part of a buffer that stands for the file from this offset on. Returns how far the file reaches in it.
    fn fill(&self, buffer: &mut Vec<u8>, offset: u64, part: Range<usize>) -> io::Result<usize> {
        let end = (self.length - offset).min(part.end as u64) as usize;
        buffer.resize(end.max(buffer.len()), 0);
        self.file.read_exact_at(&mut buffer[part.start..end], offset + part.start as u64).map(|()| end)
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Cursor, Write};

    use ordeal_core::Rng;

    use super::*;
    use crate::{ReadOptions, Reader};

    fn file_of(text: &str) -> File {
        let mut file = tempfile::tempfile().unwrap();
        file.write_all(text.as_bytes()).unwrap();
        file
    }

    #[test]
    fn every_line_is_whole_in_exactly_one_piece() {
        let mut buffer = Vec::new();
        for seed in 0..200 {
            let mut rng = Rng::new(seed);
            let lines: Vec<_> =
                (0..8).map(|n| n.to_string().repeat(*rng.pick(&[0, 1, 2, 9, 1_500]))).collect();
            let text = lines.join("\n");
            let pieces = Pieces::of(file_of(&text), &[], Arc::default()).unwrap();
            let size = *rng.pick(&[1, 3, 10, 700]);
            let mut all = Vec::new();
            for start in (0..pieces.length).step_by(size) {
                all.extend_from_slice(pieces.lines(start..start + size as u64, &mut buffer).unwrap());
                assert!(all.ends_with(b"\n") || all.len() == text.len(), "seed {seed}");
            }
            assert_eq!(all, text.as_bytes(), "seed {seed}");
        }
    }

    #[test]
    fn a_file_reads_like_a_stream() {
        let line = |n: usize| {
            let kind = ["invoke", "ok"][n % 2];
            format!(r#"{{"index":{n},"time":{n},"process":0,"type":"{kind}","f":"read","value":{n}}}"#) + "\n"
        };
        let whole: String = (0..20_000).map(line).collect();
        for (text, is_plain) in [
            (whole.clone(), true),
            (whole[..whole.len() - 9].to_owned(), true),
            (whole.replace(":15001}", "}"), true),
            (whole.replace('\n', "\r"), false),
            (format!("\u{feff}{whole}"), false),
        ] {
            let open = || Reader::open(Box::new(Cursor::new(text.clone())), &ReadOptions::default()).unwrap();
            let read = |reader: Reader| reader.collect().map_err(|e| e.to_string());
            let progress = Arc::<AtomicU64>::default();
            assert!(read(crate::with_file(open(), file_of(&text), Arc::clone(&progress))) == read(open()));
            assert_eq!(progress.load(Ordering::Relaxed) > 0, is_plain);
        }
    }
}
