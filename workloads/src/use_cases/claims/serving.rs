//! What is served without any one node.

use ordeal_core::rules::{CheckerRules, Rule};
use ordeal_core::{AvailabilityRequirement, Disruption, Plan, RequestKind};

use super::faults::lease_ms;
use crate::use_cases::parts::serving::absences::{LEASE_EXPIRES, WITHOUT_A_MINORITY};
use crate::use_cases::parts::serving::{self, SERVING};

pub(super) const WITHOUT_ONE: Rule = Rule {
    sentence: "Without any one node, the others serve within `serve-ms`",
    evidence: "fault(s) on one node",
    ..WITHOUT_A_MINORITY
};
pub(super) const RULES: CheckerRules =
    CheckerRules::new(SERVING, &[]).with_optional(&[WITHOUT_ONE, LEASE_EXPIRES]);

const KINDS: &[RequestKind<'_>] = &[
    ("writes to the core", &["put-policy", "submit", "confirm"]),
    ("reads of the core", &["read", "read-policy"]),
    ("new documents", &["add-document"]),
    ("reads of data nodes", &["read-copy", "read-document", "read-documents"]),
];

pub(super) fn requirement(plan: &Plan) -> Option<AvailabilityRequirement> {
    let lease = Some(("adjust", lease_ms(plan)));
    Some(AvailabilityRequirement { lease, ..serving::requirement(plan, Disruption::OneNode, KINDS)? })
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use serde_json::Value;

    use super::*;
    use crate::checking::by_hand::{Line, checked, outcomes};
    use crate::use_cases::claims::Claims;
    use crate::use_cases::parts::serving::tests::{at_others, checker, without_n3};

    /// The lease lasts a second, so adjustments get two.
    fn outcome(documents: Range<u64>, adjustments: Range<u64>, was_adjusting: bool) -> Vec<String> {
        let mut lines = at_others("add-document", "p1", &Value::Null, &documents);
        lines.extend(at_others("adjust", "p1", &Value::Null, &adjustments));
        for f in ["submit", "read", "read-copy"] {
            lines.extend(at_others(f, "c1", &Value::Null, &(0..0)));
        }
        if was_adjusting {
            lines
                .push(Line::new(990, "adjust", Value::Null, Value::Null).at("n3").until(2_000).ended("info"));
        }
        outcomes(&checked(&*checker(&Claims), &without_n3(&lines)), &RULES)
    }

    #[test]
    fn documents_are_stored_without_one_node() {
        assert_eq!(outcome(1_000..5_000, 0..0, false), ["broken × 1", "not tested"]);
    }

    #[test]
    fn the_lease_of_a_lost_node_changes_hands() {
        let served = "1 fault on one node";
        assert_eq!(outcome(0..0, 1_000..5_000, true), [served, "broken × 1"]);
        assert_eq!(outcome(0..0, 1_000..3_000, true), [served, "1 node lost during an adjustment"]);
        assert_eq!(outcome(0..0, 0..0, false), [served, "not tested"]);
    }
}
