//! Observes the healed system: reads until its replicas have caught up, records their end state, and tries a write.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Ask, CheckTime, Next, Outcome, Phase, RunEvent};
use tokio::time::Instant;

use super::phases::Phases;
use super::{Audit, RunError};
use crate::backoff::Backoff;
use crate::drive::wait_until;
use crate::final_reads::Round;
use crate::load::{Clients, NO_ANSWER, Source, answer, shortened};

/// How long replicas that are behind may make no progress.
const PATIENCE: Duration = Duration::from_secs(30);
/// The shortest pause between two rounds of reads. Later it is a quarter of the time so far.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// After this time, the progress says what the run waits for.
const EXPLAIN_AFTER: Duration = Duration::from_secs(3);
/// The time for retries in the last round, if earlier ones have used all of it.
const LAST_ROUND: Duration = Duration::from_secs(5);

/// Waits for the replicas, and runs the final reads.
pub(super) async fn observe(
    audit: &Audit,
    clients: &Arc<Clients>,
    has_processes: bool,
    phases: &Phases,
) -> Result<(), RunError> {
    let plan = &audit.plan;
    let asker = Ask { process: 0, thread: 0, node: 0 };
    let has_final_reads = audit.workload.final_generator(plan).next(asker) != Next::Exhausted;
    let has_checks = plan.checks.iter().any(|check| check.when == CheckTime::Healed);
    if has_processes && (has_final_reads || has_checks) {
        // Waited out even if the replicas agree at once, because a loss can come late.
        let wait_ms = audit.workload.settle_ms(plan).max(audit.target.settle_ms());
        wait_until(Instant::now() + Duration::from_millis(wait_ms), &mut audit.interrupt.clone()).await;
    }
    if !has_final_reads {
        return Ok(());
    }
    let deadline = Instant::now() + Duration::from_millis(plan.ready_timeout_ms);
    let patience = if has_processes { PATIENCE } else { Duration::ZERO };
    read_until_settled(audit, clients, patience, deadline).await?;
    phases.enter(Phase::FinalReads).await?;
    read(audit, clients, deadline.max(Instant::now() + LAST_ROUND)).await
}

/// Reads at least once, because a write that timed out may remain half-finished until a read completes it.
async fn read_until_settled(
    audit: &Audit,
    clients: &Arc<Clients>,
    patience: Duration,
    deadline: Instant,
) -> Result<(), RunError> {
    let begun = Instant::now();
    let (mut rounds, mut fewest, mut limit) = (0, u64::MAX, deadline);
    let outstanding = loop {
        read(audit, clients, deadline).await?;
        rounds += 1;
        let outstanding = clients.end_state().map_or(0, |state| state.outstanding());
        if outstanding < fewest {
            (fewest, limit) = (outstanding, deadline.min(Instant::now() + patience));
        }
        if outstanding == 0 || Instant::now() >= limit {
            break outstanding;
        }
        if begun.elapsed() >= EXPLAIN_AFTER {
            let why = "replicas differ or lack acknowledged writes; waiting for them to catch up";
            audit.progress.wait(Some(why.to_owned()));
        }
        let next = limit.min(Instant::now() + PAUSE_MIN.max(begun.elapsed() / 4));
        if wait_until(next, &mut audit.interrupt.clone()).await {
            break outstanding;
        }
    };
    audit.progress.wait(None);
    record(clients, &RunEvent::Settled { after_ms: begun.elapsed().as_millis() as u64, rounds, outstanding })
        .await
}

/// Runs one round of final reads.
async fn read(audit: &Audit, clients: &Arc<Clients>, deadline: Instant) -> Result<(), RunError> {
    let plan = &audit.plan;
    let reads = clients
        .end_state()
        .map_or_else(|| audit.workload.final_generator(plan), |mut state| state.next_round());
    let round = Round { deadline, only_primary: plan.only_primary_answers(), stop: audit.interrupt.clone() };
    Ok(round.run(clients, Source::new(reads, None, plan.seed)).await?)
}

/// Tries the workload's final write on one node after another, until it succeeds or the time is up.
pub(super) async fn write(audit: &Audit, clients: &Clients) -> Result<(), RunError> {
    let (plan, begun, mut backoff) = (&audit.plan, Instant::now(), Backoff::default());
    for (attempt, place) in (0..).zip((0..clients.spec.nodes.len()).cycle()) {
        let Some(op) = audit.workload.final_write(plan, attempt) else { break };
        let node = clients.stand_in(place);
        let mut client = audit.target.client(audit.workload.name(), &clients.spec.nodes[node])?;
        let error = match answer(&mut *client, &op, clients.op_timeout).await {
            Some(Outcome::Ok(_)) => None,
            Some(Outcome::Fail(why) | Outcome::Info(why)) => Some(shortened(why)),
            None => Some(format!("{NO_ANSWER} {} ms", plan.op_timeout_ms)),
        };
        let after_ms = begun.elapsed().as_millis() as u64;
        if error.is_none() || after_ms >= plan.ready_timeout_ms || *audit.interrupt.borrow() {
            audit.progress.wait(None);
            return record(
                clients,
                &RunEvent::FinalWrite { operation: clients.name(&op, node), after_ms, error },
            )
            .await;
        }
        if begun.elapsed() >= EXPLAIN_AFTER {
            audit.progress.wait(Some("the healed system accepts no write yet".to_owned()));
        }
        backoff.wait().await;
    }
    Ok(())
}

async fn record(clients: &Clients, event: &RunEvent) -> Result<(), RunError> {
    Ok(clients.journal.record(event.at(clients.journal.now())).await?)
}
