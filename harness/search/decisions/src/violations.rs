//! The anomalies that a search has found, each with its smallest run.

use ordeal_core::Plan;
use ordeal_core::sorting::sort_by_number;
use serde::{Deserialize, Serialize};

use ordeal_campaign::Share;

/// A run with an anomaly.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Example {
    /// Its directory.
    pub run: String,
    /// The violation in one line.
    pub headline: String,
    /// The number of faults in its plan.
    pub faults: u64,
    /// The duration of its load.
    pub load_ms: u64,
}

impl Example {
    /// An example with this plan.
    pub fn new(run: String, headline: String, plan: &Plan) -> Self {
        Example { run, headline, faults: plan.faults.len() as u64, load_ms: plan.duration_ms }
    }

    /// Fewer faults make a run smaller, and then a shorter load.
    pub(crate) fn size(&self) -> (u64, u64) {
        (self.faults, self.load_ms)
    }
}

/// An anomaly, with the runs that show it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// Its name.
    pub anomaly: String,
    /// The number of runs with it.
    pub runs: u32,
    /// When it was first found, in seconds from the start of the search.
    pub first_s: u64,
    /// The smallest run with it.
    pub smallest: Example,
}

/// The results of one or more searches.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violations {
    /// Runs with a verdict of valid or invalid.
    pub runs: u32,
    /// Those of them with a violation.
    pub failed: u32,
    /// Undecided runs.
    pub undecided: u32,
    /// The distinct violations, in the order in which they were found.
    #[serde(rename = "violations")]
    pub found: Vec<Violation>,
}

impl Violations {
    /// Adds a run with these anomalies, given by name. Returns the names of new ones.
    pub fn add(&mut self, anomalies: Vec<(String, Example)>, after_s: u64) -> Vec<String> {
        self.runs += 1;
        self.failed += u32::from(!anomalies.is_empty());
        let known = self.found.len();
        for (anomaly, smallest) in anomalies {
            self.add_violation(Violation { anomaly, runs: 1, first_s: after_s, smallest });
        }
        self.found[known..].iter().map(|violation| violation.anomaly.clone()).collect()
    }

    /// Adds the results of another search.
    pub fn merge(&mut self, other: Violations) {
        self.runs = self.runs.saturating_add(other.runs);
        self.failed = self.failed.saturating_add(other.failed);
        self.undecided = self.undecided.saturating_add(other.undecided);
        for violation in other.found {
            self.add_violation(violation);
        }
        sort_by_number(&mut self.found, |violation| violation.first_s);
    }

    fn add_violation(&mut self, new: Violation) {
        let Some(known) = self.found.iter_mut().find(|known| known.anomaly == new.anomaly) else {
            self.found.push(new);
            return;
        };
        known.runs = known.runs.saturating_add(new.runs);
        known.first_s = known.first_s.min(new.first_s);
        if new.smallest.size() < known.smallest.size() {
            known.smallest = new.smallest;
        }
    }

    /// The share of runs with a violation.
    pub fn share(&self) -> Share {
        Share { hits: self.failed, runs: self.runs }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn example(run: &str, faults: u64) -> Example {
        Example { run: run.to_owned(), headline: "x".to_owned(), faults, load_ms: 1_000 }
    }

    fn seen(anomalies: &[&str], example: &Example) -> Vec<(String, Example)> {
        anomalies.iter().map(|name| ((*name).to_owned(), example.clone())).collect()
    }

    fn names(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn the_smallest_run_of_each_anomaly_is_kept() {
        let mut all = Violations::default();
        assert_eq!(all.add(seen(&["stale", "lost"], &example("1", 3)), 5), names(&["stale", "lost"]));
        assert!(all.add(seen(&[], &example("2", 1)), 6).is_empty());
        assert!(all.add(seen(&["stale"], &example("3", 2)), 7).is_empty());
        assert_eq!(all.found[1].smallest.run, "1");
        let stale = &all.found[0];
        assert_eq!((stale.runs, stale.first_s, &*stale.smallest.run), (2, 5, "3"));
        assert_eq!(all.share().to_string(), "2 of 3");
    }

    #[test]
    fn the_order_of_searches_does_not_matter() {
        let search = |anomaly: &str, after_s, faults| {
            let mut all = Violations { undecided: 1, ..Violations::default() };
            all.add(seen(&[anomaly], &example(anomaly, faults)), after_s);
            all
        };
        let parts = [search("stale", 9, 1), search("lost", 3, 2), search("stale", 4, 5)];
        let merged = |order: [usize; 3]| {
            let mut all = Violations::default();
            for part in order {
                all.merge(parts[part].clone());
            }
            all
        };
        assert_eq!(merged([0, 1, 2]), merged([2, 0, 1]));
        let all = merged([1, 2, 0]);
        assert_eq!((all.runs, all.undecided, all.found.len()), (3, 3, 2));
        assert_eq!((all.found[1].first_s, all.found[1].smallest.faults), (4, 1));
    }
}
