//! Counts the calls that change a disk's files as a whole. They are rare, and mark the steps of snapshots, compactions
//! and log rotations, so a search crashes nodes there.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Mutex;

use super::Call;
use ordeal_os::mutex::lock;

/// The most patterns that are told apart.
const PATTERNS_MAX: usize = 200;

/// The number of calls, by kind and pattern of the path.
#[derive(Debug, Default)]
pub(super) struct Census(Mutex<BTreeMap<(Call, String), u64>>);

impl Census {
    /// Counts a call, if it is of a rare kind and `path` gives one.
    pub(super) fn count(&self, call: Call, path: impl FnOnce() -> Option<std::path::PathBuf>) {
        if !matches!(call, Call::Create | Call::Rename | Call::Unlink | Call::Truncate) {
            return;
        }
        let Some(path) = path() else { return };
        let key = (call, pattern(&path));
        let mut counts = lock(&self.0);
        if counts.len() < PATTERNS_MAX || counts.contains_key(&key) {
            *counts.entry(key).or_default() += 1;
        }
    }

    /// Adds its counts to these.
    pub(super) fn add_to(&self, all: &mut BTreeMap<String, BTreeMap<String, u64>>) {
        for ((call, pattern), count) in &*lock(&self.0) {
            *all.entry(call.to_string()).or_default().entry(pattern.clone()).or_default() += count;
        }
    }
}

/// The path with `*` for each word that has a digit.
fn pattern(path: &Path) -> String {
    let path = path.to_string_lossy();
    let mut pattern = String::new();
    for part in path.split_inclusive(|c: char| !c.is_alphanumeric()) {
        let word = part.trim_end_matches(|c: char| !c.is_alphanumeric());
        pattern += if word.contains(|c: char| c.is_ascii_digit()) { "*" } else { word };
        pattern += &part[word.len()..];
    }
    pattern
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::matches;

    #[test]
    fn files_that_differ_in_numbers_share_a_pattern_that_matches_them() {
        let (census, mut all) = (Census::default(), BTreeMap::new());
        let paths = ["member/snap/0002-00a7.snap", "member/snap/0003-1f00.snap"];
        for path in paths {
            census.count(Call::Rename, || Some(path.into()));
            census.count(Call::Write, || Some(path.into()));
        }
        census.add_to(&mut all);
        assert_eq!(serde_json::json!(all), serde_json::json!({ "rename": { "member/snap/*-*.snap": 2 } }));
        assert!(paths.iter().all(|path| matches(b"member/snap/*-*.snap", path.as_bytes())));
    }
}
