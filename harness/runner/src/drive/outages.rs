//! Notices when writes stop succeeding, and when they succeed again.

use std::time::Duration;

use ordeal_core::WriteOutage;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};

use crate::operations::{Awaited, Operations};

/// The pause after a write until the next one is waited for. Waiting for each would slow down the clients.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

/// Waits until the `last` outage ends or, if it has, until the next has lasted for `least_ms`. `start`: the start of
/// the load.
pub(super) async fn next(
    operations: &Operations,
    last: WriteOutage,
    least_ms: u64,
    start: Instant,
) -> WriteOutage {
    let write = || async {
        let writes = Awaited { acknowledged: true, ..Awaited::default() };
        _ = operations.wait(writes, 1, &mut watch::channel(false).1).await;
        start.elapsed().as_millis() as u64
    };
    let Some(mut written_ms) = last.to_ms else { return WriteOutage { to_ms: Some(write().await), ..last } };
    loop {
        sleep(SAMPLE_INTERVAL).await;
        match timeout_at(start + Duration::from_millis(written_ms + least_ms), write()).await {
            Ok(at_ms) => written_ms = at_ms,
            Err(_) => return WriteOutage { from_ms: written_ms, to_ms: None },
        }
    }
}
