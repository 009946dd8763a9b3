//! What the runs of `repeat` add up to.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use ordeal_campaign::median;
use ordeal_core::stored::RULES_UNRECORDED;
use ordeal_core::text::thousands;
use ordeal_core::{Share, Symptom, Verdict};
use ordeal_engine::campaign::report::{Finding, Report, link};
use ordeal_engine::campaign::results::{Format, Results};
use ordeal_engine::error::Result;
use ordeal_engine::exit::Exit;
use ordeal_engine::files::outcome::shows;
use ordeal_engine::pool::backend::JobResult;
use ordeal_engine::quote::argument;
use ordeal_report::{RunRow, Section, count};

use super::results::{Entry, Repetitions};

impl Results for Repetitions {
    fn report(&self, dir: &Path) -> Report {
        let done = self.entries.len() as u64;
        let total = self.runs_in_part();
        let tried = format!("{} of {}", thousands(done), count(total, "run"));
        let mut report = Report::new(tried, self.rates(), self.exit_otherwise());
        report.rules = Some(self.rules.results("run"));
        if self.rules.is_empty() && done > 0 {
            report.remarks.push(RULES_UNRECORDED.to_owned());
        }
        report.runs = self.entries.values().map(|entry| row(entry, dir)).collect();
        report.findings = self.groups().findings("run", dir);
        for finding in report.findings.iter_mut().filter(|finding| finding.rule.is_some()) {
            // The example of its rule says the same.
            finding.section.detail.clear();
        }
        report.findings.extend(self.undecided(dir));
        report.left_out.clone_from(&self.left_out);
        if self.header.is_finished && done + (self.not_run.len() as u64) < total {
            report.left_out.insert("the other runs".to_owned());
        }
        if let Some(why) = self.not_run.first() {
            report.remarks.push(format!("{} could not be carried out: {why}", self.not_run.len()));
        }
        report
    }

    fn merged(first: (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self> {
        let mut all = Repetitions::new(first.1.header().what, 0, first.1.expected.clone());
        for (dir, part) in [first].into_iter().chain(others) {
            all.total = all.total.max(part.total);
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
        JobResult::Passed => (Verdict::Valid, String::new()),
        JobResult::Failed(failures) => {
            (Verdict::Invalid, Vec::from_iter(failures.iter().map(|it| it.symptom.to_string())).join("; "))
        }
        JobResult::Undecided(why) | JobResult::NotRun(why) => (Verdict::Unknown, why.clone()),
    };
    RunRow { number: *number, verdict, faults: faults.clone(), found, link: link(dir, place) }
}

impl Repetitions {
    /// The failed runs among the decided ones.
    fn share(&self) -> Share {
        let outcomes = || self.entries.values().map(|entry| &entry.outcome);
        let failed = outcomes().filter(|outcome| matches!(outcome, JobResult::Failed(_))).count() as u32;
        let passed = outcomes().filter(|outcome| matches!(outcome, JobResult::Passed)).count() as u32;
        Share { hits: failed, runs: failed + passed }
    }

    fn exit_otherwise(&self) -> Exit {
        let share = self.share();
        let undecided = (self.entries.len() + self.not_run.len()) as u32 - share.runs;
        let is_nameless =
            |entry: &Entry| matches!(&entry.outcome, JobResult::Failed(failures) if failures.is_empty());
        // A part may have no run.
        let is_empty_part = self.header.shard.is_some() && self.runs_in_part() == 0;
        if self.entries.values().any(is_nameless) {
            Exit::Violation
        } else if self.entries.is_empty() && !self.not_run.is_empty() {
            Exit::Harness
        } else if is_empty_part || share.is_representative(undecided) {
            Exit::Valid
        } else {
            Exit::Undecided
        }
    }

    /// How many runs fail. Each anomaly has a line: the expected ones first, then the most frequent.
    fn rates(&self) -> String {
        let all = self.share();
        let mut symptoms = self.expected.clone();
        for failure in self.entries.values().flat_map(|entry| entry.outcome.failures()) {
            if symptoms.iter().all(|known| known.anomaly != failure.symptom.anomaly) {
                symptoms.push(Symptom { fatal_line: None, ..failure.symptom.clone() });
            }
        }
        symptoms.sort_by_cached_key(|it| (!self.expected.contains(it), Reverse(self.times_s(it).len())));
        let mut lines = Vec::new();
        for symptom in &symptoms {
            let name = &symptom.anomaly;
            let times_s = self.times_s(symptom);
            let share = Share { hits: times_s.len() as u32, ..all };
            let median_s = median(times_s.into_iter().flatten().collect());
            let when = median_s.map(|s| format!(", after {s:.1} s (median)")).unwrap_or_default();
            lines.push(if lines.is_empty() {
                format!("{share} runs fail with `{name}`; {}{when}", share.in_words())
            } else {
                format!("{share} fail with `{name}`{when}")
            });
        }
        if lines.is_empty() { format!("{all} runs fail; {}", all.in_words()) } else { lines.join("\n") }
    }

    /// For each run that shows a symptom, when it did, if that is known.
    fn times_s(&self, wanted: &Symptom) -> Vec<Option<f64>> {
        let runs = self.entries.values().map(|entry| entry.outcome.failures());
        let showing = runs.filter(|failures| shows(failures.iter().map(|failure| &failure.symptom), wanted));
        showing
            .map(|failures| failures.iter().find(|it| it.symptom.anomaly == wanted.anomaly)?.after_s)
            .collect()
    }

    fn undecided(&self, dir: &Path) -> Option<Finding> {
        let mut runs = self.entries.values().filter_map(|entry| match &entry.outcome {
            JobResult::Undecided(why) => Some((&entry.place, why)),
            _ => None,
        });
        let (place, why) = runs.next()?;
        let title = format!(
            "{} undecided, not counted above, such as {}",
            1 + runs.count(),
            argument(dir.join(place))
        );
        let section = Section { title, detail: why.clone(), link: link(dir, place), ..Section::default() };
        Some(Finding { section, ..Finding::default() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undecided_runs_are_not_passes() {
        let mut runs = Repetitions::new(String::new(), 3, Vec::new());
        let undecided = || JobResult::Undecided(String::new());
        for (number, outcome, exit) in [
            (1, undecided(), Exit::Undecided),
            (2, JobResult::Passed, Exit::Valid),
            (3, undecided(), Exit::Undecided),
        ] {
            runs.entries.insert(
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
            assert_eq!(runs.exit_otherwise(), exit);
        }
        let text = runs.report(Path::new("")).conclude(&[].into(), true).text(Default::default());
        assert!(text.contains(" 0 of 1 runs fail; below 95 %") && text.contains("2 undecided"), "{text}");
    }
}
