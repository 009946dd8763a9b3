//! The phases between the start and the stop of the cluster.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{CheckTime, HarnessEvent, Phase};
use tokio::sync::watch;
use tokio::time::Instant;

use super::lifecycle::settle;
use super::{Audit, RunError, end_state};
use crate::drive::{Driver, lanes, wait_until};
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
        driver.heal_all().await?;
    }
    if *audit.interrupt.borrow() {
        return phases.interrupted().await;
    }
    phases.enter(Phase::Settle).await?;
    if let Some(driver) = driver {
        settle(&driver.cluster.0, audit, &phases.journal).await?;
    }
    end_state::observe(audit, clients, driver.is_some(), phases).await?;
    if *audit.interrupt.borrow() {
        return phases.interrupted().await;
    }
    run_checks(audit, CheckTime::Healed, &audit.interrupt).await;
    end_state::write(audit, clients).await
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
            for steps in lanes(plan.faults.iter().filter(|step| step.fault == fault.name())) {
                faults.spawn(driver.clone().drive(Arc::clone(fault), steps, start, stop.clone()));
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
