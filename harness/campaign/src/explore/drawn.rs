//! What tactics share: the steps that were drawn as usual, which supply the arguments, and the size of a load.

use ordeal_core::arguments::log_between;
use ordeal_core::{Effect, FaultStep, Plan, Rng};
use ordeal_nemesis::internal::Registry;

use super::kinds::FaultKind;
use super::proposal::Proposal;

/// The duration of a load whose faults are arranged here.
pub(super) const LOAD_MS: u64 = 20_000;
/// The load before the first fault and after the last.
pub(super) const MARGIN_MS: u64 = 1_000;
/// The duration of a brief fault, and of the pause after it.
const BRIEF_MS: (u64, u64) = (100, 1_000);
/// Operations per second that few systems reach on one machine. A limit keeps the history small enough to check.
const RATE_MAX: f64 = 10_000.0;

/// The drawn steps that can be repeated, each with its kind.
pub(super) struct Drawn<'a> {
    pub(super) steps: Vec<(&'a FaultKind, FaultStep)>,
    pub(super) nodes: usize,
    pub(super) registry: Registry,
}

impl<'a> Drawn<'a> {
    pub(super) fn of(proposal: &'a Proposal, plan: &Plan) -> Self {
        let with_kind = |step: &FaultStep| {
            let kind = proposal.kinds.iter().find(|kind| kind.name == step.fault)?;
            Some((kind, step.clone().without_conditions()))
        };
        Drawn {
            steps: plan.faults.iter().filter_map(with_kind).collect(),
            nodes: plan.nodes,
            registry: proposal.registry,
        }
    }

    /// Aims a step at one node, if the search may. `None`: at the primary, which faults of links cannot select.
    pub(super) fn aim_at(&self, kind: &FaultKind, step: &mut FaultStep, node: Option<usize>) {
        if kind.is_free && !kind.has(Effect::DataDamaged) {
            self.registry.aim_at(step, node);
        }
    }

    /// A brief step at this time.
    pub(super) fn any(&self, at_ms: u64, rng: &mut Rng) -> (&'a FaultKind, FaultStep) {
        let (kind, step) = rng.pick(&self.steps);
        (kind, FaultStep { at_ms, for_ms: brief(rng), ..step.clone() })
    }
}

pub(super) fn brief(rng: &mut Rng) -> u64 {
    log_between(rng, BRIEF_MS.0, BRIEF_MS.1)
}

/// Lets more clients work as fast as they can.
pub(super) fn saturate(plan: &mut Plan, rng: &mut Rng) {
    plan.rate = Some(RATE_MAX);
    plan.concurrency *= rng.between(1, 3) as usize;
}
