//! The database node: it stores all scores, and makes sure that no cache serves an outdated one.
//!
//! A write waits for its turn among the writes of its match. Every cache that may have a copy is told the number of the
//! coming event, and drops what is older. When all have confirmed, or their leases have expired, the write is
//! committed, synced and answered. Until the commit everybody gets the old score, from copies and from the store;
//! afterwards nobody does, because no old copy is left. A crash in between only leaves caches with fewer copies.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::Bytes;
use ordeal_kit::lease::Clock;
use ordeal_kit::store::StoreError;
use ordeal_kit::{ApiError, Id, PeerClient, encode, locked};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use crate::bugs::Bug;
use crate::leases::{Holder, Leases};
use crate::messages::{
    AskEvents, AskLease, AskRead, AskWrite, Events, Found, Granted, INVALIDATE, Invalidate, Refusal,
};
use crate::score::{CurrentScore, Event};
use crate::store::Store;

/// The number of write locks. Matches share them.
const WRITE_LOCKS: usize = 64;
/// The most writes that can be in progress or wait for their turn.
const WRITES_MAX: usize = 1_024;
/// The pause before an invalidation that a cache did not confirm is sent again.
const RETRY_PAUSE: Duration = Duration::from_millis(20);

/// The database node.
#[derive(Debug)]
pub(crate) struct Database {
    pub(crate) store: Store,
    pub(crate) clock: Clock,
    leases: Mutex<Leases>,
    peers: PeerClient,
    nodes: usize,
    /// One write of a match at a time; matches may share a lock.
    write_locks: [tokio::sync::Mutex<()>; WRITE_LOCKS],
    /// Slots for writes in progress or waiting for their turn, even if nobody waits for their answers any more.
    write_slots: Arc<Semaphore>,
    bug: Option<Bug>,
}

impl Database {
    pub(crate) fn new(
        store: Store,
        leases: Leases,
        clock: Clock,
        (peers, nodes): (PeerClient, usize),
        bug: Option<Bug>,
    ) -> Self {
        let write_locks = std::array::from_fn(|_| tokio::sync::Mutex::default());
        let write_slots = Arc::new(Semaphore::new(WRITES_MAX));
        Database { store, clock, leases: Mutex::new(leases), peers, nodes, write_locks, write_slots, bug }
    }

    /// Refuses an index that no node of this cluster has.
    pub(crate) fn known(&self, node: usize) -> Result<(), ApiError> {
        match node < self.nodes {
            true => Ok(()),
            false => Err(ApiError::malformed(format!(
                "there is no node {node}: the cluster has {} nodes",
                self.nodes
            ))),
        }
    }

    /// Grants a lease, unless the session to be renewed is over.
    pub(crate) fn lease(&self, ask: &AskLease) -> Granted {
        let mut leases = locked(&self.leases);
        // The time is read under the lock, as everywhere, so that decisions are in the order of their times.
        let now = self.clock.now();
        match ask.session {
            None => Some(leases.begin(ask.cache, now)),
            Some(session) => leases.renew(ask.cache, session, now).then_some(session),
        }
    }

    /// Reads a match for a cache.
    pub(crate) fn read(&self, ask: &AskRead) -> Result<Found, StoreError> {
        // In this order, so that the cache gets an invalidation for any write between the two.
        let may_copy = locked(&self.leases).may_copy(&ask.of, ask.holder, self.clock.now());
        Ok(Found { standing: self.store.standing(&ask.of)?, may_copy })
    }

    /// The events of a match.
    pub(crate) fn events(&self, ask: &AskEvents) -> Result<Events, StoreError> {
        self.store.events(&ask.of, ask.from, ask.limit)
    }

    /// Writes a score, even if the client has gone by then. The number of concurrent writes is limited.
    pub(crate) async fn write(self: &Arc<Self>, ask: AskWrite) -> Result<Result<Found, Refusal>, StoreError> {
        let Ok(slot) = Arc::clone(&self.write_slots).try_acquire_owned() else {
            return Ok(Err(Refusal::Busy));
        };
        let database = Arc::clone(self);
        let writing = tokio::spawn(async move {
            let _slot = slot;
            database.write_in_turn(ask).await
        });
        match writing.await.unwrap_or(Err(StoreError::Failed)) {
            Err(StoreError::Busy) => Ok(Err(Refusal::Busy)),
            other => other,
        }
    }

    async fn write_in_turn(self: &Arc<Self>, ask: AskWrite) -> Result<Result<Found, Refusal>, StoreError> {
        let AskWrite { of, request_id, score, holder } = ask;
        let _lock = self.write_locks[write_lock(&of)].lock().await;
        if let Some(done) = self.store.done(&of, &request_id)?
            && self.bug != Some(Bug::RetryAppliedTwice)
        {
            // The result may be outdated by now, and must not be copied.
            let found = Found { may_copy: false, standing: done.clone().into() };
            return Ok(if done.score == score { Ok(found) } else { Err(Refusal::Reused) });
        }
        let sequence = self.store.standing(&of)?.sequence + 1;
        self.invalidate(&of, sequence).await?;
        let written = self.store.write(of.clone(), request_id, score).await;
        locked(&self.leases).end_write(&of);
        let standing: CurrentScore = written.map(Event::into)?;
        let may_copy = locked(&self.leases).may_copy(&of, holder, self.clock.now());
        Ok(Ok(Found { standing, may_copy }))
    }

    /// Returns when no cache can serve anything older than the event with this number.
    async fn invalidate(self: &Arc<Self>, of: &Id, sequence: u64) -> Result<(), StoreError> {
        let message = encode(&Invalidate { of: of.clone(), sequence })?;
        let holders = locked(&self.leases).begin_write(of, self.clock.now());
        let mut invalidations = JoinSet::new();
        for holder in holders {
            let (database, message) = (Arc::clone(self), message.clone());
            invalidations.spawn(async move { database.invalidate_cache(holder, message).await });
        }
        if self.bug == Some(Bug::AckBeforeInvalidations) {
            invalidations.detach_all();
        }
        while invalidations.join_next().await.is_some() {}
        Ok(())
    }

    /// Sends a cache the invalidation until it confirms, or its lease has expired.
    async fn invalidate_cache(&self, holder: Holder, message: Bytes) {
        let (mut until, mut left) = (Duration::MAX, Duration::MAX);
        while !left.is_zero() {
            let confirmation = self.peers.post::<()>(holder.cache, INVALIDATE, message.clone());
            if tokio::time::timeout(left, confirmation).await.is_ok_and(|answer| answer.is_ok()) {
                return;
            }
            if self.bug == Some(Bug::SilentCacheGivenUp) {
                return;
            }
            // A closed lease is not renewed, so the earliest expiry that this returns is final.
            let closed_until = {
                let mut leases = locked(&self.leases);
                leases.close(holder, self.clock.now())
            };
            until = until.min(closed_until);
            left = until.saturating_sub(self.clock.now());
            tokio::time::sleep(RETRY_PAUSE.min(left)).await;
        }
    }
}

/// The write lock of a match.
fn write_lock(of: &Id) -> usize {
    let mut hasher = DefaultHasher::new();
    of.hash(&mut hasher);
    hasher.finish() as usize % WRITE_LOCKS
}
