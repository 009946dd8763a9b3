//! Schedulers decide which fault comes next. They see the events of a run, and do no I/O.

mod adaptation;
mod paced;
mod service;

use std::collections::VecDeque;

pub use self::adaptation::Adaptation;
pub use self::paced::{StepFacts, scheduler_with};
pub use self::service::{WriteOutage, outage_ms_min};
use crate::{Condition, Event, FaultStep, Plan};

/// Decides on the faults of a load. Times are in milliseconds after its start.
pub trait Scheduler: Send {
    /// The next decision. It is asked again after each injection that it orders, and after each observation.
    fn next(&mut self, now_ms: u64) -> Decision;

    /// Receives what has happened.
    fn observe(&mut self, observation: Observation<'_>);

    /// Receives the [adapted](Adaptation::apply) plan, before the first decision.
    fn adapt(&mut self, _plan: &Plan, _adaptation: Adaptation) {}

    /// Whether it also observes the completions of operations, which costs time for each of them.
    fn observes_operations(&self) -> bool {
        false
    }

    /// How far it is behind the times of its plan, because it has waited for the system.
    fn delay_ms(&self) -> u64 {
        0
    }
}

/// What a scheduler wants.
#[derive(Clone, Debug, PartialEq)]
pub enum Decision {
    /// To inject this fault as soon as its trigger has occurred and its nodes are free, and to heal it after its
    /// duration.
    Inject(Order),
    /// To observe [`Observation::Awaited`] when this wait is over.
    Expect(Expectation),
    /// To end the load before its limit.
    EndLoad,
    /// To be asked again at this time, or after an observation before that.
    WaitUntil(u64),
    /// To be asked again after the next observation.
    Wait,
    /// Like [`Decision::Inject`], and to observe [`Observation::Begun`]. For this order, the load ends when it is released.
    Hold(Order),
    /// To heal or withdraw the held order with this tag.
    Release(usize),
    /// To end the wait of the last [`Decision::Expect`] now.
    Abandon,
}

/// A [`Wait`] with its details.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expectation {
    /// The condition.
    pub condition: Condition,
    /// When to give up.
    pub until_ms: u64,
    /// So many acknowledged writes show that writes succeed. With 0, they need not.
    pub writes: u64,
    /// The nodes that do not count as a new primary.
    pub hit: Vec<usize>,
    /// Whether the nodes do not count as ready if one has exited for good.
    pub needs_all_nodes: bool,
    /// Whether they do not count as ready if their copies differ.
    pub compares: bool,
}

impl Expectation {
    /// One that a few writes satisfy.
    pub fn new(condition: Condition, until_ms: u64) -> Self {
        Expectation {
            condition,
            until_ms,
            writes: 5,
            hit: Vec::new(),
            needs_all_nodes: false,
            compares: false,
        }
    }
}

impl From<Wait> for Expectation {
    fn from(wait: Wait) -> Self {
        Expectation::new(wait.condition, wait.until_ms)
    }
}

/// A wait for a condition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Wait {
    /// The condition.
    pub condition: Condition,
    /// When to give up.
    pub until_ms: u64,
}

/// A fault to inject.
#[derive(Clone, Debug, PartialEq)]
pub struct Order {
    /// The scheduler's own number, by which it learns of the end.
    pub tag: usize,
    /// The fault. If its time has passed, it is shortened, so that the schedule catches up.
    pub step: FaultStep,
    /// Whether to search for its target, such as a primary, until the load ends, instead of half of its duration.
    pub is_last_chance: bool,
    /// What to wait for after its duration, before it is healed.
    pub until: Option<Wait>,
    /// Whether it stays in force after its duration, until the load ends.
    pub stays: bool,
}

impl Order {
    /// An order that is skipped if its target is not found in time.
    pub fn new(tag: usize, step: FaultStep) -> Self {
        Order { tag, step, is_last_chance: false, until: None, stays: false }
    }
}

/// What a scheduler learns.
#[derive(Clone, Copy, Debug)]
pub enum Observation<'a> {
    /// An event was recorded, or derived from the operations. If the scheduler falls far behind, it misses the oldest ones.
    Event(&'a Event),
    /// The fault of an order was healed, or skipped.
    Finished {
        /// The tag of the order.
        tag: usize,
        /// Whether it was injected.
        injected: bool,
        /// Whether it took effect.
        proved: bool,
        /// The time.
        now_ms: u64,
    },
    /// The result of a wait, directly before the end of its order or [`Observation::Awaited`].
    Waited {
        /// Its condition.
        condition: Condition,
        /// Whether that was met in time.
        met: bool,
    },
    /// The wait of a [`Decision::Expect`] is over.
    Awaited {
        /// The time.
        now_ms: u64,
    },
    /// The load is over. From now on, the scheduler may only order what was due before.
    LoadEnded,
    /// The injection of a held order begins.
    Begun {
        /// The tag of the order.
        tag: usize,
        /// Its nodes, as far as they are known.
        nodes: &'a [usize],
    },
    /// The fault of a held order has taken effect.
    Proved {
        /// The tag of the order.
        tag: usize,
    },
}

/// The scheduler that follows the times of a plan, and ignores its conditions.
#[derive(Debug)]
pub struct FixedPlan {
    lanes: Vec<Lane>,
}

/// Steps of one kind, with the same trigger or none, that are planned one after another. Each waits for the end of the
/// one before it.
#[derive(Debug, Default)]
struct Lane {
    steps: VecDeque<FaultStep>,
    is_busy: bool,
    any_injected: bool,
}

impl FixedPlan {
    /// Follows these steps, which are sorted by time.
    pub fn new(steps: &[FaultStep]) -> Self {
        let mut lanes: Vec<Lane> = Vec::new();
        for step in steps {
            let precedes = |last: &FaultStep| {
                (&last.fault, &last.trigger) == (&step.fault, &step.trigger) && last.end_ms() <= step.at_ms
            };
            match lanes.iter_mut().find(|lane| lane.steps.back().is_some_and(precedes)) {
                Some(lane) => lane.steps.push_back(step.clone()),
                None => lanes.push(Lane { steps: [step.clone()].into(), ..Lane::default() }),
            }
        }
        FixedPlan { lanes }
    }

    /// The next step of each lane.
    fn upcoming(&self) -> impl Iterator<Item = &FaultStep> {
        self.lanes.iter().filter_map(|lane| lane.steps.front())
    }

    /// The steps before this time that have not been ordered.
    fn left_before(&self, at_ms: u64) -> impl Iterator<Item = &FaultStep> {
        self.lanes.iter().flat_map(move |lane| lane.steps.iter().take_while(move |step| step.at_ms < at_ms))
    }

    fn drop_before(&mut self, at_ms: u64) {
        self.lanes.iter_mut().for_each(|lane| lane.steps.retain(|step| step.at_ms >= at_ms));
    }
}

impl Scheduler for FixedPlan {
    fn next(&mut self, now_ms: u64) -> Decision {
        let idle = self.lanes.iter().enumerate().filter(|(_, lane)| !lane.is_busy);
        let first = idle.filter_map(|(tag, lane)| Some((lane.steps.front()?.at_ms, tag))).min();
        let Some((at_ms, tag)) = first else { return Decision::Wait };
        let lane = &mut self.lanes[tag];
        let Some(step) = (at_ms <= now_ms).then(|| lane.steps.pop_front()).flatten() else {
            return Decision::WaitUntil(at_ms);
        };
        lane.is_busy = true;
        let is_last_chance = !lane.any_injected && lane.steps.is_empty();
        Decision::Inject(Order { is_last_chance, ..Order::new(tag, step) })
    }

    fn observe(&mut self, observation: Observation<'_>) {
        if let Observation::Finished { tag, injected, .. } = observation {
            let lane = &mut self.lanes[tag];
            lane.is_busy = false;
            lane.any_injected |= injected;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(fault: &str, at_ms: u64) -> FaultStep {
        FaultStep::new(fault, ().into(), at_ms, 10)
    }

    fn order(tag: usize, step: &FaultStep, is_last_chance: bool) -> Decision {
        Decision::Inject(Order { is_last_chance, ..Order::new(tag, step.clone()) })
    }

    #[test]
    fn a_step_waits_for_its_time_and_for_the_previous_one_of_its_kind() {
        let steps = [step("kill", 5), step("pause", 20), step("kill", 30)];
        let mut plan = FixedPlan::new(&steps);
        assert_eq!(plan.next(0), Decision::WaitUntil(5));
        assert_eq!(plan.next(5), order(0, &steps[0], false));
        assert_eq!(plan.next(40), order(1, &steps[1], true));
        assert_eq!(plan.next(40), Decision::Wait);
        plan.observe(Observation::Finished { tag: 0, injected: false, proved: false, now_ms: 41 });
        assert_eq!(plan.next(41), order(0, &steps[2], true));
    }

    #[test]
    fn overlapping_steps_of_one_kind_do_not_wait() {
        let steps = [step("kill", 0), step("kill", 5)];
        let mut plan = FixedPlan::new(&steps);
        assert_eq!([plan.next(5), plan.next(5)], [order(0, &steps[0], true), order(1, &steps[1], true)]);
    }
}
