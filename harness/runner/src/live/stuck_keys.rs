//! Sends the last unanswered writes again, after the final write.
//!
//! That one takes a fresh key, and reads need no lock. So neither shows a key that stays locked, as by a transaction
//! that nobody decides.

use std::time::Duration;

use ordeal_core::{Client, Op, Outcome, RunEvent};
use tokio::time::Instant;

use super::LiveCluster;
use super::slowness::note_progress;
use crate::RunError;
use crate::advance::Awaited;
use crate::load::{answer, is_unanswered, no_answer, shortened};
use crate::pause::Backoff;

/// Repeats the writes until each is made or refused for a reason, and records the first that is not in time.
pub(super) async fn write_again(cluster: &LiveCluster) -> Result<(), RunError> {
    let clients = &cluster.clients;
    let timeout = cluster.plan.ready_timeout();
    let writes = clients.unanswered().take();
    // The keys of a node that is gone are no news.
    if cluster.driver.as_ref().is_none_or(|driver| !driver.cluster.0.exited().is_empty()) {
        return Ok(());
    }
    let _wait = cluster.config.progress.waits.begin("each key to accept writes again", timeout);
    for write in writes.into_iter().filter(|write| !clients.unimplemented.contains(&write.f)) {
        if let Some(stuck) = until_answered(cluster, &write).await? {
            return Ok(cluster.journal.note_run(stuck).await?);
        }
    }
    Ok(())
}

/// Tries one node after another. Returns the event of a write that none has answered in time.
async fn until_answered(cluster: &LiveCluster, write: &Op) -> Result<Option<RunEvent>, RunError> {
    let clients = &cluster.clients;
    let begun = Instant::now();
    let deadline = cluster.deadline();
    let mut backoff = Backoff::default();
    for place in (0..clients.serving.len()).cycle().map(|place| clients.stand_in(place)) {
        let Some(error) = send_again(&mut *clients.connect(place)?, write, clients.op_timeout).await else {
            break;
        };
        if *cluster.config.interrupt.borrow() {
            break;
        }
        if deadline.has_passed(Awaited::System) {
            note_progress(&cluster.journal, &deadline, Awaited::System).await?;
            let key = write.key.as_ref().map(|key| format!(" on the key {key}"));
            let operation = clients.name(write, place) + &key.unwrap_or_default();
            let after_ms = begun.elapsed().as_millis() as u64;
            return Ok(Some(RunEvent::WriteStuck { operation, after_ms, error: shortened(error) }));
        }
        backoff.wait().await;
    }
    Ok(None)
}

/// Sends a write that may have arrived before. Returns its error, unless it is made or refused for a reason.
pub async fn send_again(client: &mut dyn Client, write: &Op, timeout: Duration) -> Option<String> {
    match answer(client, write, timeout).await {
        Some(Outcome::Fail(why)) if is_unanswered(&why, true) => Some(why),
        Some(Outcome::Info(why)) if is_unanswered(&why, false) => Some(why),
        Some(_) => None,
        None => Some(no_answer(timeout)),
    }
}
