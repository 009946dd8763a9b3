//! The settings and marks of a stored plan, one at a time. Each call parses anew, so a run uses a [`TypedPlan`].

use std::time::Duration;

use serde_json::json;

use crate::{Check, Condition, FaultStep, Marks, Plan, Settings, Step, TypedPlan};

impl Plan {
    /// How much faster than real time the run is. All its times are those that the system sees.
    pub fn speed(&self) -> u32 {
        Settings::of(self).speed.unwrap_or(1)
    }

    /// Changes [`Plan::speed`].
    pub fn set_speed(&mut self, factor: u32) {
        Settings::edit(self, |settings| settings.speed = Some(factor).filter(|factor| *factor > 1));
    }

    /// The timeout for all nodes to become ready, which is at least the promised time for recovery. It does not become
    /// shorter in a faster run.
    pub fn ready_timeout(&self) -> Duration {
        TypedPlan::of(self).ready_timeout()
    }

    /// The longest duration of the load with faults.
    pub fn load_limit_ms(&self) -> u64 {
        TypedPlan::of(self).load_limit_ms()
    }

    /// How long after the healing this check may still fail, if it only has to hold eventually.
    pub fn within_ms(&self, check: &Check) -> Option<u64> {
        TypedPlan::of(self).within_ms(check)
    }

    /// Lets the check of this name fail for this long after the healing.
    pub fn set_within_ms(&mut self, check: &str, ms: u64) {
        Settings::edit(self, |settings| {
            settings.within_ms.get_or_insert_default().push((check.to_owned(), ms));
        });
    }

    /// Whether its faults have conditions.
    pub fn is_paced(&self) -> bool {
        TypedPlan::of(self).is_paced()
    }

    /// Whether its faults are steps of scenarios.
    pub fn has_scenarios(&self) -> bool {
        TypedPlan::of(self).has_scenarios()
    }
}

impl FaultStep {
    /// What it waits for, once the faults before it are healed.
    pub fn after(&self) -> Option<Condition> {
        Marks::of(&self.args).after
    }

    /// What must have happened before it is healed.
    pub fn until(&self) -> Option<Condition> {
        Marks::of(&self.args).until
    }

    /// Sets [`FaultStep::after`].
    pub fn set_after(&mut self, condition: Condition) {
        Marks::edit(&mut self.args, |marks| marks.after = Some(condition));
    }

    /// Sets [`FaultStep::until`].
    pub fn set_until(&mut self, condition: Condition) {
        Marks::edit(&mut self.args, |marks| marks.until = Some(condition));
    }

    /// The step with only the fault's own arguments.
    #[must_use]
    pub fn without_conditions(self) -> FaultStep {
        Step::of(&self).without_conditions().stored()
    }

    /// Checks its conditions, which users may have edited.
    ///
    /// # Errors
    /// The one that is wrong, and what is expected.
    pub fn check_conditions(&self, has_primary: bool) -> Result<(), String> {
        let args = &self.args;
        let marks = json!({ "after": args["after"], "until": args["until"], "scenario": args["scenario"] });
        Marks::parse(&marks).and_then(|marks| marks.check_conditions(has_primary)).map_err(|e| e.to_string())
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
