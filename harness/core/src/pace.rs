//! Conditions with which a schedule follows the pace of the system: a fault begins `after` one is met, or lasts `until`
//! one is. They are among the arguments of a step, because a new field would break programs that construct steps.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::internal::ScenarioMark;
use crate::{FaultStep, Plan};

const AFTER: &str = "after";
const UNTIL: &str = "until";

/// A state of the system for which a schedule waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Condition {
    /// Writes succeed.
    Writes,
    /// All nodes are ready, and writes succeed.
    Ready,
    /// A node that the fault did not hit is primary, and writes succeed.
    NewPrimary,
}

/// What is waited for: `a new primary`.
impl fmt::Display for Condition {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Condition::Writes => "successful writes",
            Condition::Ready => "ready nodes and successful writes",
            Condition::NewPrimary => "a new primary",
        })
    }
}

impl FaultStep {
    /// What it waits for, once the faults before it are healed.
    pub fn after(&self) -> Option<Condition> {
        Condition::deserialize(&self.args[AFTER]).ok()
    }

    /// What must have happened before it is healed.
    pub fn until(&self) -> Option<Condition> {
        Condition::deserialize(&self.args[UNTIL]).ok()
    }

    /// Sets [`FaultStep::after`].
    pub fn set_after(&mut self, condition: Condition) {
        self.args[AFTER] = json!(condition);
    }

    /// Sets [`FaultStep::until`].
    pub fn set_until(&mut self, condition: Condition) {
        self.args[UNTIL] = json!(condition);
    }

    /// The step with only the fault's own arguments.
    #[must_use]
    pub fn without_conditions(mut self) -> FaultStep {
        if let Some(args) = self.args.as_object_mut() {
            args.retain(|name, _| name != AFTER && name != UNTIL);
        }
        self
    }

    /// Checks its conditions, which users may have edited.
    ///
    /// # Errors
    /// The one that is wrong, and what is expected.
    pub fn check_conditions(&self, has_primary: bool) -> Result<(), String> {
        ScenarioMark::parse(&self.args).map_err(|why| format!("`{}`: {why}", ScenarioMark::FIELD))?;
        let (after, until) = (&self.args[AFTER], &self.args[UNTIL]);
        if !after.is_null() && self.after().is_none_or(|condition| condition == Condition::NewPrimary) {
            return Err(format!(r#"`{AFTER}` must be "writes" or "ready", not {after}"#));
        }
        match self.until() {
            Some(Condition::NewPrimary) if !has_primary => {
                Err(format!(r#"the target cannot say which node is primary; write "{UNTIL}": "writes""#))
            }
            None | Some(Condition::Ready) if !until.is_null() => {
                Err(format!(r#"`{UNTIL}` must be "writes" or "new-primary", not {until}"#))
            }
            _ => Ok(()),
        }
    }
}

/// The conditions as properties of a JSON Schema.
#[cfg(feature = "schema")]
pub(crate) fn schema() -> serde_json::Value {
    use Condition::{NewPrimary, Ready, Writes};
    json!({
        AFTER: { "enum": [Writes, Ready], "description": "What the fault waits for, once those before it are healed." },
        UNTIL: { "enum": [Writes, NewPrimary], "description": "What must have happened before it is healed." },
    })
}

impl Plan {
    /// Whether its faults have conditions.
    pub fn is_paced(&self) -> bool {
        self.faults.iter().any(|step| step.after().is_some() || step.until().is_some())
            || self.has_scenarios()
    }

    /// Whether its faults are steps of scenarios.
    #[doc(hidden)]
    pub fn has_scenarios(&self) -> bool {
        self.faults.iter().any(|step| !step.args[ScenarioMark::FIELD].is_null())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conditions_are_checked_and_hidden_from_the_fault() {
        let step = |args| FaultStep { at_ms: 0, for_ms: 1, fault: "kill".to_owned(), args, trigger: None };
        let paced = step(json!({ "nodes": "primary", "after": "ready", "until": "new-primary" }));
        assert_eq!((paced.after(), paced.until()), (Some(Condition::Ready), Some(Condition::NewPrimary)));
        assert_eq!(paced.check_conditions(true), Ok(()));
        assert!(paced.check_conditions(false).unwrap_err().contains("cannot say"));
        assert_eq!(paced.without_conditions(), step(json!({ "nodes": "primary" })));
        for wrong in [json!({ "after": "new-primary" }), json!({ "until": "ready" }), json!({ "until": 3 })] {
            assert!(step(wrong).check_conditions(true).unwrap_err().contains("must be"));
        }
    }
}
