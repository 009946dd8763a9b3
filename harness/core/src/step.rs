//! A step of a plan, with its marks apart from the fault's own arguments.

use serde_json::Value;

use super::marks::Marks;
use super::stages::RANDOM_STAGE;
use crate::{FaultStep, Trigger};

/// A fault of this duration outlasts common limits of retries.
pub const LONG_FAULT_MS: u64 = 10_000;

/// A parsed [`FaultStep`].
#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// See [`FaultStep::at_ms`].
    pub at_ms: u64,
    /// See [`FaultStep::for_ms`].
    pub for_ms: u64,
    /// The kind of fault.
    pub fault: String,
    /// The fault's own arguments, whose type only the fault knows.
    pub args: Value,
    /// See [`FaultStep::trigger`].
    pub trigger: Option<Trigger>,
    /// What schedules and searches have added.
    pub marks: Marks,
    /// The marks as they were written. Histories quote them.
    pub(crate) spelling: Vec<(String, Value)>,
}

impl Step {
    /// Parses a step that was accepted.
    pub fn of(stored: &FaultStep) -> Step {
        let FaultStep { at_ms, for_ms, fault, args, trigger } = stored;
        Step { at_ms: *at_ms, for_ms: *for_ms, trigger: trigger.clone(), ..Step::untimed(fault, args) }
    }

    /// The same for stored arguments that have no time.
    pub fn untimed(fault: &str, stored: &Value) -> Step {
        let marks = Marks::of(stored);
        let mut args = stored.clone();
        let spelling =
            Marks::NAMES.iter().filter_map(|name| args.as_object_mut()?.remove_entry(*name)).collect();
        Step { at_ms: 0, for_ms: 0, fault: fault.to_owned(), args, trigger: None, marks, spelling }
    }

    /// The step as files and public types have it. What was not changed is exactly as it was read.
    pub fn stored(&self) -> FaultStep {
        let Step { at_ms, for_ms, fault, mut args, trigger, marks, spelling } = self.clone();
        if let Some(fields) = args.as_object_mut() {
            fields.extend(spelling);
        }
        marks.store(&mut args);
        FaultStep { at_ms, for_ms, fault, args, trigger }
    }

    /// See [`FaultStep::end_ms`].
    pub fn end_ms(&self) -> u64 {
        self.at_ms.saturating_add(self.for_ms)
    }

    /// Whether it is meant to outlast timeouts and retries. Its stage says so, unless its duration was drawn or given.
    pub fn is_long(&self) -> bool {
        match self.marks.stage.as_deref() {
            None | Some(RANDOM_STAGE) => self.for_ms >= LONG_FAULT_MS,
            Some(_) => self.marks.long == Some(true),
        }
    }

    /// The step as its fault and the history get it.
    #[must_use]
    pub fn without_conditions(mut self) -> Step {
        self.marks.after = None;
        self.marks.until = None;
        self.spelling.retain(|(name, _)| name != "after" && name != "until");
        self
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn marks_are_hidden_from_the_fault_and_stored_as_they_were_written() {
        let args = json!({
            "nodes": [0], "after": "ready", "scenario": { "number": 1 }, "placement": { "when": "before-suite" },
            "pick": "unreadable", "among": null, "minority": [], "adaptive": true, "optional": false,
        });
        let mut step = Step::untimed("kill", &args);
        assert_eq!(step.args, json!({ "nodes": [0] }));
        assert_eq!(step.stored().args, args);
        step.marks = Marks { pick: Some(2), ..Marks::default() };
        assert_eq!(step.stored().args, json!({ "nodes": [0], "pick": 2, "among": null, "minority": [] }));
        for args in [Value::Null, json!([1]), json!({})] {
            assert_eq!(Step::untimed("foreign", &args).stored().args, args);
        }
    }
}
