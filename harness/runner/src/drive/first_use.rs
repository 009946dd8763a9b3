//! Waits for the moment at which a restarted server has begun to use its store.

use std::time::Duration;

use ordeal_core::{Cluster, ConnectionFailure, ConnectionRule, End, FirstUse};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use crate::pause::wait_until;

/// The longest wait for the server to go down. A plan may have lost the step that kills it.
const DOWN_TIMEOUT: Duration = Duration::from_secs(3);
/// The longest wait for it to use the store, which it may never do.
const USE_TIMEOUT: Duration = Duration::from_secs(15);
const POLL: Duration = Duration::from_millis(1);

/// Returns at that moment, or when it is not to be expected. Without the switch, the server's start stands for it.
pub(super) async fn wait(first_use: &FirstUse, cluster: &dyn Cluster, stop: &mut watch::Receiver<bool>) {
    let &FirstUse { node, ref to, lag_ms } = first_use;
    if timeout(DOWN_TIMEOUT, cluster.gone(node)).await.is_err() {
        return;
    }
    // Only rules count connections, so the first data is held back until the next look.
    let links = to.iter().map(|&store| (End::Node(node), End::Node(store))).collect();
    let rule = ConnectionRule { times: Some(1), ..ConnectionRule::new(ConnectionFailure::Hold, links) };
    let watch = cluster.fabric().switch().map(|switch| {
        switch.follow_connections();
        (switch.add(rule), switch)
    });
    let has_begun = || match &watch {
        Some((id, switch)) => switch.hits(*id).count > 0,
        None => cluster.init_pid(node).is_some(),
    };
    let deadline = Instant::now() + USE_TIMEOUT;
    while !has_begun() && Instant::now() < deadline && !wait_until(Instant::now() + POLL, stop).await {}
    if let Some((id, switch)) = watch {
        switch.remove(id);
    }
    wait_until(Instant::now() + Duration::from_millis(lag_ms), stop).await;
}
