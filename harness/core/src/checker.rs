//! Checkers: each examines a history for violations of one property.

use crate::{Event, Finding, History, Operation, Verdict};

/// Checks a history. It has access to nothing else: no cluster, no clock, no files.
pub trait Checker: Send + Sync {
    /// Its name, e.g. `linearizable(register)`.
    fn name(&self) -> String;

    /// Checks a complete history. A checker never panics, and returns `Unknown` with the reason, not `Valid`, for a
    /// history that it cannot read. Checkers that implement [`intake`](Checker::intake) need not implement this.
    fn check(&self, history: &History) -> Finding {
        match self.intake() {
            Some(intake) => check_operations(self.name(), intake, history),
            None => Finding::new(self.name(), Verdict::Unknown, "this checker does not implement `check`"),
        }
    }

    /// Sets limits for checkers that search. Others may ignore them.
    fn limit(&mut self, limits: &Limits) {
        let _ = limits;
    }

    /// Starts a streaming check, which receives operations one by one while they are read from a file, and keeps only
    /// what it needs. `None` if the checker needs the complete history.
    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        None
    }
}

/// User-configurable limits of a checker; `None` leaves the choice to the checker.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Limits {
    /// The longest time that a check may take.
    pub time_ms: Option<u64>,
    /// The most memory that a check may use.
    pub memory_bytes: Option<usize>,
    /// Whether to continue after the first violation.
    pub all: bool,
}

/// A streaming check in progress.
pub trait Intake {
    /// Receives an operation, completed or open. Operations come in any order. The event data is only borrowed, so copy
    /// what you keep.
    fn take(&mut self, op: &Operation<'_>);

    /// Receives an event of the harness, e.g. the start of a phase, before every operation that was invoked after it.
    fn mark(&mut self, event: &Event) {
        let _ = event;
    }

    /// Called from time to time in a run that is still going on, whose operations come in the order of their ends.
    /// `running`: those that have begun, but not ended. Returns what [`finish`](Intake::finish) would report if the history
    /// ended here, with these as open operations; `None` if it cannot tell.
    ///
    /// The check may now forget what is decided. If it would need that for its finding, the finding is `Unknown` and sets
    /// [`Finding::forgotten`].
    fn catch_up(&mut self, running: &[Operation<'_>]) -> Option<Vec<EarlyAnomaly>> {
        let _ = running;
        None
    }

    /// Ends the check. If anything could not be read, the finding is `Unknown`.
    fn finish(self: Box<Self>) -> Finding;
}

/// An anomaly in the beginning of a history.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct EarlyAnomaly {
    /// Its name.
    pub name: String,
    /// Whether it stays a violation, however the history continues.
    pub is_final: bool,
}

impl EarlyAnomaly {
    /// One that stays.
    pub fn certain(name: impl Into<String>) -> Self {
        EarlyAnomaly { name: name.into(), is_final: true }
    }

    /// One that later events may explain, such as a lost element that appears again.
    pub fn provisional(name: impl Into<String>) -> Self {
        EarlyAnomaly { name: name.into(), is_final: false }
    }
}

/// Passes the operations of a history to `judge`. If its events do not pair up, the finding is `Unknown`.
pub fn judge_operations<'h>(
    name: impl Into<String>,
    history: &'h History,
    judge: impl FnOnce(Vec<Operation<'h>>) -> Finding,
) -> Finding {
    match history.operations() {
        Ok(operations) => judge(operations),
        Err(e) => Finding::new(name, Verdict::Unknown, e.to_string()),
    }
}

/// Runs a streaming check on a complete history.
pub fn check_operations(name: String, mut intake: Box<dyn Intake + '_>, history: &History) -> Finding {
    judge_operations(name, history, |operations| {
        history.events.iter().filter(|e| e.process.client().is_none()).for_each(|e| intake.mark(e));
        operations.iter().for_each(|op| intake.take(op));
        intake.finish()
    })
}
