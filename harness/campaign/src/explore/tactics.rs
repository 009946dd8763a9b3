//! Rearranges a plan that was drawn as usual, according to a tactic. The drawn steps supply the arguments.

mod away;

use ordeal_core::arguments::log_between;
use ordeal_core::{Condition, Effect, FaultStep, Plan, Rng, Trigger};
use ordeal_nemesis::internal::{Change, Registry, Selection, confine_minorities};

use super::drawn::{Drawn, LOAD_MS, MARGIN_MS, brief, saturate};
use super::events::{Cell, Event};
use super::proposal::{Proposal, Tactic};
use crate::Variation;

const RATES: [f64; 4] = [0.5, 1.0, 1.0, 2.5];
const KEYS: [u64; 4] = [2, 5, 10, 20];
/// The most faults with a trigger of its own in a run; each one reads the logs while it waits.
const ARMED_MAX: usize = 8;
/// The share of runs in which killed nodes are lost with their machine.
const SILENT: f64 = 0.3;

impl Proposal {
    /// Arranges the faults and the load of a plan. They stay as drawn if the result is not possible.
    #[must_use]
    pub fn apply(&self, drawn: Plan, is_possible: impl Fn(&Plan) -> bool) -> Plan {
        let mut plans = [arrange(self, drawn.clone()), drawn];
        if !self.is_fixed {
            plans.iter_mut().for_each(|plan| damage_the_same_nodes(&mut plan.faults, self.registry));
        }
        plans.iter_mut().for_each(|plan| confine_minorities(&mut plan.faults, self.registry));
        let [arranged, drawn] = plans;
        let mut plan = if is_possible(&arranged) { arranged } else { drawn };
        if Rng::fork(self.seed, "silent").chance(SILENT) {
            plan.faults.iter_mut().for_each(|step| self.registry.change(step, Change::Silent));
        }
        plan
    }
}

fn arrange(proposal: &Proposal, mut plan: Plan) -> Plan {
    let rng = &mut Rng::fork(proposal.seed, "tactic");
    let is_background = |step: &mut FaultStep| proposal.background.iter().any(|kind| kind.name == step.fault);
    let background = plan.faults.extract_if(.., is_background).last();
    plan.fault_kinds.retain(|name| proposal.background.iter().all(|kind| kind.name != *name));
    let drawn = Drawn::of(proposal, &plan);
    if proposal.tactic != Tactic::Random {
        plan.keys = plan.keys.min(*rng.pick(&KEYS));
        plan.rate = plan.rate.map(|rate| rate * *rng.pick(&RATES));
    }
    match proposal.tactic {
        Tactic::Random => plan = Variation::new(proposal.seed).vary(plan, proposal.registry),
        Tactic::Calm => {
            plan.duration_ms = LOAD_MS;
            saturate(&mut plan, rng);
        }
        Tactic::Change => {}
        // The faults may not be usable after all.
        _ if drawn.steps.is_empty() => {}
        Tactic::Strike => strike(&mut plan, &proposal.strikes, &drawn, rng),
        Tactic::Storm => fill(&mut plan, storm(&drawn, rng)),
        Tactic::SameNode => fill(&mut plan, same_node(&drawn, rng)),
        Tactic::Absence => away::absence(&mut plan, proposal, &drawn, rng),
        Tactic::Rejoin => fill(&mut plan, away::rejoin(proposal, &drawn, rng)),
    }
    plan.faults.extend(background.map(|step| FaultStep {
        at_ms: 0,
        for_ms: plan.duration_ms,
        ..step.without_conditions()
    }));
    plan.faults.sort_by_key(|step| (step.at_ms, step.trigger.is_none()));
    plan.fault_kinds.clear();
    plan.fault_kinds = plan.all_fault_kinds();
    plan
}

/// Replaces the faults, and ends the load soon after them.
fn fill(plan: &mut Plan, steps: Vec<FaultStep>) {
    plan.duration_ms = steps.iter().map(FaultStep::end_ms).max().unwrap_or(0) + MARGIN_MS;
    plan.faults = steps;
}

/// Brief faults, one after another. In half of the runs, nodes are stopped directly after a write was acknowledged.
fn storm(drawn: &Drawn<'_>, rng: &mut Rng) -> Vec<FaultStep> {
    let writes = rng.chance(0.5).then(|| log_between(rng, 1, 50));
    let mut steps = Vec::new();
    let mut at_ms = MARGIN_MS;
    while at_ms < LOAD_MS {
        let (kind, mut step) = drawn.any(at_ms, rng);
        step.set_after(Condition::Writes);
        if kind.halts_a_node() {
            step.trigger = writes.map(|count| Trigger::Acknowledged { count, f: None, node: None });
        }
        at_ms = step.end_ms() + brief(rng);
        steps.push(step);
    }
    steps
}

/// Pairs of faults on one node. The second comes while the first is active, or while the node recovers from it.
fn same_node(drawn: &Drawn<'_>, rng: &mut Rng) -> Vec<FaultStep> {
    let mut steps = Vec::new();
    let mut at_ms = MARGIN_MS;
    while at_ms < LOAD_MS {
        let (kind, mut first) = drawn.any(at_ms, rng);
        let (next_kind, mut second) = drawn.any(at_ms, rng);
        let first_named = |step: &FaultStep| match drawn.registry.selection(step) {
            Some(Selection::These(nodes)) => nodes.first().copied(),
            _ => None,
        };
        let named = first_named(&second).or(first_named(&first));
        let node = named.unwrap_or_else(|| rng.below(drawn.nodes as u64) as usize);
        drawn.aim_at(kind, &mut first, Some(node));
        drawn.aim_at(next_kind, &mut second, Some(node));
        first.set_after(Condition::Ready);
        second.at_ms = match (kind.can_overlap || next_kind.can_overlap) && !kind.clashes_with(next_kind) {
            true => at_ms + log_between(rng, 1, first.for_ms),
            false => first.end_ms() + log_between(rng, 10, 3_000),
        };
        at_ms = first.end_ms().max(second.end_ms()) + brief(rng);
        steps.extend([first, second]);
    }
    steps
}

/// Arms the strikes where their causes begin, in turn.
fn strike(plan: &mut Plan, cells: &[Cell], drawn: &Drawn<'_>, rng: &mut Rng) {
    let (mut armed, mut turn) = (Vec::new(), 0);
    for step in &mut plan.faults {
        let is_due = |cell: &&Cell| match (&cell.event, &cell.cause) {
            (Event::File(..), _) => cell.fault == step.fault,
            (_, cause) => armed.len() < ARMED_MAX && cause.as_ref().is_none_or(|cause| cause.0 == step.fault),
        };
        let due: Vec<&Cell> = cells.iter().filter(is_due).collect();
        let Some(cell) = due.get(turn % due.len().max(1)) else { continue };
        turn += 1;
        if let Event::File(call, path) = &cell.event {
            drawn.registry.change(step, Change::TrapCall(call, path));
            drawn.registry.select(step, &Selection::All);
            continue;
        }
        if let Some((_, Some(action))) = &cell.cause {
            drawn.registry.change(step, Change::Action(action));
        }
        let Some((_, example)) = drawn.steps.iter().find(|(kind, _)| kind.name == cell.fault) else {
            continue;
        };
        let for_ms = brief(rng).min(plan.duration_ms - step.at_ms);
        let mut strike =
            FaultStep { at_ms: step.at_ms, for_ms, trigger: cell.event.trigger(), ..example.clone() };
        // An orderly shutdown would let the node finish what it has begun.
        drawn.registry.change(&mut strike, Change::Abrupt);
        drawn
            .registry
            .select(&mut strike, if rng.chance(0.8) { &Selection::ThatNode } else { &Selection::All });
        armed.push(strike);
    }
    plan.faults.extend(armed);
}

/// Damage persists, so faults that each hit a minority must all hit the same one.
fn damage_the_same_nodes(steps: &mut [FaultStep], registry: Registry) {
    let mut first = None;
    for step in steps.iter_mut().filter(|step| registry.effects(step).has(Effect::DataDamaged)) {
        if let Some(nodes) = registry.selection(step) {
            registry.select(step, first.get_or_insert(nodes));
        }
    }
}
