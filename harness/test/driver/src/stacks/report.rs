//! What the runs of all stacks add up to.
//!
//! Without a new violation, a test passes only if each part is complete, no stack is undecided, and a fault was tried. One
//! part of several may have no fault in its share; then `merge` decides that for the whole.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use ordeal_core::rules::{RuleOutcome, RuleResult};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::suite::WORKLOAD;
use ordeal_core::{Remark, Verdict};
use ordeal_engine::campaign::kept::KeptRun;
use ordeal_engine::campaign::report::{Finding, PAGE, Report, Signature};
use ordeal_engine::campaign::results::Results;
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_engine::error::Result;
use ordeal_engine::exit::Exit;
use ordeal_engine::pool::run_backend::failures;
use ordeal_engine::quote::argument;
use ordeal_report::{Headline, ListedRule, Section, count, left_out, own_plan};

use super::record::StackRecord;
use super::results::Stacks;

/// What a stack was started for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum StackRole {
    /// It has tried its share of the faults.
    Share,
    /// Its share had no fault, so its own verdict says nothing.
    EmptyShare,
    /// It has repeated failures of earlier stacks. These may well show nothing, which is no reason to be undecided.
    Reexamination,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Coverage {
    /// A fault was tried, or none was asked for, or it is too early to say.
    Sufficient,
    /// No fault applies in these parts, but one may in the others.
    NoFaultInParts,
    NoFaultAtAll,
}

/// Of two stacks, the greater is closer to the result of all. The first field that differs decides.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Relevance {
    has_new_violation: bool,
    is_undecided: bool,
    has_violation: bool,
    has_ended_like_campaign: bool,
    has_tried_share: bool,
}

impl Results for Stacks {
    fn report(&self, _: &Path) -> Report {
        let stacks: Vec<_> = self.parts().flat_map(Stacks::with_roles).collect();
        let findings = group_by_symptom(stacks.iter().flat_map(|(record, _)| violations(record)));
        let mut remarks = Vec::new();
        for &(record, role) in &stacks {
            if let Some(why) = why_undecided(record, role) {
                let dir = argument(&record.dir);
                remarks.push(Headline::UndecidedIn { dir, why: why.to_owned() }.to_string());
            }
        }
        let has_undecided_stack = !remarks.is_empty();
        let is_complete = self.parts().all(Stacks::is_complete);
        let coverage = if is_complete { self.coverage(&stacks) } else { Coverage::Sufficient };
        let is_decided = is_complete && !has_undecided_stack && coverage != Coverage::NoFaultAtAll;

        remarks.extend(notes(&stacks).iter().map(|note| format!("{note}.")));
        match coverage {
            Coverage::Sufficient => {}
            Coverage::NoFaultInParts => remarks.push(
                "No fault falls to this share of the test; `ordeal merge` of all parts decides whether any applies."
                    .to_owned(),
            ),
            Coverage::NoFaultAtAll => {
                remarks.push("None of the faults applies to these tests: name other --faults.".to_owned());
            }
        }
        let has_unexamined_failure = self.parts().any(|part| !part.unexamined_failures().is_empty());
        if has_unexamined_failure {
            remarks.push("A failure is not examined yet; the continuation begins with that.".to_owned());
        }

        let calls = self.calls();
        let stack_count = count(stacks.len() as u64, "stack");
        let mut tried = match calls.summary() {
            Some(calls) => format!("{calls}, on {stack_count}"),
            None => stack_count,
        };
        if let Some(phrase) = self.progress(&calls).phrase() {
            tried += &format!(". That is {phrase}");
        }
        let summary = match findings.len() {
            0 if is_decided => Headline::Passed { within: None },
            0 => Headline::Undecided { why: None },
            found => Headline::Found { violations: found as u64 },
        };
        let exit = if is_decided { Exit::Valid } else { Exit::Undecided };
        let mut left_out = left_out_beside_calls(&stacks);
        left_out.extend(calls.left_out());
        let mut rules = rules(&stacks);
        if has_undecided_stack || has_unexamined_failure {
            // That failure may break a rule that has held on the other stacks.
            rules.retain(|rule| !matches!(rule.outcome, RuleOutcome::Held { .. }));
        }
        Report {
            rules: Some(rules),
            findings,
            remarks,
            left_out,
            ..Report::new(tried, summary.to_string(), exit)
        }
    }

    fn merged((_, mut first): (PathBuf, Self), others: Vec<(PathBuf, Self)>) -> Result<Self> {
        first.other_parts = others.into_iter().map(|(_, part)| part).collect();
        Ok(first)
    }
}

impl Stacks {
    /// The stack whose verdict is closest to the result of all.
    pub(super) fn decisive_stack(&self) -> Option<u32> {
        let judged = self.records.iter().filter(|(_, record)| record.outcome.is_some());
        judged.max_by_key(|(stack, record)| self.relevance(**stack, record)).map(|(stack, _)| *stack)
    }

    fn relevance(&self, stack: u32, record: &StackRecord) -> Relevance {
        let role = self.role(stack, record);
        let violations = violations(record);
        Relevance {
            has_new_violation: violations.iter().any(|violation| violation.is_new(&self.header.known)),
            is_undecided: why_undecided(record, role).is_some(),
            has_violation: !violations.is_empty(),
            has_ended_like_campaign: record.is_complete() == self.is_complete(),
            has_tried_share: role == StackRole::Share,
        }
    }

    fn role(&self, stack: u32, record: &StackRecord) -> StackRole {
        if self.is_reexamination(stack) {
            StackRole::Reexamination
        } else if record.has_empty_share() {
            StackRole::EmptyShare
        } else {
            StackRole::Share
        }
    }

    fn with_roles(&self) -> impl Iterator<Item = (&StackRecord, StackRole)> {
        self.records.iter().map(|(stack, record)| (record, self.role(*stack, record)))
    }

    fn coverage(&self, stacks: &[(&StackRecord, StackRole)]) -> Coverage {
        // A complete stack with faults in its share answers for them with its own verdict.
        let is_evidence = |&(record, role): &(&StackRecord, StackRole)| {
            (role == StackRole::Share && record.is_complete()) || record.has_fault_with_result()
        };
        if stacks.iter().any(is_evidence) {
            Coverage::Sufficient
        } else if self.has_all_parts() {
            Coverage::NoFaultAtAll
        } else {
            Coverage::NoFaultInParts
        }
    }

    fn has_all_parts(&self) -> bool {
        // A merge clears the shard of the first part, but not those of the others.
        let expected = self.parts().find_map(|part| part.header.shard).map_or(1, |shard| shard.parts);
        self.parts().count() == expected as usize
    }
}

/// The violations that a stack has found, one for each symptom.
fn violations(record: &StackRecord) -> Vec<Finding> {
    let Some(outcome) = &record.outcome else { return Vec::new() };
    let dir = &record.dir;
    let run = KeptRun::read(dir);
    let mut findings = Vec::new();
    for failure in failures(outcome, dir) {
        let Some(anomaly) = outcome.violation(&failure.symptom) else {
            continue;
        };
        let mut commands = Vec::new();
        if let Some(command) = own_plan(dir, anomaly) {
            commands.push(("only this".to_owned(), command));
        }
        commands.push(("report".to_owned(), argument(dir.join(PAGE))));
        let rule = run.as_ref().and_then(|run| run.broken_by(&failure.symptom));
        findings.push(Finding {
            section: Section {
                title: anomaly.message.headline().to_owned(),
                detail: anomaly.message.rest().to_owned(),
                commands,
                ..Section::default()
            },
            signatures: vec![Signature { symptom: failure.symptom, impacts: failure.impacts }],
            // The section is its example.
            rule: rule.map(|rule| ListedRule { examples: Vec::new(), ..rule }),
            cases: 1,
        });
    }
    findings
}

fn group_by_symptom(violations: impl Iterator<Item = Finding>) -> Vec<Finding> {
    let mut groups: Vec<Finding> = Vec::new();
    for violation in violations {
        let symptom = &violation.signatures[0].symptom;
        match groups.iter_mut().find(|group| group.signatures[0].symptom == *symptom) {
            Some(group) => {
                group.signatures.extend(violation.signatures);
                group.cases += 1;
            }
            None => groups.push(violation),
        }
    }
    groups
}

/// What keeps a stack from passing, apart from its violations and from an interruption.
fn why_undecided(record: &StackRecord, role: StackRole) -> Option<&str> {
    let must_be_valid = match role {
        StackRole::Share => record.is_complete(),
        StackRole::EmptyShare => false,
        // Its verdict says why it could not repeat the failures.
        StackRole::Reexamination => record.is_complete() && !record.has_tried_faults(),
    };
    let mut findings: Vec<_> = record.outcome.as_ref()?.judgement.findings.iter().collect();
    // The finding about the suite explains the others.
    sort_by_key(&mut findings, |finding| finding.checker != WORKLOAD);
    findings.into_iter().find_map(|finding| {
        if must_be_valid && matches!(finding.verdict, Verdict::Unknown | Verdict::Vacuous) {
            Some(finding.summary.as_str())
        } else {
            finding.run.undecided.as_deref()
        }
    })
}

fn notes(stacks: &[(&StackRecord, StackRole)]) -> BTreeSet<String> {
    let outcomes = stacks.iter().filter_map(|(record, _)| record.outcome.as_ref());
    outcomes.flat_map(|outcome| outcome.judgement.remarks(Remark::Note)).collect()
}

fn rules(stacks: &[(&StackRecord, StackRole)]) -> Vec<RuleResult> {
    let mut tally = RuleTally::default();
    for run in stacks.iter().filter_map(|(record, _)| KeptRun::read(&record.dir)) {
        tally.merge(run.tally());
    }
    tally.results("stack")
}

/// What the complete stacks have left out. The calls are counted over all stacks instead.
fn left_out_beside_calls(stacks: &[(&StackRecord, StackRole)]) -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for &(record, role) in stacks {
        if let Some(outcome) = &record.outcome
            && record.is_complete()
            && role != StackRole::Reexamination
        {
            let about_calls = record.calls().left_out();
            let is_other = |phrase: &String| !about_calls.contains(phrase);
            all.extend(left_out(&outcome.judgement).into_iter().filter(is_other));
        }
    }
    all
}
