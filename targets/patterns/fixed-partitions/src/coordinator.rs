//! The coordinator of a transfer, which is the payer's owner: two-phase commit with the payee's owner.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

use ordeal_kit::store::StoreError;
use ordeal_kit::{ApiError, post_json};
use tokio::time::{Instant, sleep, timeout_at};

use crate::ledger::{self, Begun, Location, Order, Receipt, Refusal};
use crate::map::Part;
use crate::messages::{FINISH, Failure, Finish, PREPARE, Prepare, Vote};
use crate::node::Node;

/// The timeout for a participant's vote; the payer is locked in the meantime.
const VOTE_TIMEOUT: Duration = Duration::from_millis(700);
/// The shortest and the longest delay before a retry with a locked account.
const RETRY_MS: (u64, u64) = (3, 20);
/// The delay before a retry if the store's queue is full.
const STORE_RETRY: Duration = Duration::from_millis(5);

impl Node {
    /// Executes a transfer, once per request id. If an account is locked, it releases its own lock and retries later,
    /// which prevents deadlocks.
    pub(crate) async fn transfer(
        self: &Arc<Self>,
        order: Order,
        from: Part,
        deadline: Instant,
    ) -> Result<Receipt, Failure> {
        loop {
            let refusal = match self.try_transfer(&order, from, deadline).await? {
                Ok(receipt) => return Ok(receipt),
                Err(refusal) => refusal,
            };
            let wait = Duration::from_millis(self.random(RETRY_MS));
            if Instant::now() + wait >= deadline {
                return Err(refusal.into());
            }
            match refusal {
                Refusal::Locked => {}
                Refusal::NotServed => {
                    self.map_cache.refresh().await;
                    let map = self
                        .map_cache
                        .map()
                        .ok_or_else(|| Failure::retryable("the partition map is not known yet"))?;
                    if self.owner_of(&order.from, &map) != (Location { node: self.own, part: from }) {
                        // The sender must retry with the new owner.
                        return Err(refusal.into());
                    }
                }
                _ => return Err(refusal.into()),
            }
            sleep(wait).await;
        }
    }

    /// A random number in this inclusive range.
    fn random(&self, (low, high): (u64, u64)) -> u64 {
        low + RandomState::new().hash_one(self.own) % (high - low + 1)
    }

    async fn try_transfer(
        self: &Arc<Self>,
        order: &Order,
        from: Part,
        deadline: Instant,
    ) -> Result<Result<Receipt, Refusal>, Failure> {
        let map =
            self.map_cache.map().ok_or_else(|| Failure::retryable("the partition map is not known yet"))?;
        let to = self.owner_of(&order.to, &map);
        let tx = self.transactions.next();
        let (own, bug, name, wanted) = (self.own, self.bug, tx.clone(), order.clone());
        let begun =
            self.store.step(move |rows| ledger::transfer(rows, &name, &wanted, from, to, own, bug)).await?;
        match begun {
            Ok(Begun::Made(receipt)) => Ok(Ok(receipt)),
            Ok(Begun::Begun) => self.complete(tx, order, to, deadline).await,
            Err(refusal) => Ok(Err(refusal)),
        }
    }

    /// Gets the vote of the payee's owner for a transaction that has begun, and decides.
    async fn complete(
        self: &Arc<Self>,
        tx: String,
        order: &Order,
        to: Location,
        deadline: Instant,
    ) -> Result<Result<Receipt, Refusal>, Failure> {
        let vote = self.vote(&tx, order, to, deadline).await;
        if let Ok(Ok(paid)) = &vote {
            let (name, paid, bug) = (tx.clone(), paid.clone(), self.bug);
            match self.store.step(move |rows| ledger::commit(rows, &name, paid, bug)).await {
                Ok(Some(receipt)) => {
                    tracing::info!(tx, "decided to commit");
                    let node = Arc::clone(self);
                    tokio::spawn(async move { node.send_decision(tx, to.node, true).await });
                    return Ok(Ok(receipt));
                }
                // The decision was not stored.
                Err(StoreError::Busy) => {}
                Ok(None) => return Err(ApiError::internal("the transaction has already been decided").into()),
                Err(e) => return Err(e.into()),
            }
        }
        self.abort(&tx).await?;
        match vote {
            // The participant has locked nothing.
            Ok(Err(refusal)) => Ok(Err(refusal)),
            Ok(Ok(_)) | Err(_) => {
                let node = Arc::clone(self);
                tokio::spawn(async move { node.send_decision(tx, to.node, false).await });
                Err(Failure::retryable(vote.err().unwrap_or_else(|| StoreError::Busy.to_string())))
            }
        }
    }

    /// Requests the participant's vote; an error means that it is unknown.
    async fn vote(&self, tx: &str, order: &Order, to: Location, deadline: Instant) -> Result<Vote, String> {
        let prepare = Prepare {
            tx: tx.to_owned(),
            coordinator: self.own,
            part: to.part,
            account: order.to.clone(),
            amount: order.amount,
        };
        let limit = deadline.min(Instant::now() + VOTE_TIMEOUT);
        match timeout_at(limit, post_json(&self.peers, to.node, PREPARE, &prepare)).await {
            Ok(Ok(vote)) => Ok(vote),
            Ok(Err(e)) => Err(e.to_string()),
            Err(_) => Err("the payee's owner did not answer in time".to_owned()),
        }
    }

    /// Aborts a transaction. Retries while the store is busy, because the payer stays locked until then.
    async fn abort(&self, tx: &str) -> Result<(), StoreError> {
        loop {
            let name = tx.to_owned();
            match self.store.step(move |rows| ledger::abort(rows, &name)).await {
                Err(StoreError::Busy) => sleep(STORE_RETRY).await,
                done => return done,
            }
        }
    }

    /// Sends the decision to the participant. Once it has applied a commit, the coordinator deletes its record.
    pub(crate) async fn send_decision(&self, tx: String, participant: usize, committed: bool) {
        let finish = Finish { tx: tx.clone(), committed };
        let confirmed = post_json::<()>(&self.peers, participant, FINISH, &finish).await;
        if confirmed.is_ok()
            && committed
            && let Err(why) = self.store.step(move |rows| ledger::forget(rows, &tx)).await
        {
            tracing::debug!(%why, "cannot delete a decision yet");
        }
    }
}
