//! Runs the schedule of faults: each step waits for its time or trigger, finds its target, and takes its locks.

mod injections;
mod locks;

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Aim, Fault, FaultStep, HarnessEvent, Lock, Trigger, names};
use tokio::sync::watch;
use tokio::time::Instant;

use self::injections::{Injections, Permit};
use self::locks::LockTable;
use crate::cluster::Handle;
use crate::{Audit, Journal, RecorderError, trigger};

/// A fault that starts within this delay is injected even if the load has just ended.
const PUNCTUAL: Duration = Duration::from_millis(200);
/// The interval between searches for the target of a fault.
const AIM_INTERVAL: Duration = Duration::from_millis(50);

/// The state shared by the tasks of all faults.
#[derive(Clone)]
pub(crate) struct Driver {
    pub(crate) cluster: Handle,
    journal: Journal,
    injections: Arc<Injections>,
    locks: Arc<LockTable>,
    class: fn(&str) -> Option<&'static str>,
}

/// Divides the steps into lanes, each for one task: steps of one kind, with the same trigger or none, that are planned
/// one after another.
pub(crate) fn lanes<'a>(steps: impl Iterator<Item = &'a FaultStep>) -> Vec<Vec<FaultStep>> {
    let mut lanes: Vec<Vec<FaultStep>> = Vec::new();
    for step in steps {
        let precedes = |last: &FaultStep| {
            last.trigger == step.trigger && last.at_ms.saturating_add(last.for_ms) <= step.at_ms
        };
        match lanes.iter_mut().find(|lane| lane.last().is_some_and(precedes)) {
            Some(lane) => lane.push(step.clone()),
            None => lanes.push(vec![step.clone()]),
        }
    }
    lanes
}

impl Driver {
    pub(crate) fn new(audit: &Audit, journal: Journal, cluster: Handle) -> Self {
        let injections = Injections::new(journal.clone(), cluster.clone(), Arc::clone(&audit.progress));
        Driver {
            cluster,
            journal,
            injections: Arc::new(injections),
            locks: Arc::default(),
            class: audit.class,
        }
    }

    /// Injects and heals the steps of one lane.
    pub(crate) async fn drive(
        self,
        fault: Arc<dyn Fault>,
        steps: Vec<FaultStep>,
        start: Instant,
        mut stop: watch::Receiver<bool>,
    ) -> Result<(), RecorderError> {
        let mut any_injected = false;
        for (position, step) in steps.iter().enumerate() {
            let due = start + Duration::from_millis(step.at_ms);
            if wait_until(due, &mut stop).await {
                break;
            }
            let planned = Duration::from_millis(step.for_ms);
            // The last chance of a lane waits for its target until the load ends.
            let aim_timeout =
                if any_injected || position + 1 < steps.len() { planned / 2 } else { Duration::MAX };
            let turn = match &step.trigger {
                None => self.in_turn(&*fault, step, due, aim_timeout, &mut stop).await,
                Some(trigger) => {
                    let permit = self.on_trigger(&*fault, step, trigger, aim_timeout, &mut stop).await;
                    permit.map(|permit| (permit, Duration::ZERO))
                }
            };
            let (permit, delay) = match turn {
                Ok(turn) => turn,
                Err(why) => {
                    self.injections.skip(step, why).await?;
                    continue;
                }
            };
            // A fault that others have delayed is shortened, so that the schedule catches up.
            let end = Instant::now() + planned.saturating_sub(delay);
            let Some(id) = self.injections.inject(&fault, step, permit).await? else { continue };
            any_injected = true;
            if fault.lasts() {
                let least = self.injections.in_force_since(id).map_or(end, |since| since + planned / 2);
                wait_until(end.max(least), &mut stop).await;
            }
            self.injections.heal(id).await?;
        }
        Ok(())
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

    /// Verifies after the load that nothing is left of any fault, and heals what is.
    pub(crate) async fn heal_all(&self) -> Result<(), RecorderError> {
        self.injections.heal_again().await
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
