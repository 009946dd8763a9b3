//! Counts the violations of a check by name, and describes the first of each name.

use std::collections::BTreeMap;

use ordeal_core::rules::{Excuse, Ground};
use ordeal_core::{Anomaly, Finding};

/// The number of violations of one name that get an anomaly; the rest are only counted.
const DESCRIBED_MAX: usize = 50;

/// The violations found so far. Each name has its own limit, so that no broken rule is left without an example.
#[derive(Default)]
pub(crate) struct Reported {
    counts: BTreeMap<&'static str, usize>,
    anomalies: Vec<Anomaly>,
}

impl Reported {
    /// Counts a violation, and describes it if it is among the first of its name.
    pub(crate) fn note(&mut self, name: &'static str, describe: impl FnOnce() -> Anomaly) {
        let count = self.counts.entry(name).or_default();
        *count += 1;
        if *count <= DESCRIBED_MAX {
            self.anomalies.push(describe());
        }
    }

    /// The number of violations with this name.
    pub(crate) fn count(&self, name: &str) -> usize {
        self.counts.get(name).copied().unwrap_or(0)
    }

    /// The number of all violations.
    pub(crate) fn total(&self) -> usize {
        self.counts.values().sum()
    }

    /// These violations as excused ones.
    pub(crate) fn excuse(&self, ground: Ground) -> Excuse {
        Excuse { count: self.total(), ..Excuse::of(&self.anomalies, ground) }
    }

    /// The finding with these anomalies.
    pub(crate) fn add_to(self, mut finding: Finding) -> Finding {
        if self.total() > self.anomalies.len() {
            finding = finding.with_counts(self.counts);
        }
        Finding { anomalies: self.anomalies, ..finding }
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Verdict;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_frequent_violation_does_not_hide_a_rare_one() {
        let mut reported = Reported::default();
        for name in std::iter::repeat_n("frequent", 70).chain(["rare"]) {
            let message = String::new();
            reported.note(name, || Anomaly::new(name, message, Vec::new()));
        }
        let finding = reported.add_to(Finding::new("checker", Verdict::Invalid, ""));
        assert_eq!(finding.anomalies.len(), DESCRIBED_MAX + 1);
        assert_eq!(finding.anomalies[DESCRIBED_MAX].name, "rare");
        assert_eq!(json!(finding.counts), json!({ "frequent": 70, "rare": 1 }));
    }
}
