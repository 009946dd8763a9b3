//! Gives overlapping faults on a minority the same nodes, as far as a plan can: see [`crate::fault::minority`] for the rest.

use std::collections::BTreeSet;

use ordeal_core::{Effect, FaultStep};

use crate::fault::minority::fit;
use crate::registry::Registry;

/// Changes the nodes of those steps on a minority that would take too many away. The steps are sorted by time.
pub fn confine_minorities(steps: &mut [FaultStep], registry: Registry) {
    // Each node that is away, and until when.
    let mut absences: Vec<(usize, u64)> = Vec::new();
    for step in steps {
        let limits = step.marks.minority.clone();
        let Some(wanted) = registry.listed(step).filter(|_| !limits.is_empty()) else { continue };
        absences.retain(|(_, until_ms)| *until_ms > step.at_ms);
        let away: BTreeSet<usize> = absences.iter().map(|(node, _)| *node).collect();
        let nodes = Some(fit(&limits, &wanted, &away, usize::MAX)).filter(|nodes| !nodes.is_empty());
        let nodes = nodes.unwrap_or(wanted);
        registry.relist(step, &nodes);
        let until_ms = if registry.effects(step).has(Effect::DataDamaged) { u64::MAX } else { step.end_ms() };
        absences.extend(nodes.into_iter().map(|node| (node, until_ms)));
    }
}
