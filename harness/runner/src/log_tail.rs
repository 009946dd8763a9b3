//! The state in which a node ended: the end of its log, and whether its disk was full.

use std::collections::HashSet;
use std::path::{Path, PathBuf};

use crate::RunDir;
use crate::advance::lines::{is_error, shape};

/// The number of last lines that the history keeps when a node exits unexpectedly.
const LAST_LINES: usize = 20;
/// The part at the end of the log in which to find them, in bytes.
const LAST_BYTES: u64 = 64 * 1024;
/// The most lines of one log that explain a failure.
const TELLING_LINES: usize = 3;
/// A disk with less free space than this counts as full.
const ROOM_BYTES: u64 = 1024 * 1024;
/// Why a failed check or load is undecided.
pub const FAILED_ON_FULL_DISK: &str = "it failed while the disk of this machine was full; free some space";

/// The end of a node's standard output and of its standard error, each after its name if there are both. The one
/// that was written last comes last. `home` contains the logs.
pub(crate) fn last_output(home: &Path) -> Vec<String> {
    let [stdout, stderr] = RunDir::NODE_LOGS.map(|log| last_lines(&home.join(log)));
    if stdout.is_empty() || stderr.is_empty() {
        return [stdout, stderr].concat();
    }
    let [stdout_at, stderr_at] =
        RunDir::NODE_LOGS.map(|log| home.join(log).metadata().and_then(|it| it.modified()).ok());
    // The times of files are coarse. Within one tick, a line that was printed before is less likely to be the last.
    let is_new = |lines: &[String]| lines.split_last().is_some_and(|(last, before)| !before.contains(last));
    let stdout_is_last = (stdout_at, is_new(&stdout)) > (stderr_at, is_new(&stderr));
    let mut parts = [vec!["stdout:".to_owned()], stdout, vec!["stderr:".to_owned()], stderr];
    if stdout_is_last {
        parts.rotate_left(2);
    }
    parts.concat()
}

/// So many bytes at the end of a log, without colours. A log that cannot be read is empty.
fn tail(log: &Path, bytes: u64) -> String {
    ordeal_os::text::without_colours(&ordeal_os::tail::of_file(log, bytes).unwrap_or_default())
}

/// The last lines of a log.
pub(crate) fn last_lines(log: &Path) -> Vec<String> {
    let mut lines: Vec<String> =
        tail(log, LAST_BYTES).lines().rev().take(LAST_LINES).map(last_frame).collect();
    lines.reverse();
    lines
}

/// The last line of a log that is not blank, if the log has grown beyond this length.
pub(crate) fn last_line_after(log: &Path, bytes: u64) -> Option<String> {
    let new_bytes = log.metadata().ok()?.len().saturating_sub(bytes);
    tail(log, new_bytes.min(LAST_BYTES)).lines().map(last_frame).rfind(|line| !line.trim().is_empty())
}

/// What a terminal shows of a line that a progress bar has overwritten.
fn last_frame(line: &str) -> String {
    line.rsplit('\r').find(|frame| !frame.is_empty()).unwrap_or_default().to_owned()
}

/// The last errors of these logs, each kind once; if they have none, their last lines.
pub(crate) fn telling_lines(logs: impl Iterator<Item = PathBuf>) -> Vec<String> {
    let texts = Vec::from_iter(logs.map(|log| tail(&log, LAST_BYTES)));
    let last = |is_wanted: fn(&str) -> bool| {
        let mut shapes = HashSet::new();
        let mut lines = Vec::new();
        for text in &texts {
            // The frames of a stack trace explain little.
            let wanted = text.lines().rev().filter(|line| !line.starts_with("\tat ") && is_wanted(line));
            let newest = Vec::from_iter(wanted.filter(|line| shapes.insert(shape(line))).take(TELLING_LINES));
            lines.extend(newest.into_iter().rev().map(|line| line.trim().to_owned()));
        }
        lines
    };
    let errors = last(is_error);
    if errors.is_empty() { last(|line| !line.trim().is_empty()) } else { errors }
}

/// Whether the file system of this path is full. If its state is unknown, it counts as not full.
pub fn disk_full(path: &Path) -> bool {
    free_bytes(path).is_some_and(|free| free < u128::from(ROOM_BYTES))
}

/// The free space in the file system of this path.
pub fn free_bytes(path: &Path) -> Option<u128> {
    let disk = nix::sys::statvfs::statvfs(path).ok()?;
    Some(u128::from(disk.blocks_available()) * u128::from(disk.fragment_size()))
}

/// Whether these lines of a log report a full disk. A large allocation can fail and leave much space free.
pub fn names_full_disk(lines: &[String]) -> bool {
    let signs = ["no space left on device", "enospc", "disk quota exceeded", "disk is full"];
    lines.iter().map(|line| line.to_lowercase()).any(|line| signs.iter().any(|sign| line.contains(sign)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_lines_of_a_log_are_returned() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("stderr.log");
        assert_eq!(last_lines(&log), [""; 0]);
        let lines: Vec<String> = (0..30_000).map(|n| format!("line {n}")).collect();
        std::fs::write(&log, lines.join("\n")).unwrap();
        assert_eq!(last_lines(&log), lines[lines.len() - LAST_LINES..]);
        std::fs::write(&log, "loading\r\n1%\r2%\r").unwrap();
        assert_eq!(last_lines(&log), ["loading", "2%"]);
    }

    #[test]
    fn the_last_new_line_is_found_before_any_number_of_blank_ones() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("stderr.log");
        std::fs::write(&log, format!("old\n1%\r2%\n{}", "\n".repeat(2 * LAST_LINES))).unwrap();
        assert_eq!(last_line_after(&log, 4).as_deref(), Some("2%"));
        assert_eq!(last_line_after(&log, 10), None);
    }

    #[test]
    fn the_ends_of_both_logs_are_returned() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(last_output(dir.path()), [""; 0]);
        std::fs::write(dir.path().join("stdout.log"), "output\n").unwrap();
        std::fs::write(dir.path().join("stderr.log"), "").unwrap();
        assert_eq!(last_output(dir.path()), ["output"]);
        std::fs::write(dir.path().join("stderr.log"), "error\n").unwrap();
        assert_eq!(last_output(dir.path()), ["stdout:", "output", "stderr:", "error"]);
        std::fs::write(dir.path().join("stdout.log"), "").unwrap();
        assert_eq!(last_output(dir.path()), ["error"]);
    }

    #[test]
    fn the_log_that_was_written_last_comes_last() {
        let dir = tempfile::tempdir().unwrap();
        let write = |log: &str, text: &str, at_s| {
            let path = dir.path().join(log);
            std::fs::write(&path, text).unwrap();
            let time = std::time::UNIX_EPOCH + std::time::Duration::from_secs(at_s);
            std::fs::File::open(path).unwrap().set_modified(time).unwrap();
        };
        write("stdout.log", "out", 2);
        for (stderr, at_s, last) in
            [("err", 1, "out"), ("err", 2, "err"), ("err\nerr", 2, "out"), ("err\nerr", 3, "err")]
        {
            write("stderr.log", stderr, at_s);
            assert_eq!(last_output(dir.path()).last().unwrap(), last);
        }
    }

    #[test]
    fn errors_tell_more_than_the_last_lines() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("stderr.log");
        let lines = |text: &str| {
            std::fs::write(&log, text).unwrap();
            telling_lines([log.clone()].into_iter())
        };
        assert_eq!(
            lines("TypeError: no `flat`\nattempt 1 failed\nattempt 2 failed\nbye\n"),
            ["TypeError: no `flat`", "attempt 2 failed"]
        );
        assert_eq!(lines("starting\n\nbye\n"), ["starting", "bye"]);
    }

    #[test]
    fn last_words_can_name_a_full_disk() {
        assert!(names_full_disk(&[
            "OSError: [Errno 28] No space left on device".to_owned(),
            "bye".to_owned()
        ]));
        assert!(!names_full_disk(&["index out of bounds".to_owned()]));
    }

    #[test]
    fn a_file_system_without_free_space_is_full() {
        assert!(disk_full(Path::new("/proc")), "it has no blocks");
        assert!(!disk_full(Path::new("/no/such/path")));
    }
}
