//! Anti-entropy: each warehouse regularly asks every other one for updates that it has not seen.
//!
//! A pull sends the vectors of all SKUs; the answer has the state of each SKU for which the other warehouse has newer
//! updates. Merging is idempotent, so lost, late or repeated answers do no harm. All warehouses pull, so after a
//! partition each catches up within one interval and the time of a request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ordeal_kit::store::StoreError;
use ordeal_kit::{Id, PeerClient, PeerError, post_json};
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;

use crate::bugs::Bug;
use crate::stock::News;
use crate::store::Store;
use crate::vector::Vector;

/// The route for pulls.
pub(crate) const PULL: &str = "/exchange/pull";
/// The longest message between nodes, in bytes.
pub(crate) const MESSAGE_BYTES_MAX: usize = 32 << 20;
/// The most SKUs in one answer.
const SKUS_MAX: usize = 256;
/// The timeout of a pull. The end of a partition is noticed after this time at the latest.
const PULL_TIMEOUT: Duration = Duration::from_millis(1_000);

/// The vectors of the requesting warehouse.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Pull {
    pub(crate) seen: BTreeMap<Id, Vector>,
}

/// The updates that the requesting warehouse lacks.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Pulled {
    pub(crate) news: Vec<News>,
}

/// Why a pull failed.
#[derive(Debug, thiserror::Error)]
enum PullError {
    #[error(transparent)]
    Peer(#[from] PeerError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("an update's number is out of range")]
    OutOfRange,
}

/// The client options for [`Exchange`].
pub(crate) fn options() -> ordeal_kit::PeerOptions {
    ordeal_kit::PeerOptions::usual(PULL_TIMEOUT, MESSAGE_BYTES_MAX)
}

/// This warehouse's side of anti-entropy.
#[derive(Debug)]
pub(crate) struct Exchange {
    pub(crate) own: usize,
    pub(crate) nodes: usize,
    pub(crate) store: Arc<Store>,
    pub(crate) peers: PeerClient,
    pub(crate) interval: Duration,
    pub(crate) bug: Option<Bug>,
}

impl Exchange {
    /// Answers another warehouse.
    pub(crate) fn answer(&self, pull: &Pull) -> Result<Pulled, StoreError> {
        Ok(Pulled { news: self.store.news(&pull.seen, SKUS_MAX)? })
    }

    /// Whether a majority of the warehouses, this one included, answered when last asked.
    pub(crate) fn majority(&self) -> bool {
        let others = (0..self.nodes).filter(|node| *node != self.own);
        let answering = 1 + others.filter(|node| self.peers.answering(*node)).count();
        answering > self.nodes / 2
    }

    /// Pulls from all others, one task each, until the set is dropped or shut down.
    pub(crate) fn start(self: &Arc<Self>) -> JoinSet<()> {
        let others = (0..self.nodes).filter(|peer| *peer != self.own);
        others.map(|peer| Arc::clone(self).keep_pulling(peer)).collect()
    }

    async fn keep_pulling(self: Arc<Self>, peer: usize) {
        let mut reached = false;
        loop {
            match self.pull(peer).await {
                Ok(()) => reached = true,
                Err(why) => {
                    tracing::debug!(peer, %why, "the pull failed");
                    if reached && self.bug == Some(Bug::AntiEntropyStops) {
                        return;
                    }
                }
            }
            tokio::time::sleep(self.interval).await;
        }
    }

    /// Pulls until the peer has nothing more.
    async fn pull(&self, peer: usize) -> Result<(), PullError> {
        let is_catching_up = !self.peers.answering(peer);
        loop {
            let seen = self.store.vectors()?;
            let Pulled { news } = post_json(&self.peers, peer, PULL, &Pull { seen }).await?;
            if !news.iter().all(News::in_range) {
                return Err(PullError::OutOfRange);
            }
            let more = news.len() >= SKUS_MAX;
            if !news.is_empty() {
                let skus = news.len();
                self.store.merge(news).await?;
                if is_catching_up {
                    ordeal_kit::info_throttled!(skus, "caught up with {}", self.peers.id(peer));
                }
            }
            if !more {
                return Ok(());
            }
        }
    }
}
