//! Uncontested trades are confirmed without a minority. Contested ones and settlements may need every node.

use std::collections::{HashMap, HashSet};

use ordeal_core::rules::{CheckerRules, Rule};
use ordeal_core::{AvailabilityRequirement, Disruption, Operation, Plan};
use serde::Deserialize;

use super::answers::Status;
use crate::use_cases::parts::serving::absences::WITHOUT_A_MINORITY;
use crate::use_cases::parts::serving::{self, SERVING};

pub(super) const CONFIRMS: Rule = Rule {
    sentence: "Without a minority, uncontested trades are confirmed within `serve-ms`",
    ..WITHOUT_A_MINORITY
};
pub(super) const RULES: CheckerRules = CheckerRules::new(SERVING, &[]).with_optional(&[CONFIRMS]);

pub(super) fn requirement(plan: &Plan) -> Option<AvailabilityRequirement> {
    Some(AvailabilityRequirement {
        is_done: |answer| Status::deserialize(&answer["status"]).is_ok_and(|status| status > Status::Pending),
        ..serving::requirement(plan, Disruption::Minority, &[("new trades", &["submit"])])?
    })
}

/// Leaves out the trades that were submitted with different details.
pub(super) fn uncontested(operations: &mut Vec<Operation<'_>>) {
    let mut details = HashMap::new();
    let mut contested = HashSet::new();
    for op in operations.iter().filter(|op| op.f() == "submit") {
        if *details.entry(op.key()).or_insert(op.input()) != op.input() {
            contested.insert(op.key());
        }
    }
    operations.retain(|op| !contested.contains(&op.key()));
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::checking::by_hand::{Line, checked, outcomes};
    use crate::use_cases::parts::serving::tests::{at_others, checker, without_n3};
    use crate::use_cases::trades::Trades;

    /// Each trade that is submitted while n3 is away gets this status.
    fn outcome(status: &str, is_contested: bool) -> String {
        let mut lines = at_others("submit", "t", &json!({ "status": "confirmed" }), &(0..0));
        for line in &mut lines {
            let is_late = line.from_ms > 1_000;
            let node = if is_late && is_contested { "both" } else { &line.node };
            let output = if is_late { json!({ "status": status }) } else { line.output.clone() };
            *line = Line { output, ..line.clone().on(&format!("t-{node}-{}", line.from_ms)) };
        }
        outcomes(&checked(&*checker(&Trades), &without_n3(&lines)), &RULES).concat()
    }

    #[test]
    fn only_a_contested_trade_may_stay_pending() {
        assert_eq!(outcome("confirmed", false), "1 fault on a minority");
        assert_eq!(outcome("pending", false), "broken × 1");
        assert_eq!(outcome("pending", true), "not tested");
    }
}
