//! Rearranges a plan that was drawn as usual, according to a tactic. The drawn steps supply the arguments.

mod away;

use ordeal_core::arguments::log_between;
use ordeal_core::{Condition, Effect, Effects, FaultStep, Plan, Rng, Trigger};
use serde_json::{Value, json};

use super::events::{Cell, Event};
use super::kinds::FaultKind;
use super::{Proposal, Tactic};
use crate::Variation;

/// The duration of a load whose faults are arranged here.
const LOAD_MS: u64 = 20_000;
/// The load before the first fault and after the last.
const MARGIN_MS: u64 = 1_000;
/// The duration of a brief fault, and of the pause after it.
const BRIEF_MS: (u64, u64) = (100, 1_000);
/// Operations per second that few systems reach on one machine. A limit keeps the history small enough to check.
const RATE_MAX: f64 = 10_000.0;
const RATES: [f64; 4] = [0.5, 1.0, 1.0, 2.5];
const KEYS: [u64; 4] = [2, 5, 10, 20];
/// The most faults with a trigger of its own in a run; each one reads the logs while it waits.
const ARMED_MAX: usize = 8;

pub(super) fn apply(proposal: &Proposal, mut plan: Plan) -> Plan {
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
        Tactic::Random => plan = Variation::new(proposal.seed).of(plan),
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

/// The drawn steps that can be repeated, each with its kind.
struct Drawn<'a> {
    steps: Vec<(&'a FaultKind, FaultStep)>,
    nodes: usize,
}

impl<'a> Drawn<'a> {
    fn of(proposal: &'a Proposal, plan: &Plan) -> Self {
        let with_kind = |step: &FaultStep| {
            let kind = proposal.kinds.iter().find(|kind| kind.name == step.fault)?;
            Some((kind, step.clone().without_conditions()))
        };
        Drawn { steps: plan.faults.iter().filter_map(with_kind).collect(), nodes: plan.nodes }
    }

    /// A brief step at this time.
    fn any(&self, at_ms: u64, rng: &mut Rng) -> (&'a FaultKind, FaultStep) {
        let (kind, step) = rng.pick(&self.steps);
        (kind, FaultStep { at_ms, for_ms: brief(rng), ..step.clone() })
    }
}

fn brief(rng: &mut Rng) -> u64 {
    log_between(rng, BRIEF_MS.0, BRIEF_MS.1)
}

/// Lets more clients work as fast as they can.
fn saturate(plan: &mut Plan, rng: &mut Rng) {
    plan.rate = Some(RATE_MAX);
    plan.concurrency *= rng.between(1, 3) as usize;
}

/// Replaces the faults, and ends the load soon after them.
fn fill(plan: &mut Plan, steps: Vec<FaultStep>) {
    plan.duration_ms = steps.iter().map(FaultStep::end_ms).max().unwrap_or(0) + MARGIN_MS;
    plan.faults = steps;
}

/// Aims a step at one node, if the search may. `None`: at the primary, which faults of links cannot select.
fn aim_at(kind: &FaultKind, step: &mut FaultStep, node: Option<usize>) {
    let args = &mut step.args;
    if !kind.is_free || kind.has(Effect::DataDamaged) {
        return;
    }
    if !args["nodes"].is_null() {
        args["nodes"] = node.map_or_else(|| json!("primary"), |node| json!([node]));
    } else if !args["links"].is_null() {
        args["links"] = json!({ "nodes": [node.unwrap_or(0)], "direction": "both" });
    } else if !args["shape"].is_null() {
        *args = node
            .map_or_else(|| json!({ "shape": "primary" }), |node| json!({ "shape": "one", "node": node }));
    }
}

/// Brief faults, one after another. In half of the runs, nodes are stopped directly after a write was acknowledged.
fn storm(drawn: &Drawn<'_>, rng: &mut Rng) -> Vec<FaultStep> {
    let writes = rng.chance(0.5).then(|| log_between(rng, 1, 50));
    let (mut steps, mut at_ms) = (Vec::new(), MARGIN_MS);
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
    let (mut steps, mut at_ms) = (Vec::new(), MARGIN_MS);
    while at_ms < LOAD_MS {
        let (kind, mut first) = drawn.any(at_ms, rng);
        let (next_kind, mut second) = drawn.any(at_ms, rng);
        let named = second.args["nodes"][0].as_u64().or(first.args["nodes"][0].as_u64());
        let node = named.unwrap_or_else(|| rng.below(drawn.nodes as u64)) as usize;
        aim_at(kind, &mut first, Some(node));
        aim_at(next_kind, &mut second, Some(node));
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
            let at =
                [("call", json!(call)), ("path", json!(path)), ("nth", json!(1)), ("nodes", json!("all"))];
            at.into_iter().for_each(|(name, value)| step.args[name] = value);
            continue;
        }
        if let Some((_, Some(action))) = &cell.cause {
            step.args["action"] = json!(action);
        }
        let Some((_, example)) = drawn.steps.iter().find(|(kind, _)| kind.name == cell.fault) else {
            continue;
        };
        let for_ms = brief(rng).min(plan.duration_ms - step.at_ms);
        let mut strike =
            FaultStep { at_ms: step.at_ms, for_ms, trigger: cell.event.trigger(), ..example.clone() };
        // An orderly shutdown would let the node finish what it has begun.
        strike.args.as_object_mut().and_then(|args| args.remove("signal"));
        strike.args["nodes"] = json!(if rng.chance(0.8) { "that-node" } else { "all" });
        armed.push(strike);
    }
    plan.faults.extend(armed);
}

/// Damage persists, so faults that each hit a minority must all hit the same one.
pub(super) fn damage_the_same_nodes(steps: &mut [FaultStep]) {
    let mut first: Option<Value> = None;
    for step in steps.iter_mut().filter(|step| Effects::of_step(step).has(Effect::DataDamaged)) {
        step.args["nodes"] = first.get_or_insert_with(|| step.args["nodes"].clone()).clone();
    }
}
