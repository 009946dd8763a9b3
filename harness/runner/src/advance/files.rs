//! Finds progress in the logs and the data of a program.
//!
//! Any change of a file's contents counts, except in text that only repeats itself or complains: programs keep logs and
//! heartbeats among their data.

use std::collections::{HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use ordeal_os::beneath;
use ordeal_os::snapshot::{FileVersion, Snapshot};
use ordeal_os::text::without_colours;

use super::lines::{LogLines, is_complaint, without_times};

/// The most files and folders that are looked at.
const ENTRIES_MAX: usize = 20_000;
/// How much of what was appended to a file is read at a time.
const TAIL_BYTES: u64 = 64 << 10;
/// A larger file that was overwritten counts as changed without being read.
const COMPARED_BYTES_MAX: u64 = 4 << 20;
/// The most lines of data that are remembered. Further ones count as new.
const KNOWN_LINES_MAX: usize = 100_000;

/// The progress since the last look.
pub(super) struct Changes {
    pub(super) line: Option<String>,
    /// A path within the data.
    pub(super) file: Option<PathBuf>,
}

pub(super) struct Files {
    data: PathBuf,
    snapshot: Snapshot,
    /// Of the contents of the files that were overwritten.
    digests: HashMap<PathBuf, u64>,
    known_lines: HashSet<u64>,
    logs: Vec<Log>,
}

struct Log {
    path: PathBuf,
    length: u64,
    lines: LogLines,
}

impl Log {
    /// The last new line that shows advance.
    fn advance(&mut self) -> io::Result<Option<String>> {
        let mut file = beneath::open_log(&self.path)?;
        let length = file.metadata()?.len();
        // A log that has become shorter was rotated.
        let known = if length < self.length { 0 } else { self.length };
        self.length = length;
        Ok(self.lines.take(&read_end(&mut file, known, length)?))
    }
}

impl Files {
    /// Blocks.
    pub(super) fn new(data: PathBuf, logs: Vec<PathBuf>) -> Self {
        let log = |path| {
            let mut log = Log { path, length: 0, lines: LogLines::default() };
            // What it has logged so far is no news.
            let _ = log.advance();
            log
        };
        Files {
            snapshot: Snapshot::of_at_most(&data, ENTRIES_MAX),
            data,
            digests: HashMap::new(),
            known_lines: HashSet::new(),
            logs: logs.into_iter().map(log).collect(),
        }
    }

    pub(super) fn are_too_many(&self) -> bool {
        self.snapshot.is_partial()
    }

    /// Blocks. A file that cannot be read has been deleted meanwhile, or is not a regular one.
    pub(super) fn changes(&mut self) -> Changes {
        let mut changes = Changes { line: None, file: None };
        for log in &mut self.logs {
            changes.line = log.advance().unwrap_or_default().or(changes.line);
        }
        let before = std::mem::take(&mut self.snapshot);
        let now = Snapshot::of_at_most(&self.data, ENTRIES_MAX);
        for (path, version) in now.changed_since(&before) {
            let is_log = self.logs.iter().any(|log| log.path == path);
            if !is_log && self.has_new_contents(path, before.version(path), version).unwrap_or(false) {
                changes.file = path.strip_prefix(&self.data).ok().map(Path::to_owned);
            }
        }
        self.snapshot = now;
        changes
    }

    fn has_new_contents(
        &mut self,
        path: &Path,
        before: Option<FileVersion>,
        now: FileVersion,
    ) -> io::Result<bool> {
        let mut file = beneath::open(&self.data, path)?;
        let mut bytes = Vec::new();
        match before {
            Some(before) if before.inode == now.inode && before.length < now.length => {
                bytes = read_end(&mut file, before.length, now.length)?;
            }
            _ if now.length > COMPARED_BYTES_MAX => return Ok(true),
            _ => {
                file.take(COMPARED_BYTES_MAX).read_to_end(&mut bytes)?;
                let digest = digest(&bytes);
                if self.digests.insert(path.to_owned(), digest) == Some(digest) {
                    return Ok(false);
                }
            }
        }
        Ok(match as_text(&bytes) {
            Some(text) => self.has_new_line(&without_colours(text)),
            None => true,
        })
    }

    fn has_new_line(&mut self, text: &str) -> bool {
        let mut has_new = false;
        for line in text.lines().filter(|line| !is_complaint(line)) {
            let digest = digest(&without_times(line));
            has_new |= !self.known_lines.contains(&digest);
            if self.known_lines.len() < KNOWN_LINES_MAX {
                self.known_lines.insert(digest);
            }
        }
        has_new
    }
}

/// The bytes between these offsets, or the last of them.
fn read_end(file: &mut std::fs::File, from: u64, to: u64) -> io::Result<Vec<u8>> {
    let start = from.max(to.saturating_sub(TAIL_BYTES));
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    file.take(to - start).read_to_end(&mut bytes)?;
    if start > from {
        // Half a line would look like a new one.
        let first_end = bytes.iter().position(|byte| *byte == b'\n');
        bytes.drain(..first_end.map_or(0, |at| at + 1));
    }
    Ok(bytes)
}

fn as_text(bytes: &[u8]) -> Option<&str> {
    let text = str::from_utf8(bytes).ok()?;
    let is_binary = text.chars().any(|c| c.is_control() && !c.is_whitespace() && c != '\u{1b}');
    if is_binary { None } else { Some(text) }
}

fn digest(value: &impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::Write;
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;

    /// Whether the last of these writes to one file is progress.
    fn is_progress(appends: bool, writes: [&[u8]; 3]) -> bool {
        let dir = tempfile::tempdir().unwrap();
        let mut files = Files::new(dir.path().to_owned(), Vec::new());
        let mut changed = None;
        for (second, bytes) in (1..).zip(writes) {
            let path = dir.path().join("file");
            let mut file = File::options().create(true).write(true).append(appends).open(path).unwrap();
            file.write_all(bytes).unwrap();
            file.set_modified(UNIX_EPOCH + Duration::from_secs(second)).unwrap();
            changed = files.changes().file;
        }
        changed.is_some()
    }

    #[test]
    fn new_contents_are_progress_even_if_the_size_stays() {
        assert!(is_progress(false, [b"\0\x01", b"\0\x02", b"\0\x03"]));
        assert!(is_progress(true, [b"\0", b"\0", b"\0"]));
        assert!(is_progress(true, [b"[1, 9]\n", b"[1, 3]\n", b"[1, 5]\n"]));
    }

    #[test]
    fn a_heartbeat_and_a_log_of_a_loop_are_no_progress() {
        assert!(!is_progress(false, [b"\0\x01"; 3]));
        assert!(!is_progress(false, [b"1798670001", b"1798670002", b"1798670003"]));
        assert!(!is_progress(
            true,
            [b"12:00:01 no leader\n", b"12:00:02 no leader\n", b"12:00:03 no leader\n"]
        ));
        assert!(!is_progress(true, [b"retry 1\n", b"retry 2\n", b"retry 3\n"]));
    }
}
