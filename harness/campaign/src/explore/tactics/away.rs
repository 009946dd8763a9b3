//! The tactics that take one node away, and let it return with an old state.

use ordeal_core::{Condition, FaultStep, Plan, Rng};
use ordeal_nemesis::internal::{Change, Feature, Selection};

use crate::explore::drawn::{Drawn, LOAD_MS, MARGIN_MS, brief, saturate};
use crate::explore::{FaultKind, Proposal};

/// How long a node stays away to miss very many writes.
const ABSENCE_MS: (u64, u64) = (15_000, 30_000);
/// By how much that exceeds the time that the system may take to fail over.
const BEYOND_FAILOVER_MS: u64 = 5_000;
/// The load after its return.
const RETURN_MS: u64 = 6_000;
/// How long a node stays away at least, if the others must react in that time.
const REACTION_MS: (u64, u64) = (1_500, 5_000);
/// How long a stuck disk holds up a sync. It exceeds the usual timeouts of elections and leases.
const STUCK_MS: (u64, u64) = (4_000, 10_000);

/// A step of this kind that takes a node away until it is healed. `None`: the primary.
fn away(kind: &FaultKind, drawn: &Drawn<'_>, node: Option<usize>, rng: &mut Rng) -> Option<FaultStep> {
    let steps: Vec<&FaultStep> =
        drawn.steps.iter().filter(|(of, _)| *of == kind).map(|(_, step)| step).collect();
    let mut step = (*steps.get(rng.below(steps.len().max(1) as u64) as usize)?).clone();
    drawn.aim_at(kind, &mut step, node);
    drawn.registry.change(&mut step, Change::StayDown);
    if kind.is(Feature::DelaysCalls) {
        drawn.registry.change(&mut step, Change::StallSyncs(rng.between(STUCK_MS.0, STUCK_MS.1) * 1_000));
    }
    Some(step)
}

/// One node misses so many writes that it needs a snapshot. Meanwhile the others must carry on, if the system promises
/// that. A node with a stuck disk may still answer, so nothing is demanded then.
pub(super) fn absence(plan: &mut Plan, proposal: &Proposal, drawn: &Drawn<'_>, rng: &mut Rng) {
    let (kind, node) = (drawn.steps[0].0, rng.below(drawn.nodes as u64) as usize);
    let Some(mut step) = away(kind, drawn, Some(node), rng) else { return };
    let limit_ms = proposal.failover_ms.filter(|_| !kind.is(Feature::DelaysCalls));
    let least_ms = limit_ms.map_or(0, |limit_ms| limit_ms + BEYOND_FAILOVER_MS);
    (step.at_ms, step.for_ms) = (MARGIN_MS, rng.between(ABSENCE_MS.0, ABSENCE_MS.1).max(least_ms));
    step.set_after(Condition::Ready);
    plan.max_outage_ms = plan.max_outage_ms.or(limit_ms);
    (plan.duration_ms, plan.faults) = (step.end_ms() + RETURN_MS, vec![step]);
    saturate(plan, rng);
}

/// Rounds in which a node misses writes, often while the others are halted briefly. When it returns, the primary is taken
/// away, so that the outdated node is needed for the election and may even win it.
pub(super) fn rejoin(proposal: &Proposal, drawn: &Drawn<'_>, rng: &mut Rng) -> Vec<FaultStep> {
    let (mut steps, mut at_ms) = (Vec::new(), MARGIN_MS);
    let reaction = if proposal.has_primary { Condition::NewPrimary } else { Condition::Writes };
    let lasting = |node, at_ms, until, rng: &mut Rng| {
        let step = away(proposal.kinds.first()?, drawn, node, rng)?;
        let mut step = FaultStep { at_ms, for_ms: rng.between(REACTION_MS.0, REACTION_MS.1), ..step };
        step.set_until(until);
        Some(step)
    };
    while at_ms < LOAD_MS {
        let node = rng.below(drawn.nodes as u64) as usize;
        let others: Vec<usize> = (0..drawn.nodes).filter(|other| *other != node).collect();
        let Some(mut absence) = lasting(Some(node), at_ms, Condition::Writes, rng) else { break };
        absence.set_after(Condition::Ready);
        let halt = proposal.kinds.get(1).filter(|_| rng.chance(0.75));
        steps.extend(halt.and_then(|kind| away(kind, drawn, Some(node), rng)).map(|mut step| {
            drawn.registry.select(&mut step, &Selection::These(others.clone()));
            FaultStep { at_ms: at_ms + 100, for_ms: brief(rng), ..step }
        }));
        let primary = (!proposal.has_primary).then(|| *rng.pick(&others));
        let Some(failover) = lasting(primary, absence.end_ms(), reaction, rng) else { break };
        at_ms = failover.end_ms() + brief(rng);
        steps.extend([absence, failover]);
    }
    steps
}
