//! Makes the calls of a recording again, in memory.

use std::collections::{HashMap, HashSet};

use ordeal_core::DiskModel;

use super::super::durability::{Changes, FileCall, FileId, Losses, Names, Overwritten, Part, Pending, Verb};
use super::files::{Attributes, Files};
use super::recorded::{Recorded, Recording};

/// The disks of a recording after some of its calls. Nothing is written back in the background.
#[derive(Clone, Debug)]
pub struct Replay<'a> {
    bases: &'a [Files],
    calls: &'a [Recorded],
    prefix: usize,
    disks: Vec<ReplayedDisk>,
}

#[derive(Clone, Debug)]
struct ReplayedDisk {
    files: Files,
    pending: Pending,
    /// The files of `O_TMPFILE` that may still get a name.
    unnamed: HashSet<FileId>,
    /// Whether names have become durable since deleted files were last dropped.
    has_stored_names: bool,
}

impl<'a> Replay<'a> {
    /// The disks before the first call.
    pub fn new(recording: &'a Recording, model: DiskModel) -> Self {
        let disk = |base: &Files| ReplayedDisk {
            files: base.clone(),
            pending: Pending::new(model),
            unnamed: HashSet::new(),
            has_stored_names: false,
        };
        Replay {
            bases: &recording.bases,
            calls: &recording.calls,
            prefix: 0,
            disks: recording.bases.iter().map(disk).collect(),
        }
    }

    /// How many calls have been made.
    pub fn prefix(&self) -> usize {
        self.prefix
    }

    /// Makes the calls up to, but without, this one.
    ///
    /// # Panics
    /// If it is behind, or beyond the end.
    pub fn advance_to(&mut self, prefix: usize) {
        for (number, recorded) in (self.prefix..).zip(&self.calls[self.prefix..prefix]) {
            self.disks[recorded.disk].apply(number, recorded);
        }
        self.disks.iter_mut().for_each(ReplayedDisk::drop_deleted);
        self.prefix = prefix;
    }

    /// What a power loss may lose now, on all disks.
    pub fn changes(&self) -> Changes {
        Changes::merge(self.disks.iter().flat_map(|disk| disk.pending.changes()))
    }

    /// By disk, the files after these losses.
    pub fn files(&self, losses: &Losses) -> Vec<Files> {
        let mut disks = Vec::from_iter(self.disks.iter().map(|disk| disk.after(losses)));
        self.restore_times(&mut disks, losses);
        disks
    }

    /// Gives each file that has lost something the time of its last change that has survived, if only in part.
    fn restore_times(&self, disks: &mut [Files], losses: &Losses) {
        let mut lost_bytes: HashMap<usize, u64> = HashMap::new();
        let mut left = HashSet::new();
        for (number, part) in losses.iter() {
            let bytes = if let Part::Data(range) = part { range.end - range.start } else { 0 };
            *lost_bytes.entry(number).or_default() += bytes;
            let Recorded { disk, times, .. } = &self.calls[number];
            left.extend(times.iter().map(|(file, _)| (*disk, *file)));
        }
        for (number, Recorded { disk, call, times, attributes, .. }) in
            self.calls[..self.prefix].iter().enumerate().rev()
        {
            if left.is_empty() {
                return;
            }
            let has_survived = lost_bytes.get(&number).is_none_or(|lost| *lost < call.written_bytes());
            let given = attributes.iter().filter_map(|(file, it)| Some((*file, it.modified?)));
            for (file, time) in times.iter().copied().filter(|_| has_survived).chain(given) {
                if left.remove(&(*disk, file)) {
                    disks[*disk].edit(file, |node| node.attributes.modified = Some(time));
                }
            }
        }
        for (disk, file) in left {
            let time = self.bases[disk].node(file).and_then(|node| node.attributes.modified);
            disks[disk].edit(file, |node| node.attributes.modified = time);
        }
    }
}

impl ReplayedDisk {
    fn apply(&mut self, number: usize, Recorded { call, data, attributes, times, .. }: &Recorded) {
        let files = &mut self.files;
        let node = call.file().and_then(|file| files.node(file));
        let before = node
            .map(|it| Overwritten { size: it.size, bytes: it.read_data(&call.overwrites(it.size)).into() });
        let time_before = node.and_then(|node| node.attributes.modified);
        match call {
            FileCall::CreateUnnamed { file } => {
                files.create(*file, Attributes::usual(false));
                self.unnamed.insert(*file);
            }
            FileCall::Names(names) => {
                self.unnamed.remove(&names.file);
                names
                    .created()
                    .for_each(|file| files.create(file, Attributes::usual(names.verb == Verb::Mkdir)));
                for edit in &names.edits {
                    files.edit(edit.directory, |node| node.set_entry(&edit.name, edit.new));
                }
            }
            FileCall::Write { file, range, .. } | FileCall::Allocate { file, range, zeroes: true } => {
                files.edit(*file, |node| node.fill(range, data));
            }
            FileCall::Resize { file, size } => files.edit(*file, |node| node.resize(*size)),
            _ => {}
        }
        for (file, attributes) in attributes {
            files.edit(*file, |node| {
                node.attributes = attributes.clone();
                if matches!(call, FileCall::Attributes { .. })
                    && time_before.is_some_and(|time| attributes.modified != Some(time))
                {
                    node.chosen_time = attributes.modified;
                }
            });
        }
        for (file, time) in times {
            files.edit(*file, |node| node.attributes.modified = Some(*time));
        }
        self.has_stored_names |= !self.pending.add(number, call, before.unwrap_or_default()).is_empty();
        if let Some(deleted) = call.file().filter(|file| files.node(*file).is_none()) {
            self.pending.forget(deleted);
        }
    }

    /// Losses in a file that cannot return would only repeat other states.
    fn drop_deleted(&mut self) {
        if std::mem::take(&mut self.has_stored_names) {
            let deleted = self.files.drop_unnamed(
                self.pending.names().flat_map(Names::files).chain(self.unnamed.iter().copied()),
            );
            deleted.into_iter().for_each(|file| self.pending.forget(file));
        }
    }

    fn after(&self, losses: &Losses) -> Files {
        let mut files = self.files.clone();
        if losses.is_empty() {
            return files;
        }
        for entry in self.pending.undo_names(losses) {
            files.edit(entry.directory, |node| node.set_entry(entry.name, entry.file));
        }
        for undo in self.pending.undo_contents(losses) {
            if !undo.ranges.is_empty() || files.node(undo.file).is_some_and(|node| node.size != undo.size) {
                files.edit(undo.file, |node| {
                    node.resize(undo.size);
                    undo.ranges.iter().for_each(|(range, bytes)| node.fill(range, bytes));
                });
            }
        }
        files
    }
}
