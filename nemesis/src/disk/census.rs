//! Counts the calls that change or sync a disk's files. A search strikes at these.
//!
//! Writes and syncs are so frequent that they are only counted during a recording.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

use ordeal_core::internal::FileCalls;
use ordeal_os::mutex::lock;

use super::pattern::{Call, masked};

/// The most patterns that are told apart.
const PATTERNS_MAX: usize = 200;

/// The number of calls, by kind and pattern of the path.
type Counts = BTreeMap<(Call, String), u64>;

#[derive(Debug, Default)]
pub(super) struct Census {
    /// Those that change files as a whole, since the disk was made.
    rare: Mutex<Counts>,
    is_recording: AtomicBool,
    recorded: Mutex<Counts>,
    /// The patterns of the targets of its renames.
    targets: Mutex<BTreeSet<String>>,
}

impl Census {
    /// Counts a call, if it is of interest and `path` gives one.
    pub(super) fn count(&self, call: Call, path: impl FnOnce() -> Option<PathBuf>) {
        let is_rare = matches!(call, Call::Create | Call::Rename | Call::Unlink | Call::Truncate);
        let is_recorded = !call.only_reads() && self.is_recording();
        let Some(path) = (is_rare || is_recorded).then(path).flatten() else { return };
        let key = (call, pattern(&path));
        for (counts, _) in [(&self.rare, is_rare), (&self.recorded, is_recorded)].iter().filter(|it| it.1) {
            let mut counts = lock(counts);
            if counts.len() < PATTERNS_MAX || counts.contains_key(&key) {
                *counts.entry(key.clone()).or_default() += 1;
            }
        }
    }

    /// Counts a rename. A trap matches both its paths, so if an earlier rename has led to its source, only its target
    /// tells the two apart.
    pub(super) fn count_rename(&self, from: PathBuf, to: PathBuf) {
        let mut targets = lock(&self.targets);
        let is_chained = targets.contains(&pattern(&from));
        if targets.len() < PATTERNS_MAX {
            targets.insert(pattern(&to));
        }
        self.count(Call::Rename, || Some(if is_chained { to } else { from }));
    }

    /// Adds the counts of its rare calls to these.
    pub(super) fn add_to(&self, all: &mut FileCalls) {
        add(&lock(&self.rare), all);
    }

    pub(super) fn is_recording(&self) -> bool {
        self.is_recording.load(Ordering::Relaxed)
    }

    pub(super) fn begin_recording(&self) {
        lock(&self.recorded).clear();
        lock(&self.targets).clear();
        self.is_recording.store(true, Ordering::Relaxed);
    }

    pub(super) fn end_recording(&self) -> FileCalls {
        self.is_recording.store(false, Ordering::Relaxed);
        let mut calls = FileCalls::new();
        add(&lock(&self.recorded), &mut calls);
        calls
    }
}

fn add(counts: &Counts, all: &mut FileCalls) {
    for ((call, pattern), count) in counts {
        *all.entry(call.to_string()).or_default().entry(pattern.clone()).or_default() += count;
    }
}

/// The pattern for rules and traps that matches the path, whatever its counters and random parts.
fn pattern(path: &Path) -> String {
    // Masking drops the rest of a temporary name.
    masked(&path.to_string_lossy()).replace("tmp", "tmp*")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::disk::matches;

    #[test]
    fn files_that_differ_in_numbers_or_random_names_share_a_pattern_that_matches_them() {
        for paths in [
            ["member/snap/0002-00a7.snap", "member/snap/0003-1f00.snap"],
            ["streams/S-R3F-SXupIcoP/msgs/1.blk", "streams/S-R3F-aBcdefGh/msgs/2.blk"],
            ["snap/db.tmp.391", "snap/db.tmpxkqz"],
            ["wal.tmp/0.wal", "wal.tmp/1.wal"],
        ] {
            let [first, second] = paths.map(|path| pattern(Path::new(path)));
            assert_eq!(first, second);
            assert!(paths.iter().all(|path| matches(first.as_bytes(), path.as_bytes())), "{first}");
        }
    }

    #[test]
    fn each_rename_of_a_chain_has_a_pattern_that_matches_no_earlier_one() {
        let census = Census::default();
        census.begin_recording();
        census.count_rename("tmp41".into(), "7.part".into());
        census.count_rename("7.part".into(), "db".into());
        assert_eq!(json!(census.end_recording()), json!({ "rename": { "tmp*": 1, "db": 1 } }));
    }

    #[test]
    fn only_a_recording_has_writes_and_syncs() {
        let census = Census::default();
        let calls = || {
            for call in [Call::Rename, Call::Write, Call::Fsync, Call::Read] {
                census.count(call, || Some("7.log".into()));
            }
        };
        calls();
        census.begin_recording();
        calls();
        let once = json!({ "*.log": 1 });
        assert_eq!(json!(census.end_recording()), json!({ "rename": once, "write": once, "fsync": once }));
        let mut all = FileCalls::new();
        census.add_to(&mut all);
        assert_eq!(json!(all), json!({ "rename": { "*.log": 2 } }));
    }
}
