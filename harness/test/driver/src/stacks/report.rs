//! What the runs of all stacks add up to.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use ordeal_core::Verdict;
use ordeal_core::internal::suite::{NOTES, WORKLOAD};
use ordeal_core::sorting::sort_by_key;
use ordeal_engine::campaign::kept::KeptRun;
use ordeal_engine::campaign::report::{Finding, PAGE, Report, Signature};
use ordeal_engine::campaign::results::Results;
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_engine::error::Result;
use ordeal_engine::exit::Exit;
use ordeal_engine::pool::run_backend::failures;
use ordeal_engine::quote::argument;
use ordeal_report::count;
use ordeal_report::internal::campaign::Section;
use ordeal_report::internal::{ListedRule, left_out, own_plan, phrases};
use ordeal_test_decisions::verdict::UNDECIDED;

use super::record::Record;
use super::results::Stacks;

impl Results for Stacks {
    fn report(&self, _: &Path) -> Report {
        let records = Vec::from_iter(self.parts().flat_map(|part| part.records.values()));
        let mut findings = Vec::<Finding>::new();
        for finding in records.iter().copied().flat_map(violations) {
            match findings
                .iter_mut()
                .find(|known| known.signatures[0].symptom == finding.signatures[0].symptom)
            {
                Some(known) => {
                    known.signatures.extend(finding.signatures);
                    known.cases += 1;
                }
                None => findings.push(finding),
            }
        }
        let undecided =
            Vec::from_iter(records.iter().filter_map(|it| {
                Some(format!("Undecided in {}: {}.", argument(&it.dir), why_undecided(it)?))
            }));
        let is_untested = self.header.shard.is_none() && records.iter().all(|record| record.is_spare());
        let is_decided = undecided.is_empty() && !is_untested && self.parts().all(Stacks::is_complete);
        let stacks = count(records.len() as u64, "stack");
        let tried = self.calls().summary().map_or(stacks.clone(), |calls| format!("{calls}, on {stacks}"));
        let summary = match findings.len() {
            0 if !is_decided => "Undecided.".to_owned(),
            0 => "Found no violation.".to_owned(),
            found => format!("Found {}.", count(found as u64, "violation")),
        };
        let mut report = Report::new(tried, summary, if is_decided { Exit::Valid } else { Exit::Undecided });
        let outcomes = records.iter().filter_map(|record| record.outcome.as_ref());
        let notes = BTreeSet::from_iter(outcomes.flat_map(|outcome| phrases(&outcome.judgement, NOTES)));
        let mut rules = RuleTally::default();
        records
            .iter()
            .filter_map(|record| KeptRun::read(&record.dir))
            .for_each(|run| rules.add(run.results()));
        report.rules = Some(rules.results("stack"));
        report.findings = findings;
        report.remarks = undecided.into_iter().chain(notes.iter().map(|note| format!("{note}."))).collect();
        if is_untested {
            report.remarks.push("None of the faults applies to these tests: name other --faults.".to_owned());
        }
        report.left_out.extend(self.calls().left_out());
        for record in records.iter().filter(|record| record.is_complete()) {
            // The calls are counted over all stacks instead.
            let of_calls = record.calls().left_out();
            let all = record.outcome.iter().flat_map(|outcome| left_out(&outcome.judgement));
            report.left_out.extend(all.filter(|phrase| !of_calls.contains(phrase)));
        }
        report
    }

    fn merged((_, mut first): (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self> {
        first.others = others.into_iter().map(|(_, part)| part).collect();
        Ok(first)
    }
}

impl Stacks {
    /// The stack whose verdict is closest to the result of all.
    pub(super) fn decisive(&self) -> Option<u32> {
        let weight = |record: &Record| {
            let violations = violations(record);
            let is_new = violations.iter().any(|it| it.is_new(&self.header.known));
            (
                is_new,
                why_undecided(record).is_some(),
                !violations.is_empty(),
                record.is_complete() == self.is_complete(),
                !record.is_spare(),
            )
        };
        let judged = self.records.iter().filter(|(_, record)| record.outcome.is_some());
        judged.max_by_key(|(_, record)| weight(record)).map(|(stack, _)| *stack)
    }
}

fn violations(Record { dir, outcome, .. }: &Record) -> Vec<Finding> {
    let Some(outcome) = outcome else { return Vec::new() };
    let run = KeptRun::read(dir);
    let findings = failures(outcome, dir).into_iter().filter_map(|failure| {
        let anomaly = outcome.violations().find(|it| it.message == failure.message)?;
        let (_, detail) = anomaly.message.split_once(anomaly.sentence())?;
        let mut commands =
            Vec::from_iter(own_plan(dir, anomaly).map(|command| ("only this".to_owned(), command)));
        commands.push(("report".to_owned(), argument(dir.join(PAGE))));
        let rule = run.as_ref().and_then(|run| run.broken_by(&failure.symptom));
        let section = Section {
            title: anomaly.sentence().to_owned(),
            detail: detail.trim_start_matches('.').trim().to_owned(),
            commands,
            ..Section::default()
        };
        Some(Finding {
            section,
            signatures: vec![Signature { symptom: failure.symptom, impacts: failure.impacts }],
            // The section is its example.
            rule: rule.map(|rule| ListedRule { examples: Vec::new(), ..rule }),
            cases: 1,
        })
    });
    findings.collect()
}

/// What keeps a stack from passing, apart from its violations and from an interruption.
fn why_undecided(record: &Record) -> Option<&str> {
    let mut findings = Vec::from_iter(&record.outcome.as_ref()?.judgement.findings);
    // That about the suite explains the others.
    sort_by_key(&mut findings, |finding| finding.checker != WORKLOAD);
    findings.into_iter().find_map(|finding| {
        let is_open = record.is_complete()
            && !record.is_spare()
            && matches!(finding.verdict, Verdict::Unknown | Verdict::Vacuous);
        if is_open { Some(&*finding.summary) } else { finding.measurements.get(UNDECIDED)?.as_str() }
    })
}
