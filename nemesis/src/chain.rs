//! The scheduler of a plan with scenarios. It keeps the order in which the steps begin and end, however slow the system
//! is: the planned times only give that order, and the least time from one beginning or end to the next.
//!
//! Invariants:
//! - Every wait has a limit. A step that does not find its nodes or its trigger in time is skipped.
//! - A step that waits until the nodes are ready only begins if they are. Otherwise the load ends.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ordeal_core::internal::{self, Expectation, ScenarioMark, TypedPlan, scheduler_with};
use ordeal_core::{Condition, Decision, FaultStep, Observation, Order, Scheduler};

use crate::kinds::Feature;
use crate::registry::Registry;

/// The longest wait for ready nodes or a number of writes, and for anything else if a step names none.
const WAIT_MS: u64 = 45_000;
/// The longest wait for the others to take over from a node, if they did not the last time.
const BRIEF_WAIT_MS: u64 = 2_500;
/// A smaller delay is made up for by the next pause.
const DELAY_MS_MIN: u64 = 20;

/// The scheduler that follows this plan, with what the registry knows about its faults.
pub fn scheduler_for(plan: &TypedPlan) -> Box<dyn Scheduler> {
    if plan.has_scenarios() {
        return Box::new(Chain::new(plan, Registry::BUILT_IN));
    }
    scheduler_with(plan, |step| Registry::BUILT_IN.facts(step))
}

/// One thing to do for a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Task {
    /// Waits for its condition `after`.
    Gate(Condition),
    /// Waits for so many writes before it begins.
    WritesBefore(u64),
    Order,
    /// Waits until it has its nodes and its trigger, or else withdraws it.
    AwaitBeginning,
    /// Waits for its condition `until`.
    Until(Condition),
    /// Waits for so many writes before it ends.
    Writes(u64),
    Release,
    AwaitEnd,
}

#[derive(Debug, PartialEq, Eq)]
enum Progress {
    NotBegun,
    /// With the nodes that it has hit.
    Begun(Vec<usize>),
    Finished,
}

struct Step {
    /// Once it is ordered, with the nodes that its names stood for.
    planned: FaultStep,
    mark: ScenarioMark,
    after: Option<Condition>,
    until: Option<Condition>,
    progress: Progress,
}

/// Follows a plan with scenarios.
struct Chain {
    registry: Registry,
    nodes: usize,
    steps: Vec<Step>,
    /// Each with its planned time and the position of its step.
    tasks: VecDeque<(u64, usize, Task)>,
    /// When the first of them has begun to wait.
    waiting_since_ms: Option<u64>,
    /// The nodes that have a name, by scenario.
    named: BTreeMap<(u32, String), Vec<usize>>,
    /// Whether the last wait has ended without its condition.
    has_waited_in_vain: bool,
    lacks_failover: bool,
    delay_ms: u64,
    duration_ms: u64,
    has_ended: bool,
}

/// All tasks of these steps, in order. At one time, ends come first.
fn tasks(steps: &[Step]) -> VecDeque<(u64, usize, Task)> {
    let mut groups = Vec::new();
    for (position, Step { planned, mark, after, until, .. }) in steps.iter().enumerate() {
        let mut beginning = Vec::from_iter(after.map(Task::Gate));
        beginning.extend(mark.writes_before.map(Task::WritesBefore));
        beginning.push(Task::Order);
        if planned.trigger.is_some() {
            // It ends by itself. Its event may come at any time during the steps that it is armed for, or after them.
            let is_cause =
                |other: &&Step| other.mark.number == mark.number && other.planned.at_ms < planned.end_ms();
            let last_ms = steps.iter().filter(is_cause).map(|other| other.planned.end_ms()).max();
            groups.push((
                last_ms.unwrap_or(planned.end_ms()),
                1,
                position,
                vec![Task::AwaitBeginning, Task::AwaitEnd],
            ));
        } else {
            beginning.push(Task::AwaitBeginning);
            let mut end = Vec::from_iter(until.map(Task::Until));
            end.extend(mark.writes.map(Task::Writes));
            end.extend([Task::Release, Task::AwaitEnd]);
            groups.push((planned.end_ms(), 0, position, end));
        }
        groups.push((planned.at_ms, 2, position, beginning));
    }
    groups.sort_by_key(|(at_ms, rank, position, _)| (*at_ms, *rank, *position));
    let timed = |(at_ms, _, position, tasks): (u64, u8, usize, Vec<Task>)| {
        tasks.into_iter().map(move |task| (at_ms, position, task))
    };
    groups.into_iter().flat_map(timed).collect()
}

impl Chain {
    fn new(plan: &TypedPlan, registry: Registry) -> Self {
        let step = |planned: &internal::Step| Step {
            mark: planned.marks.scenario.clone().unwrap_or_default(),
            after: planned.marks.after,
            until: planned.marks.until,
            planned: FaultStep { for_ms: planned.for_ms.max(1), ..planned.stored() },
            progress: Progress::NotBegun,
        };
        let steps: Vec<Step> = plan.steps().iter().map(step).collect();
        Chain {
            registry,
            nodes: plan.nodes,
            tasks: tasks(&steps),
            steps,
            waiting_since_ms: None,
            named: BTreeMap::new(),
            has_waited_in_vain: false,
            lacks_failover: false,
            delay_ms: 0,
            duration_ms: plan.duration_ms,
            has_ended: false,
        }
    }

    /// Ends the first task now. All later ones are as late as it is.
    fn finish_task(&mut self, now_ms: u64) {
        let Some((at_ms, ..)) = self.tasks.pop_front() else { return };
        self.waiting_since_ms = None;
        if now_ms >= at_ms + self.delay_ms + DELAY_MS_MIN {
            self.delay_ms = now_ms - at_ms;
        }
    }

    fn end_load(&mut self) -> Decision {
        self.has_ended = true;
        Decision::EndLoad
    }

    /// What a task that is due wants; `None` if it is done.
    fn carry_on(&mut self, position: usize, task: Task, now_ms: u64) -> Option<Decision> {
        let Step { mark, progress, .. } = &self.steps[position];
        let wait_ms = mark.wait_ms.unwrap_or(WAIT_MS);
        let is_waiting = self.waiting_since_ms.is_some();
        let since_ms = *self.waiting_since_ms.get_or_insert(now_ms);
        let expect = |condition, wait_ms: u64| Expectation::new(condition, now_ms.saturating_add(wait_ms));
        let expectation = match (task, progress) {
            (Task::Order, _) => return Some(self.order(position, now_ms)),
            (Task::AwaitBeginning, Progress::NotBegun) if now_ms - since_ms < wait_ms => {
                return Some(Decision::WaitUntil(since_ms.saturating_add(wait_ms)));
            }
            (Task::AwaitBeginning, Progress::NotBegun) | (Task::Release, _) => {
                self.finish_task(now_ms);
                return Some(Decision::Release(position));
            }
            (Task::AwaitBeginning, _) | (Task::AwaitEnd, Progress::Finished) => return None,
            (Task::AwaitEnd, _) => return Some(Decision::Wait),
            _ if is_waiting => return Some(Decision::Wait),
            (Task::Gate(_), _) if mark.latest_ms.is_some_and(|latest_ms| now_ms > latest_ms) => {
                return Some(self.end_load());
            }
            (Task::Gate(Condition::Ready), _) => {
                Expectation { needs_all_nodes: true, ..expect(Condition::Ready, WAIT_MS) }
            }
            (Task::Gate(condition), _) => expect(condition, wait_ms),
            (Task::Until(condition), Progress::Begun(hit)) => Expectation {
                hit: hit.clone(),
                ..expect(condition, if self.lacks_failover { BRIEF_WAIT_MS } else { wait_ms })
            },
            (Task::WritesBefore(writes), _) | (Task::Writes(writes), Progress::Begun(_))
                if !self.has_waited_in_vain =>
            {
                Expectation { writes, ..expect(Condition::Writes, WAIT_MS) }
            }
            _ => return None,
        };
        Some(Decision::Expect(expectation))
    }

    /// Orders a step, with the nodes that its names stand for by now.
    fn order(&mut self, position: usize, now_ms: u64) -> Decision {
        let Step { planned, mark, .. } = &self.steps[position];
        let nodes_of = |name: &String| self.named.get(&(mark.number, name.clone()));
        let mut step = FaultStep { at_ms: now_ms, ..planned.clone() };
        match mark.name.as_ref().and_then(nodes_of) {
            Some(nodes) => self.registry.aim_at_these(&mut step, nodes),
            None => {
                let avoided: BTreeSet<usize> =
                    mark.besides.iter().filter_map(nodes_of).flatten().copied().collect();
                self.registry.avoid(&mut step, &avoided, self.nodes);
            }
        }
        if self.registry.spec(&step.fault).is(Feature::TrapsCalls) {
            // It waits for its call for half of its duration.
            step.for_ms = step.for_ms.max(mark.wait_ms.unwrap_or(0).saturating_mul(2));
        }
        let mut order = Order::new(position, step.clone());
        order.is_last_chance = true;
        order.stays = step.trigger.is_none();
        self.steps[position].planned = step;
        self.has_waited_in_vain = false;
        self.finish_task(now_ms);
        Decision::Hold(order)
    }

    fn begun(&mut self, position: usize, hit: &[usize]) {
        let Step { planned, mark, progress, .. } = &mut self.steps[position];
        // Faults on links lock no nodes.
        let nodes =
            if hit.is_empty() { self.registry.listed(planned).unwrap_or_default() } else { hit.to_vec() };
        if let Some(name) = mark.name.clone().filter(|_| !nodes.is_empty()) {
            self.named.entry((mark.number, name)).or_insert(nodes.clone());
        }
        *progress = Progress::Begun(nodes);
    }
}

impl Scheduler for Chain {
    fn next(&mut self, now_ms: u64) -> Decision {
        while !self.has_ended {
            let next = self.tasks.front().copied();
            let due_ms = next.map_or(self.duration_ms, |(at_ms, ..)| at_ms).saturating_add(self.delay_ms);
            if now_ms < due_ms {
                return Decision::WaitUntil(due_ms);
            }
            let Some((_, position, task)) = next else { return self.end_load() };
            match self.carry_on(position, task, now_ms) {
                Some(decision) => return decision,
                None => self.finish_task(now_ms),
            }
        }
        Decision::Wait
    }

    fn observe(&mut self, observation: Observation<'_>) {
        match observation {
            Observation::Begun { tag, nodes } => self.begun(tag, nodes),
            Observation::Finished { tag, .. } => self.steps[tag].progress = Progress::Finished,
            Observation::Waited { condition, met } => {
                self.has_waited_in_vain = !met;
                if matches!(self.tasks.front(), Some((.., Task::Until(_)))) {
                    self.lacks_failover = !met;
                } else if condition == Condition::Ready && !met {
                    self.tasks.clear();
                    self.duration_ms = 0;
                }
            }
            Observation::Awaited { now_ms } => self.finish_task(now_ms),
            Observation::LoadEnded => self.has_ended = true,
            _ => {}
        }
    }

    fn delay_ms(&self) -> u64 {
        self.delay_ms
    }
}
