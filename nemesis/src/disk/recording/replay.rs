//! Makes the calls of a recording again, in memory.

use ordeal_core::internal::DiskModel;

use super::super::durability::{Changes, FileCall, Losses, Names, Overwritten, Pending, Verb};
use super::files::{Attributes, Files};
use super::recorded::{Recorded, Recording};

/// The disks of a recording after some of its calls. Nothing is written back in the background.
#[derive(Clone, Debug)]
pub struct Replay<'a> {
    calls: &'a [Recorded],
    prefix: usize,
    disks: Vec<ReplayedDisk>,
}

#[derive(Clone, Debug)]
struct ReplayedDisk {
    files: Files,
    pending: Pending,
    /// Whether names have become durable since deleted files were last dropped.
    has_stored_names: bool,
}

impl<'a> Replay<'a> {
    /// The disks before the first call.
    pub fn new(recording: &'a Recording, model: DiskModel) -> Self {
        let disk = |base: &Files| ReplayedDisk {
            files: base.clone(),
            pending: Pending::new(model),
            has_stored_names: false,
        };
        Replay { calls: &recording.calls, prefix: 0, disks: recording.bases.iter().map(disk).collect() }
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
        self.disks.iter().map(|disk| disk.after(losses)).collect()
    }
}

impl ReplayedDisk {
    fn apply(&mut self, number: usize, Recorded { call, data, attributes, .. }: &Recorded) {
        let files = &mut self.files;
        let node = call.file().and_then(|file| files.node(file));
        let before = node
            .map(|it| Overwritten { size: it.size, bytes: it.read_data(&call.overwrites(it.size)).into() });
        match call {
            FileCall::Names(names) => {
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
            files.edit(*file, |node| node.attributes = attributes.clone());
        }
        self.has_stored_names |= !self.pending.add(number, call, before.unwrap_or_default()).is_empty();
        if let Some(deleted) = call.file().filter(|file| files.node(*file).is_none()) {
            self.pending.forget(deleted);
        }
    }

    /// Losses in a file that cannot return would only repeat other states.
    fn drop_deleted(&mut self) {
        if std::mem::take(&mut self.has_stored_names) {
            let deleted = self.files.drop_unnamed(self.pending.names().flat_map(Names::files));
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
