//! Whether a run has tested a promise of the user.

use ordeal_core::rules::{Rule, RuleOutcome};
use ordeal_core::{Finding, Plan, TestablePromise};

use crate::failover;
use crate::rules::rules_in;

const NO_RULE: &str =
    "no rule of this run judges it, for lack of faults, of nodes, or of Ordeal's own clients";

/// An anomaly of each rule that tests it.
fn anomalies(promise: TestablePromise) -> &'static [&'static str] {
    match promise {
        TestablePromise::AgreeMs => &["late-agreement"],
        TestablePromise::Availability => &["unavailable"],
        TestablePromise::Failover => &[failover::LATE],
        TestablePromise::MaxOutage => &["outage-too-long"],
        TestablePromise::Recovery => &["unusable-node", ordeal_workloads::ORPHAN_LOCK],
        TestablePromise::RedeliveryMs => &["held-job-delivered"],
        TestablePromise::Renews => &["lapsed-lock"],
        TestablePromise::ReportsLoss => &["unreported-loss"],
        TestablePromise::ServeMs => &["stopped-serving", "stopped-by-move"],
        TestablePromise::Sessions => &["read-your-writes", "monotonic-reads"],
        TestablePromise::StalenessMs => &["stale-too-long"],
    }
}

/// Why these findings hold or break none of its rules; `None` if they do.
pub fn why_untested<'f>(
    promise: TestablePromise,
    plan: &Plan,
    findings: impl IntoIterator<Item = &'f Finding>,
) -> Option<String> {
    let tests_it = |rule: &&Rule| rule.anomalies.iter().any(|name| anomalies(promise).contains(name));
    let mut why = None;
    for finding in findings {
        let rules = rules_in(plan, &finding.checker).into_iter().flat_map(|rules| rules.applied(finding));
        for rule in rules.filter(tests_it) {
            let RuleOutcome::NotTested { reason } = rule.outcome(finding) else { return None };
            why.get_or_insert(reason);
        }
    }
    why.or_else(|| Some(NO_RULE.to_owned()))
}

#[cfg(test)]
mod tests {
    use ordeal_core::Verdict;

    use super::*;

    #[test]
    fn a_promise_is_tested_if_one_of_its_rules_had_a_chance_to_fail() {
        for (name, workload, checker) in [
            ("agree-ms", "set", "convergence"),
            ("availability", "register", "availability"),
            ("failover", "register", "failover"),
            ("max-outage", "register", "outage"),
            ("recovery", "register", crate::RECOVERY),
            ("redelivery-ms", "jobs", "job-completion"),
            ("renews", "lock", "lock-exclusivity"),
            ("reports-loss", "lock", "lock-exclusivity"),
            ("serve-ms", "register", ordeal_core::finding_names::SERVING),
            ("serve-ms", "claims", ordeal_core::finding_names::SERVING),
            ("serve-ms", "accounts", ordeal_core::finding_names::SERVING),
            ("sessions", "register", "eventual-register"),
            ("staleness-ms", "stocks", "staleness"),
        ] {
            let promise = TestablePromise::named(name).unwrap();
            let plan = Plan::nothing(workload, "mine");
            let why = |chances| {
                let rules = rules_in(&plan, checker).expect(checker).all();
                let finding = Finding::new(checker, Verdict::Valid, "");
                why_untested(promise, &plan, [&rules.fold(finding, |it, rule| it.tested(rule, chances))])
            };
            assert_eq!(why(1), None, "{promise}");
            assert!(why(0).unwrap().starts_with("there were no"), "{promise}");
            assert_eq!(why_untested(promise, &plan, []).unwrap(), NO_RULE);
        }
    }
}
