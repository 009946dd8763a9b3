//! Heals and observes the system: reads until its replicas have caught up, records their end state, and tries a write.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::internal::only_stores;
use ordeal_core::{Ask, BoxFuture, CheckTime, Cluster, HarnessEvent, Next, Outcome, Phase, RunEvent};
use tokio::time::Instant;

use super::{LiveCluster, consumers, copies, damage, growth, lifecycle, stuck_keys};
use crate::final_reads::Round;
use crate::load::{Source, answer, no_answer, shortened};
use crate::pause::{Backoff, wait_until};
use crate::{RunConfig, RunError};

/// How long replicas that are behind may make no progress.
pub(super) const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);
/// The shortest pause between two rounds of reads. Later it is a quarter of the time so far.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// The time for retries in the last round, if earlier ones have used all of it.
const LAST_ROUND: Duration = Duration::from_secs(5);

impl LiveCluster {
    /// Ends the load, heals all faults, waits for the nodes, and records the end state. Later calls are refused.
    ///
    /// # Errors
    /// If the load or the final reads could not be carried out.
    pub fn finish(&self) -> BoxFuture<'_, Result<(), RunError>> {
        Box::pin(async move {
            let RunConfig { interrupt, progress, .. } = &self.config;
            self.disarm_all().await;
            *self.is_open.write().await = false;
            self.disconnect().await?;
            let violation = progress.violation().borrow().clone();
            self.note_violation(violation.clone()).await?;
            self.enter(Phase::Heal).await?;
            self.heal_everything().await?;
            if !*interrupt.borrow() {
                self.enter(Phase::Settle).await?;
                let after = self.plan.ready_timeout() / 2;
                let (settled, no_growth) =
                    growth::watch(self.spec(), self.processes(), after, self.settle_and_read()).await;
                settled?;
                if let Some(event) = no_growth {
                    self.journal.note_run(event).await?;
                }
            }
            if !*interrupt.borrow() {
                self.run_checks(CheckTime::Healed, interrupt).await;
                if write(self).await?.is_ok() {
                    stuck_keys::write_again(self).await?;
                    return consumers::ask_the_silent(self).await;
                }
                if !*interrupt.borrow() {
                    return Ok(());
                }
            }
            let later = progress.violation().borrow().clone().filter(|_| violation.is_none());
            self.note_violation(later).await?;
            Ok(self.journal.note(&HarnessEvent::Interrupted).await?)
        })
    }

    /// Waits for the healed nodes, and makes the final reads.
    async fn settle_and_read(&self) -> Result<(), RunError> {
        let mut unready = Vec::new();
        if let Some(driver) = &self.driver {
            let nodes = &driver.cluster.0;
            let given_up = damage::ask(self, driver, &nodes.members()).await?;
            unready = lifecycle::settle(nodes, &self.config, &self.plan, &self.journal, &given_up).await?;
            damage::ask(self, driver, &unready).await?;
            unready.extend(given_up);
            // The history gets the last change of primary.
            driver.cluster.primaries().await;
        }
        let eventual = self.run_those(|check| self.plan.within_ms(check).is_some(), &self.config.interrupt);
        tokio::join!(observe(self, &unready), eventual).0
    }

    /// Records the anomaly for which the run ends early, if there is one.
    async fn note_violation(&self, anomaly: Option<String>) -> Result<(), RunError> {
        let Some(anomaly) = anomaly else { return Ok(()) };
        Ok(self.journal.note(&HarnessEvent::StoppedAtViolation { anomaly }).await?)
    }
}

/// Waits for the replicas, and runs the final reads. `unready`: the nodes for which the run has already waited in vain.
async fn observe(cluster: &LiveCluster, unready: &[usize]) -> Result<(), RunError> {
    let (config, plan, has_processes) = (&cluster.config, &cluster.clients.plan, cluster.driver.is_some());
    let asker = Ask { process: 0, thread: 0, node: 0 };
    let has_final_reads =
        cluster.is_opened() && config.workload.final_generator(plan).next(asker) != Next::Exhausted;
    let has_checks = plan.checks.iter().any(|check| check.when == CheckTime::Healed);
    // It has no replicas to wait for, and only gets that time if its reads lack something.
    let is_alone = config.plan.all_nodes() == 1 && only_stores(config.workload.name()) && !has_checks;
    let (at_once_ms, if_needed_ms) =
        if is_alone { (0, config.target.settle_ms()) } else { (config.target.settle_ms(), 0) };
    if has_processes && (has_final_reads || has_checks) {
        // Waited out even if the replicas agree at once, because a loss can come late.
        let time = Duration::from_millis(config.workload.settle_ms(plan).max(at_once_ms));
        let _wait = config.progress.waits.begin("the system to settle", time);
        wait_until(Instant::now() + time, &mut config.interrupt.clone()).await;
    }
    if !has_final_reads {
        return Ok(());
    }
    if has_processes {
        copies::compare(cluster, unready).await?;
    }
    let if_needed = Duration::from_millis(if_needed_ms);
    let deadline = Instant::now() + cluster.plan.ready_timeout() + if_needed;
    let patience = if has_processes { CATCH_UP_TIMEOUT + if_needed } else { Duration::ZERO };
    let unready =
        if have_most_exited(cluster) { Vec::from_iter(0..config.plan.all_nodes()) } else { unready.to_vec() };
    let (only_primary, stop) = (plan.only_primary_answers(), config.interrupt.clone());
    let round = Round { deadline, only_primary, unready, stop, refused: Arc::default() };
    read_until_settled(cluster, patience, &round).await?;
    if *config.interrupt.borrow() {
        return Ok(());
    }
    cluster.enter(Phase::FinalReads).await?;
    read(cluster, &Round { deadline: deadline.max(Instant::now() + LAST_ROUND), ..round }).await
}

/// Whether most nodes have exited for good. The others cannot be expected to serve clients, however long the run waits.
fn have_most_exited(cluster: &LiveCluster) -> bool {
    let nodes = cluster.driver.as_ref().map(|driver| &driver.cluster.0);
    nodes.is_some_and(|nodes| 2 * nodes.exited().len() > nodes.members().len())
}

/// Reads at least once, because a write that timed out may remain half-finished until a read completes it.
pub(super) async fn read_until_settled(
    cluster: &LiveCluster,
    patience: Duration,
    round: &Round,
) -> Result<(), RunError> {
    let deadline = round.deadline;
    let (config, clients, begun) = (&cluster.config, &cluster.clients, Instant::now());
    let (mut rounds, mut fewest, mut limit) = (0, u64::MAX, deadline);
    let mut wait = None;
    let outstanding = loop {
        read(cluster, round).await?;
        rounds += 1;
        let outstanding = clients.end_state().map_or(0, |state| state.outstanding());
        if outstanding < fewest {
            (fewest, limit) = (outstanding, deadline.min(Instant::now() + patience));
        }
        if outstanding == 0 || Instant::now() >= limit {
            break outstanding;
        }
        wait.get_or_insert_with(|| {
            let what = format!("the system to catch up, or {} s without progress", patience.as_secs());
            config.progress.waits.begin(what, deadline - begun)
        });
        let next = limit.min(Instant::now() + PAUSE_MIN.max(begun.elapsed() / 4));
        if wait_until(next, &mut config.interrupt.clone()).await {
            break outstanding;
        }
    };
    // Checkers take the event for proof that replicas have had their time.
    if *config.interrupt.borrow() {
        return Ok(());
    }
    let after_ms = begun.elapsed().as_millis() as u64;
    Ok(cluster.journal.note_run(RunEvent::Settled { after_ms, rounds, outstanding }).await?)
}

/// Runs one round of final reads.
pub(super) async fn read(cluster: &LiveCluster, round: &Round) -> Result<(), RunError> {
    let (config, plan, clients) = (&cluster.config, &cluster.clients.plan, &cluster.clients);
    let reads = clients
        .end_state()
        .map_or_else(|| config.workload.final_generator(plan), |mut state| state.next_round());
    round.run(clients, Source::new(reads, None, plan.seed)).await
}

/// Tries the workload's final write on one node after another, until it succeeds or the time is up. Returns the number
/// of attempts, or why the last one has failed.
pub(super) async fn write(cluster: &LiveCluster) -> Result<Result<u64, String>, RunError> {
    let (config, plan, clients) = (&cluster.config, &cluster.clients.plan, &cluster.clients);
    let (begun, mut backoff) = (Instant::now(), Backoff::default());
    let limit = if have_most_exited(cluster) {
        LAST_ROUND.min(cluster.plan.ready_timeout())
    } else {
        cluster.plan.ready_timeout()
    };
    let _wait = config.progress.waits.begin("the healed system to accept a write", limit);
    for (attempt, place) in (0..).zip((0..clients.serving.len()).cycle()) {
        let Some(op) = config.workload.final_write(plan, attempt).filter(|_| cluster.is_opened()) else {
            break;
        };
        let place = clients.stand_in(place);
        let mut client = clients.connect(place)?;
        let error = match answer(&mut *client, &op, clients.op_timeout).await {
            Some(Outcome::Ok(_)) => None,
            Some(Outcome::Fail(why) | Outcome::Info(why)) => Some(shortened(why)),
            None => Some(no_answer(clients.op_timeout)),
        };
        let after_ms = begun.elapsed().as_millis() as u64;
        if error.is_none() || begun.elapsed() >= limit || *config.interrupt.borrow() {
            let operation = clients.name(&op, place);
            let written = error.as_ref().map_or(Ok(attempt + 1), |why| Err(format!("{operation}: {why}")));
            cluster.journal.note_run(RunEvent::FinalWrite { operation, after_ms, error }).await?;
            return Ok(written);
        }
        backoff.wait().await;
    }
    Ok(Ok(0))
}
