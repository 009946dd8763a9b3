//! What the cases of a strategy add up to.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use ordeal_campaign::internal::Symptom;
use ordeal_campaign::{Share, median};
use ordeal_core::Verdict;
use ordeal_report::internal::campaign::{RunRow, Section};
use ordeal_report::{count, thousands};

use super::cases::{Cases, Entry};
use crate::backend::Outcome;
use crate::campaign::report::{Finding, Report, UNRECORDED, link};
use crate::campaign::results::{Format, Results};
use crate::error::{Result, usage};
use crate::exit::Exit;
use crate::outcome::shows;
use crate::quote::argument;

impl Results for Cases {
    fn report(&self, dir: &Path) -> Report {
        let unit = &self.scope.unit;
        let done = self.entries.len() as u64;
        let tried = match self.total() {
            Some(total) => format!("{} of {}", thousands(done), count(total, unit)),
            None => count(done, unit),
        };
        let mut report = Report::new(tried, self.rates(), self.exit_otherwise());
        report.rules = Some(self.rules.results(unit));
        if self.rules.is_empty() && done > 0 {
            report.remarks.push(UNRECORDED.to_owned());
        }
        report.runs = self.entries.values().map(|entry| row(entry, dir)).collect();
        report.findings = self.groups().findings(unit, dir);
        for finding in report.findings.iter_mut().filter(|finding| finding.rule.is_some()) {
            // The example of its rule says the same.
            finding.section.detail.clear();
        }
        report
            .findings
            .extend([true, false].into_iter().filter_map(|is_flaky| self.undecided(is_flaky, dir)));
        report.left_out.clone_from(&self.left_out);
        if self.header.is_finished
            && self.total().is_some_and(|total| done + (self.not_run.len() as u64) < total)
        {
            report.left_out.insert(format!("the other {unit}s"));
        }
        if let Some(why) = self.not_run.first() {
            report.remarks.push(format!("{} could not be carried out: {why}", self.not_run.len()));
        }
        report
    }

    fn merged(first: (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self> {
        let mut all = Cases::new(&first.1.strategy, first.1.header().what, first.1.scope.clone());
        for (dir, part) in [first].into_iter().chain(others) {
            if part.strategy != all.strategy {
                return usage(format!(
                    "{} is a part of `{}`, not of `{}`",
                    dir.display(),
                    part.strategy,
                    all.strategy
                ));
            }
            all.scope.total = all.scope.total.max(part.scope.total);
            all.left_out.extend(part.left_out);
            all.rules.merge(part.rules);
            all.not_run.extend(part.not_run);
            for (number, entry) in part.entries {
                all.entries.insert(number, Entry { place: dir.join(&entry.place), ..entry });
            }
        }
        Ok(all)
    }
}

fn row(Entry { number, outcome, faults, place, .. }: &Entry, dir: &Path) -> RunRow {
    let (verdict, found) = match outcome {
        Outcome::Passed => (Verdict::Valid, String::new()),
        Outcome::Failed(failures) => {
            (Verdict::Invalid, Vec::from_iter(failures.iter().map(|it| it.symptom.to_stored())).join("; "))
        }
        Outcome::Undecided(why) | Outcome::NotRun(why) => (Verdict::Unknown, why.clone()),
    };
    RunRow { number: *number, verdict, faults: faults.clone(), found, link: link(dir, place) }
}

impl Cases {
    /// The failed cases among the decided ones.
    fn share(&self) -> Share {
        let outcomes = || self.entries.values().map(|entry| &entry.outcome);
        let failed = outcomes().filter(|outcome| matches!(outcome, Outcome::Failed(_))).count() as u32;
        let passed = outcomes().filter(|outcome| matches!(outcome, Outcome::Passed)).count() as u32;
        Share { hits: failed, runs: failed + passed }
    }

    fn exit_otherwise(&self) -> Exit {
        let share = self.share();
        let undecided = (self.entries.len() + self.not_run.len()) as u32 - share.runs;
        let is_nameless =
            |entry: &Entry| matches!(&entry.outcome, Outcome::Failed(failures) if failures.is_empty());
        // A part may have no case.
        let is_empty_part = self.header.shard.is_some() && self.total() == Some(0);
        if self.entries.values().any(is_nameless) {
            Exit::Violation
        } else if self.entries.is_empty() && !self.not_run.is_empty() {
            Exit::Harness
        } else if is_empty_part
            || (share.is_representative(undecided) && !self.entries.values().any(|it| it.is_flaky))
        {
            Exit::Valid
        } else {
            Exit::Undecided
        }
    }

    /// How many cases fail. In a sample, each anomaly has a line: the expected ones first, then the most frequent.
    fn rates(&self) -> String {
        let unit = &self.scope.unit;
        let all = self.share();
        if !self.scope.is_sample {
            return format!("{all} {unit}s fail.");
        }
        let mut symptoms = self.scope.expected.clone();
        for failure in self.entries.values().flat_map(|entry| entry.outcome.failures()) {
            if symptoms.iter().all(|known| known.anomaly != failure.symptom.anomaly) {
                symptoms.push(Symptom { fatal_line: None, ..failure.symptom.clone() });
            }
        }
        symptoms
            .sort_by_cached_key(|it| (!self.scope.expected.contains(it), Reverse(self.times_s(it).len())));
        let mut lines = Vec::new();
        for symptom in &symptoms {
            let name = &symptom.anomaly;
            let times_s = self.times_s(symptom);
            let share = Share { hits: times_s.len() as u32, ..all };
            let median_s = median(times_s.into_iter().flatten().collect());
            let when = median_s.map(|s| format!(", after {s:.1} s (median)")).unwrap_or_default();
            lines.push(if lines.is_empty() {
                format!("{share} {unit}s fail with `{name}`; {}{when}", share.in_words())
            } else {
                format!("{share} fail with `{name}`{when}")
            });
        }
        if lines.is_empty() { format!("{all} {unit}s fail; {}", all.in_words()) } else { lines.join("\n") }
    }

    /// For each case that shows a symptom, when it did, if that is known.
    fn times_s(&self, wanted: &Symptom) -> Vec<Option<f64>> {
        let cases = self.entries.values().map(|entry| entry.outcome.failures());
        let showing = cases.filter(|failures| shows(failures.iter().map(|failure| &failure.symptom), wanted));
        showing
            .map(|failures| failures.iter().find(|it| it.symptom.anomaly == wanted.anomaly)?.after_s)
            .collect()
    }

    fn undecided(&self, is_flaky: bool, dir: &Path) -> Option<Finding> {
        let mut cases = self.entries.values().filter_map(|entry| match &entry.outcome {
            Outcome::Undecided(why) if entry.is_flaky == is_flaky => Some((&entry.place, why)),
            _ => None,
        });
        let (place, why) = cases.next()?;
        let title = format!(
            "{} undecided, not counted above, such as {}",
            1 + cases.count(),
            argument(dir.join(place))
        );
        let section = Section { title, detail: why.clone(), link: link(dir, place), ..Section::default() };
        Some(Finding { section, ..Finding::default() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::strategy::Scope;

    #[test]
    fn undecided_runs_are_not_passes() {
        let mut cases =
            Cases::new("repeat", String::new(), Scope { is_sample: true, ..Scope::new("run", Some(3)) });
        let undecided = || Outcome::Undecided(String::new());
        for (number, outcome, exit) in [
            (1, undecided(), Exit::Undecided),
            (2, Outcome::Passed, Exit::Valid),
            (3, undecided(), Exit::Undecided),
        ] {
            cases.entries.insert(
                number,
                Entry {
                    number,
                    outcome,
                    is_flaky: false,
                    faults: Vec::new(),
                    place: PathBuf::new(),
                    line: 0,
                },
            );
            assert_eq!(cases.exit_otherwise(), exit);
        }
        let text = cases.report(Path::new("")).conclude(&[].into(), true).text(Default::default());
        assert!(text.contains(" 0 of 1 runs fail; below 95 %") && text.contains("2 undecided"), "{text}");
    }
}
