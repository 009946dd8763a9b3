//! The tables of rules: every checker and every planted bug has its rules, and every rule is well-formed and has an
//! example. The tests of the checkers show that each of their anomalies has a rule.

use std::collections::BTreeSet;
use std::path::Path;

use ordeal_core::rules::{CheckerRules, Rule};
use ordeal_core::{Plan, Workload};
use ordeal_judge::rules_of;
use ordeal_targets::TARGETS;
use ordeal_workloads::{PATTERNS, WORKLOADS, find_pattern};

/// With these lengths, a sentence fits beside its anomaly and a cause on a line of its own, at 100 columns.
const SENTENCE_CHARS_MAX: usize = 70;
const CAUSE_CHARS_MAX: usize = 80;

/// The entries of the use cases, each with its workload.
fn of_use_cases() -> impl Iterator<Item = (&'static str, &'static CheckerRules)> {
    PATTERNS.iter().flat_map(|pattern| {
        let entries = pattern.use_case.rules().iter().chain(pattern.use_case.core_rules());
        entries.map(|entry| (pattern.workload, entry))
    })
}

fn tables() -> Vec<&'static [CheckerRules]> {
    let shared = [ordeal_judge::RULES, ordeal_workloads::RULES, ordeal_checkers::RULES];
    let own = PATTERNS.iter().flat_map(|pattern| [pattern.use_case.rules(), pattern.use_case.core_rules()]);
    shared.into_iter().chain(own).collect()
}

/// The names of the checkers of a workload, under the default promises.
fn checker_names(workload: &dyn Workload, name: &str) -> Vec<String> {
    let mut plan = Plan { nodes: 6, keys: 2, ..Plan::nothing(name, "memory") };
    plan.promise.insert("serve-ms".to_owned(), "1000".to_owned());
    workload.checkers(&plan).iter().map(|checker| checker.name()).collect()
}

/// What is wrong with the wording of a rule.
fn flaws(rule: &Rule) -> Vec<&'static str> {
    let Rule { sentence, anomalies, evidence, .. } = *rule;
    let cause = rule.usual_cause().all;
    let demands = [
        (sentence.starts_with(|c: char| c.is_uppercase() || c == '`'), "the sentence needs a capital"),
        (sentence.chars().count() <= SENTENCE_CHARS_MAX, "the sentence is too long"),
        (
            cause.chars().next().is_none_or(|c| c.is_lowercase() || c == '`'),
            "the cause must begin in lower case",
        ),
        (cause.chars().count() <= CAUSE_CHARS_MAX, "the cause is too long"),
        (!sentence.ends_with('.') && !cause.ends_with('.'), "reports add the full stop"),
        (evidence.is_empty() || evidence.contains("(s)"), "the evidence needs a plural with (s)"),
        (!anomalies.is_empty(), "no anomaly breaks it"),
    ];
    demands.into_iter().filter(|(is_met, _)| !is_met).map(|(_, flaw)| flaw).collect()
}

#[test]
fn rules_are_well_formed() {
    let mut wrong = BTreeSet::new();
    for table in tables() {
        let mut checkers = BTreeSet::new();
        for entry in table {
            if !checkers.insert(entry.checker) {
                wrong.insert(format!("a table has `{}` twice", entry.checker));
            }
            let mut anomalies = BTreeSet::new();
            for rule in entry.all() {
                wrong.extend(flaws(rule).into_iter().map(|flaw| format!("{}: {flaw}", rule.sentence)));
                let repeated = rule.anomalies.iter().filter(|name| !anomalies.insert(**name));
                wrong.extend(repeated.map(|name| format!("`{}` has {name} twice", entry.checker)));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn every_checker_of_a_workload_has_an_entry() {
    let mut missing = Vec::new();
    for entry in WORKLOADS {
        let mut variants = vec![(true, checker_names(&*(entry.build)(), entry.name))];
        if let Some(pattern) = find_pattern(entry.name) {
            variants.push((false, checker_names(&*pattern.use_case.core(), entry.name)));
        }
        for (has_pattern, mut checkers) in variants {
            checkers.retain(|checker| rules_of(Some(entry.name), has_pattern, checker).is_none());
            missing
                .extend(checkers.iter().map(|it| format!("{it} of {} (pattern={has_pattern})", entry.name)));
        }
    }
    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn every_anomaly_of_a_planted_bug_has_a_rule() {
    let of_any_run = ordeal_judge::RULES.iter().map(|entry| entry.checker);
    let of_any_run = Vec::from_iter(of_any_run.chain(ordeal_core::finding_names::ALL));
    let mut missing = BTreeSet::new();
    for target in TARGETS {
        for bug in target.bugs {
            let name = target.workload_for(Some(bug.name));
            let own = checker_names(&*(ordeal_workloads::find(name).unwrap().build)(), name);
            let checkers = own.iter().map(String::as_str).chain(of_any_run.iter().copied());
            let rules = checkers
                .filter_map(|checker| rules_of(Some(name), true, checker))
                .flat_map(CheckerRules::all);
            let covered = BTreeSet::from_iter(rules.flat_map(|rule| rule.anomalies));
            let uncovered = bug.anomalies.iter().filter(|anomaly| !covered.contains(anomaly));
            missing.extend(uncovered.map(|anomaly| format!("{name}/{anomaly}")));
        }
    }
    assert!(missing.is_empty(), "no rule has these anomalies: {missing:?}");
}

/// That the examples show their anomalies is tested in `sentences`.
#[test]
fn every_rule_of_a_workload_has_an_example() {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../workloads/golden");
    let has_example = |workload: &str, rule: &Rule| {
        rule.anomalies.iter().any(|name| golden.join(workload).join(format!("{name}.jsonl")).is_file())
    };
    // The general checkers have their examples in their own crate, and the shared ones in any workload.
    let family = |entry: &CheckerRules| entry.checker.split('(').next();
    let is_shared =
        |entry: &CheckerRules| CheckerRules::find(ordeal_workloads::RULES, entry.checker).is_some();
    let is_own = |entry: &CheckerRules| ordeal_checkers::RULES.iter().all(|it| family(it) != family(entry));
    let mut missing = BTreeSet::new();
    for (workload, entry) in of_use_cases().filter(|(_, entry)| is_own(entry) && !is_shared(entry)) {
        let lacking = entry.all().filter(|rule| !has_example(workload, rule));
        missing.extend(lacking.map(|rule| format!("{workload}: {}", rule.sentence)));
    }
    for entry in ordeal_workloads::RULES.iter().filter(|entry| is_own(entry)) {
        let lacking = entry.all().filter(|rule| !WORKLOADS.iter().any(|it| has_example(it.name, rule)));
        missing.extend(lacking.map(|rule| format!("{}: {}", entry.checker, rule.sentence)));
    }
    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn the_rules_of_a_use_case_are_not_hidden_by_a_general_checker_of_the_same_name() {
    for pattern in PATTERNS {
        for (has_pattern, table) in [(true, pattern.use_case.rules()), (false, pattern.use_case.core_rules())]
        {
            for own in table {
                let found = rules_of(Some(pattern.workload), has_pattern, own.checker);
                let sentences = |of: &CheckerRules| Vec::from_iter(of.all().map(|rule| rule.sentence));
                assert_eq!(found.map(sentences), Some(sentences(own)), "{}", own.checker);
            }
        }
    }
}
