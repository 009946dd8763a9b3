//! A violation must be understandable from one sentence. So every anomaly that reveals a planted bug has an example: a
//! small history in which the workload's checkers find it, and explain it in their first sentence.
//!
//! The examples come from the checkers' own tests. After writing such a test, save its history:
//! `ORDEAL_KEEP_EXAMPLES=1 cargo test -p ordeal-workloads NAME -- --test-threads=1`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use ordeal_checkers::wording::first_sentence;
use ordeal_checkers::{JUDGES, MODELS, Options};
use ordeal_core::{Checker, Finding, History, Judgement, Plan};
use ordeal_targets::TARGETS;
use ordeal_workloads::{Entry, find_pattern};

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap_or_else(|e| panic!("{}: {e}", folder.display()));
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}

fn name(path: &Path) -> String {
    path.file_stem().unwrap().to_str().unwrap().to_owned()
}

/// The names of the anomalies that these checkers find in a history. Each must have an explanation.
fn found(judges: &[Box<dyn Checker>], file: &Path) -> BTreeSet<String> {
    let history = History::parse(&fs::read_to_string(file).unwrap()).unwrap();
    let findings: Vec<Finding> = judges.iter().map(|judge| judge.check(&history)).collect();
    let anomalies = || findings.iter().flat_map(|finding| &finding.anomalies);
    for anomaly in anomalies() {
        let sentence = first_sentence(anomaly).unwrap_or_else(|why| panic!("{}: {why}", file.display()));
        let alone = Finding { anomalies: vec![anomaly.clone()], ..findings[0].clone() };
        let verdict = ordeal_core::Verdict::Invalid;
        let shown = ordeal_report::headline(&Judgement::of(vec![Finding { verdict, ..alone }])).unwrap();
        assert!(shown.ends_with(sentence), "{}: reports show only: {shown}", file.display());
    }
    anomalies().map(|anomaly| anomaly.name.clone()).collect()
}

/// The anomalies that the general checkers find in their golden histories.
fn found_by_checkers() -> BTreeSet<String> {
    let mut all = BTreeSet::new();
    for entry in MODELS.iter().chain(JUDGES) {
        let folder = [format!("linearizable-{}", entry.about.name), entry.about.name.to_owned()]
            .map(|name| root().join("checkers/golden").join(name).join("invalid"));
        let judge = (entry.judge)(&Options::default()).unwrap();
        let judges = [judge];
        for file in folder.iter().filter(|folder| folder.is_dir()).flat_map(|folder| files(folder)) {
            all.extend(found(&judges, &file));
        }
    }
    all
}

#[test]
fn every_anomaly_of_a_planted_bug_says_what_is_wrong() {
    let general = found_by_checkers();
    let mut missing = BTreeSet::new();
    for target in TARGETS {
        for bug in target.bugs {
            let workload = target.workload_for(Some(bug.name));
            let example = |anomaly: &str| {
                root().join("workloads/golden").join(workload).join(anomaly).with_extension("jsonl")
            };
            let lacks = |anomaly: &&&str| !general.contains(**anomaly) && !example(anomaly).is_file();
            missing.extend(bug.anomalies.iter().filter(lacks).map(|anomaly| format!("{workload}/{anomaly}")));
        }
    }
    assert!(missing.is_empty(), "no example shows these anomalies: {missing:?}");
}

/// The checkers that a workload has only under other promises.
fn further_checkers(entry: &Entry, mut plan: Plan) -> Vec<Box<dyn Checker>> {
    let promises = [
        ("pattern", "false"),
        ("dump", "true"),
        ("loss", "latest"),
        ("reads", "after-write"),
        ("lease-ms", "1000"),
        ("redelivery-ms", "500"),
    ];
    let workload = (entry.build)();
    for (name, value) in promises {
        if workload.promises().iter().any(|known| known.name == name && (known.check)(value).is_ok()) {
            plan.promise.insert(name.to_owned(), value.to_owned());
        }
    }
    match find_pattern(entry.name) {
        Some(pattern) => pattern.use_case.core().checkers(&plan),
        None => workload.checkers(&plan),
    }
}

#[test]
fn every_example_shows_the_anomaly_it_is_named_after() {
    let mut wrong = Vec::new();
    for folder in files(&root().join("workloads/golden")) {
        let entry = ordeal_workloads::find(&name(&folder)).unwrap();
        // A takeover needs a stated lease, and a second price node beside the coordinators.
        let (nodes, target) = if entry.name == "stocks" { (6, "lease-coordination") } else { (2, "memory") };
        let mut plan = Plan { nodes, keys: 2, ..Plan::nothing(entry.name, target) };
        ordeal_targets::record_stated_options(&mut plan);
        plan.set_promise("serve-ms", "1000").unwrap();
        plan.settings.recovery_ms = Some(1_000);
        let judges = (entry.build)().checkers(&plan);
        let further = further_checkers(entry, plan);
        for file in files(&folder) {
            let usual = found(&judges, &file);
            if !usual.contains(&name(&file)) && !found(&further, &file).contains(&name(&file)) {
                wrong.push(format!("{} shows only {usual:?}", file.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
