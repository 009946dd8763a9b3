//! Replication from the core to a data node: repeatedly requests the changes after the node's version, stores them, and
//! publishes them. No version is skipped: if changes are missing, the node fetches all policies instead.

use std::sync::Arc;
use std::time::Duration;

use ordeal_kit::{PeerError, post_json};
use tokio::time::sleep;

use crate::data_node::DataNode;
use crate::machine::Policies;
use crate::messages::{FETCH, WATCH, Watch, Watched};
use ordeal_kit::store::StoreError;

/// The pause between requests; changes made in the meantime share one sync.
const PAUSE: Duration = Duration::from_millis(10);
/// The additional pause after a failed request.
const RETRY: Duration = Duration::from_millis(50);

/// Why a request to the core failed.
#[derive(Debug, thiserror::Error)]
enum FollowError {
    #[error("{0}")]
    Peer(#[from] PeerError),
    #[error("{0}")]
    Store(#[from] StoreError),
}

/// Follows the core, whose size is `core`, forever. `ignore_gaps` is the bug `watch-gap`.
pub(crate) async fn follow(node: Arc<DataNode>, core: usize, ignore_gaps: bool) {
    let mut at = node.own % core;
    loop {
        match poll(&node, at, ignore_gaps).await {
            Ok(true) => {}
            // No changes: this core node may be lagging or partitioned.
            Ok(false) => at = (at + 1) % core,
            Err(why) => {
                tracing::debug!(core = at, %why, "a core node did not answer");
                at = (at + 1) % core;
                sleep(RETRY).await;
            }
        }
        sleep(PAUSE).await;
    }
}

/// Requests changes from a core node once; returns whether there were any.
async fn poll(node: &DataNode, at: usize, ignore_gaps: bool) -> Result<bool, FollowError> {
    let after = node.view.policies().version;
    let watched: Watched = post_json(&node.peers, at, WATCH, &Watch { after }).await?;
    node.view.set_ready();
    let next = node.view.policies().next(watched.changes, ignore_gaps);
    match next {
        Ok(changes) if changes.is_empty() => Ok(false),
        Ok(changes) => {
            node.store.advance(changes.clone()).await?;
            node.view.update(|policies| policies.advance(changes));
            Ok(true)
        }
        Err(gap) => {
            tracing::info!(
                expected = gap.expected,
                received = gap.received,
                "changes are missing; fetching all policies"
            );
            let policies: Policies = post_json(&node.peers, at, FETCH, &()).await?;
            if policies.version <= after {
                return Ok(false);
            }
            node.store.replace(policies.clone()).await?;
            node.view.update(|current| *current = policies);
            Ok(true)
        }
    }
}
