//! What the journal of a search says about each run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use ordeal_campaign::explore::Lesson;
use ordeal_core::internal::rules::{RuleOutcome, RuleResult};
use ordeal_core::{Judgement, Verdict};
use ordeal_engine::campaign::report::link;
use ordeal_judge::internal::rules_of;
use ordeal_report::internal::campaign::RunRow;
use serde::{Deserialize, Serialize};

/// The most anomalies of one name in a line.
const ANOMALIES_MAX: usize = 3;

/// A run that has ended.
#[derive(Serialize, Deserialize)]
pub struct Entry {
    pub(super) seed: u64,
    /// The time of the search at its end.
    pub(super) after_s: u64,
    pub(super) verdict: Verdict,
    /// Why it is not valid.
    pub(super) headline: Option<String>,
    pub(super) anomalies: Vec<Anomaly>,
    /// The kinds of fault that took effect.
    pub(super) faults: BTreeSet<String>,
    /// The number of their injections.
    #[serde(default)]
    pub(super) steps: u64,
    /// The length of its history, and the part of that between the healing and the final reads.
    #[serde(default)]
    pub(super) run_ms: u64,
    #[serde(default)]
    pub(super) settle_ms: u64,
    /// The options and settings of the load that the search has chosen.
    pub(super) settings: BTreeMap<String, String>,
    pub(super) lesson: Lesson,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Anomaly {
    name: String,
    checker: String,
    message: String,
}

impl Entry {
    /// `dir`: that of the search.
    pub(super) fn row(self, dir: &Path) -> RunRow {
        RunRow {
            number: self.seed,
            verdict: self.verdict,
            faults: self.faults.into_iter().collect(),
            found: self.headline.unwrap_or_default(),
            link: link(dir, self.seed.to_string()),
        }
    }

    /// The rules that its anomalies break, by their names.
    pub(super) fn broken_rules(&self, workload: Option<&str>, has_pattern: bool) -> Vec<RuleResult> {
        let mut broken = BTreeMap::<&str, (&str, Vec<String>)>::new();
        for Anomaly { name, checker, .. } in &self.anomalies {
            let mut rules =
                rules_of(workload, has_pattern, checker).into_iter().flat_map(|rules| rules.all());
            if let Some(rule) = rules.find(|rule| rule.anomalies.contains(&name.as_str())) {
                broken.entry(rule.sentence).or_insert((rule.cause, Vec::new())).1.push(name.clone());
            }
        }
        let results = broken.into_iter().map(|(rule, (cause, anomalies))| RuleResult {
            rule: rule.to_owned(),
            outcome: RuleOutcome::Broken { anomalies, count: 1, cause: cause.to_owned() },
        });
        results.collect()
    }
}

/// The first violations of each name.
pub(super) fn anomalies(judgement: &Judgement) -> Vec<Anomaly> {
    let mut listed: Vec<Anomaly> = Vec::new();
    for finding in judgement.findings.iter().filter(|finding| finding.verdict == Verdict::Invalid) {
        for ordeal_core::Anomaly { name, message, .. } in &finding.anomalies {
            if listed.iter().filter(|other| other.name == *name).count() < ANOMALIES_MAX {
                listed.push(Anomaly {
                    name: name.clone(),
                    checker: finding.checker.clone(),
                    message: message.clone(),
                });
            }
        }
    }
    listed
}
