//! What a schedule is drawn for, and the arguments of one requested fault.

use ordeal_core::{FaultStep, Marks, Rng, Topology, Words};
use serde_json::Value;

use super::text::Clause;
use crate::fault::kinds::Feature;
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

impl Asked<'_> {
    /// A step without a time. Its arguments are as requested, and drawn where nothing is specified.
    ///
    /// # Errors
    /// The argument that is wrong, and what is expected.
    pub fn step(&self, rng: &mut Rng, setting: Setting, topology: &Topology) -> Result<FaultStep, String> {
        let Setting { nodes, has_primary, .. } = setting;
        let Asked { clause, fault } = self;
        let mut step = FaultStep::new(fault.name(), Value::Null, 0, 0);
        if clause.words.is_empty() {
            step.args = fault.draw(rng, nodes, has_primary);
            if clause.kind.is(Feature::Adaptive) {
                step.marks.adaptive = Some(true);
                step.marks.optional = Some(!clause.by_name);
            }
        } else {
            let explain = |why| format!("{}: {why}{}", fault.name(), roles::hint(&clause.words, topology));
            let (words, marks) = expand(clause, rng, setting, topology).map_err(explain)?;
            step.args = fault.read(words, rng, nodes, has_primary).map_err(explain)?;
            step.marks = marks;
        }
        // All primaries are only hit on request: a system with several can rarely replace them at once.
        if !roles::names_primary(&clause.words) {
            Registry::BUILT_IN.pick_a_primary(&mut step, rng);
        }
        Ok(step)
    }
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
