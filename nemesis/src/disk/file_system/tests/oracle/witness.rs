//! Searches for losses with which our rules give exactly the files that were found.

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};

use ordeal_core::DiskModel;

use super::super::model::Tree;
use crate::disk::file_system::{Change, Changes, FileId, Files, Part, Recording, Replay};

/// The end of a recording of one disk.
pub(super) struct Crash<'a> {
    replay: Replay<'a>,
    changes: Changes,
    unit: usize,
}

/// What one file loses.
#[derive(Default)]
struct Choice {
    resizes_from: usize,
    size: u64,
    /// By unit, the first call whose data is lost.
    data_from: Vec<usize>,
}

pub(super) fn tree(files: &Files) -> Tree {
    files.paths().into_iter().map(|(path, _)| (path.clone(), files.contents(&path))).collect()
}

impl<'a> Crash<'a> {
    pub(super) fn after(recording: &'a Recording, model: DiskModel) -> Self {
        let mut replay = Replay::new(recording, model);
        replay.advance_to(recording.calls.len());
        Crash { changes: replay.changes(), replay, unit: if model == DiskModel::Ext4 { 4_096 } else { 512 } }
    }

    pub(super) fn files(&self, is_lost: impl FnMut(&Change) -> bool) -> Files {
        self.replay.files(&self.changes.lose(is_lost)).remove(0)
    }

    pub(super) fn can_leave(&self, found: &Tree) -> bool {
        self.can_leave_except(found, &[])
    }

    /// The same, whatever is at or below these paths.
    pub(super) fn can_leave_except(&self, found: &Tree, ignored: &[&str]) -> bool {
        let mut choices: Vec<Vec<usize>> = vec![Vec::new()];
        for change in self.changes.iter().filter(|it| it.part == Part::Names) {
            let can_survive =
                |lost: &&Vec<usize>| change.needs.iter().all(|it| !lost.contains(&self.changes[*it].call));
            let surviving = Vec::from_iter(choices.iter().filter(can_survive).cloned());
            choices.iter_mut().for_each(|lost| lost.push(change.call));
            choices.extend(surviving);
        }
        choices.iter().any(|names| self.can_leave_without(names, found, ignored))
    }

    fn can_leave_without(&self, names: &[usize], found: &Tree, ignored: &[&str]) -> bool {
        let counts = |path: &Path| !ignored.iter().any(|it| path.starts_with(it));
        let mut paths = self.files(|change| names.contains(&change.call)).paths();
        paths.retain(|(path, _)| counts(path));
        if !paths.iter().map(|(path, _)| path).eq(found.keys().filter(|path| counts(path))) {
            return false;
        }
        let choose = |(path, file): &(PathBuf, FileId)| {
            Some((*file, self.choose(names, *file, path, found[path].as_ref()?)?))
        };
        let choices: HashMap<FileId, Choice> = paths.iter().filter_map(choose).collect();
        let none = Choice::default();
        let files =
            self.files(|change| self.is_lost(change, names, choices.get(&change.file).unwrap_or(&none)));
        paths.iter().all(|(path, _)| files.contents(path) == found[path])
    }

    fn is_lost(&self, change: &Change, names: &[usize], choice: &Choice) -> bool {
        match &change.part {
            Part::Names => names.contains(&change.call),
            Part::Resize => change.call >= choice.resizes_from,
            Part::Growth(size) => *size > choice.size,
            Part::Data(range) => {
                choice.data_from.get(range.start as usize / self.unit).is_none_or(|it| change.call >= *it)
            }
        }
    }

    /// Tries each number of resizes, and looks for a version of each unit.
    fn choose(&self, names: &[usize], file: FileId, path: &Path, found: &[u8]) -> Option<Choice> {
        let calls = |is_resize: bool| {
            let own =
                self.changes.iter().filter(|it| it.file == file && (it.part == Part::Resize) == is_resize);
            BTreeSet::from_iter(own.map(|it| it.call).chain([usize::MAX]))
        };
        calls(true).into_iter().find_map(|resizes_from| {
            let choice = |data_from| Choice { resizes_from, size: found.len() as u64, data_from };
            let version = |call| {
                let choice = choice(vec![call; found.len().div_ceil(self.unit)]);
                let bytes = self.files(|change| self.is_lost(change, names, &choice)).contents(path)?;
                (bytes.len() == found.len()).then_some((call, bytes))
            };
            let versions: Vec<_> = calls(false).into_iter().map(version).collect::<Option<_>>()?;
            let matching = |(number, unit)| {
                Some(versions.iter().find(|(_, it)| it.chunks(self.unit).nth(number) == Some(unit))?.0)
            };
            found.chunks(self.unit).enumerate().map(matching).collect::<Option<_>>().map(choice)
        })
    }
}
