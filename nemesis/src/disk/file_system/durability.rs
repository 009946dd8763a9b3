//! What a power loss may leave, given the calls so far. No I/O.
//!
//! Each call consists of [`Change`]s, which survive whole or not at all. A change may need earlier ones, and every set
//! of changes that contains what its members need can survive. `names` and `contents` have these rules; this file says
//! what a sync makes durable. A live disk draws one such set, a crash test enumerates them, and both get the files by
//! undoing the others.
//!
//! On `ext4`, a sync also commits the journal, and so all names, if the journal has a change of that file (`i_sync_tid`
//! and `i_datasync_tid` in the kernel's `fs/ext4/fsync.c`). Modes, owners, times and extended attributes are never lost.
//!
//! Source: Pillai et al., All File Systems Are Not Created Equal, OSDI 2014.

mod call;
mod change;
mod contents;
mod names;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::Range;

use ordeal_core::{DiskModel, Rng};

pub(super) use call::PAGE;
pub use call::{EntryEdit, FileCall, FileId, Names, Verb};
pub use change::{Change, Changes, Losses, Part};
use contents::ContentLog;
pub(super) use contents::{FileUndo, Overwritten};
pub(super) use names::EntryUndo;
use names::NameLog;

/// The size of a sector.
const SECTOR: u64 = 512;

/// The calls on one disk that are not durable yet.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    model: DiskModel,
    names: NameLog,
    contents: BTreeMap<FileId, ContentLog>,
    /// Files whose contents are never lost.
    spared: HashSet<FileId>,
    /// The files that ext4's running transaction has changed.
    transaction: HashMap<FileId, Journalled>,
}

/// What makes even fdatasync commit the journal.
#[derive(Clone, Debug, Default)]
struct Journalled {
    /// The file is new, or was truncated or given space.
    is_reshaped: bool,
    /// The last write that took space.
    allocated: Option<Range<u64>>,
}

impl Pending {
    pub(super) fn new(model: DiskModel) -> Self {
        Pending {
            model,
            names: NameLog::default(),
            contents: BTreeMap::new(),
            spared: HashSet::new(),
            transaction: HashMap::new(),
        }
    }

    /// How many bytes are written whole.
    fn unit(&self) -> u64 {
        match self.model {
            DiskModel::Ext4 => PAGE,
            DiskModel::Strict => SECTOR,
        }
    }

    /// Adds a call, whose number is higher than all before. Returns the calls on names that have become durable.
    pub(super) fn add(&mut self, number: usize, call: &FileCall, overwritten: Overwritten) -> Vec<usize> {
        let unit = self.unit();
        match call {
            FileCall::Names(names) => {
                names.created().for_each(|file| self.forget(file));
                self.names.add(number, names, self.model);
            }
            FileCall::CreateUnnamed { file } => self.forget(*file),
            FileCall::Sync { file, range: None, .. } => _ = self.contents.remove(file),
            FileCall::Write { file, .. }
            | FileCall::Allocate { file, .. }
            | FileCall::Resize { file, .. }
            | FileCall::Sync { file, .. } => {
                if !self.spared.contains(file)
                    && self.contents.entry(*file).or_default().add(number, call, overwritten, unit)
                {
                    self.contents.remove(file);
                }
            }
            FileCall::Spare { file } => {
                self.contents.remove(file);
                self.spared.insert(*file);
            }
            FileCall::SyncAll => self.contents.clear(),
            FileCall::Attributes { .. } | FileCall::SyncDirectory { .. } => {}
        }
        match (self.model, call) {
            (DiskModel::Ext4, _) if self.commits(call) => {
                self.transaction.clear();
                self.names.store_before(number)
            }
            (DiskModel::Ext4, _) => {
                self.join_transaction(call);
                Vec::new()
            }
            (DiskModel::Strict, FileCall::SyncAll) => self.names.store_before(number),
            (DiskModel::Strict, FileCall::SyncDirectory { directory }) => self.names.store_in(*directory),
            (DiskModel::Strict, FileCall::Names(names)) if names.is_own => self.names.store(vec![number]),
            (DiskModel::Strict, _) => Vec::new(),
        }
    }

    /// Whether ext4 commits its journal for this call.
    fn commits(&self, call: &FileCall) -> bool {
        let FileCall::Sync { file, range, data_only } = call else {
            return matches!(call, FileCall::SyncDirectory { .. } | FileCall::SyncAll);
        };
        let is_synced =
            |it: &Range<u64>| range.as_ref().is_none_or(|range| it.start < range.end && range.start < it.end);
        let journalled = self.transaction.get(file);
        journalled
            .is_some_and(|it| !data_only || it.is_reshaped || it.allocated.as_ref().is_some_and(is_synced))
    }

    fn join_transaction(&mut self, call: &FileCall) {
        match call {
            FileCall::Names(names) => {
                for file in names.files() {
                    self.transaction.entry(file).or_default().is_reshaped |= names.verb == Verb::Create;
                }
            }
            FileCall::Write { file, range, allocates: true, .. } => {
                self.transaction.entry(*file).or_default().allocated = Some(range.clone());
            }
            FileCall::Allocate { file, .. }
            | FileCall::Resize { file, .. }
            | FileCall::CreateUnnamed { file } => {
                self.transaction.entry(*file).or_default().is_reshaped = true;
            }
            FileCall::Write { file, .. } | FileCall::Attributes { file } => {
                _ = self.transaction.entry(*file).or_default();
            }
            FileCall::Sync { .. }
            | FileCall::SyncDirectory { .. }
            | FileCall::SyncAll
            | FileCall::Spare { .. } => {}
        }
    }

    /// Makes the calls before this one durable, as the kernel does in the background. Returns those on names.
    pub(super) fn write_back(&mut self, number: usize) -> Vec<usize> {
        self.contents.retain(|_, log| log.keep_from(number));
        self.names.store_before(number)
    }

    /// On `strict`, makes the new directories durable, but not what is in them. Returns the calls that this stores.
    pub(super) fn write_back_directories(&mut self) -> Vec<usize> {
        if self.model == DiskModel::Strict { self.names.store_mkdirs() } else { Vec::new() }
    }

    /// Forgets the contents of a file that no power loss brings back.
    pub(super) fn forget(&mut self, file: FileId) {
        self.contents.remove(&file);
        self.spared.remove(&file);
    }

    pub(super) fn is_spared(&self, file: FileId) -> bool {
        self.spared.contains(&file)
    }

    /// The calls on names that are not durable.
    pub(super) fn names(&self) -> impl ExactSizeIterator<Item = &Names> {
        self.names.iter()
    }

    /// For each file with unsynced contents, how many bytes were written or cut off.
    pub(super) fn unsynced_bytes(&self) -> BTreeMap<FileId, u64> {
        self.contents
            .iter()
            .filter_map(|(file, log)| Some((*file, log.unsynced_bytes(*file, self.unit())?)))
            .collect()
    }

    /// Roughly how much memory it needs, now and for a power loss.
    pub(super) fn memory_bytes(&self) -> u64 {
        self.contents.values().map(|log| log.memory_bytes(self.unit())).sum::<u64>()
            + self.names.memory_bytes()
    }

    /// The changes that may be lost, in groups that are independent of each other.
    pub(super) fn changes(&self) -> impl Iterator<Item = Vec<Change>> {
        self.contents.iter().map(|(file, log)| log.changes(*file, self.unit())).chain([self.names.changes()])
    }

    /// Draws what is lost: each page or sector, and each other change, survives with probability `torn`.
    pub(super) fn draw(&self, torn: f64, rng: &mut Rng) -> Losses {
        let changes = Changes::merge(self.changes());
        if torn <= 0.0 {
            return changes.lose(|_| true);
        }
        let is_ext4 = self.model == DiskModel::Ext4;
        // With a draw for each name in the journal, the later ones would hardly ever survive.
        let mut committed = 0..rng.below(self.names().len() as u64 + 1);
        let mut units = HashMap::new();
        changes.lose(|change| {
            let last_byte = match &change.part {
                Part::Names if is_ext4 => return committed.next().is_none(),
                Part::Data(range) => range.end - 1,
                Part::Growth(size) if is_ext4 => size - 1,
                Part::Names | Part::Resize | Part::Growth(_) => return !rng.chance(torn),
            };
            *units.entry((change.file, last_byte / self.unit())).or_insert_with(|| !rng.chance(torn))
        })
    }

    /// The entries of directories that differ after these losses.
    pub(super) fn undo_names(&self, losses: &Losses) -> Vec<EntryUndo<'_>> {
        self.names.undo(losses)
    }

    /// How each file with unsynced contents differs after these losses.
    pub(super) fn undo_contents(&self, losses: &Losses) -> impl Iterator<Item = FileUndo<'_>> {
        let is_lost = |change: &Change| losses.contains(change.call, &change.part);
        self.contents.iter().map(move |(file, log)| log.undo(*file, self.unit(), &is_lost))
    }

    /// How a file differs if it keeps its size, but none of its unsynced data.
    pub(super) fn undo_data(&self, file: FileId) -> Option<FileUndo<'_>> {
        Some(
            self.contents.get(&file)?.undo(file, self.unit(), &|change| matches!(change.part, Part::Data(_))),
        )
    }
}
