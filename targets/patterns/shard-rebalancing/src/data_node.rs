//! A data node: serves the customers of its shards, carries out the metadata nodes' orders, and copies shards.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use ordeal_kit::store::StoreError;
use ordeal_kit::{ApiError, PeerClient, locked, post_json};
use tokio::task::JoinHandle;

use crate::bugs::Bug;
use crate::conduct::Report;
use crate::customer::{Customer, Receipt};
use crate::held::{Mark, Order, Refusal, State};
use crate::key::Key;
use crate::messages::{Page, ROWS, RowsOf, Table, Tell};
use crate::meter::Meter;
use crate::routing::ShardId;
use crate::steps;
use crate::store::{Copied, NotDone, Put, Served, Store};

/// The pause between two rounds of a copy, and after a failed one.
const BETWEEN_ROUNDS: Duration = Duration::from_millis(20);
const AFTER_FAILURE: Duration = Duration::from_millis(50);
/// The bug `move-locks-node`: how long the node is locked, and the routing's last epoch that belongs to the first move.
const LOCKED: Duration = Duration::from_secs(12);
const FIRST_MOVE_EPOCH: u64 = 4;

/// Why a customer is not served here.
pub(crate) enum Elsewhere {
    /// The request fails with this error.
    Error(ApiError),
    /// By this node's routing, another node may serve the customer. Nothing was done.
    Redirect,
}

impl From<StoreError> for Elsewhere {
    fn from(why: StoreError) -> Self {
        Elsewhere::Error(why.into())
    }
}

impl From<Refusal> for Elsewhere {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Elsewhere => Elsewhere::Redirect,
            Refusal::Moving => Elsewhere::Error(ApiError::unavailable("the customer's shard is moving")),
            Refusal::Older(now) => Elsewhere::Error(ApiError::refused(
                axum::http::StatusCode::MISDIRECTED_REQUEST,
                format!("outdated epoch: the customer's shard is at epoch {now}"),
            )),
            Refusal::Newer => {
                Elsewhere::Error(ApiError::unavailable("this node does not know that epoch yet"))
            }
        }
    }
}

/// A copy in progress: its shard, the epoch of the source's ownership, and its task.
type Copying = ((ShardId, u64), JoinHandle<()>);

/// A data node.
pub(crate) struct DataNode {
    /// The names of all nodes, in the order of the peers.
    pub(crate) names: Vec<String>,
    pub(crate) store: Store,
    pub(crate) peers: PeerClient,
    pub(crate) meter: Meter,
    pub(crate) bug: Option<Bug>,
    table: Mutex<Table>,
    copying: Mutex<Option<Copying>>,
    locked_at: OnceLock<Instant>,
}

impl DataNode {
    pub(crate) fn new(names: Vec<String>, store: Store, peers: PeerClient, bug: Option<Bug>) -> Self {
        let (meter, table, copying) = (Meter::new(Instant::now()), Mutex::default(), Mutex::default());
        DataNode { names, store, peers, meter, bug, table, copying, locked_at: OnceLock::new() }
    }

    /// Refuses every customer while the bug `move-locks-node` has locked the node.
    fn admit(&self) -> Result<(), Refusal> {
        if self.locked_at.get().is_some_and(|at| at.elapsed() < LOCKED) {
            Err(Refusal::Moving)
        } else {
            Ok(())
        }
    }

    /// The routing that this node uses.
    pub(crate) fn table(&self) -> Table {
        locked(&self.table).clone()
    }

    /// Adopts a routing if it is newer.
    pub(crate) fn learn(&self, table: Table) {
        let mut known = locked(&self.table);
        if table.epoch > known.epoch {
            *known = table;
        }
    }

    /// A customer's record.
    pub(crate) fn read(&self, key: &Key, epoch: Option<u64>) -> Result<Served<Customer>, Elsewhere> {
        self.admit()?;
        let served = self.store.customer(key, epoch)??;
        self.meter.count(key, Instant::now());
        Ok(served)
    }

    /// Changes a customer's record.
    pub(crate) async fn put(&self, put: Put) -> Result<Served<Receipt>, Elsewhere> {
        self.admit()?;
        let key = put.key.clone();
        let served = self.store.put(put).await?.map_err(|why| match why {
            NotDone::Refused(refusal) => refusal.into(),
            NotDone::Reused => {
                Elsewhere::Error(ApiError::conflict("this request id was used for something else"))
            }
            NotDone::Full => Elsewhere::Error(ApiError::too_large("the customer has too many calls")),
        })?;
        self.meter.count(&key, Instant::now());
        Ok(served)
    }

    /// Carries out the leader's orders, and reports the result.
    pub(crate) async fn obey(self: &Arc<Self>, tell: Tell) -> Result<Report, ApiError> {
        if let Some(table) = tell.routing {
            self.learn(table);
        }
        if !tell.orders.is_empty() {
            for obeyed in self.store.obey(tell.orders.clone()).await? {
                if let Some((step, shard)) = obeyed.step {
                    steps::done(step, shard);
                    let is_first_move = step == steps::FROZEN && self.table().epoch <= FIRST_MOVE_EPOCH;
                    if self.bug == Some(Bug::MoveLocksNode) && is_first_move {
                        self.locked_at.get_or_init(Instant::now);
                    }
                }
            }
        }
        for order in tell.orders {
            if let Order::Copy { shard, epoch, source, .. } = order {
                self.copy(shard, epoch, source);
            }
        }
        self.report().map_err(ApiError::from)
    }

    fn report(&self) -> Result<Report, StoreError> {
        let (held, customers) = self.store.counted()?;
        let (load, counted) = self.meter.rates(Instant::now());
        Ok(Report { held, customers, load, counted, routing: self.table().epoch })
    }

    /// A page of rows, for the target of a copy.
    pub(crate) fn rows(&self, of: &RowsOf) -> Result<Page, ApiError> {
        let page = self.store.page(of)?;
        let page = page.ok_or_else(|| ApiError::conflict("the shard is not owned here at that epoch"))?;
        if of.from.is_none() && of.after == 0 {
            steps::done(steps::SNAPSHOT_READ, of.shard);
        }
        if page.frozen && page.next.is_none() {
            steps::done(steps::REST_READ, of.shard);
        }
        Ok(page)
    }

    /// Makes sure that this copy is in progress.
    fn copy(self: &Arc<Self>, shard: ShardId, epoch: u64, source: String) {
        let mut copying = locked(&self.copying);
        match &*copying {
            Some((this, task)) if *this == (shard, epoch) && !task.is_finished() => {}
            other => {
                if let Some((_, task)) = other {
                    task.abort();
                }
                let node = Arc::clone(self);
                let task = tokio::spawn(async move { node.copy_all(shard, epoch, &source).await });
                *copying = Some(((shard, epoch), task));
            }
        }
    }

    /// Stops the copy in progress.
    pub(crate) fn stop(&self) {
        if let Some((_, task)) = locked(&self.copying).take() {
            task.abort();
        }
    }

    /// Copies round by round, until the copy is complete or no longer wanted.
    async fn copy_all(&self, shard: ShardId, epoch: u64, source: &str) {
        let Some(source) = self.names.iter().position(|name| name == source) else { return };
        loop {
            let held = self.store.held().unwrap_or_default();
            let record = held.records.get(&shard).filter(|record| record.epoch == epoch);
            let Some(record) = record else { return };
            let State::Incoming { whole: false, .. } = record.state else { return };
            match self.round(shard, epoch, record.seq, source).await {
                Ok(true) => {
                    if record.seq == 0 {
                        steps::done(steps::COPIED, shard);
                    }
                    tokio::time::sleep(BETWEEN_ROUNDS).await;
                }
                Ok(false) => return,
                Err(why) => {
                    tracing::debug!(shard, %why, "a round of the copy failed");
                    tokio::time::sleep(AFTER_FAILURE).await;
                }
            }
        }
    }

    /// Copies what changed after `after`; false once the copy is complete or no longer wanted.
    async fn round(&self, shard: ShardId, epoch: u64, after: u64, source: usize) -> Result<bool, String> {
        let mut of = RowsOf { shard, epoch, after, from: None };
        let mut behind = 0;
        let mut first = None;
        loop {
            let page = post_json(&self.peers, source, ROWS, &of).await;
            let Page { mut rows, next, seq, frozen } = page.map_err(|why| why.to_string())?;
            // The round ends at the sequence number of its first page: the next round copies all later changes.
            let (seq, frozen) = *first.get_or_insert((seq, frozen));
            behind += rows.len() as u64;
            if self.bug == Some(Bug::WriteDropped) && after > 0 {
                rows.clear();
            }
            let mark = next.is_none().then_some(Mark { seq, behind, whole: frozen });
            let taken = self.store.take(Copied { shard, epoch, rows, mark }).await;
            match taken.map_err(|why| why.to_string())? {
                false => return Ok(false),
                true if next.is_none() => {
                    if frozen {
                        steps::done(steps::REST_COPIED, shard);
                    }
                    return Ok(!frozen);
                }
                true => of.from = next,
            }
        }
    }
}
