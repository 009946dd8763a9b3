//! Hides the operations after the healing from a checker.
//!
//! A client whose last release fails is disconnected, which frees its lock. The history does not show that, so without a
//! lease the next grant would look like a second holder.

use ordeal_core::{Checker, EarlyAnomaly, Event, Finding, Intake, Operation, Phase, Phases};

pub(super) struct OfLoad<C>(pub(super) C);

impl<C: Checker> Checker for OfLoad<C> {
    fn name(&self) -> String {
        self.0.name()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Filtered { inner: self.0.intake()?, phases: Phases::default() }))
    }
}

struct Filtered<'c> {
    inner: Box<dyn Intake + 'c>,
    phases: Phases,
}

pub(super) fn is_after_healing(op: &Operation<'_>, phases: &Phases) -> bool {
    matches!(phases.at(op.invoke), Some(Phase::Settle | Phase::FinalReads))
}

impl Intake for Filtered<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        if !is_after_healing(op, &self.phases) {
            self.inner.take(op);
        }
    }

    fn mark(&mut self, event: &Event) {
        self.phases.take(event);
        self.inner.mark(event);
    }

    fn catch_up(&mut self, running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        let running = running.iter().filter(|op| !is_after_healing(op, &self.phases));
        self.inner.catch_up(&Vec::from_iter(running.copied()))
    }

    fn finish(self: Box<Self>) -> Finding {
        self.inner.finish()
    }
}
