//! Carries out the orders of a scheduler: each fault waits for its trigger, finds its target, and takes its locks.

mod injections;
mod locks;

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{
    Aim, Decision, Fault, FaultStep, HarnessEvent, Lock, Observation, Order, Scheduler, Trigger, names,
};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::injections::{Injections, Permit};
use self::locks::LockTable;
use crate::cluster::Handle;
use crate::{CallError, Journal, Progress, RecorderError, RunConfig, RunError, trigger};

/// A fault that starts within this delay is injected even if the load has just ended.
const PUNCTUAL: Duration = Duration::from_millis(200);
/// The interval between searches for the target of a fault.
const AIM_INTERVAL: Duration = Duration::from_millis(50);

/// The state shared by the tasks of all faults.
#[derive(Clone)]
pub(crate) struct Driver {
    pub(crate) cluster: Handle,
    journal: Journal,
    pub(crate) injections: Arc<Injections>,
    progress: Arc<Progress>,
    locks: Arc<LockTable>,
    class: fn(&str) -> Option<&'static str>,
}

impl Driver {
    pub(crate) fn new(config: &RunConfig, journal: Journal, cluster: Handle) -> Self {
        let injections = Injections::new(journal.clone(), cluster.clone(), Arc::clone(&config.progress));
        Driver {
            cluster,
            journal,
            injections: Arc::new(injections),
            progress: Arc::clone(&config.progress),
            locks: Arc::default(),
            class: config.class,
        }
    }

    /// Injects and heals the faults that the scheduler orders, until `stop` is set and the last of them is healed.
    pub(crate) async fn follow(
        &self,
        scheduler: &mut dyn Scheduler,
        kinds: &[Arc<dyn Fault>],
        start: Instant,
        mut stop: watch::Receiver<bool>,
    ) -> Result<(), RunError> {
        let mut events = self.journal.subscribe(scheduler.observes_operations());
        let (mut orders, mut ended_ms) = (JoinSet::new(), None);
        let load_ms = || start.elapsed().as_millis() as u64;
        loop {
            let wake_ms = match scheduler.next(ended_ms.unwrap_or_else(load_ms)) {
                Decision::Inject(order) => {
                    let kind = kinds.iter().find(|kind| kind.name() == order.step.fault);
                    let kind = kind.ok_or_else(|| CallError::NotPrepared(order.step.fault.clone()))?;
                    let (tag, injection) =
                        (order.tag, self.clone().carry_out(Arc::clone(kind), order, start, stop.clone()));
                    orders.spawn(async move {
                        injection.await.map(|injected| Observation::Finished { tag, injected })
                    });
                    continue;
                }
                Decision::WaitUntil(ms) if ended_ms.is_none() => Some(ms),
                _ => None,
            };
            if ended_ms.is_some() && orders.is_empty() {
                return Ok(());
            }
            let wake = start + Duration::from_millis(wake_ms.unwrap_or(0));
            tokio::select! {
                biased;
                Some(finished) = orders.join_next() => scheduler.observe(finished.map_err(|e| RunError::Harness(e.to_string()))??),
                () = tokio::time::sleep_until(wake), if wake_ms.is_some() => {}
                _ = stop.wait_for(|stopped| *stopped), if ended_ms.is_none() => {
                    ended_ms = Some(load_ms());
                    scheduler.observe(Observation::LoadEnded);
                }
                event = events.recv() => event.iter().for_each(|event| scheduler.observe(Observation::Event(event))),
            }
        }
    }

    /// Injects and heals one fault, and returns whether it was injected.
    async fn carry_out(
        self,
        fault: Arc<dyn Fault>,
        Order { step, is_last_chance, .. }: Order,
        start: Instant,
        mut stop: watch::Receiver<bool>,
    ) -> Result<bool, RecorderError> {
        let (due, planned) = (start + Duration::from_millis(step.at_ms), Duration::from_millis(step.for_ms));
        let aim_timeout = if is_last_chance { Duration::MAX } else { planned / 2 };
        let turn = match &step.trigger {
            None => self.in_turn(&*fault, &step, due, aim_timeout, &mut stop).await,
            Some(trigger) => {
                let permit = self.on_trigger(&*fault, &step, trigger, aim_timeout, &mut stop).await;
                permit.map(|permit| (permit, Duration::ZERO))
            }
        };
        let (permit, delay) = match turn {
            Ok(turn) => turn,
            Err(why) => return self.injections.skip(&step, why).await.map(|()| false),
        };
        // A fault that others have delayed is shortened, so that the schedule catches up.
        let end = Instant::now() + planned.saturating_sub(delay);
        let Some(attempt) = self.injections.inject(&fault, &step, permit).await? else { return Ok(false) };
        if fault.lasts() {
            let least = attempt.in_force_since.map_or(end, |since| since + planned / 2);
            wait_until(end.max(least), &mut stop).await;
        }
        self.injections.heal(attempt.id).await.map(|_| true)
    }

    /// Finds the step's target and takes its locks, without waiting for other faults.
    pub(crate) async fn permit_now(
        &self,
        fault: &dyn Fault,
        step: &FaultStep,
        aim_timeout: Duration,
        mut stop: watch::Receiver<bool>,
    ) -> Result<Permit, CallError> {
        let aim = self
            .aim(fault, step, &self.cluster, aim_timeout, &mut stop)
            .await
            .map_err(CallError::NoTarget)?;
        let ticket = self.locks.ticket();
        match ticket.try_lock(&aim.locks) {
            true => Ok(Permit { aim, ticket, cluster: self.cluster.clone() }),
            false => Err(CallError::Conflict { active: self.progress.fault_words() }),
        }
    }

    /// Waits until the step has a target whose locks are free. Also returns by how much other faults have delayed it.
    async fn in_turn(
        &self,
        fault: &dyn Fault,
        step: &FaultStep,
        due: Instant,
        aim_timeout: Duration,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<(Permit, Duration), String> {
        let (ticket, mut delay) = (self.locks.ticket(), due.elapsed());
        while delay <= PUNCTUAL || !*stop.borrow() {
            // After waiting, another node may be the primary.
            let aim = self.aim(fault, step, &self.cluster, aim_timeout, stop).await?;
            if ticket.try_lock(&aim.locks) {
                return Ok((Permit { aim, ticket, cluster: self.cluster.clone() }, delay));
            }
            let waiting = Instant::now();
            tokio::select! {
                biased;
                () = ticket.wait_for(&aim.locks) => delay += waiting.elapsed(),
                Ok(_) = stop.wait_for(|stopped| *stopped) => break,
            }
        }
        Err("the load ended while a conflicting fault was still active".to_owned())
    }

    /// Waits for the trigger. If a conflicting fault is active when it occurs, waits for the next occurrence.
    async fn on_trigger(
        &self,
        fault: &dyn Fault,
        step: &FaultStep,
        trigger: &Trigger,
        aim_timeout: Duration,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Permit, String> {
        let (mut next, mut missed) = (trigger.clone(), false);
        loop {
            let node = trigger::wait(&next, &self.cluster, stop).await.map_err(|why| match missed {
                false => why,
                true => format!("each time {trigger}, a conflicting fault was active"),
            })?;
            let cluster = self.cluster.after(trigger, node);
            let aim = self.aim(fault, step, &cluster, aim_timeout, stop).await?;
            let ticket = self.locks.ticket();
            if ticket.try_lock(&aim.locks) {
                let (fault, event) = (step.fault.clone(), trigger.to_string());
                let event = HarnessEvent::Triggered { fault, event, node: names::node(node) };
                self.journal.note(&event).await.map_err(|e| e.to_string())?;
                return Ok(Permit { aim, ticket, cluster });
            }
            missed = true;
            if let Trigger::Acknowledged { count, .. } = &mut next {
                // The count was reached, so the next acknowledgement suffices.
                *count = 1;
            }
            drop(ticket);
            wait_until(Instant::now() + AIM_INTERVAL, stop).await;
        }
    }

    /// Searches for the step's target until there is one, the timeout expires, or the load ends.
    async fn aim(
        &self,
        fault: &dyn Fault,
        step: &FaultStep,
        cluster: &Handle,
        timeout: Duration,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Aim, String> {
        let begun = Instant::now();
        let mut why = "the load ended before its target was found; run longer".to_owned();
        loop {
            let aimed = tokio::select! {
                biased;
                aimed = fault.aim(cluster, &step.args) => aimed,
                Ok(_) = stop.wait_for(|stopped| *stopped) => return Err(why),
            };
            match aimed {
                Ok(Some(aim)) => return Ok(aim),
                Ok(None) => {
                    let group = (self.class)(fault.name()).unwrap_or(fault.name());
                    return Ok(Aim::new(step.args.clone(), vec![Lock::cluster(group)]));
                }
                Err(error) => why = error,
            }
            if begun.elapsed() >= timeout || wait_until(Instant::now() + AIM_INTERVAL, stop).await {
                return Err(why);
            }
        }
    }
}

/// Waits until `deadline`, or until `stop` is set; returns whether it was stopped. A deadline that has passed takes
/// precedence.
pub(crate) async fn wait_until(deadline: Instant, stop: &mut watch::Receiver<bool>) -> bool {
    tokio::select! {
        biased;
        () = tokio::time::sleep_until(deadline) => false,
        Ok(_) = stop.wait_for(|stopped| *stopped) => true,
    }
}
