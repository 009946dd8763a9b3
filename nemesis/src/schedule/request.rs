//! What a schedule is drawn for, and the arguments of one requested fault.

use ordeal_core::{Fault, Rng, Topology};
use serde_json::Value;

use super::text::Clause;
use crate::disk_faults::adaptive;
use crate::kinds::Feature;
use crate::roles;

/// A requested fault, and its implementation.
#[derive(Clone, Copy)]
pub struct Asked<'a> {
    /// The request.
    pub clause: &'a Clause,
    /// The implementation.
    pub fault: &'a dyn Fault,
}

/// The run to plan for.
#[derive(Clone, Copy, Debug)]
pub struct Setting {
    /// How long the load lasts.
    pub duration_ms: u64,
    /// The run's seed.
    pub seed: u64,
    /// How many nodes there are, when all have joined.
    pub nodes: usize,
    /// How many of them join during the run.
    pub joining: usize,
    /// Whether the target can tell which node is primary.
    pub has_primary: bool,
}

/// The arguments of an injection: as requested, and drawn where nothing is specified.
///
/// # Errors
/// The argument that is wrong, and what is expected.
pub fn arguments(
    asked: &Asked<'_>,
    rng: &mut Rng,
    setting: Setting,
    topology: &Topology,
) -> Result<Value, String> {
    let Setting { nodes, has_primary, .. } = setting;
    let Asked { clause, fault } = asked;
    if !clause.words.is_empty() {
        return roles::expand(&clause.words, clause.kind, topology, rng)
            .and_then(|words| fault.read(words, rng, nodes, has_primary))
            .map_err(|why| format!("{}: {why}{}", fault.name(), roles::hint(topology)));
    }
    let mut args = fault.draw(rng, nodes, has_primary);
    if clause.kind.spec().is(Feature::Adaptive) {
        adaptive::mark(&mut args, clause.by_name);
    }
    Ok(args)
}
