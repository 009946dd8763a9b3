//! The one finding about all files of a run.
//!
//! It is invalid if any file is. Otherwise it is undecided if any file is, except for a draft that does not work.

use std::collections::BTreeMap;

use ordeal_core::rules::Excuse;
use ordeal_core::text::{count, listed};
use ordeal_core::{Anomaly, Finding, Remark, Verdict, schedules_in_words};

use super::coverage::Coverage;
use super::doubt::{self, Doubt};
use super::pairs::{Outcome, Pairs};
use super::report::Report;
use super::rules::{DURABLE, NAME, ONCE, RULES, WHOLE};
use super::schedules::Schedules;
use super::words::{self, first_few};
use super::{commits, known};
use crate::requests::api::Api;
use crate::requests::file::Kind;
use crate::requests::terms::{LOSE_RESPONSE, Terms};
use crate::requests::trial::Purpose;

/// The most reads whose masks a note has.
const MASKED_READS_MAX: usize = 12;

/// The files that were tested. There is at least one.
struct Tested<'r, 'a, 't> {
    api: &'r Api,
    reports: Vec<&'r Report<'a, 't>>,
    pairs: Pairs,
}

pub(super) fn finding(api: &Api, reports: &[Report<'_, '_>]) -> Finding {
    let mut tested = Vec::new();
    let mut left_out = Vec::new();
    for report in reports {
        match doubt::failure_of_draft(report.analysis) {
            Some(why) => left_out.push(format!("the draft {} ({why})", report.analysis.spec.file.name)),
            None => tested.push(report),
        }
    }
    let pairs = Pairs::together(tested.iter().map(|it| &it.pairs));
    let coverage = Coverage::of(&api.writes, &pairs);
    let mut table = pairs.table(api.files.len() > 1 || !api.writes.is_empty());
    table.extend(coverage.rows());
    let mut finding = if tested.is_empty() {
        Finding::new(NAME, Verdict::Unknown, "no object could be tested; see what was left out")
    } else {
        Tested { api, reports: tested, pairs }.finding()
    };
    finding
        .remarks
        .entry(Remark::LeftOut)
        .or_default()
        .extend(left_out.into_iter().chain(coverage.left_out()));
    finding.remarks.extend(coverage.in_words().map(|text| (Remark::Coverage, vec![text])));
    Finding { table, ..finding }
}

impl<'r, 'a, 't> Tested<'r, 'a, 't> {
    /// What the plan says about all files.
    fn terms(&self) -> &Terms {
        self.reports[0].analysis.terms
    }

    fn all<I: IntoIterator>(&self, of: impl Fn(&'r Report<'a, 't>) -> I) -> impl Iterator<Item = I::Item> {
        self.reports.iter().copied().flat_map(of)
    }

    fn finding(&self) -> Finding {
        let anomalies = Vec::from_iter(self.all(Report::anomalies));
        let doubts = self.doubts(&anomalies);
        let mut notes = self.notes();
        let finding = if !anomalies.is_empty() {
            let keys = count(anomalies.iter().filter_map(|it| it.total).sum::<u64>() as usize, "key");
            let incomplete = doubts.first().cloned();
            notes.extend(doubts);
            Finding {
                anomalies,
                incomplete,
                ..Finding::new(NAME, Verdict::Invalid, format!("{keys} went wrong"))
            }
        } else if let [first, others @ ..] = &doubts[..] {
            notes.extend_from_slice(others);
            Finding::new(NAME, Verdict::Unknown, first)
        } else {
            let keys = count(self.all(Report::cases).count(), "key");
            notes.splice(..0, self.worth());
            Finding::new(NAME, Verdict::Valid, format!("an order of its requests explains each of {keys}"))
        };
        let left_out = self.left_out(finding.verdict);
        let finding = Finding { pairs: self.pairs.results(), ..self.with_chances(finding) };
        self.with_excuses(finding.with_remarks(Remark::Note, notes).with_remarks(Remark::LeftOut, left_out))
    }

    /// The first doubt about each file, in words.
    fn doubts(&self, anomalies: &[Anomaly]) -> Vec<String> {
        // A run that has found a bug does not go on until each pair has raced enough.
        let has_failed = anomalies.iter().any(|it| !self.terms().may_accept(&it.name, it.known_as.clone()));
        let mut doubts = Vec::from_iter(self.all(|report| report.doubt().map(|doubt| (report, doubt))));
        doubts.retain(|(_, doubt)| !has_failed || !matches!(doubt, Doubt::FewRaces(_)));
        // The cause of the others.
        if let Some(at) = doubts.iter().position(|(_, doubt)| matches!(doubt, Doubt::NotAnswering(_))) {
            doubts = vec![doubts.swap_remove(at)];
        }
        doubts.dedup_by(|(_, next), (_, first)| matches!((first, next), (Doubt::NotBegun, Doubt::NotBegun)));
        let describe = |(report, doubt): (&Report<'a, 't>, Doubt<'a, 't>)| {
            self.api.about(report.analysis.spec.file, &doubt.describe(report.analysis))
        };
        doubts.into_iter().map(describe).collect()
    }

    fn with_chances(&self, mut finding: Finding) -> Finding {
        let mut sums = BTreeMap::new();
        for (rule, chances) in self.all(Report::chances) {
            sums.entry(rule.sentence).or_insert((rule, 0)).1 += chances;
        }
        finding = sums.into_values().fold(finding, |finding, (rule, sum)| finding.tested(rule, sum));
        if !self.all(|it| &it.analysis.spec.file.requests).any(|it| it.kind == Kind::Write && it.may_repeat())
        {
            finding = finding.not_tested(&ONCE, "no write has a {{request_id}}");
        }
        if self.reports[0].circumstances.faults.is_empty() {
            let why = match self.terms().url {
                Some(_) => {
                    "faults need a service that Ordeal starts; give `--target` with its Compose file or manifest in place of `--url`"
                }
                None => "the run had no faults",
            };
            finding = finding.not_tested(&DURABLE, why).not_tested(&WHOLE, why);
        }
        finding
    }

    fn with_excuses(&self, finding: Finding) -> Finding {
        let mut kinds = BTreeMap::new();
        for (why, count, example) in self.all(Report::excuses) {
            kinds.entry(why).or_insert((0, example)).0 += count;
        }
        kinds.into_iter().fold(finding, |finding, (why, (count, example))| {
            let (rule, ground) = why.rule_and_ground();
            finding.excusing(&RULES, rule, &Excuse { count, example, ground })
        })
    }

    /// How much a pass has tried.
    fn worth(&self) -> Vec<String> {
        let mut notes = Vec::from_iter(self.pairs.worth());
        notes.extend(self.pairs.worth_of_holds().filter(|_| self.terms().is_again()));
        notes.extend(self.steered());
        let [tried, all] = sum(self.reports.iter().map(|it| commits::count(it.analysis)));
        if tried > 0 {
            notes.push(format!("writes met {tried} of {all} faults at their commits"));
        }
        notes
    }

    /// How many schedules were tried, if any.
    fn steered(&self) -> Option<String> {
        let of_file =
            |it: &&Report<'a, 't>| Schedules::of(it.analysis.spec, it.analysis.trials, Purpose::Load);
        let schedules = Vec::from_iter(self.reports.iter().map(of_file));
        let [tried, all] = sum(schedules.iter().map(|it| it.count().into()));
        (tried > 0).then(|| schedules_in_words(tried, all, schedules.iter().any(|it| it.has_unread_calls)))
    }

    /// What is no violation, but may interest the owner of the service.
    fn notes(&self) -> Vec<String> {
        let masks = Vec::from_iter(self.all(|it| words::not_compared(it.analysis.spec)));
        let mut notes = Vec::new();
        if !masks.is_empty() {
            notes.push(format!("not compared: {}", listed(&masks, MASKED_READS_MAX, "; ")));
        }
        notes.extend(self.all(|it| words::skipped_reads(it.analysis.spec)));
        notes.extend(self.api.notes());
        if let Some(errors) = first_few(self.all(Report::errors_in_load)) {
            notes.push(format!("only in the load, never alone: {errors}"));
        }
        if let Some(errors) = first_few(self.all(Report::errors_of_repeats)) {
            notes.push(format!(
                "after the healing, an interrupted request still failed with its id: {errors}"
            ));
        }
        notes.extend(self.all(|it| known::notes(it.analysis)));
        notes
    }

    /// The races and the faults that the run lacks, each with the reason.
    fn left_out(&self, verdict: Verdict) -> Vec<String> {
        let (pairs, terms) = (&self.pairs, self.terms());
        let mut left_out = Vec::new();
        if let Some(few) = pairs.named(Outcome::FewRaces).filter(|_| verdict == Verdict::Invalid) {
            left_out.push(format!("enough races of {few} (the report has all pairs)"));
        }
        if terms.steers && self.steered().is_none() {
            left_out.push(
                "races that are held at a call to the store (no call of a request has arrived there)"
                    .to_owned(),
            );
        }
        if let Some(invisible) = first_few(self.all(|it| doubt::invisible_drafts(it.analysis))) {
            left_out.push(format!("the drafted writes {invisible} (they had no effect that is compared)"));
        }
        if let Some(stateless) = pairs.named(Outcome::NoState) {
            left_out.push(format!("races of {stateless} (no state was found in which both have an effect)"));
        }
        if terms.is_again() {
            left_out.push("the other pairs (`--again` only races those that were broken)".to_owned());
        }
        left_out.extend(pairs.unfinished());
        if let Some(known) = pairs.named(Outcome::Known) {
            left_out.push(format!("races of {known} (accepted by `--known`)"));
        }
        if let Some(known) = first_few(self.all(|it| known::only_as_repeats(it.analysis))) {
            left_out.push(format!("races of {known} with one request id (accepted by `--known`)"));
        }
        if !terms.interrupts_commits {
            left_out.extend(self.spared("kill", "a kill"));
            left_out.extend(self.spared(LOSE_RESPONSE, "a lost response"));
        } else if let Some(names) = first_few(self.all(|it| commits::spared(it.analysis))) {
            left_out.push(format!(
                "faults at the commits of {names} (none was seen at the store, no read names the key, or the time was up)"
            ));
        }
        left_out
    }

    /// Names the writes that no fault of this kind has interrupted, if the run had such a fault.
    fn spared(&self, kind: &str, noun: &str) -> Option<String> {
        let windows =
            Vec::from_iter(self.reports[0].circumstances.windows.iter().filter(|it| it.fault == kind));
        let names = first_few(self.all(|it| it.spared(&windows))).filter(|_| !windows.is_empty())?;
        let why = self.all(|it| words::downtime(it.analysis.trials)).next();
        Some(format!("{noun} that interrupts {names} ({})", why.as_deref().unwrap_or("try a longer `--for`")))
    }
}

/// Adds up how many were tried, and how many there are.
fn sum(counts: impl Iterator<Item = [usize; 2]>) -> [usize; 2] {
    counts.fold([0, 0], |[tried, all], [more_tried, more]| [tried + more_tried, all + more])
}
