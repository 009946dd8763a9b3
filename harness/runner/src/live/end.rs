//! The end of a run, as one list of steps. The runner's README describes them.

pub(super) mod catch_up;
mod consumers;
mod copies;
mod nodes;
pub(crate) mod writes;

use std::time::Duration;

use ordeal_core::{Ask, BoxFuture, CheckTime, HarnessEvent, Next, Phase, RunEvent, TimeLimit, names};
use tokio::time::Instant;

use self::catch_up::{CaughtUp, STALL_TIMEOUT, outstanding, read, read_until_settled};
use self::nodes::Absent;
use crate::advance::{Awaited, Deadline};
use crate::final_reads::Round;
use crate::pause::wait_until;
use crate::{LiveCluster, RunError};

/// The time for retries in the last round, if earlier ones have used all of it.
const LAST_ROUND: Duration = Duration::from_secs(5);

/// Why the remaining steps are skipped.
enum Halt {
    Interrupted,
    Failed(RunError),
}

impl From<RunError> for Halt {
    fn from(error: RunError) -> Self {
        Halt::Failed(error)
    }
}

impl LiveCluster {
    /// Ends the load, heals all faults, waits for the nodes, and records the end state. Later calls are refused.
    ///
    /// # Errors
    /// If the load or the final reads could not be carried out.
    pub fn finish(&self) -> BoxFuture<'_, Result<(), RunError>> {
        Box::pin(async move {
            let mut has_noted_violation = false;
            match execute_steps(self, &mut has_noted_violation).await {
                Ok(()) => Ok(()),
                Err(Halt::Failed(error)) => Err(error),
                Err(Halt::Interrupted) => {
                    note_violation(self, &mut has_noted_violation).await?;
                    Ok(self.journal.note(&HarnessEvent::Interrupted).await?)
                }
            }
        })
    }
}

/// The steps in their order. An interrupt ends every wait in them, and halts the list at the next `checkpoint`.
async fn execute_steps(cluster: &LiveCluster, has_noted_violation: &mut bool) -> Result<(), Halt> {
    let staying = cluster.disconnect().await?;
    note_violation(cluster, has_noted_violation).await?;
    cluster.enter(Phase::Heal).await?;
    cluster.heal_everything().await?;
    checkpoint(cluster)?;

    cluster.enter(Phase::Settle).await?;
    let healing = cluster.deadline();
    let mut absent = Absent::default();
    absent.ask_damaged(cluster, &cluster.members()).await?;
    absent.await_readiness(cluster, &healing).await?;
    cluster.send_last_retries().await?;
    let sessions = cluster.send_last_ops(staying).await?;
    let reads = async {
        let own_reads =
            cluster.config.workload.undisturbed_load(&cluster.clients.adapted_plan(), Phase::FinalReads);
        let own_reads = own_reads.filter(|_| cluster.is_opened());
        let deferred = settle(cluster, own_reads.is_some() || has_final_reads(cluster)).await;
        if let Some(generator) = own_reads {
            cluster.enter(Phase::FinalReads).await?;
            cluster.run_undisturbed(generator).await?;
        } else if has_final_reads(cluster) {
            copies::compare(cluster, &absent.all()).await?;
            if let Some(round) = catch_up(cluster, &absent, &healing, deferred).await? {
                final_reads(cluster, round).await?;
            }
        }
        Ok::<_, RunError>(())
    };
    tokio::join!(reads, cluster.run_eventual_checks()).0?;
    drop(sessions);
    nodes::note_idle(cluster, healing).await?;
    checkpoint(cluster)?;

    nodes::await_one_primary(cluster).await?;
    checkpoint(cluster)?;

    cluster.run_checks(CheckTime::Healed, &cluster.config.interrupt).await;
    let Ok(attempts) = writes::final_write(cluster, &write_deadline(cluster)).await? else {
        return checkpoint(cluster);
    };
    writes::repeat_unanswered(cluster).await?;
    let rereads = ordeal_os::mutex::lock(&cluster.rereads).take();
    crate::pause::until_stopped(rereads, cluster.config.interrupt.clone()).await;
    Ok(consumers::ask_silent(cluster, attempts).await?)
}

fn checkpoint(cluster: &LiveCluster) -> Result<(), Halt> {
    if cluster.is_interrupted() { Err(Halt::Interrupted) } else { Ok(()) }
}

/// Records the anomaly for which the run ends early, if there is one, and only once.
async fn note_violation(cluster: &LiveCluster, is_noted: &mut bool) -> Result<(), RunError> {
    let violation = cluster.config.progress.violation().borrow().clone();
    if !*is_noted && let Some(anomaly) = violation {
        *is_noted = true;
        cluster.journal.note(&HarnessEvent::StoppedAtViolation { anomaly }).await?;
    }
    Ok(())
}

/// Waits even if the replicas agree at once, because a loss can come late. Returns the time that is deferred to the
/// catch-up, and so is only spent if reads lack something.
async fn settle(cluster: &LiveCluster, has_reads: bool) -> Duration {
    let LiveCluster { config, clients, driver, .. } = cluster;
    let has_checks = clients.plan.checks.iter().any(|check| check.when == CheckTime::Healed);
    // It has no replicas to wait for.
    let is_alone = config.plan.all_nodes() == 1 && clients.properties.only_stores && !has_checks;
    let (at_once_ms, deferred_ms) =
        if is_alone { (0, config.target.settle_ms()) } else { (config.target.settle_ms(), 0) };
    if driver.is_some() && (has_checks || has_reads) {
        let time = Duration::from_millis(config.workload.settle_ms(&clients.plan).max(at_once_ms));
        let _wait = config.progress.waits.begin("the system to settle", time);
        wait_until(Instant::now() + time, &mut config.interrupt.clone()).await;
    }
    Duration::from_millis(deferred_ms)
}

/// Returns the round if final reads may follow. Without them, no checker concludes anything from what is missing.
async fn catch_up(
    cluster: &LiveCluster,
    absent: &Absent,
    healing: &Deadline,
    deferred: Duration,
) -> Result<Option<Round>, RunError> {
    let mut round = cluster.round(healing.renewed(cluster.healing_limit()));
    round.unready = absent.all();
    if nodes::have_most_exited(cluster) {
        round.unready = Vec::from_iter(0..cluster.config.plan.all_nodes());
    }
    let own_timeout = workload_timeout(cluster);
    let stall_timeout = match cluster.driver {
        Some(_) => own_timeout.unwrap_or(STALL_TIMEOUT) + deferred,
        None => Duration::ZERO,
    };
    let timeout = own_timeout.unwrap_or(cluster.config.plan.ready_timeout()) + deferred;
    let settling = read_until_settled(cluster, stall_timeout, TimeLimit::chosen(timeout), &round).await?;
    // Reads that were cut short, or that the server lacks, show nothing.
    if cluster.is_interrupted() || round.is_unimplemented(&cluster.clients) {
        return Ok(None);
    }
    // A node that says that a lock is held does serve.
    let refused = round.refused.get().filter(|_| !cluster.clients.properties.may_refuse);
    if let Some(refused) = refused {
        cluster.note_progress(round.deadline.progressing(refused.awaited())).await?;
    }
    let starting = absent.starting(cluster, refused.and_then(|refused| refused.node));
    let may_come = match settling.caught_up {
        CaughtUp::Wholly => false,
        CaughtUp::Partly => !starting.is_empty(),
        CaughtUp::NotYet => true,
    };
    if may_come {
        let starting = starting.into_iter().map(names::node).collect();
        cluster.journal.note_run(RunEvent::Unsettled { after_ms: settling.after_ms, starting }).await?;
        return Ok(None);
    }
    settling.record(cluster).await?;
    Ok(Some(round))
}

async fn final_reads(cluster: &LiveCluster, round: Round) -> Result<(), RunError> {
    cluster.enter(Phase::FinalReads).await?;
    let left = round.deadline.end(Awaited::Programs(&[])) - Instant::now();
    let last = || Round { deadline: Deadline::fixed(left.max(LAST_ROUND)), ..round.clone() };
    let had_caught_up = outstanding(cluster) == 0;
    read(cluster, &last()).await?;
    // A write that timed out long ago may have taken effect between two of the reads.
    if had_caught_up && outstanding(cluster) > 0 {
        read(cluster, &last()).await?;
    }
    Ok(())
}

fn write_deadline(cluster: &LiveCluster) -> Deadline {
    if nodes::have_most_exited(cluster) {
        Deadline::fixed(LAST_ROUND.min(cluster.config.plan.ready_timeout()))
    } else {
        cluster.deadline()
    }
}

/// The time for the catch-up, if the workload sets it.
fn workload_timeout(cluster: &LiveCluster) -> Option<Duration> {
    cluster.clients.end_state()?.patience()
}

fn has_final_reads(cluster: &LiveCluster) -> bool {
    let asker = Ask::default();
    cluster.is_opened()
        && (workload_timeout(cluster).is_some()
            || cluster.config.workload.final_generator(&cluster.clients.plan).next(asker) != Next::Exhausted)
}
