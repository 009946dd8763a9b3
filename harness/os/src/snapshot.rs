//! Tells which files below a folder have changed between two moments.

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::sys::statfs::{FUSE_SUPER_MAGIC, statfs};

use crate::beneath;

/// What changes when a file is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileVersion {
    /// It differs if the file was replaced.
    pub inode: u64,
    /// Its size in bytes.
    pub length: u64,
    modified: (i64, i64),
}

/// The files below a folder at one moment. Symbolic links are not followed.
#[derive(Debug, Default)]
pub struct Snapshot {
    files: BTreeMap<PathBuf, FileVersion>,
    is_partial: bool,
}

impl Snapshot {
    /// Blocks. What is deleted meanwhile is left out.
    pub fn of(root: &Path) -> Self {
        Snapshot::of_at_most(root, usize::MAX)
    }

    /// The same, but it stops after this many files and folders.
    pub fn of_at_most(root: &Path, entries_max: usize) -> Self {
        let mut snapshot = Snapshot::default();
        let mut folders = vec![root.to_owned()];
        let mut entries = 0;
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
                entries += 1;
                if entries > entries_max {
                    return Snapshot { is_partial: true, ..snapshot };
                }
                let Ok(metadata) = entry.metadata() else { continue };
                if metadata.is_dir() {
                    folders.push(entry.path());
                } else {
                    let modified = (metadata.mtime(), metadata.mtime_nsec());
                    let version = FileVersion { inode: metadata.ino(), length: metadata.len(), modified };
                    snapshot.files.insert(entry.path(), version);
                }
            }
        }
        snapshot
    }

    /// Whether the folder has too many entries to look at all.
    pub fn is_partial(&self) -> bool {
        self.is_partial
    }

    /// The version of a file.
    pub fn version(&self, path: &Path) -> Option<FileVersion> {
        self.files.get(path).copied()
    }

    /// The files that are new, or were written.
    pub fn changed_since<'a>(
        &'a self,
        earlier: &'a Snapshot,
    ) -> impl Iterator<Item = (&'a Path, FileVersion)> {
        let changed = self.files.iter().filter(|(path, version)| earlier.files.get(*path) != Some(version));
        changed.map(|(path, version)| (path.as_path(), *version))
    }
}

/// Makes what a set-up command writes to a node's data survive a power loss, as it would long before a real one.
#[derive(Debug)]
pub struct SetupWrites {
    root: PathBuf,
    before: Snapshot,
}

impl SetupWrites {
    /// To be called before the command. `None` unless the folder is a disk that can lose its power. Blocks.
    pub fn begin(root: &Path) -> Option<Self> {
        if statfs(root).ok()?.filesystem_type() != FUSE_SUPER_MAGIC {
            return None;
        }
        Some(SetupWrites { root: root.to_owned(), before: Snapshot::of(root) })
    }

    /// Syncs the files that have changed, and the folders above the new ones. Blocks.
    pub fn sync(self) {
        let SetupWrites { root, before } = &self;
        let now = Snapshot::of(root);
        let mut folders = BTreeSet::new();
        // A file may be gone again, and a fault may refuse the call. Neither is the command's failure.
        for (path, version) in now.changed_since(before) {
            let _ = beneath::open(root, path).and_then(|file| file.sync_all());
            if before.version(path).is_none_or(|earlier| earlier.inode != version.inode) {
                folders.extend(path.ancestors().skip(1).take_while(|folder| folder.starts_with(root)));
            }
        }
        for folder in folders {
            let _ = beneath::sync_folder(root, folder);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn only_new_and_written_files_have_changed() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        fs::create_dir(path("db")).unwrap();
        for name in ["kept", "db/written", "deleted"] {
            fs::write(path(name), "1").unwrap();
        }
        let before = Snapshot::of(dir.path());
        fs::write(path("db/written"), "12").unwrap();
        fs::write(path("new"), "").unwrap();
        fs::remove_file(path("deleted")).unwrap();
        let now = Snapshot::of(dir.path());
        let changed = Vec::from_iter(now.changed_since(&before).map(|(path, _)| path.to_owned()));
        assert_eq!(changed, [path("db/written"), path("new")]);
        assert!(!now.is_partial() && Snapshot::of_at_most(dir.path(), 3).is_partial());
    }
}
