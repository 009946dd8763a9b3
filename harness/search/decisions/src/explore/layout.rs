//! Writes down faults and waits, one after another, as the scenarios of an ordinary plan. The steps that the
//! planner has drawn supply the arguments.

use ordeal_core::{Condition, FaultStep, Marks, Rng, ScenarioMark, Trigger};
use ordeal_nemesis::{Change, Need, Registry, Selection};

use super::kinds::FaultKind;

/// The writes of a burst: more than the smallest thresholds of most systems.
pub(super) const BURST: u64 = 15;
/// The least time from one beginning or end to the next. It only keeps their order.
const GAP_MS: u64 = 10;
/// How long a stalled disk takes for each sync.
const STALL_US: u64 = 10_000_000;

/// The nodes of a step.
pub(super) enum On {
    These(Vec<usize>),
    Primary,
    /// The one where its trigger occurs.
    ThatNode,
}

/// A step that was begun.
#[derive(Clone, Copy)]
pub(super) struct StepId(usize);

/// What the next beginning or end waits for.
#[derive(Clone, Copy)]
struct Wait {
    condition: Option<Condition>,
    writes: u64,
}

/// The limits of the waits in a plan.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Pace {
    /// How long to wait for the system to react.
    pub(super) reaction_timeout_ms: u64,
    /// The time of the load after which no scenario begins.
    pub(super) latest_ms: u64,
}

pub(super) struct Layout<'a> {
    drawn: &'a [FaultStep],
    registry: Registry,
    pub(super) pace: Pace,
    pub(super) rng: Rng,
    /// A random number that is the same for all scenarios.
    pub(super) turn: usize,
    steps: Vec<FaultStep>,
    now_ms: u64,
    /// The number of the current scenario.
    scenario: u32,
    /// The number of its last step.
    position: u32,
    wait: Option<Wait>,
}

impl<'a> Layout<'a> {
    pub(super) fn new(drawn: &'a [FaultStep], registry: Registry, pace: Pace, rng: Rng) -> Self {
        Layout {
            drawn,
            registry,
            pace,
            turn: rng.clone().next_u64() as usize,
            rng,
            steps: Vec::new(),
            now_ms: 0,
            scenario: 0,
            position: 0,
            wait: None,
        }
    }

    pub(super) fn into_steps(self) -> Vec<FaultStep> {
        self.steps
    }

    /// The next step begins a scenario: when all nodes are ready, have been compared, and have served a burst.
    pub(super) fn next_scenario(&mut self) {
        self.scenario += 1;
        self.position = 0;
        self.wait_for(Condition::Ready, BURST);
    }

    /// The next beginning or end waits for the condition, and then for so many writes.
    pub(super) fn wait_for(&mut self, condition: Condition, writes: u64) {
        self.wait = Some(Wait { condition: Some(condition), writes });
    }

    /// Before the next beginning or end, clients try a few writes.
    pub(super) fn try_writes(&mut self) {
        self.wait = Some(Wait { condition: None, writes: BURST });
    }

    /// Lets this much time pass before the next beginning or end.
    pub(super) fn pause(&mut self, ms: u64) {
        self.now_ms += ms;
    }

    /// Begins a fault that is in force on these nodes until its end. `None` if no step of its kind was drawn.
    pub(super) fn begin(&mut self, kind: &FaultKind, on: On) -> Option<StepId> {
        let mut step = self.drawn_step(kind)?;
        // Of the marks that it was drawn with, only this one still applies.
        step.marks = Marks { minority: step.marks.minority, ..Marks::default() };
        for change in [Change::StayDown, Change::Abrupt, Change::StallSyncs(STALL_US)] {
            self.registry.change(&mut step, change);
        }
        match on {
            On::These(nodes) => {
                self.registry.aim_at(&mut step, nodes.first().copied());
                self.registry.select(&mut step, &Selection::These(nodes));
            }
            On::Primary => self.registry.aim_at(&mut step, None),
            On::ThatNode => self.registry.select(&mut step, &Selection::ThatNode),
        }
        let mark = ScenarioMark {
            armed: true,
            wait_ms: Some(self.pace.reaction_timeout_ms),
            ..ScenarioMark::default()
        };
        Some(self.add(step, mark))
    }

    /// Lets a step begin directly after a write of the next burst is acknowledged.
    pub(super) fn at_a_write(&mut self, id: StepId) {
        let count = self.rng.between(1, BURST);
        self.step(id).trigger = Some(Trigger::Acknowledged { count, f: None, node: None });
        self.mark(id, |_, mark| mark.armed = false);
    }

    /// Ends a step that was begun.
    pub(super) fn end(&mut self, id: StepId) {
        self.now_ms += GAP_MS;
        let step = &mut self.steps[id.0];
        step.for_ms = self.now_ms - step.at_ms;
        if let Some(wait) = self.wait.take() {
            self.mark(id, |marks, mark| {
                marks.until = wait.condition;
                mark.writes = Some(wait.writes);
            });
        }
    }

    /// Adds a step with the nodes and the duration that it was drawn with. The load runs while it lasts.
    pub(super) fn add_drawn(&mut self, step: FaultStep) {
        let for_ms = step.for_ms;
        let id = self.add(step, ScenarioMark::default());
        self.pause(for_ms);
        self.end(id);
    }

    /// A copy of one of the drawn steps of this kind, without its conditions and its stage.
    pub(super) fn drawn_step(&mut self, kind: &FaultKind) -> Option<FaultStep> {
        let candidates: Vec<&FaultStep> =
            self.drawn.iter().filter(|step| self.is_of_kind(step, kind)).collect();
        if candidates.is_empty() {
            return None;
        }
        let mut step = (*self.rng.pick(&candidates)).clone().without_conditions();
        step.marks.stage = None;
        step.marks.long = None;
        if let Some(action) = &kind.action {
            self.registry.change(&mut step, Change::Action(action));
        }
        Some(step)
    }

    fn is_of_kind(&self, step: &FaultStep, kind: &FaultKind) -> bool {
        if step.fault != kind.name {
            return false;
        }
        match (&kind.action, self.registry.need(step)) {
            // A step with arguments of the user keeps its action. Any other can be given the wanted one.
            (Some(wanted), Some(Need::Action(action))) => kind.is_free || *wanted == action,
            _ => true,
        }
    }

    /// The nodes that a drawn step is known to hit, among so many.
    pub(super) fn nodes_of(&self, step: &FaultStep, nodes: usize) -> Vec<usize> {
        self.registry.selection(step).map(|selection| selection.known(nodes)).unwrap_or_default()
    }

    pub(super) fn step(&mut self, id: StepId) -> &mut FaultStep {
        &mut self.steps[id.0]
    }

    pub(super) fn change(&mut self, id: StepId, change: Change<'_>) {
        self.registry.change(&mut self.steps[id.0], change);
    }

    /// Changes the marks of a step.
    pub(super) fn mark(&mut self, id: StepId, change: impl FnOnce(&mut Marks, &mut ScenarioMark)) {
        let marks = &mut self.steps[id.0].marks;
        let mut mark = marks.scenario.take().unwrap_or_default();
        change(marks, &mut mark);
        marks.scenario = Some(mark);
    }

    fn add(&mut self, step: FaultStep, mut mark: ScenarioMark) -> StepId {
        self.now_ms += GAP_MS;
        self.position += 1;
        mark.number = self.scenario;
        mark.step = self.position;
        // Before each further scenario, the nodes are compared, and the run may end if it is late.
        mark.compares = self.position == 1 && self.scenario > 1;
        mark.latest_ms = mark.compares.then_some(self.pace.latest_ms);
        let wait = self.wait.take();
        mark.writes_before = wait.map(|wait| wait.writes);
        let id = StepId(self.steps.len());
        self.steps.push(FaultStep { at_ms: self.now_ms, for_ms: GAP_MS, ..step });
        self.mark(id, |marks, own| {
            marks.after = wait.and_then(|wait| wait.condition);
            *own = mark;
        });
        id
    }
}
