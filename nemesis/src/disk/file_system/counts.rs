//! Counts the calls that a probe sees, by their kind and the pattern of their path. That gives each call its point.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use ordeal_core::FileCalls;

use super::pattern::{Call, masked};

/// The most globs that are told apart.
const GLOBS_MAX: usize = 200;

/// The calls on one disk.
#[derive(Debug, Default)]
pub(super) struct CallCounts {
    by_pattern: BTreeMap<(Call, String), u64>,
    by_kind: BTreeMap<Call, u64>,
    /// The globs of the paths that files were renamed to.
    rename_targets: BTreeSet<String>,
}

impl CallCounts {
    /// Counts a call. Returns its number among the calls of its kind with this pattern, and among all of its kind.
    pub(super) fn add(&mut self, call: Call, pattern: String) -> (u64, u64) {
        let with_pattern = self.by_pattern.entry((call, pattern)).or_default();
        *with_pattern += 1;
        let of_kind = self.by_kind.entry(call).or_default();
        *of_kind += 1;
        (*with_pattern, *of_kind)
    }

    /// Counts a call under a glob by which a plan can select it.
    pub(super) fn add_under_glob(&mut self, call: Call, paths: &[PathBuf]) {
        let glob = match paths {
            [from, to] => self.glob_of_rename(from, to),
            _ => glob(&paths[0]),
        };
        if self.by_pattern.len() < GLOBS_MAX || self.has(call, &glob) {
            self.add(call, glob);
        }
    }

    /// A glob selects a rename by either path. So if an earlier rename has led to the source of this one, only the
    /// target tells the two apart.
    fn glob_of_rename(&mut self, from: &Path, to: &Path) -> String {
        let is_chained = self.rename_targets.contains(&glob(from));
        if self.rename_targets.len() < GLOBS_MAX {
            self.rename_targets.insert(glob(to));
        }
        glob(if is_chained { to } else { from })
    }

    pub(super) fn has(&self, call: Call, pattern: &str) -> bool {
        self.by_pattern.contains_key(&(call, pattern.to_owned()))
    }

    /// Adds the counts to those in the form that a history stores.
    pub(super) fn add_to(&self, all: &mut FileCalls) {
        for ((call, pattern), count) in &self.by_pattern {
            *all.entry(call.to_string()).or_default().entry(pattern.clone()).or_default() += count;
        }
    }
}

/// The glob that matches the path, whatever its counters and random parts.
pub(super) fn glob(path: &Path) -> String {
    // Masking drops the rest of a temporary name.
    masked(&path.to_string_lossy()).replace("tmp", "tmp*")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::pattern::matches;
    use super::*;

    #[test]
    fn files_that_differ_in_numbers_or_random_names_share_a_pattern_that_matches_them() {
        for paths in [
            ["member/snap/0002-00a7.snap", "member/snap/0003-1f00.snap"],
            ["streams/S-R3F-SXupIcoP/msgs/1.blk", "streams/S-R3F-aBcdefGh/msgs/2.blk"],
            ["snap/db.tmp.391", "snap/db.tmpxkqz"],
            ["wal.tmp/0.wal", "wal.tmp/1.wal"],
        ] {
            let [first, second] = paths.map(|path| glob(Path::new(path)));
            assert_eq!(first, second);
            assert!(paths.iter().all(|path| matches(first.as_bytes(), path.as_bytes())), "{first}");
        }
    }

    #[test]
    fn each_rename_of_a_chain_has_a_pattern_that_matches_no_earlier_one() {
        let mut counts = CallCounts::default();
        counts.add_under_glob(Call::Rename, &["tmp41".into(), "7.part".into()]);
        counts.add_under_glob(Call::Rename, &["7.part".into(), "db".into()]);
        let mut all = FileCalls::new();
        counts.add_to(&mut all);
        assert_eq!(json!(all), json!({ "rename": { "tmp*": 1, "db": 1 } }));
    }
}
