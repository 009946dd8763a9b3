//! Messages between price nodes, and the client for them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Bytes;
use ordeal_kit::{Id, Peer, PeerClient, PeerOptions, encode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::task::JoinSet;

use crate::prices::{Cell, Fenced, Holding};

/// Requests the promise to reject older tokens.
pub(crate) const FENCE: &str = "/replicas/fence";
/// Sends a price to be accepted.
pub(crate) const ACCEPT: &str = "/replicas/take";
/// Forwards a strong read to the holder.
pub(crate) const READ: &str = "/replicas/read";
/// Forwards a read without `consistency` from a coordinator to any price node.
pub(crate) const READ_OR_ACQUIRE: &str = "/replicas/read-or-acquire";
/// Reads all prices of a holder.
pub(crate) const FOLLOW: &str = "/replicas/follow";
/// The longest message, in bytes: all prices of a node, or the recent requests of a symbol.
pub(crate) const MESSAGE_BYTES_MAX: usize = 1 << 20;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Fence {
    pub(crate) symbol: Id,
    pub(crate) token: u64,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Accept {
    pub(crate) symbol: Id,
    pub(crate) cell: Cell,
    /// Whether the price is an update and belongs into the audit feed.
    pub(crate) audit: bool,
}

/// The answer to [`FENCE`] and [`ACCEPT`].
pub(crate) type ReplicaAnswer<T> = Result<T, Fenced>;

/// A price with the token of the holder that returned it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Quote {
    pub(crate) token: u64,
    /// `None` before the first update.
    pub(crate) price: Option<u64>,
}

/// The prices of a holder, by symbol.
pub(crate) type Quotes = BTreeMap<Id, Quote>;

/// A client for all price nodes, including this one.
pub(crate) struct Replicas {
    pub(crate) names: Vec<String>,
    pub(crate) own: usize,
    peers: Arc<PeerClient>,
}

/// The answers of the other price nodes to a request that needs a majority.
pub(crate) struct MajorityAnswer<T> {
    /// Whether a majority has agreed, including this node.
    pub(crate) majority: bool,
    pub(crate) answers: Vec<T>,
    /// A node that knows a newer holder has rejected the request.
    pub(crate) fenced: Option<Fenced>,
}

impl Replicas {
    pub(crate) fn new(peers: &[Peer], own: usize, timeout: Duration) -> anyhow::Result<Self> {
        let options = PeerOptions::usual(timeout, MESSAGE_BYTES_MAX);
        let names = peers.iter().map(|peer| peer.id.clone()).collect();
        Ok(Replicas { names, own, peers: Arc::new(PeerClient::new(peers, options)?) })
    }

    /// For a node that is none of them.
    pub(crate) fn from_outside(peers: &[Peer], timeout: Duration) -> anyhow::Result<Self> {
        Replicas::new(peers, peers.len(), timeout)
    }

    pub(crate) fn others(&self) -> impl Iterator<Item = usize> + use<> {
        let own = self.own;
        (0..self.names.len()).filter(move |&at| at != own)
    }

    pub(crate) async fn fence(&self, symbol: &Id, token: u64) -> MajorityAnswer<Holding> {
        self.broadcast(FENCE, &Fence { symbol: symbol.clone(), token }).await
    }

    pub(crate) async fn accept(&self, symbol: &Id, cell: &Cell, audit: bool) -> MajorityAnswer<()> {
        self.broadcast(ACCEPT, &Accept { symbol: symbol.clone(), cell: cell.clone(), audit }).await
    }

    /// Sends a request to one price node; `None` if it does not answer in time.
    pub(crate) async fn post<T: DeserializeOwned>(
        &self,
        at: usize,
        path: &str,
        body: &impl Serialize,
    ) -> Option<T> {
        self.peers.post(at, path, encode(body).ok()?).await.ok()
    }

    /// Sends a request to all others, and waits until a majority has agreed. The remaining requests continue.
    async fn broadcast<T: DeserializeOwned + Send + 'static>(
        &self,
        path: &'static str,
        message: &impl Serialize,
    ) -> MajorityAnswer<T> {
        let body = encode(message).unwrap_or_else(|_| Bytes::new());
        let mut asked = JoinSet::new();
        for at in self.others() {
            let (peers, body) = (Arc::clone(&self.peers), body.clone());
            asked.spawn(async move { peers.post::<ReplicaAnswer<T>>(at, path, body).await });
        }
        // A majority of N nodes is N / 2 + 1, including this one.
        let needed = self.names.len() / 2;
        let mut result = MajorityAnswer { majority: needed == 0, answers: Vec::new(), fenced: None };
        while !result.majority {
            match asked.join_next().await {
                None => break,
                Some(Ok(Ok(Ok(answer)))) => result.answers.push(answer),
                Some(Ok(Ok(Err(fenced)))) => result.fenced = Some(fenced),
                Some(Ok(Err(_)) | Err(_)) => {}
            }
            result.majority = result.answers.len() >= needed;
        }
        asked.detach_all();
        result
    }
}
