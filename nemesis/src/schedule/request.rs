//! What a schedule is drawn for, and the arguments of one requested fault.

use ordeal_core::{FaultStep, Marks, Rng, Topology, Words};
use serde_json::Value;

use super::text::Clause;
use crate::fault::kinds::Feature;
use crate::fault::marks::store_nodes;
use crate::registry::Registry;
use crate::registry::fault::Fault;
use crate::schedule::roles;

/// A requested fault, and its implementation.
#[derive(Clone, Copy)]
pub struct Asked<'a> {
    /// The request.
    pub clause: &'a Clause,
    /// The implementation.
    pub fault: &'a Fault,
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
    let mut args;
    if clause.words.is_empty() {
        args = fault.draw(rng, nodes, has_primary);
        if clause.kind.is(Feature::Adaptive) {
            Marks { adaptive: Some(true), optional: Some(!clause.by_name), ..Marks::of(&args) }
                .store(&mut args);
        }
    } else {
        let explain = |why| format!("{}: {why}{}", fault.name(), roles::hint(&clause.words, topology));
        let (words, marks) = expand(clause, rng, setting, topology).map_err(explain)?;
        args = fault.read(words, rng, nodes, has_primary).map_err(explain)?;
        store_nodes(&marks, &mut args);
    }
    let mut step = FaultStep { at_ms: 0, for_ms: 0, fault: fault.name().to_owned(), args, trigger: None };
    // All primaries are only hit on request: a system with several can rarely replace them at once.
    if !roles::names_primary(&clause.words) {
        Registry::BUILT_IN.pick_a_primary(&mut step, rng);
    }
    Ok(step.args)
}

/// The words of a clause for its fault, and the marks for its steps.
pub(super) fn expand(
    clause: &Clause,
    rng: &mut Rng,
    Setting { nodes, joining, .. }: Setting,
    topology: &Topology,
) -> Result<(Words, Marks), String> {
    roles::expand(&clause.words, clause.kind, topology, (nodes, nodes.saturating_sub(joining)), rng)
}
