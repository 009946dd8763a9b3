//! Plans of the few faults that a violation points to.

use ordeal_core::sorting::sort_by_key;
use ordeal_core::{Effect, FaultStep, Plan};
use ordeal_nemesis::Registry;

/// A fault that has ended this shortly before an operation may still have affected it.
const AFTERMATH_MS: u64 = 500;
/// The time for the system to recover before a fault is repeated.
const RECOVERY_MS: u64 = 1_000;
/// By how much a denser load has more operations, and fewer keys.
const RATE_FACTOR: f64 = 3.0;
const KEYS_DIVISOR: u64 = 4;

/// What a violation says about its cause, beside the moment at which it was complete.
#[derive(Clone, Debug, Default)]
pub struct Clues {
    /// When the first operation that it cites began, in the times of the plan.
    pub since_ms: Option<u64>,
    /// The indices of the faults that have hit the node of the last operation that it cites.
    pub on_its_node: Vec<usize>,
    /// The indices of the faults that led to it.
    pub steps: Vec<usize>,
    /// Whether it concerns one key.
    pub has_key: bool,
    /// Whether a heavier load alone could cause it.
    pub is_about_time: bool,
}

impl Clues {
    /// The indices of the faults that may have caused it, the most likely first: by their distance from its operations,
    /// then those on its node.
    pub(super) fn suspects(&self, plan: &Plan, seen_ms: u64) -> Vec<usize> {
        let since_ms = self.since_ms.unwrap_or(seen_ms);
        // The time of a final read says nothing; that of the write which it lacks does.
        let cause_ms = if seen_ms > plan.duration_ms { since_ms } else { seen_ms };
        let mut places = Vec::from_iter(0..plan.faults.len());
        places.retain(|place| plan.faults[*place].at_ms <= seen_ms);
        sort_by_key(&mut places, |place| {
            let fault = &plan.faults[*place];
            let before_ms = since_ms.saturating_sub(fault.end_ms().saturating_add(AFTERMATH_MS));
            let distance_ms = before_ms.max(fault.at_ms.saturating_sub(cause_ms));
            (
                distance_ms,
                fault.end_ms() < since_ms,
                !self.on_its_node.contains(place),
                fault.at_ms.abs_diff(cause_ms),
            )
        });
        places
    }

    /// Makes it likelier that a fault meets an operation, and that another one shows the result.
    pub(super) fn concentrate(&self, plan: &mut Plan) {
        if self.has_key {
            plan.keys = plan.keys.div_ceil(KEYS_DIVISOR);
        }
        plan.rate = plan.rate.map(|rate| rate * RATE_FACTOR);
    }
}

/// Whether a system that must survive the fault once must also survive it again.
pub(super) fn is_repeatable(fault: &FaultStep, registry: Registry) -> bool {
    let effects = registry.effects(fault);
    fault.trigger.is_none() && !effects.is_lasting() && !effects.has(Effect::DataDamaged)
}

/// Injects all faults so many times, one round after another.
pub(super) fn repeat(plan: &mut Plan, rounds: u64) {
    let round = plan.faults.clone();
    let first_ms = round.iter().map(|fault| fault.at_ms).min().unwrap_or(0);
    let period_ms = round.iter().map(FaultStep::end_ms).max().unwrap_or(0) - first_ms + RECOVERY_MS;
    for later_ms in (1..rounds).map(|number| number * period_ms) {
        plan.faults
            .extend(round.iter().map(|fault| FaultStep { at_ms: fault.at_ms + later_ms, ..fault.clone() }));
        plan.duration_ms += period_ms;
    }
}
