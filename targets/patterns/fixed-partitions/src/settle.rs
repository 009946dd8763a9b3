//! Resolves open transactions in the background: participants in doubt request the decision, and coordinators resend
//! theirs until it is confirmed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ordeal_kit::store::StoreError;
use ordeal_kit::{ApiError, post_json};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use crate::bugs::Bug;
use crate::ledger::{self, Incoming, Outcome};
use crate::messages::{Finish, GetOutcome, OUTCOME, Prepare, Vote};
use crate::node::Node;
use crate::rows::Rows;

/// The interval between rounds. A round skips transactions that the previous one did not see, as they are probably
/// still in progress.
const ROUND: Duration = Duration::from_millis(150);
/// The timeout for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(700);
/// With the bug `in-doubt-commits`, how long a participant waits for the decision.
const DOUBT_TIMEOUT: Duration = Duration::from_millis(500);
/// With the bug `half-transfer`, the delay between the confirmation and the commit.
const COMMIT_DELAY: Duration = Duration::from_millis(100);

impl Node {
    /// Votes on a transfer as the participant.
    pub(crate) async fn prepare(self: &Arc<Self>, prepare: Prepare) -> Result<Vote, ApiError> {
        let Prepare { tx, coordinator, part, account, amount } = prepare;
        let bug = self.bug;
        if bug == Some(Bug::PrepareNotDurable) {
            let (sender, vote) = oneshot::channel();
            let node = Arc::clone(self);
            tokio::spawn(async move {
                let promise = node.store.step(move |rows| {
                    // The receiver may have given up.
                    let _ =
                        sender.send(ledger::prepare(rows, &tx, coordinator, part, &account, amount, bug)?);
                    Ok(())
                });
                promise.await
            });
            return vote.await.map_err(|_| ApiError::internal("the store failed"));
        }
        let promise =
            move |rows: &mut dyn Rows| ledger::prepare(rows, &tx, coordinator, part, &account, amount, bug);
        Ok(self.store.step(promise).await?)
    }

    /// Applies the coordinator's decision.
    pub(crate) async fn finish(self: &Arc<Self>, finish: Finish) -> Result<(), StoreError> {
        let Finish { tx, committed } = finish;
        if self.bug == Some(Bug::HalfTransfer) && committed {
            let node = Arc::clone(self);
            tokio::spawn(async move {
                sleep(COMMIT_DELAY).await;
                node.store.step(move |rows| ledger::finish(rows, &tx, true)).await
            });
            return Ok(());
        }
        self.store.step(move |rows| ledger::finish(rows, &tx, committed)).await
    }

    /// Resolves open transactions, forever.
    pub(crate) async fn settle(self: Arc<Self>) {
        // When this node first saw each transaction in doubt.
        let mut promised: BTreeMap<String, Instant> = BTreeMap::new();
        let mut decided: BTreeSet<String> = BTreeSet::new();
        loop {
            sleep(ROUND).await;
            if let Err(why) = self.round(&mut promised, &mut decided).await {
                tracing::warn!(%why, "cannot read the open transactions");
            }
        }
    }

    async fn round(
        self: &Arc<Self>,
        promised: &mut BTreeMap<String, Instant>,
        decided: &mut BTreeSet<String>,
    ) -> Result<(), StoreError> {
        let (incoming, outgoing) = {
            let rows = self.store.read()?;
            (ledger::in_doubt(&rows)?, ledger::undelivered(&rows)?)
        };
        let mut work = JoinSet::new();
        let known = std::mem::take(promised);
        for (tx, incoming) in incoming {
            if let Some(since) = known.get(&tx) {
                let (node, tx, since) = (Arc::clone(self), tx.clone(), *since);
                work.spawn(async move { node.resolve(tx, incoming, since).await });
            }
            promised.insert(tx.clone(), known.get(&tx).copied().unwrap_or_else(Instant::now));
        }
        let known = std::mem::take(decided);
        for (tx, outgoing) in outgoing {
            if known.contains(&tx) {
                let (node, tx) = (Arc::clone(self), tx.clone());
                let sending = async move { node.send_decision(tx, outgoing.to.node, true).await };
                work.spawn(async move { drop(timeout(ANSWER_TIMEOUT, sending).await) });
            }
            decided.insert(tx);
        }
        while work.join_next().await.is_some() {}
        Ok(())
    }

    /// Requests the decision from the coordinator and applies it. Until the coordinator answers, the account stays
    /// locked: the known weakness of two-phase commit.
    async fn resolve(&self, tx: String, incoming: Incoming, since: Instant) {
        let which = GetOutcome { tx: tx.clone() };
        let asked = post_json(&self.peers, incoming.coordinator, OUTCOME, &which);
        let committed = match timeout(ANSWER_TIMEOUT, asked).await {
            Ok(Ok(Outcome::Committed)) => true,
            Ok(Ok(Outcome::Aborted)) => false,
            Ok(Ok(Outcome::Undecided)) => return,
            _ if self.bug == Some(Bug::InDoubtCommits) && since.elapsed() > DOUBT_TIMEOUT => true,
            _ => return,
        };
        tracing::info!(tx, committed, "learned the outcome");
        if let Err(why) = self.store.step(move |rows| ledger::finish(rows, &tx, committed)).await {
            tracing::debug!(%why, "cannot apply the outcome yet");
        }
    }
}
