//! What the failing runs of a search have in common: which anomalies occur together, and under which faults.

use std::collections::BTreeSet;

use ordeal_core::sorting::sort_by_key;
use serde::{Deserialize, Serialize};

use crate::{Violation, Violations};

/// The runs with the same anomalies and the same kinds of fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct SimilarRuns {
    anomalies: BTreeSet<String>,
    faults: BTreeSet<String>,
    runs: u32,
}

/// All failing runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failures(Vec<SimilarRuns>);

impl Failures {
    /// Adds a run with these anomalies, in which these kinds of fault were injected.
    pub fn add(&mut self, anomalies: BTreeSet<String>, faults: BTreeSet<String>) {
        self.merge(Failures(vec![SimilarRuns { anomalies, faults, runs: 1 }]));
    }

    /// Adds the runs of another search.
    pub fn merge(&mut self, other: Failures) {
        for new in other.0 {
            let is_same =
                |known: &SimilarRuns| known.anomalies == new.anomalies && known.faults == new.faults;
            match self.0.iter_mut().find(|known| is_same(known)) {
                Some(known) => known.runs = known.runs.saturating_add(new.runs),
                None => self.0.push(new),
            }
        }
    }

    fn runs_with<'a>(&'a self, anomaly: &'a str) -> impl Iterator<Item = &'a SimilarRuns> {
        self.0.iter().filter(move |similar| similar.anomalies.contains(anomaly))
    }

    /// The kinds of fault that all runs with this anomaly have had; `None` if no run is known.
    pub fn common_faults(&self, anomaly: &str) -> Option<BTreeSet<String>> {
        self.runs_with(anomaly)
            .map(|similar| similar.faults.clone())
            .reduce(|common, faults| &common & &faults)
    }

    /// The violations in groups that probably have one cause each, the most frequent of a group first. An anomaly joins
    /// a group if at least half of its runs also have one of the group's.
    pub fn group<'a>(&self, violations: &'a Violations) -> Vec<Vec<&'a Violation>> {
        let mut by_frequency: Vec<&Violation> = violations.found.iter().collect();
        sort_by_key(&mut by_frequency, |violation| std::cmp::Reverse(violation.runs));
        let mut groups: Vec<Vec<&Violation>> = Vec::new();
        for violation in by_frequency {
            match groups.iter_mut().find(|group| self.mostly_occurs_with(violation, group)) {
                Some(group) => group.push(violation),
                None => groups.push(vec![violation]),
            }
        }
        sort_by_key(&mut groups, |group| group[0].first_s);
        groups
    }

    /// Whether at least half of the runs with a violation also have one of the group's.
    fn mostly_occurs_with(&self, violation: &Violation, group: &[&Violation]) -> bool {
        let together: u64 = self
            .runs_with(&violation.anomaly)
            .filter(|similar| group.iter().any(|member| similar.anomalies.contains(&member.anomaly)))
            .map(|similar| u64::from(similar.runs))
            .sum();
        2 * together >= u64::from(violation.runs.max(1))
    }
}

#[cfg(test)]
mod tests {
    use ordeal_core::Plan;

    use super::*;
    use crate::Example;

    #[test]
    fn anomalies_of_the_same_runs_form_one_group() {
        let mut failures = Failures::default();
        let mut violations = Violations::default();
        let set = |words: &str| words.split(' ').map(str::to_owned).collect::<BTreeSet<_>>();
        let example = Example::new(String::new(), String::new(), &Plan::nothing("", ""));
        for (second, (anomalies, faults)) in (0..).zip([
            ("lost stale", "kill power-loss"),
            ("lost fork", "power-loss"),
            ("lost", "pause power-loss"),
            ("lost panic", "power-loss bit-rot"),
            ("panic", "bit-rot"),
            ("panic", "bit-rot kill"),
        ]) {
            violations.add(set(anomalies).into_iter().map(|name| (name, example.clone())).collect(), second);
            failures.add(set(anomalies), set(faults));
        }
        let groups = failures.group(&violations);
        let names: Vec<Vec<&str>> =
            groups.iter().map(|group| group.iter().map(|v| &*v.anomaly).collect()).collect();
        assert_eq!(names, [vec!["lost", "stale", "fork"], vec!["panic"]]);
        assert_eq!(failures.common_faults("lost"), Some(set("power-loss")));
        assert_eq!(Failures::default().group(&violations).len(), 4);
    }
}
