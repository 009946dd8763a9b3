//! The scheduler of a plan with scenarios. It keeps the order in which the steps begin and end, however slow the system
//! is: the planned times only give that order, and the least time from one beginning or end to the next.
//!
//! Invariants:
//! - Every wait has a limit. A step that does not find its nodes or its trigger in time is skipped.
//! - A step that waits until the nodes are ready only begins if they are. Otherwise the load ends.
//! - An epilogue only follows a strike that has reached its point.

mod passage;
mod tasks;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use ordeal_core::{
    Condition, Decision, Effect, Expectation, FaultStep, Observation, Order, Plan, ScenarioMark, Scheduler,
    TrialPart, scheduler_with,
};

use self::passage::{Course, Passage};
use self::tasks::{Task, Timed, tasks};
use crate::fault::kinds::Feature;
use crate::registry::Registry;

/// The longest wait for a number of writes, and for anything else if a step names none.
const WAIT_MS: u64 = 45_000;
/// The longest wait for the others to take over from a node, if they did not the last time.
const BRIEF_WAIT_MS: u64 = 2_500;
/// For how long clients try to write to a system that may be unable to, and how many writes suffice after a strike.
const ATTEMPTS_MS: u64 = 500;
const AFTERMATH_WRITES: u64 = 5;
/// A smaller delay is made up for by the next pause.
const DELAY_MS_MIN: u64 = 20;

/// The scheduler that follows this plan, with what the registry knows about its faults.
pub fn scheduler_for(plan: &Plan) -> Box<dyn Scheduler> {
    if plan.has_scenarios() {
        return Box::new(Chain::new(plan, Registry::BUILT_IN));
    }
    scheduler_with(plan, |step| Registry::BUILT_IN.facts(step))
}

#[derive(Debug, PartialEq, Eq)]
enum Progress {
    NotBegun,
    /// With the nodes that it has hit.
    Begun(Vec<usize>),
    Finished,
    /// It is the epilogue of a strike that has missed.
    LeftOut,
}

struct ScenarioStep {
    /// Once it is ordered, with the nodes that its names stood for.
    planned: FaultStep,
    mark: ScenarioMark,
    progress: Progress,
    is_proved: bool,
}

impl ScenarioStep {
    fn new(planned: &FaultStep) -> Self {
        ScenarioStep {
            mark: planned.marks.scenario.clone().unwrap_or_default(),
            planned: FaultStep { for_ms: planned.for_ms.max(1), ..planned.clone() },
            progress: Progress::NotBegun,
            is_proved: false,
        }
    }
}

/// Follows a plan with scenarios.
struct Chain {
    registry: Registry,
    nodes: usize,
    ready_timeout_ms: u64,
    steps: Vec<ScenarioStep>,
    passages: Vec<Passage>,
    tasks: VecDeque<Timed>,
    /// When the first of them has begun to wait.
    waiting_since_ms: Option<u64>,
    /// The nodes that have a name, by scenario.
    named: BTreeMap<(u32, String), Vec<usize>>,
    /// The last strike that was ordered.
    strike: Option<usize>,
    /// Whether the current wait is to end at once.
    must_abandon: bool,
    /// Whether the last wait has ended without its condition.
    has_waited_in_vain: bool,
    lacks_failover: bool,
    delay_ms: u64,
    duration_ms: u64,
    has_ended: bool,
}

impl Chain {
    fn new(plan: &Plan, registry: Registry) -> Self {
        let tasks = tasks(&plan.faults);
        Chain {
            registry,
            nodes: plan.nodes,
            ready_timeout_ms: plan.ready_timeout().as_millis() as u64,
            passages: Passage::all(&plan.faults, &tasks),
            tasks,
            steps: plan.faults.iter().map(ScenarioStep::new).collect(),
            strike: None,
            must_abandon: false,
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
        let Some((at_ms, position, _)) = self.tasks.pop_front() else { return };
        self.waiting_since_ms = None;
        if now_ms >= at_ms + self.delay_ms + DELAY_MS_MIN {
            self.delay_ms = now_ms - at_ms;
        }
        self.repeat_passage(position, now_ms);
    }

    /// Follows a task of the step at this position. If that has ended a passage with a strike, another one may begin.
    fn repeat_passage(&mut self, position: usize, now_ms: u64) {
        let Some(passage) = self.passages.iter_mut().find(|passage| passage.has(position)) else { return };
        let strike = &mut self.steps[passage.strike];
        match passage.follow(&self.tasks, strike.is_proved, now_ms) {
            Course::GoesOn => {}
            // The epilogue is also for the earlier passages.
            Course::Ended { has_struck } => strike.is_proved = has_struck,
            Course::BeginsAgain => {
                let scenario = strike.mark.number;
                self.named.retain(|(number, _), _| *number != scenario);
                for (position, planned) in &passage.steps {
                    let mut step = ScenarioStep::new(planned);
                    // The next strike could hide what the last one has done.
                    step.mark.compares |= step.mark.step == 1;
                    self.steps[*position] = step;
                }
                passage.tasks.iter().rev().for_each(|task| self.tasks.push_front(*task));
            }
        }
    }

    fn end_load(&mut self) -> Decision {
        self.has_ended = true;
        Decision::EndLoad
    }

    /// Marks a step as left out if it is the epilogue of a strike that has missed. Returns whether it is left out.
    fn leave_out(&mut self, position: usize) -> bool {
        let strike = self.strike.map(|strike| &self.steps[strike]);
        let ScenarioStep { mark, progress, .. } = &self.steps[position];
        let has_missed = strike.is_some_and(|it| it.mark.number == mark.number && !it.is_proved);
        if has_missed && mark.part == Some(TrialPart::Epilogue) && *progress == Progress::NotBegun {
            self.steps[position].progress = Progress::LeftOut;
        }
        self.steps[position].progress == Progress::LeftOut
    }

    /// What a task that is due wants; `None` if it is done.
    fn carry_on(&mut self, position: usize, task: Task, now_ms: u64) -> Option<Decision> {
        if self.leave_out(position) {
            return None;
        }
        let ScenarioStep { mark, progress, is_proved, .. } = &self.steps[position];
        let is_waiting = self.waiting_since_ms.is_some();
        let since_ms = *self.waiting_since_ms.get_or_insert(now_ms);
        let until = |wait_ms: u64| {
            let end_ms = since_ms.saturating_add(wait_ms);
            (now_ms < end_ms).then_some(Decision::WaitUntil(end_ms))
        };
        match task {
            Task::Order => Some(self.order(position, now_ms)),
            Task::AwaitBeginning if *progress != Progress::NotBegun => None,
            Task::AwaitBeginning => {
                until(mark.wait_ms.unwrap_or(WAIT_MS)).or_else(|| Some(self.release(position, now_ms)))
            }
            Task::Release => Some(self.release(position, now_ms)),
            Task::AwaitEnd => (*progress != Progress::Finished).then_some(Decision::Wait),
            Task::Linger(ms) => until(ms).filter(|_| !is_proved && *progress != Progress::Finished),
            _ if std::mem::take(&mut self.must_abandon) => Some(Decision::Abandon),
            _ if is_waiting => Some(Decision::Wait),
            Task::Gate(_) if mark.latest_ms.is_some_and(|latest_ms| now_ms > latest_ms) => {
                Some(self.end_load())
            }
            _ => self.expectation(position, task, now_ms).map(Decision::Expect),
        }
    }

    fn release(&mut self, position: usize, now_ms: u64) -> Decision {
        self.finish_task(now_ms);
        Decision::Release(position)
    }

    /// What a task waits for, if that is still of use.
    fn expectation(&self, position: usize, task: Task, now_ms: u64) -> Option<Expectation> {
        let ScenarioStep { planned, mark, progress, is_proved } = &self.steps[position];
        let wait_ms = mark.wait_ms.unwrap_or(WAIT_MS);
        let failover_ms = if self.lacks_failover { BRIEF_WAIT_MS.min(wait_ms) } else { wait_ms };
        let expect = |condition, wait_ms: u64| Expectation::new(condition, now_ms.saturating_add(wait_ms));
        let writes = |writes, wait_ms| Expectation { writes, ..expect(Condition::Writes, wait_ms) };
        Some(match (task, progress) {
            (Task::Gate(Condition::Ready), _) => {
                let ready = expect(Condition::Ready, self.ready_timeout_ms);
                Expectation { needs_all_nodes: true, compares: mark.compares, ..ready }
            }
            (Task::Gate(condition), _) => {
                let named = self.named.iter().filter(|((number, _), _)| *number == mark.number);
                let hit = named.flat_map(|(_, nodes)| nodes.clone()).collect();
                Expectation { hit, ..expect(condition, failover_ms) }
            }
            (Task::Until(condition), Progress::Begun(hit)) => {
                Expectation { hit: hit.clone(), ..expect(condition, failover_ms) }
            }
            (Task::Writes(count), Progress::NotBegun | Progress::Begun(_)) if !self.has_waited_in_vain => {
                writes(count, WAIT_MS)
            }
            (Task::Attempts(count), _) => writes(count, ATTEMPTS_MS),
            (Task::Phase(condition, writes), Progress::NotBegun | Progress::Begun(_)) if !is_proved => {
                Expectation { writes, ..expect(condition, wait_ms) }
            }
            (Task::Aftermath, _) if *is_proved && !self.registry.effects(planned).has(Effect::Stopped) => {
                writes(AFTERMATH_WRITES, ATTEMPTS_MS)
            }
            _ => return None,
        })
    }

    /// Orders a step, with the nodes that its names stand for by now.
    fn order(&mut self, position: usize, now_ms: u64) -> Decision {
        let ScenarioStep { planned, mark, .. } = &self.steps[position];
        let scenario = mark.number.saturating_sub(mark.keeps_nodes.into());
        let nodes_of = |name: &String| self.named.get(&(scenario, name.clone()));
        let mut step = FaultStep { at_ms: now_ms, ..planned.clone() };
        match mark.name.as_ref().and_then(nodes_of) {
            Some(nodes) => self.registry.aim_at_these(&mut step, nodes),
            None => {
                let avoided: BTreeSet<usize> =
                    mark.besides.iter().filter_map(nodes_of).flatten().copied().collect();
                self.registry.avoid(&mut step, &avoided, self.nodes);
            }
        }
        if !mark.armed && self.registry.spec(&step.fault).is(Feature::TrapsCalls) {
            // It waits for its call for half of its duration.
            step.for_ms = step.for_ms.max(mark.wait_ms.unwrap_or(0).saturating_mul(2));
        }
        let mut order = Order::new(position, step.clone());
        order.is_last_chance = true;
        let is_injection = mark.part == Some(TrialPart::Injection);
        order.stays = is_injection || step.trigger.is_none();
        self.strike = is_injection.then_some(position).or(self.strike);
        self.steps[position].planned = step;
        self.has_waited_in_vain = false;
        self.finish_task(now_ms);
        Decision::Hold(order)
    }

    fn begun(&mut self, position: usize, nodes: &[usize]) {
        let ScenarioStep { mark, progress, .. } = &mut self.steps[position];
        if let Some(name) = mark.name.clone().filter(|_| !nodes.is_empty()) {
            self.named.entry((mark.number, name)).or_insert(nodes.to_vec());
        }
        *progress = Progress::Begun(nodes.to_vec());
    }

    fn proved(&mut self, position: usize) {
        self.steps[position].is_proved = true;
        let is_awaited = matches!(self.tasks.front(), Some(&(_, of, Task::Phase(..))) if of == position);
        self.must_abandon |= is_awaited && self.waiting_since_ms.is_some();
    }

    fn end_wait(&mut self, met: bool) {
        self.has_waited_in_vain = !met;
        self.must_abandon = false;
        match self.tasks.front() {
            Some((.., Task::Gate(Condition::Ready))) if !met => {
                self.tasks.clear();
                self.duration_ms = 0;
            }
            Some((.., Task::Gate(Condition::Ready))) => {}
            Some((.., Task::Gate(_) | Task::Until(_))) => self.lacks_failover = !met,
            _ => {}
        }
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
            Observation::Proved { tag } => self.proved(tag),
            Observation::Waited { met, .. } => self.end_wait(met),
            Observation::Awaited { now_ms } => self.finish_task(now_ms),
            Observation::LoadEnded => self.has_ended = true,
            _ => {}
        }
    }

    fn delay_ms(&self) -> u64 {
        self.delay_ms
    }
}
