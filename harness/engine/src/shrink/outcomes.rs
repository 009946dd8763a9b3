//! What `shrink` stores, from which it continues after an interruption.

use std::collections::{HashMap, VecDeque};
use std::path::Path;

use ordeal_campaign::{Candidate, Moment, Outcome};
use ordeal_core::{Plan, Symptom};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::campaign::kind::Kind;
use crate::campaign::results::{Format, Header};
use crate::error::{Result, usage};
use crate::files::folder;

/// The directory of `shrink` becomes a run directory, so its own files are in this folder.
pub(super) const SHRINK_FOLDER: &str = "shrink";
pub const KIND: Kind =
    Kind { command: "shrink", noun: "shrinking", file: "begin.json", subfolder: Some(SHRINK_FOLDER) };

/// `begin.json`: what is shrunk. It has no header, so each process has the whole budget.
#[derive(PartialEq, Serialize, Deserialize)]
pub(super) struct Origin(Value);

impl Origin {
    pub(super) fn new(plan: &Plan, Symptom { anomaly, fatal_line }: &Symptom) -> Result<Self> {
        let mut origin =
            json!({ "plan": serde_json::from_str::<Value>(&plan.to_json())?, "anomaly": anomaly });
        if let Some(line) = fatal_line {
            origin["fatal_line"] = json!(line);
        }
        Ok(Origin(origin))
    }
}

impl Format for Origin {
    const KIND: Kind = KIND;
    type Entry = Entry;

    fn read(dir: &Path) -> Result<Option<Self>> {
        folder::read_versioned(dir, Self::KIND.file, 1)
    }

    fn header(&self) -> Header {
        Header::default()
    }

    fn set_header(&mut self, _: Header) {}

    fn has_cases(&self) -> bool {
        false
    }

    fn continuing(self, earlier: Self, dir: &Path) -> Result<Self> {
        if earlier == self {
            return Ok(self);
        }
        usage(format!(
            "{} holds the shrinking of another run, or with other settings or images: use another --out",
            dir.display()
        ))
    }
}

/// A line of the journal. A run that has failed says when.
#[derive(Serialize, Deserialize)]
pub(super) struct Entry {
    #[serde(skip_serializing_if = "Option::is_none")]
    at_ms: Option<u64>,
    candidate: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    writes: Option<u64>,
}

impl Entry {
    pub(super) fn new(candidate: &Candidate, outcome: Outcome) -> Self {
        let failed = if let Outcome::Failed(moment) = outcome { Some(moment) } else { None };
        Entry {
            at_ms: failed.map(|it| it.ms),
            candidate: candidate.key(),
            writes: failed.map(|it| it.writes),
        }
    }
}

/// The unused outcomes from before an interruption, by candidate.
pub(super) struct Recalled(HashMap<String, VecDeque<Outcome>>);

impl Recalled {
    pub(super) fn new(entries: Vec<Entry>) -> Self {
        let mut outcomes: HashMap<String, VecDeque<Outcome>> = HashMap::new();
        for Entry { at_ms, candidate, writes } in entries {
            let failed = |ms| Outcome::Failed(Moment { ms, writes: writes.unwrap_or(0) });
            outcomes.entry(candidate).or_default().push_back(at_ms.map_or(Outcome::Held, failed));
        }
        Recalled(outcomes)
    }

    /// Each outcome is used once.
    pub(super) fn take(&mut self, candidate: &Candidate) -> Option<Outcome> {
        self.0.get_mut(&candidate.key())?.pop_front()
    }
}
