//! Which changes of directories can survive without which. Each call is atomic, also a rename between directories.
//!
//! On `ext4`, they survive in their order. On `strict`, a call only needs what keeps the tree sound:
//! - the earlier calls on the same name, and on other names of the same file;
//! - to remove a directory, the calls that emptied it;
//! - to move or link a file into another directory, the calls that put that directory in place.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ffi::{OsStr, OsString};

use ordeal_core::DiskModel;

use super::call::{FileId, Names, Verb};
use super::change::{Change, Losses, Part};

/// Roughly the memory for one call.
const CALL_BYTES: u64 = 512;

/// The calls on names that are not durable.
#[derive(Clone, Debug, Default)]
pub(super) struct NameLog {
    /// By number, each with the numbers of those that it needs. They may have become durable.
    calls: BTreeMap<usize, (Names, Vec<usize>)>,
    /// On `strict`, the calls about each subject.
    about: HashMap<Subject, BTreeSet<usize>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Subject {
    Entry(FileId, OsString),
    NamesOf(FileId),
    EntriesOf(FileId),
}

/// An entry of a directory, as a power loss leaves it.
#[derive(Debug)]
pub(in crate::disk::file_system) struct EntryUndo<'a> {
    pub(in crate::disk::file_system) directory: FileId,
    pub(in crate::disk::file_system) name: &'a OsStr,
    pub(in crate::disk::file_system) file: Option<FileId>,
}

/// The subjects whose calls survive in their order.
fn ordered_subjects(names: &Names) -> impl Iterator<Item = Subject> {
    let entries = names.edits.iter().map(|edit| Subject::Entry(edit.directory, edit.name.clone()));
    entries.chain(names.files().map(Subject::NamesOf))
}

fn subjects(names: &Names) -> impl Iterator<Item = Subject> {
    ordered_subjects(names).chain(names.edits.iter().map(|edit| Subject::EntriesOf(edit.directory)))
}

impl NameLog {
    pub(super) fn add(&mut self, number: usize, names: &Names, model: DiskModel) {
        let needs = match model {
            DiskModel::Ext4 => Vec::from_iter(self.calls.keys().next_back().copied()),
            DiskModel::Strict => {
                let needs = self.needed_by(names);
                subjects(names).for_each(|subject| _ = self.about.entry(subject).or_default().insert(number));
                needs
            }
        };
        self.calls.insert(number, (names.clone(), needs));
    }

    fn needed_by(&self, names: &Names) -> Vec<usize> {
        let ordered = ordered_subjects(names).chain(names.above.iter().copied().map(Subject::NamesOf));
        let previous = ordered.filter_map(|subject| self.about.get(&subject)?.last());
        let removed = names.files().filter(|file| names.edits.iter().all(|edit| edit.new != Some(*file)));
        let emptying = removed.filter_map(|file| self.about.get(&Subject::EntriesOf(file))).flatten();
        BTreeSet::from_iter(previous.chain(emptying).copied()).into_iter().collect()
    }

    /// Makes these calls durable, and those that they need. Returns all of them.
    pub(super) fn store(&mut self, mut numbers: Vec<usize>) -> Vec<usize> {
        let mut stored = Vec::new();
        while let Some(number) = numbers.pop() {
            let Some((names, needs)) = self.calls.remove(&number) else { continue };
            for subject in subjects(&names) {
                if self.about.get_mut(&subject).is_some_and(|calls| calls.remove(&number) && calls.is_empty())
                {
                    self.about.remove(&subject);
                }
            }
            numbers.extend(needs);
            stored.push(number);
        }
        stored
    }

    pub(super) fn store_before(&mut self, number: usize) -> Vec<usize> {
        self.store(self.calls.range(..number).map(|(number, _)| *number).collect())
    }

    pub(super) fn store_mkdirs(&mut self) -> Vec<usize> {
        let mkdirs = self.calls.iter().filter(|(_, (names, _))| names.verb == Verb::Mkdir);
        self.store(mkdirs.map(|(number, _)| *number).collect())
    }

    pub(super) fn store_in(&mut self, directory: FileId) -> Vec<usize> {
        self.store(self.about.get(&Subject::EntriesOf(directory)).into_iter().flatten().copied().collect())
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = &Names> {
        self.calls.values().map(|(names, _)| names)
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        self.calls.len() as u64 * CALL_BYTES
    }

    pub(super) fn changes(&self) -> Vec<Change> {
        let numbers = Vec::from_iter(self.calls.keys().copied());
        let changes = self.calls.iter().map(|(&call, (names, needs))| {
            let needs = needs.iter().filter_map(|need| numbers.binary_search(need).ok()).collect();
            Change { call, file: names.file, part: Part::Names, needs }
        });
        changes.collect()
    }

    /// Each entry is what it was before the first lost call on it, since all later ones are lost too.
    pub(super) fn undo(&self, losses: &Losses) -> Vec<EntryUndo<'_>> {
        let mut entries = BTreeMap::new();
        for (_, (names, _)) in self.calls.iter().filter(|(call, _)| losses.contains(**call, &Part::Names)) {
            for edit in &names.edits {
                entries.entry((edit.directory, &*edit.name)).or_insert(edit.old);
            }
        }
        entries.into_iter().map(|((directory, name), file)| EntryUndo { directory, name, file }).collect()
    }
}
