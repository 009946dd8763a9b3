//! A warehouse's durable state ([`ordeal_kit::store`]).
//!
//! Invariants, besides those of the kit's store:
//! - A vector that a client has seen is on disk, so no crash takes it back, and no number is used twice.
//! - A request takes effect once: its receipt is written in the same commit, and answers retries.
//! - Every stock-take is kept, and each conflict is written in the commit that reveals it.

mod tables;

use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use ordeal_kit::Id;
use ordeal_kit::store::{Storage, StoreError, StoreFile};
use redb::WriteTransaction;

use crate::bugs::Bug;
use crate::rule::{Priority, rule_of};
use crate::stock::{News, Stock, StockTake, conflicts};
use crate::vector::{Dot, Vector};
pub(crate) use tables::{Conflict, Receipt, Update};
use tables::{Reading, Writing};

/// The options of a store.
#[derive(Clone, Debug)]
pub(crate) struct StoreOptions {
    /// The node whose state it is.
    pub(crate) node: String,
    pub(crate) priorities: Vec<Priority>,
    pub(crate) bug: Option<Bug>,
}

/// An open store. Dropping it stops the writer and closes the file.
#[derive(Debug)]
pub(crate) struct Store {
    storage: Storage<Writer>,
}

impl Store {
    /// Opens the store in the directory, which is created if needed.
    pub(crate) fn open(directory: &Path, options: StoreOptions) -> Result<Self, StoreError> {
        let (node, lazy) = (options.node.clone(), options.bug == Some(Bug::AckBeforeSync));
        let file = StoreFile { directory, name: "warehouse.redb", node: &node, lazy };
        let writer = Writer { options, since_start: HashMap::new() };
        let (storage, ()) = Storage::open(file, writer, |transaction| Writing::open(transaction).map(drop))?;
        Ok(Store { storage })
    }

    /// The state of the SKU.
    pub(crate) fn stock(&self, sku: &Id) -> Result<Stock, StoreError> {
        self.reading()?.stock(sku)
    }

    /// The vectors of all SKUs.
    pub(crate) fn vectors(&self) -> Result<BTreeMap<Id, Vector>, StoreError> {
        self.reading()?.vectors()
    }

    /// What a warehouse with these vectors has not seen, for at most `limit` SKUs.
    pub(crate) fn news(&self, seen: &BTreeMap<Id, Vector>, limit: usize) -> Result<Vec<News>, StoreError> {
        self.reading()?.news(seen, limit)
    }

    /// At most `limit` conflicts, from this position on.
    pub(crate) fn conflicts(&self, from: u64, limit: usize) -> Result<Vec<Conflict>, StoreError> {
        self.reading()?.conflicts(from, limit)
    }

    /// Applies a client's update durably. A retry gets the first receipt. `None`: the request id was used for something
    /// else, and nothing was done.
    pub(crate) async fn update(
        &self,
        sku: Id,
        request_id: Id,
        update: Update,
    ) -> Result<Option<Receipt>, StoreError> {
        self.storage.change(move |(tables, writer)| writer.update(tables, &sku, &request_id, update)).await
    }

    /// Merges another warehouse's state durably.
    pub(crate) async fn merge(&self, news: Vec<News>) -> Result<(), StoreError> {
        self.storage.change(move |(tables, writer)| writer.merge(tables, news)).await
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
    /// The numbers used since the start, by SKU (bug `counter-reused-after-restart`).
    since_start: HashMap<Id, u64>,
}

impl ordeal_kit::store::Writer for Writer {
    type Commit<'t> = (Writing<'t>, &'t mut Writer);

    fn begin<'t>(&'t mut self, transaction: &'t WriteTransaction) -> Result<Self::Commit<'t>, StoreError> {
        Ok((Writing::open(transaction)?, self))
    }
}

impl Writer {
    /// `None`: the request id was used for something else.
    fn update(
        &mut self,
        tables: &mut Writing<'_>,
        sku: &Id,
        request_id: &Id,
        update: Update,
    ) -> Result<Option<Receipt>, StoreError> {
        if let Some(known) = tables.receipt(sku, request_id)?
            && self.options.bug != Some(Bug::RetryAppliedTwice)
        {
            return Ok(Some(known).filter(|known| known.update == update));
        }
        let mut stock = tables.stock(sku)?;
        let dot = Dot { warehouse: self.options.node.clone(), number: self.next(sku, &stock) };
        match update {
            Update::Movement(delta) => stock.move_by(&dot.warehouse, dot.number, delta),
            Update::Count(counted) => {
                let take = stock.count(dot.clone(), request_id.clone(), counted, unix_ms());
                self.log(tables, sku, &take)?;
            }
        }
        tables.put_stock(sku, &stock)?;
        let level = rule_of(sku, &self.options.priorities).level(&stock, self.options.bug);
        let receipt = Receipt { update, dot, vector: stock.vector, level };
        tables.put_receipt(sku, request_id, &receipt)?;
        Ok(Some(receipt))
    }

    /// The number of the next update here.
    fn next(&mut self, sku: &Id, stock: &Stock) -> u64 {
        if self.options.bug == Some(Bug::CounterReused) {
            let last = self.since_start.entry(sku.clone()).or_default();
            *last += 1;
            return *last;
        }
        stock.vector.get(&self.options.node) + 1
    }

    fn merge(&mut self, tables: &mut Writing<'_>, news: Vec<News>) -> Result<(), StoreError> {
        for news in news {
            let sku = news.sku.clone();
            let mut stock = tables.stock(&sku)?;
            for take in stock.merge(news, self.options.bug) {
                self.log(tables, &sku, &take)?;
            }
            tables.put_stock(&sku, &stock)?;
        }
        Ok(())
    }

    /// Records a new stock-take, and its conflicts.
    fn log(&self, tables: &mut Writing<'_>, sku: &Id, take: &StockTake) -> Result<(), StoreError> {
        let known = tables.takes(sku)?;
        if known.iter().any(|other| other.dot == take.dot) {
            return Ok(());
        }
        for other in conflicts(take, &known, self.options.bug) {
            let stock_takes = [other, take.dot.clone()];
            tables.add_conflict(&Conflict { sku: sku.clone(), stock_takes })?;
        }
        tables.add_take(sku, take)
    }
}

/// The wall clock, in Unix milliseconds; 0 if it is before 1970.
fn unix_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64)
}
