//! `runs.jsonl`: one line for each run of a search. Scripts follow it, and an interrupted search continues from it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::OpenOptions;
use std::io::Write;
use std::path::Path;

use anyhow::Context;
use ordeal_campaign::explore::Lesson;
use ordeal_core::{Judgement, Verdict};
use serde::{Deserialize, Serialize};

const FILE: &str = "runs.jsonl";
/// The most anomalies of one name in a line.
const ANOMALIES_MAX: usize = 3;

/// A run that has ended.
#[derive(Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) seed: u64,
    /// The time of the search at its end.
    pub(super) after_s: u64,
    pub(super) verdict: Verdict,
    /// Why it is not valid.
    pub(super) headline: Option<String>,
    pub(super) anomalies: Vec<Anomaly>,
    /// The kinds of fault that took effect.
    pub(super) faults: BTreeSet<String>,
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

/// The runs in the directory of a search. A line that a crash has cut off is ignored.
pub(super) fn read(dir: &Path) -> anyhow::Result<Vec<Entry>> {
    let bytes = std::fs::read(dir.join(FILE)).unwrap_or_default();
    if bytes.last().is_some_and(|last| *last != b'\n') {
        write(dir, "\n")?;
    }
    Ok(bytes.split(|byte| *byte == b'\n').filter_map(|line| serde_json::from_slice(line).ok()).collect())
}

pub(super) fn append(dir: &Path, entry: &Entry) -> anyhow::Result<()> {
    write(dir, &(serde_json::to_string(entry)? + "\n"))
}

fn write(dir: &Path, text: &str) -> anyhow::Result<()> {
    let path = dir.join(FILE);
    let file = OpenOptions::new().create(true).append(true).open(&path);
    file.and_then(|mut file| file.write_all(text.as_bytes())).with_context(|| path.display().to_string())
}
