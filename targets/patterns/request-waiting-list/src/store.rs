//! A node's storage ([`ordeal_kit::store`]).
//!
//! Additional invariants:
//! - a node stores one vote and one decision per trade, and never changes them;
//! - a confirmed trade is executed once, in the commit in which the node learns the decision;
//! - an accepted request is stored as unfinished until it is decided.

mod tables;
mod writer;

use std::path::Path;

use ordeal_kit::Id;
use ordeal_kit::store::{Storage, StoreError, StoreFile};

use crate::bugs::Bug;
use crate::trade::{Details, TradeCopy};
use tables::{Booking, Reading, Writing};
pub(crate) use tables::{Fact, Request};
use writer::Writer;

/// An open store. Dropping it ends the writer and closes the file.
#[derive(Debug)]
pub(crate) struct Store {
    storage: Storage<Writer>,
}

impl Store {
    /// Opens or creates the store in the directory.
    pub(crate) fn open(directory: &Path, node: &str, bug: Option<Bug>) -> Result<Self, StoreError> {
        let lazy = bug == Some(Bug::AckBeforeSync);
        let file = StoreFile { directory, name: "trades.redb", node, lazy };
        let writer = Writer { bug };
        let (storage, ()) = Storage::open(file, writer, |transaction| Writing::open(transaction).map(drop))?;
        Ok(Store { storage })
    }

    /// This node's copy of a trade; the default if there is none.
    pub(crate) fn copy(&self, trade: &Id) -> Result<TradeCopy, StoreError> {
        self.reading()?.copy(trade)
    }

    /// At most `limit` copies of trades after this one, sorted by name.
    pub(crate) fn copies(&self, after: &str, limit: usize) -> Result<Vec<(Id, TradeCopy)>, StoreError> {
        self.reading()?.copies(after, limit)
    }

    /// At most `limit` unfinished requests after this one.
    pub(crate) fn unfinished(
        &self,
        after: Option<&(Request, Id)>,
        limit: usize,
    ) -> Result<Vec<(Request, Id)>, StoreError> {
        self.reading()?.unfinished(after, limit)
    }

    /// At most `limit` ledger entries from this position on.
    pub(crate) fn ledger(&self, from: u64, limit: usize) -> Result<Vec<Booking>, StoreError> {
        self.reading()?.ledger(from, limit)
    }

    /// At most `limit` decisions that this node has learned, from this position on, and the position after them.
    pub(crate) fn learned(&self, from: u64, limit: usize) -> Result<(Vec<Fact>, u64), StoreError> {
        self.reading()?.learned(from, limit)
    }

    /// Votes for these details, unless this node has already voted. Returns its copy.
    pub(crate) async fn vote(&self, trade: Id, details: Details) -> Result<TradeCopy, StoreError> {
        self.storage.change(move |commit| commit.vote(&trade, details, false)).await
    }

    /// Like [`Store::vote`], but also stores the request as unfinished.
    pub(crate) async fn accept(&self, trade: Id, details: Details) -> Result<TradeCopy, StoreError> {
        self.storage.change(move |commit| commit.vote(&trade, details, true)).await
    }

    /// Stores a settlement as unfinished.
    pub(crate) async fn accept_settlement(&self, trade: Id) -> Result<(), StoreError> {
        self.storage.change(move |commit| commit.accept(Request::Settlement, &trade)).await
    }

    /// Confirms the settlement of a trade with these details; false if this node knows a different decision.
    pub(crate) async fn confirm_settlement(&self, trade: Id, details: Details) -> Result<bool, StoreError> {
        self.storage.change(move |commit| commit.confirm_settlement(trade, details)).await
    }

    /// Stores decisions.
    pub(crate) async fn learn(&self, facts: Vec<Fact>) -> Result<(), StoreError> {
        self.storage.change(move |commit| facts.iter().try_for_each(|fact| commit.learn(fact))).await
    }

    /// See [`Storage::failed`].
    pub(crate) fn failed(&self) -> impl Future<Output = String> + Send + 'static {
        self.storage.failed()
    }

    fn reading(&self) -> Result<Reading, StoreError> {
        self.storage.read().map(Reading)
    }
}
