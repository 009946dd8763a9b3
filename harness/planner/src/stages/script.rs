//! Collects the steps of a stage, as far as their faults are allowed and available.

use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Condition, FaultStep, Rng};
use ordeal_nemesis::{Argument, Asked};

use super::stage::{Facts, LeftOut, MissingFault, Steps};

/// A long fault. Most timeouts and failure detectors give up after 10 s or less.
pub(super) const LONG_MS: u64 = 15_000;
/// The time after a fault in which the nodes reconnect and repair, and the load meets that.
pub(super) const RECOVERY_MS: u64 = 3_000;
/// The time before a failover.
const REST_MS: u64 = 500;

pub(super) struct Script<'a> {
    facts: &'a Facts<'a>,
    pub(super) rng: Rng,
    pub(super) steps: Vec<FaultStep>,
    missing: Vec<MissingFault>,
}

impl<'a> Script<'a> {
    /// Scripts with the same `topic` make the same random choices.
    pub(super) fn new(facts: &'a Facts<'a>, topic: &str) -> Self {
        Script { facts, rng: Rng::fork(facts.setting.seed, topic), steps: Vec::new(), missing: Vec::new() }
    }

    /// Adds a step with the first of these faults or actions that is possible.
    pub(super) fn add(
        &mut self,
        faults: &[&str],
        arguments: &[Argument<'_>],
        at_ms: u64,
        for_ms: u64,
    ) -> Option<&mut FaultStep> {
        let mut first_missing = None;
        for fault in faults {
            match self.step(fault, arguments) {
                Ok(step) => {
                    self.steps.push(FaultStep { at_ms, for_ms, ..step });
                    return self.steps.last_mut();
                }
                Err(missing) => _ = first_missing.get_or_insert(missing),
            }
        }
        self.missing.extend(first_missing.filter(|missing| !self.missing.contains(missing)));
        None
    }

    /// Adds a fault of [`LONG_MS`] in the same way. It begins when all nodes are ready, and meanwhile the clients contend
    /// for the same few keys.
    pub(super) fn add_long(
        &mut self,
        faults: &[&str],
        arguments: &[Argument<'_>],
        at_ms: u64,
    ) -> Option<&mut FaultStep> {
        let step = self.add(faults, arguments, at_ms, LONG_MS)?;
        step.marks.after = Some(Condition::Ready);
        step.marks.long = Some(true);
        step.marks.few_keys = Some(true);
        Some(step)
    }

    /// Adds such a fault at the end, for another time.
    pub(super) fn append_long(&mut self, fault: &str, arguments: &[Argument<'_>], for_ms: u64) {
        if let Some(step) = self.add_long(&[fault], arguments, self.end_ms()) {
            step.for_ms = for_ms;
        }
    }

    /// Adds a fault that takes the leader away until the others have replaced it: the primary, or else one of `possible`.
    pub(super) fn add_failover(
        &mut self,
        fault: &str,
        possible: &[usize],
        for_ms: u64,
    ) -> Option<&mut FaultStep> {
        let (node, reaction) = if possible.is_empty() {
            (Argument::Primary, Condition::NewPrimary)
        } else {
            (Argument::AnyNode, Condition::Writes)
        };
        let step = self.add(&[fault], &[node], self.end_ms() + REST_MS, for_ms)?;
        step.marks.after = Some(Condition::Ready);
        step.marks.until = Some(reaction);
        step.marks.leader_among = possible.to_vec();
        Some(step)
    }

    /// Whether this fault may take any node, and not only certain ones.
    pub(super) fn may_take_any_node(&mut self, fault: &str) -> bool {
        self.step(fault, &[Argument::AnyNode]).is_ok()
    }

    fn step(&mut self, name: &str, arguments: &[Argument<'_>]) -> Result<FaultStep, MissingFault> {
        let Facts { setting, topology, actions, allowed, build, .. } = self.facts;
        let not_allowed = || MissingFault::NotAllowed(name.to_owned());
        let unavailable = |why| MissingFault::Unavailable { fault: name.to_owned(), why };
        let wanted = ordeal_nemesis::steady_clause(name, arguments, actions).map_err(unavailable)?;
        let clause = match allowed {
            Some(allowed) => allowed.fit(&wanted).ok_or_else(not_allowed)?,
            None => wanted.clone(),
        };
        let fault = build(clause.kind).map_err(unavailable)?;
        let asked = Asked { clause: &clause.on_request(), fault: &fault };
        match asked.step(&mut self.rng, *setting, topology) {
            Ok(step) => Ok(step),
            // The arguments of the list contradict those of the stage.
            Err(_) if clause.words != wanted.words => Err(not_allowed()),
            Err(why) => Err(unavailable(why)),
        }
    }

    /// When the last step so far ends.
    pub(super) fn end_ms(&self) -> u64 {
        self.steps.iter().map(FaultStep::end_ms).max().unwrap_or(0)
    }

    /// Marks all steps as ones that may find nothing to hit.
    pub(super) fn mark_as_extra(&mut self) {
        for step in &mut self.steps {
            step.marks.extra = Some(true);
        }
    }

    /// Ends a stage that lasts this long.
    pub(super) fn finish(self, duration_ms: u64) -> Result<Steps, LeftOut> {
        let Script { mut steps, missing, .. } = self;
        sort_by_number(&mut steps, |step| step.at_ms);
        let lacking = if missing.is_empty() { None } else { Some(LeftOut::Faults(missing)) };
        if steps.is_empty() {
            return Err(lacking.unwrap_or(LeftOut::Unsuited));
        }
        Ok(Steps { steps, duration_ms, lacking, ..Steps::default() })
    }
}
