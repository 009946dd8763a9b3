//! Turns scenarios into the steps of an ordinary plan. Steps that were drawn as usual supply the arguments.

use ordeal_core::arguments::log_between;
use ordeal_core::internal::{Marks, ScenarioMark};
use ordeal_core::{Condition, Effect, FaultStep, Rng, Trigger};
use ordeal_nemesis::internal::{Change, Feature, Need, Registry, Selection};
use ordeal_nemesis::once_at_a_time;

use super::events::Event;
use super::kinds::FaultKind;
use super::scenario::{On, Step, Until, When};

/// The duration of a brief fault, and of the pause before a scenario.
const BRIEF_MS: (u64, u64) = (100, 1_000);
/// The pause before a step that meets the recovery from the previous one, and before one that does not.
const JUST_AFTER_MS: (u64, u64) = (1, 1_500);
const LONG_AFTER_MS: (u64, u64) = (500, 3_000);
/// The least duration of a step that lasts until a condition is met.
const LEAST_MS: u64 = 400;
/// For how long the load needs to run to make many writes. At the highest rate it is for longer, because other runs have
/// the smaller numbers.
const MANY_WRITES_MS: (u64, u64) = (1_500, 15_000);
const MOST_WRITES_MS: (u64, u64) = (4_000, 15_000);
/// How much longer than a failover a step lasts, in percent.
const BEYOND_FAILOVER: (u64, u64) = (150, 400);
/// By how much an absence exceeds the promised time for a failover, and its least duration.
const BEYOND_PROMISE_MS: (u64, u64) = (5_000, 15_000);
/// A step is armed this long before the one that leads to its event.
const ARMING_MS: u64 = 60;
/// How long a step waits for its event when nothing else is left to do.
const EVENT_WAIT_MS: u64 = 2_000;
/// The probability that a step during a long one begins only when that has met its condition.
const LATE_OVERLAP: f64 = 0.6;
/// The probability that [`On::One`] is the run's usual node.
const FOCUS: f64 = 0.7;

/// What the durations of steps depend on.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Pace {
    /// How long a failover takes, as far as is known.
    pub(super) failover_ms: u64,
    /// How long to wait for the system to react.
    pub(super) patience_ms: u64,
    /// The time for a failover that the system promises.
    pub(super) promised_ms: u64,
    /// The time of the load after which no scenario begins.
    pub(super) latest_ms: u64,
}

impl Pace {
    /// Rather less than a scenario takes.
    pub(super) fn least_ms(&self, steps: &[Step]) -> u64 {
        let lasts_ms = |step: &Step| match step.until {
            Until::Soon | Until::Writes => BRIEF_MS.1 / 2,
            Until::ManyWrites => 2 * MANY_WRITES_MS.0,
            Until::NewPrimary => self.failover_ms / 2,
            Until::BeyondFailover | Until::BeyondPromise => self.failover_ms,
        };
        BRIEF_MS.1 / 2 + steps.iter().map(lasts_ms).sum::<u64>()
    }
}

/// A step with its place in the plan.
struct Placed<'a> {
    kind: &'a FaultKind,
    step: FaultStep,
    mark: ScenarioMark,
    on: On,
    /// The node that its name stands for in the plan. During the run it may be another.
    node: usize,
}

impl Placed<'_> {
    fn is_active_at(&self, at_ms: u64) -> bool {
        (self.step.at_ms..self.step.end_ms()).contains(&at_ms)
    }

    /// Whether it keeps away from the nodes of an earlier step.
    fn avoids(&self, earlier: &Placed<'_>) -> bool {
        let is_damage_beside =
            self.kind.has(Effect::DataDamaged) && matches!(earlier.on, On::Another | On::Others);
        is_damage_beside || earlier.mark.name.as_ref().is_some_and(|name| self.mark.besides.contains(name))
    }
}

/// Lays out the scenarios of one run.
pub(super) struct Layout<'a> {
    pub(super) kinds: &'a [FaultKind],
    pub(super) drawn: &'a [FaultStep],
    pub(super) registry: Registry,
    pub(super) nodes: usize,
    /// The usual node of [`On::One`].
    pub(super) focus: usize,
    pub(super) writes_per_s: u64,
    pub(super) is_saturated: bool,
    pub(super) pace: Pace,
    pub(super) rng: &'a mut Rng,
}

impl<'a> Layout<'a> {
    /// The steps of these scenarios, one after another.
    pub(super) fn steps(&mut self, scenarios: &[Vec<Step>]) -> Vec<FaultStep> {
        let mut all: Vec<FaultStep> = Vec::new();
        for (number, steps) in (1..).zip(scenarios) {
            let from_ms = all.iter().map(FaultStep::end_ms).max().unwrap_or(0) + self.between(BRIEF_MS);
            let mut placed = Vec::new();
            for (position, step) in (1..).zip(steps) {
                let mark = ScenarioMark { number, step: position, ..ScenarioMark::default() };
                // The faults may not be usable after all.
                let Some(next) = self.place(step, mark, &mut placed, from_ms) else { break };
                placed.push(next);
            }
            self.drop_hopeless_waits(&mut placed);
            // A step that is armed for the first one comes before it.
            if let Some(first) = placed.iter_mut().min_by_key(|it| it.step.at_ms) {
                first.step.set_after(Condition::Ready);
                first.mark.latest_ms = Some(self.pace.latest_ms).filter(|_| number > 1);
            }
            all.extend(placed.into_iter().map(|Placed { mut step, mark, .. }| {
                Marks::edit(&mut step.args, |marks| marks.scenario = Some(mark));
                step
            }));
        }
        all
    }

    fn between(&mut self, (least, most): (u64, u64)) -> u64 {
        log_between(self.rng, least, most)
    }

    /// One of the drawn steps of this kind.
    fn example(&mut self, kind: &FaultKind) -> Option<FaultStep> {
        let has_action = |step: &FaultStep| match (&kind.action, self.registry.need(step)) {
            (Some(wanted), Some(Need::Action(action))) => kind.is_free || *wanted == action,
            _ => true,
        };
        let drawn: Vec<_> =
            self.drawn.iter().filter(|step| step.fault == kind.name && has_action(step)).collect();
        let mut step =
            (*drawn.get(self.rng.below(drawn.len().max(1) as u64) as usize)?).clone().without_conditions();
        kind.action.iter().for_each(|action| self.registry.change(&mut step, Change::Action(action)));
        Some(step)
    }

    fn place(
        &mut self,
        step: &Step,
        mark: ScenarioMark,
        earlier: &mut [Placed<'a>],
        from_ms: u64,
    ) -> Option<Placed<'a>> {
        let kind = self.kinds.iter().find(|kind| kind.label() == step.fault)?;
        let mark = ScenarioMark { wait_ms: Some(self.pace.patience_ms), ..mark };
        let mut placed = Placed { kind, step: self.example(kind)?, mark, on: step.on, node: self.focus };
        self.aim(&mut placed, earlier);
        self.set_end(&mut placed, step.until);
        self.set_beginning(&mut placed, &step.when, earlier, from_ms);
        Some(placed)
    }

    /// Sets the nodes of a step, and its names for them.
    fn aim(&mut self, placed: &mut Placed<'_>, earlier: &[Placed<'_>]) {
        let Placed { step, mark, on, node, kind } = placed;
        let (registry, previous) = (self.registry, earlier.len().saturating_sub(1));
        let related = match *on {
            On::Same => earlier.get(previous),
            On::Lagging(position) => earlier.get(position),
            _ => None,
        };
        // The latest come first, and one node must be left.
        let mut avoided: Vec<&Placed<'_>> = earlier.iter().rev().filter(|it| it.on.is_one()).collect();
        match on {
            On::Another => {}
            On::NextPrimary => {
                avoided.retain(|it| it.kind.takes_a_node_away() || kind.needs_other_nodes_than(it.kind));
            }
            On::Others => avoided.truncate(1),
            _ => avoided.clear(),
        }
        avoided.truncate((self.nodes / 2).max(1));
        mark.besides = avoided.iter().filter_map(|it| it.mark.name.clone()).collect();
        mark.besides.dedup();
        let own_name = on.is_one().then(|| char::from(b'a' + earlier.len() as u8).to_string());
        mark.name = related.map_or(own_name, |related| related.mark.name.clone());
        let others: Vec<usize> =
            (0..self.nodes).filter(|node| avoided.iter().all(|it| it.node != *node)).collect();
        *node = match (related, *on) {
            (Some(related), _) => related.node,
            (_, On::Another | On::NextPrimary) => {
                let mut others = others.clone();
                self.rng.shuffle(&mut others);
                others.into_iter().min_by_key(|node| *node == self.focus).unwrap_or(self.focus)
            }
            (_, On::One) if !self.rng.chance(FOCUS) => self.rng.below(self.nodes as u64) as usize,
            _ => self.focus,
        };
        let is_primary = |on| matches!(on, On::Primary | On::NextPrimary);
        match *on {
            On::Drawn => {}
            On::All => registry.select(step, &Selection::All),
            On::ThatNode => registry.select(step, &Selection::ThatNode),
            On::Others => registry.select(step, &Selection::These(others)),
            on if is_primary(related.map_or(on, |related| related.on)) => registry.aim_at(step, None),
            _ => registry.aim_at(step, Some(*node)),
        }
    }

    /// Sets the duration of a step, and the condition for its end.
    fn set_end(&mut self, Placed { kind, step, mark, .. }: &mut Placed<'_>, until: Until) {
        let beyond_ms = self.pace.failover_ms * self.between(BEYOND_FAILOVER) / 100;
        step.for_ms = match until {
            Until::Soon if kind.can_be_brief() => self.between(BRIEF_MS),
            Until::Soon => step.for_ms.max(BRIEF_MS.1),
            Until::Writes | Until::ManyWrites | Until::NewPrimary => LEAST_MS,
            Until::BeyondFailover => beyond_ms,
            Until::BeyondPromise => (self.pace.promised_ms + BEYOND_PROMISE_MS.0).max(BEYOND_PROMISE_MS.1),
        };
        match until {
            Until::Soon => return,
            Until::Writes | Until::ManyWrites => step.set_until(Condition::Writes),
            Until::NewPrimary => step.set_until(Condition::NewPrimary),
            Until::BeyondFailover | Until::BeyondPromise => {}
        }
        if until == Until::ManyWrites {
            let range_ms = if self.is_saturated { MOST_WRITES_MS } else { MANY_WRITES_MS };
            mark.writes = Some((self.writes_per_s * self.between(range_ms)).div_ceil(1_000));
        }
        if kind.is_free {
            self.registry.change(step, Change::StayDown);
            self.registry.change(step, Change::StallSyncs(beyond_ms * 1_000));
        }
    }

    fn set_beginning(
        &mut self,
        placed: &mut Placed<'_>,
        when: &When,
        earlier: &mut [Placed<'_>],
        from_ms: u64,
    ) {
        let all_ended_ms = earlier.iter().map(|it| it.step.end_ms()).max().unwrap_or(from_ms);
        let Placed { kind, step, mark, .. } = placed;
        match when {
            When::At(Event::File(call, path)) => self.registry.change(step, Change::TrapCall(call, path)),
            When::At(event) => step.trigger = event.trigger(),
            When::AtWrite => {
                step.trigger =
                    Some(Trigger::Acknowledged { count: self.between((1, 50)), f: None, node: None });
            }
            _ => {}
        }
        if step.trigger.is_some() {
            // An orderly shutdown would let the node finish what it has begun.
            self.registry.change(step, Change::Abrupt);
        }
        if matches!(when, When::At(_)) || kind.is(Feature::TrapsCalls) {
            mark.wait_ms = Some(EVENT_WAIT_MS);
        }
        let Some(previous) = earlier.last_mut() else { return step.at_ms = from_ms + ARMING_MS };
        let (begins_ms, ends_ms) = (previous.step.at_ms, previous.step.end_ms());
        step.at_ms = match when {
            When::During => {
                if let Some(condition) = previous.step.until().filter(|_| self.rng.chance(LATE_OVERLAP)) {
                    // Writes also show that there is a new primary.
                    step.set_after(Condition::Writes);
                    mark.writes_before =
                        previous.mark.writes.take().filter(|_| condition == Condition::Writes);
                }
                begins_ms + self.between((1, (ends_ms - begins_ms).saturating_sub(1).max(1)))
            }
            // A trap holds its nodes, so it can only wait for their restart.
            When::At(_) if step.trigger.is_none() && kind.needs_other_nodes_than(previous.kind) => ends_ms,
            When::At(_) => {
                step.for_ms = step.for_ms.max(2 * ARMING_MS);
                begins_ms.saturating_sub(ARMING_MS)
            }
            When::JustAfter => ends_ms + self.between(JUST_AFTER_MS),
            When::AtWrite | When::LongAfter => {
                step.set_after(if *when == When::AtWrite { Condition::Writes } else { Condition::Ready });
                all_ended_ms + self.between(if *when == When::AtWrite { BRIEF_MS } else { LONG_AFTER_MS })
            }
        };
        // A step with a trigger waits for its nodes by itself.
        while placed.step.trigger.is_none()
            && let Some(other) = earlier.iter().find(|other| is_in_the_way(other, placed))
        {
            placed.step.at_ms = other.step.end_ms() + 1;
        }
    }

    /// Removes the waits for writes at times when most nodes may be away.
    fn drop_hopeless_waits(&self, placed: &mut [Placed<'_>]) {
        let is_hopeless = |placed: &[Placed<'_>], at_ms: u64| {
            let away = placed.iter().filter(|it| it.is_active_at(at_ms) && it.kind.may_stop_writes());
            let away: usize = away.map(|it| if it.on.is_one() { 1 } else { self.nodes }).sum();
            away > (self.nodes.saturating_sub(1) / 2).max(1)
        };
        for position in 0..placed.len() {
            let step = &placed[position].step;
            let marks = Marks::of(&step.args);
            let after = marks.after.filter(|_| !is_hopeless(placed, step.at_ms.saturating_sub(1)));
            let until = marks.until.filter(|_| !is_hopeless(placed, step.end_ms() - 1));
            let Placed { step, mark, .. } = &mut placed[position];
            Marks { after, until, ..marks }.store(&mut step.args);
            mark.writes_before = mark.writes_before.filter(|_| after.is_some());
            mark.writes = mark.writes.filter(|_| until.is_some());
        }
    }
}

/// Whether an earlier step may hold the nodes of this one, at some time during it.
fn is_in_the_way(earlier: &Placed<'_>, placed: &Placed<'_>) -> bool {
    let overlaps = placed.step.at_ms < earlier.step.end_ms() && earlier.step.at_ms < placed.step.end_ms();
    let shares_a_node = || once_at_a_time(&[earlier.step.clone(), placed.step.clone()]).is_err();
    overlaps
        && placed.kind.needs_other_nodes_than(earlier.kind)
        && (!placed.avoids(earlier) || shares_a_node())
}
