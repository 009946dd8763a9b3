//! Keeps dumps from the checkers of an object, which know only its own operations.

use ordeal_core::{Checker, EarlyAnomaly, Event, Finding, History, Intake, Limits, Operation};

use super::dump::FUNCTION;

pub(super) struct WithoutDumps(pub(super) Box<dyn Checker>);

impl Checker for WithoutDumps {
    fn name(&self) -> String {
        self.0.name()
    }

    fn limit(&mut self, limits: &Limits) {
        self.0.limit(limits);
    }

    fn check(&self, history: &History) -> Finding {
        let events = history.events.iter().filter(|event| event.f != FUNCTION).cloned().collect();
        self.0.check(&History { events, truncated: history.truncated.clone() })
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Others(self.0.intake()?)))
    }
}

struct Others<'c>(Box<dyn Intake + 'c>);

impl Intake for Others<'_> {
    fn take(&mut self, op: &Operation<'_>) {
        if op.f() != FUNCTION {
            self.0.take(op);
        }
    }

    fn mark(&mut self, event: &Event) {
        self.0.mark(event);
    }

    fn catch_up(&mut self, running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        self.0.catch_up(&Vec::from_iter(running.iter().filter(|op| op.f() != FUNCTION).copied()))
    }

    fn finish(self: Box<Self>) -> Finding {
        self.0.finish()
    }
}
