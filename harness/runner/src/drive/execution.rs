//! Takes one order from its turn to its healing.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{
    Condition, Expectation, FaultStep, InjectionId, Nemesis, Observation, Order, RANDOM_STAGE, Reach,
    TrialPart, Wait,
};
use tokio::sync::watch;
use tokio::time::Instant;

use super::held::Held;
use super::injections::Attempt;
use super::{AIM_INTERVAL, Driver, first_use, since};
use crate::RecorderError;
use crate::load::SpikeTarget;
use crate::pause::wait_until;

impl Driver {
    /// Injects and heals one fault, and returns what its scheduler learns.
    pub(super) async fn execute(
        self,
        fault: Arc<dyn Nemesis>,
        Order { tag, mut step, is_last_chance, until, stays, .. }: Order,
        start: Instant,
        mut stop: watch::Receiver<bool>,
        held: Option<Held>,
    ) -> Result<Vec<Observation<'static>>, RecorderError> {
        let is_long_outage = step.marks.after == Some(Condition::Ready) && step.is_long();
        let finished =
            |injected, proved| Observation::Finished { tag, injected, proved, now_ms: since(start) };
        let search = match self.choose_nodes(&mut step, &mut stop).await {
            Ok(search) => search,
            Err(why) => {
                return self
                    .injections
                    .skip(&step, why.to_owned())
                    .await
                    .map(|()| vec![finished(false, false)]);
            }
        };
        let is_trial = step.marks.until == Some(Condition::Service);
        let step = step.without_conditions();
        let mark = step.marks.scenario.clone().unwrap_or_default();
        // It may wait for an operation, or need one for its proof.
        let _load = (!mark.armed).then(|| self.clients.bursts.demand());
        // The writes before a fault go on while it begins, so that it meets operations in flight.
        let is_passive = matches!(mark.part, Some(TrialPart::Injection | TrialPart::Recording));
        let burst = (mark.writes_before.is_some() && !is_passive).then(|| self.clients.bursts.demand());
        let drain = if is_long_outage && held.is_none() { self.clients.drain(&mut stop).await } else { None };
        if let Some(moment) = &step.marks.first_use {
            first_use::wait(moment, &self.cluster, &mut stop).await;
        }
        let has_waited = drain.is_some() || step.marks.first_use.is_some() || step.marks.is_aimed_by_run();
        let due = if has_waited { Instant::now() } else { start + Duration::from_millis(step.at_ms) };
        let planned = Duration::from_millis(step.for_ms);
        let aim_timeout = if is_last_chance { Duration::MAX } else { planned / 2 };
        let turn = match &step.trigger {
            None => self.in_turn(&*fault, &step, due, aim_timeout, &mut stop).await,
            Some(trigger) => {
                let permit = self.on_trigger(&*fault, &step, trigger, aim_timeout, &mut stop).await;
                permit.map(|permit| (permit, Duration::ZERO))
            }
        };
        let is_withdrawn = *stop.borrow() && held.as_ref().is_some_and(|held| !*held.load_ended.borrow());
        let (permit, delay) = match turn.map_err(|why| if is_withdrawn { why_withdrawn(&step) } else { why })
        {
            Ok(turn) => turn,
            Err(why) => return self.injections.skip(&step, why).await.map(|()| vec![finished(false, false)]),
        };
        if is_trial {
            self.wait_for_lease(&permit.aim.targets, &mut stop).await;
        }
        // A fault that others have delayed is shortened, so that the schedule catches up.
        let mut end = Instant::now() + planned.saturating_sub(delay);
        let mut hit = permit.aim.targets.clone();
        let failover = until.is_some().then(|| self.begin_failover(&hit));
        let injection = async {
            match &held {
                Some(held) => {
                    held.execute(&self.injections, &self.journal, &fault, &step, permit, stop.clone()).await
                }
                None => self.injections.inject(&fault, &step, permit, None).await,
            }
        };
        let attempt = match burst {
            Some(burst) => burst.last_into(injection).await,
            None => injection.await,
        };
        drop(drain);
        let attempt = match (attempt?, &search) {
            (Some(first), Some(search)) => {
                self.find_leader(search, first, &fault, &step, &mut hit, &mut stop).await?
            }
            (Some(first), None) if step.marks.outlasts_failover == Some(true) => {
                self.follow_failover(first, &fault, &step, &mut hit, &mut stop).await?
            }
            (attempt, _) => attempt,
        };
        let Some(mut attempt) = attempt else {
            return Ok(vec![finished(false, false)]);
        };
        if let Some(spoiler) = attempt.spoilt_by
            && held.is_none()
            && self.injections.lacks_proof(&step.fault)
        {
            self.injections.heal(attempt.id).await?;
            match self.inject_after(spoiler, &fault, &step, &mut stop).await? {
                Some(again) => attempt = again,
                None => return Ok(vec![finished(true, false)]),
            }
            end = Instant::now() + planned;
        }
        let deposed =
            hit.first().copied().filter(|_| step.marks.deposes == Some(true) && attempt.report.proved);
        if let Some(node) = deposed {
            self.crowd(SpikeTarget::Deposed(node), &stop);
        }
        let mut observations = Vec::new();
        if fault.profile().lasts && (attempt.report.proved || held.is_none()) {
            self.hold(&step, &attempt, end, &mut stop).await;
            if stays {
                let _ = stop.wait_for(|stopped| *stopped).await;
            }
            if let Some(wait) = until
                && attempt.report.proved
            {
                let awaited = self.wait_for_successor(wait, &step, search.is_some(), since(start));
                let met = self.wait_for_reaction(awaited, hit, &attempt, start, &stop).await?;
                observations.push(Observation::Waited { condition: wait.condition, met });
            }
        }
        drop(failover);
        if let Some(node) = deposed {
            self.leave_cut_off(node, attempt.id, stop);
            observations.push(finished(true, true));
            return Ok(observations);
        }
        let (healed, _) = self.injections.heal(attempt.id).await?;
        observations.push(finished(true, attempt.report.proved && Reach::of(&healed.seen).missed.is_none()));
        Ok(observations)
    }

    /// Keeps a fault in force: a stage's for its whole time, and a random one until `end`.
    async fn hold(
        &self,
        step: &FaultStep,
        attempt: &Attempt,
        end: Instant,
        stop: &mut watch::Receiver<bool>,
    ) {
        let planned = Duration::from_millis(step.for_ms);
        if step.marks.stage.as_deref().is_none_or(|stage| stage == RANDOM_STAGE) {
            let least = attempt.in_force_since.map_or(end, |since| since + planned / 2);
            wait_until(end.max(least), stop).await;
            return;
        }
        let is_focused = step.marks.few_keys == Some(true);
        if is_focused {
            self.source.focus(true);
        }
        wait_until(Instant::now() + planned, stop).await;
        if is_focused {
            self.source.focus(false);
        }
        self.wait_for_effect(attempt.id, stop).await;
    }

    /// Waits until the system has reacted to a fault on these nodes, and returns whether it has.
    async fn wait_for_reaction(
        &self,
        wait: Wait,
        hit: Vec<usize>,
        attempt: &Attempt,
        start: Instant,
        stop: &watch::Receiver<bool>,
    ) -> Result<bool, RecorderError> {
        let met = self.wait_for(&Expectation { hit, ..wait.into() }, start, stop, None).await?;
        if wait.condition != Condition::Service {
            self.known_primaries().lack_successor = !met;
        }
        if let (Condition::NewPrimary, true, Some(began)) = (wait.condition, met, attempt.in_force_since) {
            let longest = &mut self.known_primaries().longest_failover;
            *longest = began.elapsed().max(*longest);
        }
        Ok(met)
    }

    /// Injects a step again as soon as the injection that has spoilt its proof is healed; `None` if that cannot be.
    async fn inject_after(
        &self,
        spoiler: InjectionId,
        fault: &Arc<dyn Nemesis>,
        step: &FaultStep,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Option<Attempt>, RecorderError> {
        while self.injections.is_active(spoiler) {
            if wait_until(Instant::now() + AIM_INTERVAL, stop).await {
                return Ok(None);
            }
        }
        let aim_timeout = Duration::from_millis(step.for_ms / 2);
        match self.in_turn(&**fault, step, Instant::now(), aim_timeout, stop).await {
            Ok((permit, _)) => self.injections.inject(fault, step, permit, None).await,
            Err(_) => Ok(None),
        }
    }
}

fn why_withdrawn(step: &FaultStep) -> String {
    match &step.trigger {
        Some(trigger) => format!("its scenario went on before {trigger}"),
        None => "its scenario went on before its nodes were found and free".to_owned(),
    }
}
