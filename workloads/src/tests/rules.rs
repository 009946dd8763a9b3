//! What holds for the rules of every workload: each counts its chances to fail, and none is held without answers.

use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::sync::Arc;

use ordeal_core::rules::{CheckerRules, Rule, RuleOutcome};
use ordeal_core::{EventKind, Finding, History, Plan, Process, Workload};

use super::recording::Recording;
use super::{build, with_reference_settings};
use crate::checking::by_hand::{history, unrecorded};
use crate::objects::tests::record;
use crate::promises::{PATTERN, has_pattern};
use crate::registry::WORKLOADS;
use crate::rules::rules_of;
use crate::use_cases::business::core_of;
use crate::use_cases::patterns::PATTERNS;

/// The promises that select other checkers or rules of an object.
const PROMISES: &[(&str, &str, &str)] = &[
    ("set", "reads", "after-write"),
    ("set", "reads", "linearizable"),
    ("set", "loss", "latest"),
    ("set", "unacknowledged", "may-vanish"),
    ("counter", "reads", "eventual"),
    ("counter", "amounts", "any"),
    ("queue", "delivery", "exactly-once"),
    ("queue", "repeats", "any-time"),
    ("jobs", "redelivery-ms", "500"),
    ("log", "without", "poll"),
    ("append", "level", "read-uncommitted"),
    ("append", "level", "read-committed"),
    ("append", "level", "snapshot-isolation"),
    ("wr", "level", "read-uncommitted"),
    ("wr", "level", "read-committed"),
    ("wr", "level", "snapshot-isolation"),
    ("watch", "revisions", "per-key"),
    ("jobs", "acks", "advisory"),
];

/// The anomalies of the rules that are about what the runner saw, and not about answers to clients.
const OF_THE_RUNNER: &[&str] = &["damage-not-reported"];

/// The operations of a healthy run of an object.
const OPERATIONS: usize = 600;

/// A history, and the plan by which it is checked.
struct Case {
    source: String,
    plan: Plan,
    history: History,
}

impl Case {
    /// The findings of the checkers that have rules.
    fn findings(&self) -> Vec<(Finding, &'static CheckerRules)> {
        let name = &self.plan.workload;
        let workload: Arc<dyn Workload> = core_of(&self.plan).unwrap_or_else(|| build(name).into());
        let mut findings = Vec::new();
        for checker in workload.checkers(&self.plan) {
            let rules = rules_of(Some(name), has_pattern(&self.plan), &checker.name());
            findings.push((checker.check(&self.history), rules.expect("every checker has rules")));
        }
        findings
    }

    fn name(&self) -> String {
        format!("{} {:?}", self.source, self.plan.promise)
    }

    /// The sentences of the rules about answers that are held.
    fn held(&self) -> Vec<&'static str> {
        let mut held = Vec::new();
        for (finding, rules) in self.findings() {
            let of_answers =
                rules.applied(&finding).filter(|rule| !OF_THE_RUNNER.contains(&rule.anomalies[0]));
            let is_held = |rule: &&Rule| matches!(rule.outcome(&finding), RuleOutcome::Held { .. });
            held.extend(of_answers.filter(is_held).map(|rule| rule.sentence));
        }
        held
    }
}

fn promising(mut plan: Plan, name: &str, value: &str) -> Plan {
    plan.promise.insert(name.to_owned(), value.to_owned());
    plan
}

/// A valid run of each use case, and of each object under each of its promises.
async fn healthy() -> Vec<Case> {
    let mut cases = Vec::new();
    for pattern in PATTERNS {
        let recording = Recording::of(pattern.workload);
        let history = recording.replay("").await;
        cases.push(Case { source: pattern.workload.to_owned(), plan: recording.plan, history });
    }
    let usual = |name| Plan { nodes: 3, keys: 5, seed: 7, ..Plan::nothing(name, "memory") };
    let objects = WORKLOADS.iter().filter(|entry| !entry.calls.is_empty()).map(|entry| usual(entry.name));
    let others = PROMISES.iter().map(|(object, name, value)| promising(usual(object), name, value));
    for plan in objects.chain(others) {
        cases.push(Case { source: plan.workload.clone(), history: record(&plan, None, OPERATIONS), plan });
    }
    cases
}

/// The examples of the anomalies. Those of a use case are checked by its whole contract and by its business core.
fn golden() -> Vec<Case> {
    let mut cases = Vec::new();
    for folder in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/golden")).unwrap().flatten() {
        let name = folder.file_name().into_string().unwrap();
        let nodes = if name == "stocks" { 6 } else { 2 };
        let usual = with_reference_settings(Plan { nodes, keys: 2, ..Plan::nothing(&name, "memory") });
        let mut plans = vec![usual.clone()];
        if PATTERNS.iter().any(|pattern| pattern.workload == name) {
            plans.push(promising(usual.clone(), PATTERN.name, "false"));
        }
        let promises = PROMISES.iter().filter(|(object, ..)| *object == name);
        plans.extend(promises.map(|(_, promise, value)| promising(usual.clone(), promise, value)));
        for file in fs::read_dir(folder.path()).unwrap().flatten() {
            let history = History::parse(&fs::read_to_string(file.path()).unwrap()).unwrap();
            let source = format!("golden/{name}/{}", file.file_name().display());
            let case =
                |plan: &Plan| Case { source: source.clone(), plan: plan.clone(), history: history.clone() };
            cases.extend(plans.iter().map(case));
        }
    }
    cases
}

async fn all() -> impl Iterator<Item = Case> {
    healthy().await.into_iter().chain(golden())
}

/// The same history, in which every operation times out, and so has a client of its own.
fn unanswered(mut history: History) -> History {
    let mut running = HashMap::new();
    for event in &mut history.events {
        let Some(client) = event.process.client() else { continue };
        if event.kind == EventKind::Invoke {
            running.insert(client, (event.index, event.value.clone()));
        } else {
            event.kind = EventKind::Info;
            event.error = Some("timed out".to_owned());
        }
        let (index, input) = &running[&client];
        event.process = Process::Client(*index);
        event.value = input.clone();
    }
    assert!(history.operations().is_ok());
    history
}

#[tokio::test]
async fn every_decided_finding_has_a_count_or_a_reason_for_each_rule() {
    let mut lacking = BTreeSet::new();
    for case in all().await {
        for (finding, rules) in case.findings() {
            lacking.extend(unrecorded(&finding, rules).iter().map(|rule| format!("{}: {rule}", case.name())));
        }
    }
    assert!(lacking.is_empty(), "{lacking:#?}");
}

#[tokio::test]
async fn a_healthy_run_holds_a_main_rule() {
    let is_held = |(finding, rules): &(Finding, &CheckerRules)| {
        rules.applied_main(finding).any(|rule| matches!(rule.outcome(finding), RuleOutcome::Held { .. }))
    };
    let cases = healthy().await;
    let lacking =
        Vec::from_iter(cases.iter().filter(|case| !case.findings().iter().any(is_held)).map(Case::name));
    assert!(lacking.is_empty(), "{lacking:#?}");
}

#[test]
fn every_business_core_has_a_main_rule() {
    let mut lacking = Vec::new();
    for pattern in PATTERNS {
        let plan = promising(super::plan(pattern.workload, 1), PATTERN.name, "false");
        let core = Case { source: pattern.workload.to_owned(), plan, history: history(&[], Vec::new()) };
        if core.findings().iter().all(|(_, rules)| rules.main.is_empty()) {
            lacking.push(core.source);
        }
    }
    assert!(lacking.is_empty(), "{lacking:?}");
}

#[test]
fn every_rule_names_what_it_counts_and_main_rules_are_listed() {
    let own = PATTERNS.iter().flat_map(|pattern| [pattern.use_case.rules(), pattern.use_case.core_rules()]);
    let mut wrong = BTreeSet::new();
    for entry in own.flatten().chain(crate::rules::RULES) {
        let nameless = entry.all().filter(|rule| !rule.evidence.contains("(s)"));
        let unlisted =
            entry.main.iter().filter(|main| entry.all().all(|rule| rule.anomalies != main.anomalies));
        wrong.extend(nameless.chain(unlisted).map(|rule| rule.sentence));
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[tokio::test]
async fn no_rule_is_held_if_every_operation_times_out() {
    let mut held = BTreeSet::new();
    for case in all().await {
        let case = Case { history: unanswered(case.history), ..case };
        held.extend(case.held().iter().map(|rule| format!("{}: {rule}", case.name())));
    }
    assert!(held.is_empty(), "{held:#?}");
}

#[tokio::test]
async fn no_rule_is_held_on_an_empty_history() {
    let mut held = BTreeSet::new();
    for case in all().await {
        let case = Case { source: case.plan.workload.clone(), history: history(&[], Vec::new()), ..case };
        held.extend(case.held().iter().map(|rule| format!("{}: {rule}", case.name())));
    }
    assert!(held.is_empty(), "{held:#?}");
}
