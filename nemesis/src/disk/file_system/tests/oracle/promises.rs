//! What POSIX promises to keep, without any use of our rules: what was synced and has not been changed since.

use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::ops::Range;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::super::model::Tree;
use super::probe::{DIRECTORIES, FILES, FileOperation};

#[derive(Default)]
pub(super) struct Promises {
    /// The inode at each path, or that there is none. It holds if the directories above are promised too.
    names: BTreeMap<&'static Path, Option<u64>>,
    /// By inode.
    files: HashMap<u64, Promised>,
}

#[derive(Default)]
struct Promised {
    size: Option<usize>,
    bytes: Vec<Option<u8>>,
}

impl Promised {
    fn set(&mut self, range: &Range<u64>, byte: Option<u8>) {
        let end = range.end as usize;
        self.size.take_if(|size| *size < end);
        self.bytes.resize(self.bytes.len().max(end), None);
        self.bytes[range.start as usize..end].fill(byte);
    }

    fn holds(&self, found: &[u8]) -> bool {
        self.size.is_none_or(|size| size == found.len())
            && self
                .bytes
                .iter()
                .enumerate()
                .all(|(at, byte)| byte.is_none() || byte.as_ref() == found.get(at))
    }
}

impl Promises {
    /// Follows a step that has just succeeded.
    pub(super) fn follow(&mut self, step: &FileOperation, root: &Path) {
        match *step {
            FileOperation::Create(name) => {
                self.withdraw(name);
                *self.file(&root.join(name)) = Promised::default();
            }
            FileOperation::Mkdir(name) | FileOperation::Remove(name) | FileOperation::Link(_, name) => {
                self.withdraw(name);
            }
            FileOperation::Rename(from, to, _) => [from, to].into_iter().for_each(|name| self.withdraw(name)),
            FileOperation::Write { name, at, bytes, value, flags } => {
                let at = at.unwrap_or_else(|| root.join(name).metadata().unwrap().len() - bytes);
                self.file(&root.join(name)).set(&(at..at + bytes), (flags != 0).then_some(value));
            }
            FileOperation::Truncate(name, size) => {
                let file = self.file(&root.join(name));
                file.size = None;
                file.bytes.truncate(size as usize);
            }
            FileOperation::Allocate(name, _, mode) if mode.is_empty() => {
                self.file(&root.join(name)).size = None;
            }
            FileOperation::Allocate(name, ref range, _) => self.file(&root.join(name)).set(range, None),
            FileOperation::WriteBack(..) => {}
            FileOperation::Fsync(name) | FileOperation::Fdatasync(name) => self.sync(name, root),
            FileOperation::Syncfs => {
                [""].iter().chain(&DIRECTORIES).chain(&FILES).for_each(|name| self.sync(name, root));
            }
        }
    }

    fn file(&mut self, path: &Path) -> &mut Promised {
        self.files.entry(path.metadata().unwrap().ino()).or_default()
    }

    fn withdraw(&mut self, name: &str) {
        self.names.retain(|path, _| !path.starts_with(name));
    }

    fn sync(&mut self, name: &str, root: &Path) {
        if let Ok(bytes) = fs::read(root.join(name)) {
            *self.file(&root.join(name)) =
                Promised { size: Some(bytes.len()), bytes: bytes.into_iter().map(Some).collect() };
        }
        for child in DIRECTORIES
            .into_iter()
            .chain(FILES)
            .map(Path::new)
            .filter(|it| it.parent() == Some(Path::new(name)))
        {
            self.names.insert(child, root.join(child).metadata().ok().map(|it| it.ino()));
        }
    }

    /// A path at which these files break a promise.
    pub(super) fn broken_by(&self, found: &Tree) -> Option<&Path> {
        let is_reached =
            |path: &Path| path.ancestors().all(|it| it.parent().is_none() || self.names.contains_key(it));
        let holds = |path: &Path, inode: Option<u64>| match (inode, found.get(path)) {
            (Some(inode), Some(Some(bytes))) => self.files.get(&inode).is_none_or(|file| file.holds(bytes)),
            (inode, found) => inode.is_some() == found.is_some(),
        };
        self.names
            .iter()
            .find(|(path, inode)| is_reached(path) && !holds(path, **inode))
            .map(|(path, _)| *path)
    }
}
