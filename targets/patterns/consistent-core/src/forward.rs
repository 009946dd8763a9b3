//! Request routing: a node forwards requests that it cannot answer itself.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use ordeal_kit::{ApiError, PeerClient, PeerError, encode};
use serde_json::Value;
use tokio::time::{Instant, timeout_at};

use crate::core_node::CoreNode;
use crate::data_node::DataNode;
use crate::messages::{DataRequest, FORWARD, Reply, Request};
use crate::placement::Placement;

/// The role of a node.
pub(crate) enum Role {
    Core(Box<CoreNode>),
    Data(Arc<DataNode>),
}

impl Role {
    /// The core node, or the error for a request that needs one.
    pub(crate) fn core(&self) -> Result<&CoreNode, ApiError> {
        let Role::Core(core) = self else { return Err(wrong_role()) };
        Ok(core)
    }

    /// The data node, or the error for a request that needs one.
    pub(crate) fn data(&self) -> Result<&DataNode, ApiError> {
        let Role::Data(data) = self else { return Err(wrong_role()) };
        Ok(data)
    }
}

fn wrong_role() -> ApiError {
    ApiError::malformed("this node has another role")
}

/// A node.
pub(crate) struct Node {
    pub(crate) own: usize,
    pub(crate) role: Role,
    /// The number of core nodes, which are the first peers.
    pub(crate) core: usize,
    pub(crate) placement: Placement,
    pub(crate) peers: Arc<PeerClient>,
    /// The timeout of a request.
    pub(crate) timeout: Duration,
    /// Counts the requests for which no node is known to answer. These try the nodes in turn.
    pub(crate) turns: AtomicUsize,
}

impl Node {
    /// Answers a request locally or through another node.
    ///
    /// A mutation with an unknown outcome can be forwarded again, thanks to its request id. From then on, every error
    /// is indefinite.
    pub(crate) async fn handle(&self, request: Request) -> Result<Value, ApiError> {
        let mut candidates = self.candidates(&request);
        if candidates.contains(&self.own) {
            return self.answer(request).await;
        }
        // A node that hangs would use up the time of every request.
        candidates.sort_by_key(|candidate| !self.peers.answering(*candidate));
        if candidates.first().is_some_and(|first| !self.peers.answering(*first)) {
            let turn = self.turns.fetch_add(1, Ordering::Relaxed) % candidates.len();
            candidates.rotate_left(turn);
        }
        let mutates = request.mutates();
        let body = encode(&request).map_err(ApiError::internal)?;
        let deadline = Instant::now() + self.timeout;
        let mut last = ApiError::unavailable("no node can answer this request");
        let mut unknown_outcome = false;
        for candidate in candidates {
            // The exchange outlives the request, so that a node that never answers is noticed.
            let peers = Arc::clone(&self.peers);
            let body = body.clone();
            let exchange = tokio::spawn(async move { peers.post::<Reply>(candidate, FORWARD, body).await });
            last = match timeout_at(deadline, exchange).await.ok().and_then(Result::ok) {
                Some(Ok(Ok(value))) => return Ok(value),
                Some(Ok(Err(failure))) => failure,
                Some(Err(e @ (PeerError::Busy | PeerError::Unreachable))) => ApiError::unavailable(e),
                Some(Err(e)) => ApiError::maybe_done(e),
                None => ApiError::maybe_done("no node answered in time"),
            };
            unknown_outcome |= !last.definite;
            if last.status.is_client_error() || Instant::now() >= deadline {
                break;
            }
        }
        match (mutates, unknown_outcome) {
            (true, true) => Err(ApiError::maybe_done(last.reason)),
            (true, false) => Err(last),
            (false, _) if last.definite => Err(last),
            (false, _) => Err(ApiError::unavailable(last.reason)),
        }
    }

    /// Answers a request locally.
    pub(crate) async fn answer(&self, request: Request) -> Result<Value, ApiError> {
        match request {
            Request::Core(request) => self.role.core()?.answer(request).await,
            Request::Data(request) => self.role.data()?.answer(request).await,
        }
    }

    /// The nodes that can answer a request, in the order to try them.
    fn candidates(&self, request: &Request) -> Vec<usize> {
        match request {
            Request::Core(_) => (0..self.core).map(|n| (self.own + n) % self.core).collect(),
            Request::Data(DataRequest::Policy { .. }) => self.placement.all_from(self.own).collect(),
            Request::Data(
                DataRequest::AddDocument { policy, .. }
                | DataRequest::Documents { policy }
                | DataRequest::Document { policy, .. },
            ) => self.placement.homes(policy.as_str()).collect(),
        }
    }
}
