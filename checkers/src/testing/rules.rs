//! Checks that a finding agrees with the table of rules.

use ordeal_core::Finding;
use ordeal_core::rules::CheckerRules;

/// Asserts that each anomaly of the finding breaks exactly one rule of its checker.
#[track_caller]
pub(crate) fn assert_has_rules(table: &[CheckerRules], finding: &Finding) {
    let checker = &finding.checker;
    let rules = CheckerRules::find(table, checker).unwrap_or_else(|| panic!("{checker} has no rules"));
    for anomaly in &finding.anomalies {
        let broken = rules.all().filter(|rule| rule.anomalies.contains(&&*anomaly.name));
        assert_eq!(broken.count(), 1, "the rules of {checker} with {}", anomaly.name);
    }
}
