//! The scheduler that follows a plan at the pace of the system.
//!
//! The plan's times are those of a clock that stands still while a condition is waited for, so a long wait delays all
//! later steps alike. Invariants:
//! - No wait is longer than [`WAIT_MS`], or than it takes to test a promised failover or to restart a slow node. A
//!   condition that was not met in that time is only waited for briefly, until it is met again. The runner limits a
//!   wait for service, by the time that the workload demands.
//! - If the plan sets a share of the load in service, the clock also stands still while the system makes up for its
//!   outages: after each wait, and before the load ends.
//! - Waiting never takes the time that is needed to inject each kind of fault once, and every step that changes
//!   members or versions, before the load reaches its limit. The exception is a system that starts slowly and is still
//!   out of service, because a fault would test nothing then.
//! - The random faults yield to the stages after them: those that waiting has pushed into their time are dropped.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use serde_json::json;

use super::adaptation::Adaptation;
use super::service::{Service, WriteOutage};
use super::{Decision, Expectation, FixedPlan, Observation, Order, Scheduler, Wait};
use crate::{Condition, FaultStep, Plan, RANDOM_STAGE};

/// The longest wait for a condition. Few systems take longer to fail over with their default settings.
const WAIT_MS: u64 = 45_000;
/// The same for a condition that was last not met.
const BRIEF_WAIT_MS: u64 = 2_000;
/// By how much a wait outlasts a promised failover, besides the time in which the writes after it time out.
const BEYOND_FAILOVER_MS: u64 = 5_000;
/// A shorter wait delays only the next faults, which are shortened, so that a fast system gets as many as were planned.
const CATCH_UP_MS: u64 = 1_500;
/// How long a system that recovered late works before the next fault.
const REST_MS: u64 = 500;
/// How often a kind of fault that has not taken effect is tried again.
const RETRIES: usize = 3;
/// The shortest duration of the first retry. It doubles with each.
const RETRY_MS: u64 = 2_000;
/// The tag of a retry, which no order of a [`FixedPlan`] has.
const RETRY: usize = usize::MAX;

/// What pacing must know about the fault of a step.
#[derive(Debug)]
pub struct StepFacts {
    /// See [`crate::Effects::is_lasting`].
    pub is_lasting: bool,
    /// Whether nodes must start again after it.
    pub restarts: bool,
    /// The operator action that it runs.
    pub action: Option<String>,
}

/// The scheduler that follows this plan, with these facts about its faults.
pub fn scheduler_with(plan: &Plan, facts: fn(&FaultStep) -> StepFacts) -> Box<dyn Scheduler> {
    if plan.is_paced() {
        Box::new(PacedPlan::new(plan, facts, Adaptation::default()))
    } else {
        Box::new(FixedPlan::new(&plan.faults))
    }
}

/// Follows a plan with conditions, and injects kinds of fault again that did not take effect.
#[derive(Debug)]
struct PacedPlan {
    steps: FixedPlan,
    facts: fn(&FaultStep) -> StepFacts,
    adaptation: Adaptation,
    /// The times at which the clock waits for the faults before them and a condition. The last is the end of the load.
    gates: VecDeque<(u64, Option<Condition>)>,
    state: Gate,
    /// The planned steps of the orders that are not finished, by tag.
    active: BTreeMap<usize, FaultStep>,
    /// The kinds that have not taken effect yet.
    unproved: BTreeMap<String, Unproved>,
    unmet: BTreeSet<Condition>,
    service: Service,
    /// Whether the system may still get a rest before the load ends.
    has_last_rest: bool,
    /// How far the clock is behind the time of the load.
    delay_ms: u64,
    /// The longest wait that the schedule catches up with. Tries keep their timing, so they have none.
    catch_up_ms: u64,
    duration_ms: u64,
    limit_ms: u64,
    /// The time after which a promised failover has certainly been missed.
    failover_ms: Option<u64>,
    /// The end of the last step of a lasting change.
    lasting_ms: u64,
    /// The time from the first random fault to the next stage, if there is one.
    random_ms: Option<Range<u64>>,
    has_ended: bool,
}

/// The progress at the next gate.
#[derive(Debug)]
enum Gate {
    Closed,
    /// Waits for its condition.
    Waiting,
    /// Waits for the nodes, to inject this step again.
    BeforeRetry(FaultStep),
    /// Orders that step.
    RetryDue(FaultStep),
}

#[derive(Debug, Default)]
struct Unproved {
    /// The steps that can be tried again.
    steps: Vec<FaultStep>,
    retries: usize,
}

impl Unproved {
    /// Its first step from this time on.
    fn next_turn(&self, at_ms: u64) -> Option<&FaultStep> {
        self.steps.get(self.steps.partition_point(|step| step.at_ms < at_ms))
    }
}

/// Each action of an operator counts as a kind of its own, and so do the failovers by each fault, and each long step.
fn kind(step: &FaultStep, facts: fn(&FaultStep) -> StepFacts) -> String {
    match step.marks.until {
        Some(reaction) => format!("{reaction} {}", step.fault),
        None if step.is_long() => format!("{} {}", step.fault, step.args),
        None => format!("{} {}", step.fault, json!(facts(step).action)),
    }
}

fn is_random(step: &FaultStep) -> bool {
    step.marks.stage.as_deref() == Some(RANDOM_STAGE)
}

fn random_ms(steps: &[FaultStep]) -> Option<Range<u64>> {
    let first = steps.iter().find(|step| is_random(step))?;
    let next = steps.get(steps.iter().rposition(is_random)? + 1)?;
    next.marks.stage.as_ref().map(|_| first.at_ms..next.at_ms)
}

impl PacedPlan {
    /// Follows the faults of this plan, which are sorted by time.
    fn new(plan: &Plan, facts: fn(&FaultStep) -> StepFacts, adaptation: Adaptation) -> Self {
        let mut steps = plan.faults.clone();
        let mut gates =
            Vec::from_iter(steps.iter().filter_map(|step| Some((step.at_ms, Some(step.marks.after?)))));
        if adaptation.has_slow_start() {
            let is_restart =
                |step: &FaultStep| is_random(step) && facts(step).restarts && !facts(step).is_lasting;
            let mut restarts = BTreeMap::<String, u64>::new();
            steps.retain(|step| {
                let count = restarts.entry(kind(step, facts)).or_default();
                *count += u64::from(is_restart(step));
                !is_restart(step) || *count <= adaptation.restarts_max()
            });
            let ends = steps.iter().filter(|step| is_restart(step)).map(FaultStep::end_ms);
            for end_ms in ends.filter(|end_ms| *end_ms < plan.duration_ms) {
                gates.insert(
                    gates.partition_point(|(at_ms, _)| *at_ms < end_ms),
                    (end_ms, Some(Condition::Ready)),
                );
            }
        }
        gates.push((plan.duration_ms, None));
        let (lasting, repeatable): (Vec<_>, Vec<_>) = steps.iter().partition(|step| facts(step).is_lasting);
        let mut unproved = BTreeMap::<String, Unproved>::new();
        let is_owed = |step: &&FaultStep| step.trigger.is_none() && step.marks.extra != Some(true);
        for step in repeatable.into_iter().filter(is_owed) {
            unproved.entry(kind(step, facts)).or_default().steps.push(step.clone());
        }
        PacedPlan {
            steps: FixedPlan::new(&steps),
            facts,
            adaptation,
            gates: gates.into(),
            state: Gate::Closed,
            active: BTreeMap::new(),
            unproved,
            unmet: BTreeSet::new(),
            service: Service::new(plan),
            has_last_rest: true,
            delay_ms: 0,
            catch_up_ms: if plan.has_tries() { 0 } else { CATCH_UP_MS },
            duration_ms: plan.duration_ms,
            limit_ms: plan.load_limit_ms(),
            failover_ms: plan.settings.failover_ms.map(|ms| ms + BEYOND_FAILOVER_MS + 3 * plan.op_timeout_ms),
            lasting_ms: lasting.into_iter().map(FaultStep::end_ms).max().unwrap_or(0),
            random_ms: random_ms(&plan.faults),
            has_ended: false,
        }
    }

    /// The latest time of the load at which the clock must go on from `at_ms`.
    fn latest_ms(&self, at_ms: u64) -> u64 {
        self.latest_for(at_ms, |_| true)
    }

    /// The same if only those kinds need their turn whose next step is wanted.
    fn latest_for(&self, at_ms: u64, is_wanted: fn(&&FaultStep) -> bool) -> u64 {
        if self.may_be_starting() {
            return self.limit_ms;
        }
        let (horizon_ms, limit_ms) = match &self.random_ms {
            Some(random) if random.contains(&at_ms) => (random.end, random.end + self.spare_ms()),
            // The stages before the random faults have priority over those after them.
            Some(random) if at_ms < random.start => (random.end, self.limit_ms),
            _ => (u64::MAX, self.limit_ms),
        };
        let first_turns = self.unproved.values().filter_map(|kind| kind.next_turn(at_ms)).filter(is_wanted);
        let first_turns = first_turns.filter(|step| step.at_ms < horizon_ms);
        let end_ms = first_turns.map(FaultStep::end_ms).fold(at_ms.max(self.lasting_ms), u64::max);
        limit_ms.saturating_sub(end_ms - at_ms)
    }

    fn may_be_starting(&self) -> bool {
        self.adaptation.has_slow_start() && self.service.is_out()
    }

    /// The longest wait for a system that has promised no time.
    fn wait_ms(&self) -> u64 {
        WAIT_MS.max(self.adaptation.recovery_ms())
    }

    /// Until when the gate at `at_ms` waits for a restart before it whose trigger has not occurred. Otherwise the next
    /// fault would hit a node that is still starting. A fast system needs no such wait.
    fn trigger_deadline_ms(&self, at_ms: u64) -> u64 {
        let patience_ms = self.adaptation.start_ms + self.adaptation.round_ms();
        if patience_ms < CATCH_UP_MS { 0 } else { at_ms + self.delay_ms + patience_ms }
    }

    /// By how much the load may be prolonged.
    fn spare_ms(&self) -> u64 {
        self.limit_ms - self.duration_ms
    }

    /// Moves the clock on to the stage after the random faults, if the rest of those neither fits nor is needed.
    fn yield_to_next_stage(&mut self, now_ms: u64) {
        let Some(Range { start, end }) = self.random_ms else { return };
        let is_before_it = self.gates.front().is_some_and(|(at_ms, _)| *at_ms <= end);
        if self.delay_ms <= self.spare_ms() || !is_before_it || !matches!(self.state, Gate::Closed) {
            return;
        }
        let fits = |step: &FaultStep| step.end_ms() + self.delay_ms <= end + self.spare_ms();
        let is_needed = |step: &FaultStep| {
            step.at_ms < start
                || (self.facts)(step).is_lasting
                || self.unproved.contains_key(&kind(step, self.facts))
        };
        if !self.steps.left_before(end).any(|step| fits(step) || is_needed(step)) {
            self.steps.drop_before(end);
            self.gates.retain(|(at_ms, _)| *at_ms >= end);
            self.delay_ms = now_ms.saturating_sub(end).clamp(self.spare_ms(), self.delay_ms);
        }
    }

    /// The wait that holds the clock at `at_ms`; `None` if there is no time for it.
    fn wait(&self, condition: Condition, at_ms: u64, now_ms: u64) -> Option<Wait> {
        let from_ms = now_ms.max(at_ms + self.delay_ms);
        let longest_ms = match self.failover_ms {
            _ if self.unmet.contains(&condition) => BRIEF_WAIT_MS,
            _ if condition == Condition::Service => self.limit_ms,
            Some(ms) if condition == Condition::NewPrimary || ms > self.wait_ms() => ms,
            _ => self.wait_ms(),
        };
        let latest_ms = match condition {
            // A long step at the end of the load would leave no time for a failover.
            Condition::NewPrimary => self.latest_for(at_ms, |step| !step.is_long()),
            _ => self.latest_ms(at_ms),
        };
        let until_ms = latest_ms.min(from_ms + longest_ms);
        (until_ms > from_ms).then_some(Wait { condition, until_ms })
    }

    /// Lets the clock go on from `at_ms` after a wait until now and this rest, unless the schedule can catch up.
    fn resume(&mut self, at_ms: u64, now_ms: u64, rest_ms: u64) {
        if now_ms >= at_ms + self.delay_ms + self.catch_up_ms {
            self.hold(at_ms, now_ms + rest_ms);
        }
    }

    /// Holds the clock at `at_ms` until this time, or as much earlier as the limit demands.
    fn hold(&mut self, at_ms: u64, until_ms: u64) {
        self.delay_ms = self.delay_ms.max(until_ms.min(self.latest_ms(at_ms)).saturating_sub(at_ms));
    }

    /// Takes a step of a kind that has had all its turns without effect, if there is time for it at this gate.
    fn retry(&mut self, at_ms: u64, now_ms: u64) -> Option<FaultStep> {
        let room_ms = self.latest_ms(at_ms).saturating_sub(now_ms);
        let pending: BTreeSet<String> =
            self.steps.upcoming().chain(self.active.values()).map(|step| kind(step, self.facts)).collect();
        let unproved = self.unproved.iter_mut();
        let mut due =
            unproved.filter(|(name, kind)| !pending.contains(*name) && kind.next_turn(at_ms).is_none());
        due.find_map(|(_, Unproved { steps, retries })| {
            let step = &steps[*retries % steps.len()];
            let for_ms = step.for_ms.max(RETRY_MS << *retries);
            (*retries < RETRIES && for_ms < room_ms).then(|| {
                *retries += 1;
                FaultStep { for_ms, ..step.clone() }
            })
        })
    }

    /// What to do at the next gate, if anything. Opens it if nothing is left to wait for.
    fn at_gate(&mut self, now_ms: u64) -> Option<Decision> {
        let &(at_ms, condition) = self.gates.front()?;
        match std::mem::replace(&mut self.state, Gate::Closed) {
            Gate::Closed => {}
            Gate::RetryDue(step) => {
                let step = FaultStep { at_ms: now_ms, ..step };
                self.active.insert(RETRY, FaultStep { at_ms, for_ms: 0, ..step.clone() });
                let until = step.marks.until.and_then(|until| self.wait(until, at_ms, now_ms + step.for_ms));
                return Some(Decision::Inject(Order { until, ..Order::new(RETRY, step) }));
            }
            waiting => {
                self.state = waiting;
                return None;
            }
        }
        // A fault with a trigger may wait for ever.
        let awaits_triggers = now_ms < self.trigger_deadline_ms(at_ms);
        let is_before = |step: &FaultStep| {
            let is_awaited = step.trigger.is_none() || awaits_triggers && (self.facts)(step).restarts;
            is_awaited && step.end_ms() <= at_ms && !self.stays(step)
        };
        let is_busy = self.active.contains_key(&RETRY)
            || self.steps.upcoming().chain(self.active.values()).any(is_before);
        if is_busy && now_ms < self.latest_ms(at_ms) {
            return None;
        }
        if let Some(step) = self.retry(at_ms, now_ms) {
            let wait = self.wait(Condition::Ready, at_ms, now_ms);
            let Some(Wait { condition, until_ms }) = wait else {
                self.state = Gate::RetryDue(step);
                return self.at_gate(now_ms);
            };
            let until_ms = until_ms.min(self.latest_ms(at_ms) - step.for_ms);
            self.state = Gate::BeforeRetry(step);
            return Some(Decision::Expect(Expectation::new(condition, until_ms)));
        }
        let due_ms = at_ms + self.delay_ms;
        match condition.map(|condition| self.wait(condition, at_ms, now_ms)) {
            Some(Some(wait)) => {
                self.state = Gate::Waiting;
                Some(Decision::Expect(wait.into()))
            }
            Some(None) => {
                self.resume(at_ms, now_ms, 0);
                self.gates.pop_front();
                self.at_gate(now_ms)
            }
            None if now_ms < due_ms => None,
            None if std::mem::take(&mut self.has_last_rest) && self.service.owed_ms(now_ms) > 0 => {
                self.gates.push_front((at_ms, Some(Condition::Writes)));
                self.at_gate(now_ms)
            }
            None => Some(Decision::EndLoad),
        }
    }

    /// Whether the wait at the next gate has ended early to save time, although the system may still be starting.
    fn was_cut_short(&self, now_ms: u64) -> bool {
        let Some(&(at_ms, Some(condition))) = self.gates.front() else { return false };
        let end_ms = self.limit_ms.min(at_ms + self.delay_ms + self.adaptation.start_ms);
        !self.has_ended && self.may_be_starting() && self.unmet.contains(&condition) && now_ms < end_ms
    }

    /// Whether it lasts to the end of the load, however late that is.
    fn stays(&self, step: &FaultStep) -> bool {
        step.end_ms() >= self.duration_ms && step.marks.until.is_none()
    }

    /// The time at which the clock stands still next.
    fn barrier_ms(&self) -> u64 {
        let held = self.active.values().filter(|step| step.trigger.is_none() && step.marks.until.is_some());
        held.map(FaultStep::end_ms)
            .chain(self.gates.front().map(|(at_ms, _)| *at_ms))
            .min()
            .unwrap_or(u64::MAX)
    }
}

impl Scheduler for PacedPlan {
    fn next(&mut self, now_ms: u64) -> Decision {
        self.yield_to_next_stage(now_ms);
        if let Some(decision) = (!self.has_ended).then(|| self.at_gate(now_ms)).flatten() {
            return decision;
        }
        let Some(last_ms) = self.barrier_ms().checked_sub(1) else { return Decision::Wait };
        let clock_ms = now_ms.saturating_sub(self.delay_ms);
        match self.steps.next(clock_ms.min(last_ms)) {
            Decision::Inject(mut order) => {
                let step = order.step.clone();
                order.until = step.marks.until.and_then(|until| self.wait(until, step.end_ms(), now_ms));
                order.stays = self.stays(&step);
                self.active.insert(order.tag, step);
                order.step.at_ms += self.delay_ms;
                // To search until the load ends would hold up the next gate, and a retry follows anyway.
                order.is_last_chance = false;
                Decision::Inject(order)
            }
            Decision::WaitUntil(at_ms) if at_ms <= last_ms => Decision::WaitUntil(at_ms + self.delay_ms),
            _ if clock_ms <= last_ms => Decision::WaitUntil(last_ms + 1 + self.delay_ms),
            _ => [self.latest_ms(last_ms + 1), self.trigger_deadline_ms(last_ms + 1)]
                .into_iter()
                .filter(|ms| *ms > now_ms)
                .min()
                .map_or(Decision::Wait, Decision::WaitUntil),
        }
    }

    fn observe(&mut self, observation: Observation<'_>) {
        match observation {
            Observation::Finished { tag, proved, now_ms, .. } => {
                if tag != RETRY {
                    self.steps.observe(observation);
                }
                let Some(step) = self.active.remove(&tag) else { return };
                if proved {
                    self.unproved.remove(&kind(&step, self.facts));
                }
                let has_failed_to_fail_over =
                    step.marks.until.is_some_and(|it| it != Condition::Service && self.unmet.contains(&it));
                if has_failed_to_fail_over || step.is_long() {
                    self.service.excuse(step.at_ms + self.delay_ms, now_ms);
                }
                let may_last_longer = step.marks.until.is_some() || step.marks.is_aimed_by_run();
                if tag == RETRY || step.trigger.is_none() && may_last_longer {
                    self.resume(step.end_ms(), now_ms, 0);
                }
            }
            Observation::Waited { condition, met, .. } => {
                _ = if met { self.unmet.remove(&condition) } else { self.unmet.insert(condition) };
            }
            Observation::Awaited { now_ms } => match std::mem::replace(&mut self.state, Gate::Closed) {
                Gate::BeforeRetry(step) => self.state = Gate::RetryDue(step),
                _ if self.was_cut_short(now_ms) => self.unmet.clear(),
                _ => {
                    if let Some((at_ms, _)) = self.gates.pop_front() {
                        self.resume(at_ms, now_ms, REST_MS);
                        match self.service.rest(now_ms, (at_ms < self.duration_ms).then_some(self.limit_ms)) {
                            0 => {}
                            rest_ms => self.hold(at_ms, now_ms + rest_ms),
                        }
                    }
                }
            },
            Observation::LoadEnded => self.has_ended = true,
            Observation::Begun { .. } | Observation::Proved { .. } => {}
            Observation::Event(event) => {
                WriteOutage::of(event).into_iter().for_each(|seen| self.service.observe(seen));
            }
        }
    }

    fn adapt(&mut self, plan: &Plan, adaptation: Adaptation) {
        *self = PacedPlan::new(plan, self.facts, adaptation);
    }

    fn delay_ms(&self) -> u64 {
        self.delay_ms
    }
}
