//! Tries the final write, and sends the last unanswered writes again.
//!
//! The final write takes a fresh key, and reads need no lock. So neither shows a key that stays locked, as by a
//! transaction that nobody decides.

use std::time::Duration;

use ordeal_core::{Client, Op, Outcome, RunEvent};

use crate::advance::{Awaited, Deadline};
use crate::load::{Clients, answer, is_unanswered, no_answer, shortened};
use crate::pause::{GaveUp, Retry};
use crate::{LiveCluster, RunError};

/// Tries the workload's final write until it succeeds or the time is up. Returns the number of attempts, or why the
/// last one has failed.
pub(crate) async fn final_write(
    cluster: &LiveCluster,
    deadline: &Deadline,
) -> Result<Result<u64, String>, RunError> {
    let LiveCluster { config, clients, .. } = cluster;
    if !cluster.is_opened() {
        return Ok(Ok(0));
    }
    let wait = config.progress.waits.begin("the healed system to accept a write", deadline.limit().timeout());
    let mut retry = Retry::new(deadline, Awaited::System, &config.interrupt, &wait);
    for (attempt, place) in (0..).zip(places_in_turn(clients)) {
        let Some(op) = config.workload.final_write(&clients.plan, attempt) else { break };
        let mut client = clients.connect(place)?;
        let error = match answer(&mut *client, &op, clients.op_timeout()).await {
            Some(Outcome::Ok(_)) => None,
            Some(Outcome::Fail(why) | Outcome::Info(why)) => Some(why),
            None => Some(no_answer(clients.op_timeout())),
        };
        clients.unimplemented.observe(&op.f, error.as_ref().map(|error| error.kind));
        let error = error.map(|error| shortened(error.text));
        if clients.unimplemented.contains(&op.f) {
            break;
        }
        let after_ms = retry.elapsed_ms();
        if error.is_some() {
            if retry.pause().await.is_ok() {
                continue;
            }
            cluster.note_progress(deadline.progressing(Awaited::System)).await?;
        }
        let operation = clients.name(&op, place);
        let written = error.as_ref().map_or(Ok(attempt + 1), |why| Err(format!("{operation}: {why}")));
        cluster.journal.note_run(RunEvent::FinalWrite { operation, after_ms, error }).await?;
        return Ok(written);
    }
    Ok(Ok(0))
}

/// Repeats the unanswered writes until each is made or refused for a reason, and records the first that times out.
pub(super) async fn repeat_unanswered(cluster: &LiveCluster) -> Result<(), RunError> {
    let LiveCluster { config, clients, .. } = cluster;
    let writes = clients.unanswered().take();
    // The keys of a node that is gone are no news.
    if cluster.driver.is_none() || !cluster.exited().is_empty() {
        return Ok(());
    }
    let wait =
        config.progress.waits.begin("each key to accept writes again", cluster.config.plan.ready_timeout());
    for write in writes.into_iter().filter(|write| !clients.unimplemented.contains(&write.f)) {
        let deadline = cluster.deadline();
        let mut retry = Retry::new(&deadline, Awaited::System, &config.interrupt, &wait);
        for place in places_in_turn(clients) {
            let Some(error) = send_again(&mut *clients.connect(place)?, &write, clients.op_timeout()).await
            else {
                break;
            };
            match retry.pause().await {
                Ok(()) => continue,
                Err(GaveUp::Interrupted) => break,
                Err(GaveUp::TimedOut) => cluster.note_progress(deadline.progressing(Awaited::System)).await?,
            }
            let key = write.key.as_ref().map(|key| format!(" on the key {key}"));
            let operation = clients.name(&write, place) + &key.unwrap_or_default();
            let stuck =
                RunEvent::WriteStuck { operation, after_ms: retry.elapsed_ms(), error: shortened(error) };
            return Ok(cluster.journal.note_run(stuck).await?);
        }
    }
    Ok(())
}

/// One node after another, without end.
fn places_in_turn(clients: &Clients) -> impl Iterator<Item = usize> + Send {
    (0..clients.serving.len()).cycle().map(|place| clients.stand_in(place))
}

/// Sends a write that may have arrived before. Returns its error, unless it is made or refused for a reason.
pub async fn send_again(client: &mut dyn Client, write: &Op, timeout: Duration) -> Option<String> {
    match answer(client, write, timeout).await {
        Some(Outcome::Fail(why)) if is_unanswered(why.kind, true) => Some(why.text),
        Some(Outcome::Info(why)) if is_unanswered(why.kind, false) => Some(why.text),
        Some(_) => None,
        None => Some(no_answer(timeout).text),
    }
}
