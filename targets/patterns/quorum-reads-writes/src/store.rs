//! A replica's storage ([`ordeal_kit::store`]).
//!
//! Additional invariants:
//! - a replica returns only data that is on disk, so it still has it after a crash;
//! - summaries are replaced only by newer versions, and entries are never removed.

mod tables;

use std::path::Path;

use ordeal_kit::Id;
use ordeal_kit::store::{Storage, StoreError, StoreFile};
use redb::WriteTransaction;

use crate::protocol::{Cell, Entry, Register, Update, VersionOrder};
pub(crate) use tables::{Digest, Hint, Set};
use tables::{Reading, Writing};

/// How the counter of a new version is chosen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Counter {
    /// One more than the larger of this and the counter in the own store.
    After(u64),
    /// Exactly this (bug `wall-clock-versions`).
    Exactly(u64),
}

/// Options of the store.
#[derive(Clone, Debug)]
pub(crate) struct StoreOptions {
    /// The node that owns the store.
    pub(crate) node: String,
    /// The order of versions.
    pub(crate) order: VersionOrder,
    /// Acknowledge updates in memory and sync them later (bug `ack-before-sync`).
    pub(crate) lazy_sync: bool,
}

/// An open store. Dropping it ends the writer and closes the file.
#[derive(Debug)]
pub(crate) struct Store {
    storage: Storage<Writer>,
}

impl Store {
    /// Opens or creates the store in the directory.
    pub(crate) fn open(directory: &Path, options: StoreOptions) -> Result<Self, StoreError> {
        let node = options.node.clone();
        let file = StoreFile { directory, name: "replica.redb", node: &node, lazy: options.lazy_sync };
        let writer = Writer { options };
        let (storage, ()) = Storage::open(file, writer, |transaction| Writing::open(transaction).map(drop))?;
        Ok(Store { storage })
    }

    /// The summary, and that written by this request id.
    pub(crate) fn register(&self, patient: &Id, request_id: Option<&Id>) -> Result<Register, StoreError> {
        self.reading()?.register(patient, request_id)
    }

    /// An entry, and the size of all entries' texts.
    pub(crate) fn entry(&self, patient: &Id, id: &Id) -> Result<(Option<Entry>, u64), StoreError> {
        let reading = self.reading()?;
        Ok((reading.entry(patient, id)?, reading.digest(patient)?.1))
    }

    /// All entries.
    pub(crate) fn set(&self, patient: &Id) -> Result<Set, StoreError> {
        self.reading()?.set(patient)
    }

    /// All entries, unless their digest is the known one.
    pub(crate) fn set_unless(&self, patient: &Id, known: Digest) -> Result<Option<Set>, StoreError> {
        let reading = self.reading()?;
        if reading.digest(patient)?.0 == known {
            return Ok(None);
        }
        reading.set(patient).map(Some)
    }

    /// The oldest hints, with their numbers.
    pub(crate) fn hints(&self, limit: usize) -> Result<Vec<(u64, Hint)>, StoreError> {
        self.reading()?.hints(limit)
    }

    /// Stores the update durably.
    pub(crate) async fn update(&self, update: Update) -> Result<(), StoreError> {
        self.storage.change(move |commit| commit.update(&update)).await
    }

    /// Issues a version for the request and stores the summary durably. If the request already has a version, returns
    /// that.
    pub(crate) async fn issue(
        &self,
        patient: Id,
        request_id: Id,
        text: String,
        counter: Counter,
    ) -> Result<Cell, StoreError> {
        self.storage.change(move |commit| commit.issue(&patient, request_id, text, counter)).await
    }

    /// Stores a hint durably.
    pub(crate) async fn hint(&self, hint: Hint) -> Result<(), StoreError> {
        self.storage.change(move |commit| commit.add_hint(&hint)).await
    }

    /// Deletes a hint.
    pub(crate) async fn drop_hint(&self, number: u64) -> Result<(), StoreError> {
        self.storage.change(move |commit| commit.drop_hint(number)).await
    }

    /// See [`Storage::failed`].
    pub(crate) fn failed(&self) -> impl Future<Output = String> + Send + 'static {
        self.storage.failed()
    }

    fn reading(&self) -> Result<Reading, StoreError> {
        self.storage.read().map(Reading)
    }
}

#[derive(Debug)]
struct Writer {
    options: StoreOptions,
}

impl ordeal_kit::store::Writer for Writer {
    type Commit<'t> = Commit<'t>;

    fn begin<'t>(&'t mut self, transaction: &'t WriteTransaction) -> Result<Commit<'t>, StoreError> {
        Ok(Commit { tables: Writing::open(transaction)?, options: &self.options, changed: false })
    }

    fn end(commit: Commit<'_>) -> Result<bool, StoreError> {
        Ok(commit.changed)
    }
}

/// The changes of one commit.
struct Commit<'t> {
    tables: Writing<'t>,
    options: &'t StoreOptions,
    /// Whether any change had an effect.
    changed: bool,
}

impl Commit<'_> {
    fn update(&mut self, update: &Update) -> Result<(), StoreError> {
        self.changed |= match update {
            Update::Summary { patient, cell } => {
                self.tables.put_summary(patient, cell, self.options.order)?
            }
            Update::Entries { patient, entries } => self.tables.merge(patient, entries)?,
        };
        Ok(())
    }

    fn issue(
        &mut self,
        patient: &Id,
        request_id: Id,
        text: String,
        counter: Counter,
    ) -> Result<Cell, StoreError> {
        if let Some(known) = self.tables.known(patient, &request_id)? {
            return Ok(known);
        }
        let held = self.tables.summary(patient)?.map_or(0, |cell| cell.version.counter);
        let counter = match counter {
            Counter::After(floor) => floor.max(held) + 1,
            Counter::Exactly(counter) => counter,
        };
        let version = crate::protocol::Version { counter, node: self.options.node.clone() };
        let cell = Cell { version, request_id, text };
        self.changed |= self.tables.put_summary(patient, &cell, self.options.order)?;
        Ok(cell)
    }

    fn add_hint(&mut self, hint: &Hint) -> Result<(), StoreError> {
        self.changed = true;
        self.tables.add_hint(hint)
    }

    fn drop_hint(&mut self, number: u64) -> Result<(), StoreError> {
        self.changed = true;
        self.tables.drop_hint(number)
    }
}

#[cfg(test)]
mod tests;
