//! The database's durable state ([`ordeal_kit::store`]).
//!
//! Invariants, besides those of the kit's store:
//! - An event, the resulting score and the result of the request are written in one commit.
//! - The events of a match are numbered from 1 without gaps.

mod tables;

use std::collections::HashMap;
use std::path::Path;

use ordeal_kit::Id;
use ordeal_kit::store::{Storage, StoreError, StoreFile};
use redb::WriteTransaction;

use crate::bugs::Bug;
use crate::score::{CurrentScore, Event, Score};
use tables::{Reading, Writing};

/// An open store. Dropping it stops the writer and closes the file.
#[derive(Debug)]
pub(crate) struct Store {
    storage: Storage<Writer>,
    incarnation: u32,
}

impl Store {
    /// Opens this node's store in the directory, which is created if needed.
    pub(crate) fn open(directory: &Path, node: &str, bug: Option<Bug>) -> Result<Self, StoreError> {
        let writer = Writer { bug, since_start: HashMap::new() };
        let lazy = bug == Some(Bug::AckBeforeSync);
        let file = StoreFile { directory, name: "scores.redb", node, lazy };
        let (storage, incarnation) = Storage::open(file, writer, tables::prepare)?;
        Ok(Store { storage, incarnation })
    }

    /// How often the store was opened, including this time.
    pub(crate) fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// The current score of a match.
    pub(crate) fn standing(&self, of: &Id) -> Result<CurrentScore, StoreError> {
        self.reading()?.standing(of)
    }

    /// The result of the request, if it was done.
    pub(crate) fn done(&self, of: &Id, request_id: &Id) -> Result<Option<Event>, StoreError> {
        self.reading()?.done(of, request_id)
    }

    /// At most `limit` events of a match, from this number on.
    pub(crate) fn events(&self, of: &Id, from: u64, limit: usize) -> Result<Vec<Event>, StoreError> {
        self.reading()?.events(of, from, limit)
    }

    /// Writes the next event of a match durably.
    pub(crate) async fn write(&self, of: Id, request_id: Id, score: Score) -> Result<Event, StoreError> {
        self.storage.change(move |(tables, writer)| writer.write(tables, &of, request_id, score)).await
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
    bug: Option<Bug>,
    /// The numbers used since the start, by match (bug `sequence-not-persisted`).
    since_start: HashMap<Id, u64>,
}

impl ordeal_kit::store::Writer for Writer {
    type Commit<'t> = (Writing<'t>, &'t mut Writer);

    fn begin<'t>(&'t mut self, transaction: &'t WriteTransaction) -> Result<Self::Commit<'t>, StoreError> {
        Ok((Writing::open(transaction)?, self))
    }
}

impl Writer {
    fn write(
        &mut self,
        tables: &mut Writing<'_>,
        of: &Id,
        request_id: Id,
        score: Score,
    ) -> Result<Event, StoreError> {
        let event = Event { sequence: self.next(tables, of)?, request_id, score };
        tables.put(of, &event)?;
        Ok(event)
    }

    /// The number of the next event.
    fn next(&mut self, tables: &Writing<'_>, of: &Id) -> Result<u64, StoreError> {
        if self.bug == Some(Bug::SequenceNotPersisted) {
            let last = self.since_start.entry(of.clone()).or_default();
            *last += 1;
            return Ok(*last);
        }
        Ok(tables.standing(of)?.sequence + 1)
    }
}

#[cfg(test)]
mod tests;
