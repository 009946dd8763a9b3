//! The phases between the start and the stop of the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Ask, CheckTime, FaultStep, HarnessEvent, Next, Phase, Trigger};
use tokio::sync::watch;
use tokio::time::Instant;

use super::lifecycle::{class, settle};
use super::{Audit, RunError};
use crate::drive::{Driver, wait_until};
use crate::load::{Clients, LoadError, Source};
use crate::{Journal, Progress, checks};

/// Records phases in the history and in the progress.
pub(super) struct Phases {
    pub(super) journal: Journal,
    pub(super) progress: Arc<Progress>,
    /// The planned duration of the load.
    pub(super) load: Duration,
}

impl Phases {
    pub(super) async fn enter(&self, phase: Phase) -> Result<(), RunError> {
        tracing::info!(phase = phase.as_str(), "phase");
        let lasts = (phase == Phase::Load).then_some(self.load);
        self.progress.enter(phase, lasts);
        Ok(self.journal.note(&HarnessEvent::Phase(phase)).await?)
    }

    async fn interrupted(&self) -> Result<(), RunError> {
        Ok(self.journal.note(&HarnessEvent::Interrupted).await?)
    }
}

/// From the warm-up to the final reads.
pub(super) async fn work(
    audit: &Audit,
    clients: &Arc<Clients>,
    driver: Option<&Driver>,
    phases: &Phases,
) -> Result<(), RunError> {
    let plan = &audit.plan;
    let source = Arc::new(Source::new(audit.workload.generator(plan), plan.rate, plan.seed));
    if !*audit.interrupt.borrow() {
        let opening = audit.workload.opening(plan);
        if plan.warmup_ms > 0 || driver.is_some() || !opening.is_empty() {
            phases.enter(Phase::WarmUp).await?;
        }
        let deadline = Instant::now() + Duration::from_millis(plan.ready_timeout_ms);
        clients.open(opening, &audit.interrupt, deadline).await?;
        if let Some(driver) = driver {
            let cluster = &driver.cluster.0;
            let met = clients.meet(&source, &audit.interrupt, deadline, || cluster.all_exited()).await;
            audit.progress.wait(None);
            if let Err(LoadError::NoContact(why)) = &met {
                let state = match cluster.exited().first() {
                    Some(id) => cluster.last_words(id),
                    None => cluster.listens(0).unwrap_or_default(),
                };
                return Err(RunError::NoContact(format!("{why}; {state}")));
            }
            met?;
        }
        load(audit, clients, &source, driver, phases).await?;
    }
    let violation = audit.progress.violation().borrow().clone();
    if let Some(anomaly) = violation {
        phases.journal.note(&HarnessEvent::StoppedAtViolation { anomaly }).await?;
    }
    phases.enter(Phase::Heal).await?;
    if let Some(driver) = driver {
        for fault in &audit.faults {
            driver.heal(&**fault).await?;
        }
    }
    if *audit.interrupt.borrow() {
        return phases.interrupted().await;
    }
    phases.enter(Phase::Settle).await?;
    if let Some(driver) = driver {
        settle(&driver.cluster.0, audit, &phases.journal).await?;
    }
    let asker = Ask { process: 0, thread: 0, node: 0 };
    let has_final_reads = audit.workload.final_generator(plan).next(asker) != Next::Exhausted;
    let has_checks = plan.checks.iter().any(|check| check.when == CheckTime::Healed);
    if driver.is_some() && (has_final_reads || has_checks) {
        wait_for_replicas(audit).await;
    }
    if has_final_reads {
        read_end_state(audit, clients, phases).await?;
    }
    if *audit.interrupt.borrow() {
        return phases.interrupted().await;
    }
    run_checks(audit, CheckTime::Healed, &audit.interrupt).await;
    Ok(())
}

/// Waits for as long as replicas may take to agree once all faults are healed.
async fn wait_for_replicas(audit: &Audit) {
    let wait_ms = audit.workload.settle_ms(&audit.plan).max(audit.target.settle_ms());
    wait_until(Instant::now() + Duration::from_millis(wait_ms), &mut audit.interrupt.clone()).await;
}

/// Runs the final reads twice.
async fn read_end_state(audit: &Audit, clients: &Arc<Clients>, phases: &Phases) -> Result<(), RunError> {
    let plan = &audit.plan;
    // A write that timed out may remain half-finished on some nodes until a read completes it. The first round of reads
    // does that, and the second one records the end state. Operations that have not succeeded by the deadline are tried
    // once more in the second round.
    let deadline = Instant::now() + Duration::from_millis(plan.ready_timeout_ms);
    final_reads(audit, clients, deadline).await?;
    phases.enter(Phase::FinalReads).await?;
    final_reads(audit, clients, deadline).await
}

/// Runs the user's checks for this stage, concurrently.
async fn run_checks(audit: &Audit, when: CheckTime, stop: &watch::Receiver<bool>) {
    let load = audit.plan.load_command();
    let due = audit.plan.checks.iter().filter(|check| check.when == when && Some(*check) != load);
    let mut running = tokio::task::JoinSet::new();
    for check in due {
        let (check, plan) = (check.clone(), audit.plan.clone());
        let (dir, stop) = (audit.dir.clone(), stop.clone());
        running.spawn(async move { checks::run_and_save(&check, &plan, &dir, stop).await });
    }
    while running.join_next().await.is_some() {}
}

/// The load, first without faults, then with them. Clients continue across the boundary and keep what they hold, such
/// as locks.
async fn load(
    audit: &Audit,
    clients: &Arc<Clients>,
    source: &Arc<Source>,
    driver: Option<&Driver>,
    phases: &Phases,
) -> Result<(), RunError> {
    let plan = &audit.plan;
    if plan.warmup_ms == 0 {
        // Before the first client starts, because clients may keep this thread busy.
        phases.enter(Phase::Load).await?;
    }
    let start = Instant::now() + Duration::from_millis(plan.warmup_ms);
    let end = start + Duration::from_millis(plan.duration_ms);
    let (over, is_over) = watch::channel(false);
    let stop = stop_at(end, [audit.interrupt.clone(), is_over], audit.progress.violation());
    let break_things = async {
        if plan.warmup_ms > 0 {
            if wait_until(start, &mut stop.clone()).await || plan.duration_ms == 0 {
                return Ok(());
            }
            phases.enter(Phase::Load).await?;
        }
        let mut faults = tokio::task::JoinSet::new();
        for (driver, fault) in driver.iter().flat_map(|driver| audit.faults.iter().map(|f| (*driver, f))) {
            let mut by_trigger: BTreeMap<Option<&Trigger>, Vec<FaultStep>> = BTreeMap::new();
            for step in plan.faults.iter().filter(|step| step.fault == fault.name()) {
                by_trigger.entry(step.trigger.as_ref()).or_default().push(step.clone());
            }
            for steps in by_trigger.into_values() {
                let class = class(audit, &**fault);
                faults.spawn(driver.clone().drive(Arc::clone(fault), class, steps, start, stop.clone()));
            }
        }
        let own_load = async {
            if let Some(command) = plan.load_command() {
                checks::run_and_save(command, plan, &audit.dir, stop.clone()).await;
                // The command may end early.
                over.send_replace(true);
            }
        };
        tokio::join!(own_load, run_checks(audit, CheckTime::Load, &stop));
        while let Some(driven) = faults.join_next().await {
            driven.map_err(|e| RunError::Harness(e.to_string()))??;
        }
        Ok(())
    };
    let loaded = async { Ok(clients.load(source, plan.concurrency, &stop).await?) };
    tokio::try_join!(loaded, break_things).map(|_| ())
}

/// Runs one round of final reads.
async fn final_reads(audit: &Audit, clients: &Arc<Clients>, deadline: Instant) -> Result<(), RunError> {
    let plan = &audit.plan;
    let source = Arc::new(Source::new(audit.workload.final_generator(plan), None, plan.seed));
    Ok(clients.final_reads(&source, &audit.interrupt, deadline).await?)
}

/// A flag that becomes true at `deadline`, or earlier after an interrupt, the end of the load command, or a violation.
fn stop_at(
    deadline: Instant,
    [mut interrupt, mut over]: [watch::Receiver<bool>; 2],
    mut violation: watch::Receiver<Option<String>>,
) -> watch::Receiver<bool> {
    let (stop, stopped) = watch::channel(false);
    tokio::spawn(async move {
        tokio::select! {
            () = tokio::time::sleep_until(deadline) => {}
            Ok(_) = interrupt.wait_for(|interrupted| *interrupted) => {}
            Ok(_) = over.wait_for(|over| *over) => {}
            Ok(_) = violation.wait_for(Option::is_some) => {}
        }
        stop.send_replace(true);
    });
    stopped
}
