//! One run: drives a live cluster from the first process to the last, phase by phase.
//!
//! start → warm-up → load with faults → heal → settle → final reads and write → stop

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{BoxFuture, CheckTime, HarnessEvent, Phase, Probes, Scheduler};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::load::Clients;
use crate::pause::{until_stopped, wait_until};
use crate::{LiveCluster, RunError, Summary};

/// Runs the plan of a cluster that was just created, with the faults that this scheduler chooses. Must be called inside
/// the sandbox if the target has processes.
///
/// # Errors
/// If the run could not be completed. The directory contains what was recorded until then.
pub fn run_on<'a>(
    cluster: &'a LiveCluster,
    scheduler: &'a mut dyn Scheduler,
) -> BoxFuture<'a, Result<Summary, RunError>> {
    // Boxed, so that it is compiled in this crate, not in every crate that awaits it.
    Box::pin(async move {
        let phases = async {
            if let Err(error) = cluster.start().await {
                if !cluster.is_interrupted() {
                    return Err(error);
                }
                return Ok(cluster.journal().note(&HarnessEvent::Interrupted).await?);
            }
            if !cluster.is_interrupted() {
                // A scenario tries one thing only, on a load that may rest.
                let probing = if cluster.config.plan.has_scenarios() { Probing::Off } else { Probing::On };
                warm_up_and_load(cluster, scheduler, probing).await?;
            }
            cluster.finish().await
        };
        let outcome = tokio::select! {
            outcome = phases => outcome,
            error = cluster.failed() => Err(error),
        };
        cluster.stop(outcome).await
    })
}

/// Runs only the load and the scheduler's faults, on a cluster that has started. The nodes keep running.
///
/// # Errors
/// As [`run_on`].
pub fn run_load<'a>(
    cluster: &'a LiveCluster,
    scheduler: &'a mut dyn Scheduler,
) -> BoxFuture<'a, Result<(), RunError>> {
    Box::pin(warm_up_and_load(cluster, scheduler, Probing::Off))
}

/// Whether the workload's probes run beside the load.
#[derive(PartialEq, Eq)]
enum Probing {
    On,
    Off,
}

/// Runs what no fault may disturb: the first round of the probes, and then the burst. Returns the later rounds, and what
/// is left of the warm-up.
async fn prepare(
    cluster: &LiveCluster,
    probes: Option<Box<dyn Probes>>,
) -> Result<(Option<BoxFuture<'static, ()>>, Duration), RunError> {
    let warmup = Duration::from_millis(cluster.config.plan.warmup_ms);
    if probes.is_none() && cluster.config.plan.settings.burst_clients.unwrap_or(0) == 0 {
        return Ok((None, warmup));
    }
    let mut interrupt = cluster.config.interrupt.clone();
    let first_round = probes.map(|probes| probes.begin(Arc::<Clients>::clone(&cluster.clients)));
    let first_round = async {
        let later = until_stopped(first_round, cluster.config.interrupt.clone()).await?;
        *ordeal_os::mutex::lock(&cluster.rereads) = Some(later.rereads);
        Some(later.rounds)
    };
    // Beside the load, they would wait for its locks, and often get no clear answer.
    let later_rounds = first_round.await;
    if warmup.is_zero() {
        return Ok((later_rounds, warmup));
    }
    // The load first creates its objects, and the system has the other half to recover.
    cluster.start_load().await?;
    wait_until(Instant::now() + warmup / 2, &mut interrupt).await;
    for _ in 0..cluster.config.plan.settings.tries.as_ref().map_or(1, |tries| tries.needed) {
        if cluster.is_interrupted() || cluster.config.progress.violation().borrow().is_some() {
            break;
        }
        cluster.burst().await?;
    }
    Ok((later_rounds, warmup / 2))
}

/// The load, first without faults, then with them. Clients continue across the boundary and keep what they hold, such
/// as locks.
async fn warm_up_and_load(
    cluster: &LiveCluster,
    scheduler: &mut dyn Scheduler,
    probing: Probing,
) -> Result<(), RunError> {
    let plan = &cluster.config.plan;
    let workload = &cluster.config.workload;
    let has_opening =
        cluster.clients.properties.judges_by_replay || !workload.opening(&cluster.clients.plan).is_empty();
    if plan.warmup_ms > 0 || cluster.driver.is_some() || has_opening {
        cluster.enter(Phase::WarmUp).await?;
    }
    if probing == Probing::On {
        cluster.run_calm_load().await?;
    }
    cluster.make_contact().await?;
    let adaptation = cluster.clients.adaptation();
    let plan = &adaptation.apply(plan);
    scheduler.adapt(plan, adaptation);
    if probing == Probing::On {
        cluster.steer_load().await?;
    }
    let probes = if probing == Probing::On { workload.probes(&cluster.clients.plan) } else { None };
    let (later_probes, rest) = prepare(cluster, probes).await?;
    if plan.warmup_ms == 0 {
        // Before the first client starts, because clients may keep this thread busy.
        cluster.begin_faults().await?;
    }
    let start = Instant::now() + rest;
    let (end_load, has_ended) = watch::channel(false);
    let stop = stop_flag(cluster, start + Duration::from_millis(plan.load_limit_ms()), has_ended);
    cluster.start_load().await?;
    let load = async {
        let (mut stop, mut ended) = (stop.clone(), cluster.load_ended.subscribe());
        // A generator may run out of operations.
        tokio::select! {
            _ = stop.wait_for(|stopped| *stopped) => {}
            _ = ended.wait_for(Option::is_some) => {}
        }
        cluster.stop_load().await
    };
    let faults = async {
        if plan.warmup_ms > 0 {
            if wait_until(start, &mut stop.clone()).await || plan.duration_ms == 0 {
                return Ok(());
            }
            cluster.begin_faults().await?;
        }
        let command = async {
            if cluster.run_load_command(&stop).await {
                end_load.send_replace(true);
            }
        };
        let scheduled = async {
            let Some(driver) = &cluster.driver else { return Ok(()) };
            let watch = async {
                if plan.has_scenarios() && plan.settings.bursts == Some(true) {
                    cluster.clients.bursts.enable();
                    // The primary is not watched either: its probe can cost more than an idle system.
                    driver.ask_for_primaries().await;
                } else if !driver.faults.is_empty() {
                    driver.watch_primary().await;
                }
                std::future::pending().await
            };
            tokio::select! {
                followed = driver.follow(scheduler, start, &end_load, stop.clone()) => followed,
                never = watch => never,
            }
        };
        tokio::join!(scheduled, command, cluster.run_checks(CheckTime::Load, &stop)).0
    };
    let probes = until_stopped(later_probes, stop.clone());
    let (loaded, injected, _) = tokio::join!(load, faults, probes);
    loaded.and(injected)
}

/// A flag that becomes true at `deadline`, or earlier after an interrupt, the end of the load command or the schedule,
/// a failure of the load, a violation, or the end of a campaign.
fn stop_flag(
    cluster: &LiveCluster,
    deadline: Instant,
    mut has_ended: watch::Receiver<bool>,
) -> watch::Receiver<bool> {
    let (mut interrupt, mut load_ended) = (cluster.config.interrupt.clone(), cluster.load_ended.subscribe());
    let progress = Arc::clone(&cluster.config.progress);
    let mut violation = progress.violation();
    let mut is_cut = progress.is_load_cut.subscribe();
    let (stop, stopped) = watch::channel(false);
    tokio::spawn(async move {
        tokio::select! {
            () = tokio::time::sleep_until(deadline) => {}
            Ok(_) = interrupt.wait_for(|interrupted| *interrupted) => {}
            Ok(_) = has_ended.wait_for(|ended| *ended) => {}
            Ok(_) = load_ended.wait_for(|is_ok| *is_ok == Some(false)) => {}
            Ok(_) = is_cut.wait_for(|is_cut| *is_cut) => {}
            Ok(_) = violation.wait_for(Option::is_some) => {}
        }
        progress.close_load();
        stop.send_replace(true);
    });
    stopped
}

#[cfg(test)]
mod tests {
    use ordeal_core::{FixedPlan, Plan};

    use super::*;
    use crate::RunConfig;

    #[tokio::test]
    async fn a_load_without_faults_ends_with_its_generator() {
        let folder = tempfile::tempdir().unwrap();
        let plan = Plan { concurrency: 2, duration_ms: 3_600_000, ..Plan::nothing("null", "null") };
        let cluster = LiveCluster::create(RunConfig::null(plan, folder.path())).await.unwrap();
        let mut scheduler = FixedPlan::new(&[]);
        tokio::time::timeout(Duration::from_secs(60), run_on(&cluster, &mut scheduler))
            .await
            .unwrap()
            .unwrap();
    }
}
