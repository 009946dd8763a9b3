//! The outcomes of a search on disk, from which an interrupted search continues.

use std::collections::{HashMap, VecDeque};
use std::path::{Path, PathBuf};

use ordeal_campaign::{Candidate, Moment, Outcome};
use ordeal_core::Plan;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::error::{Context, Result, unusable, usage};
use crate::journal::Journal;

/// The folder within that of the search.
const FOLDER: &str = "shrink";

/// The start of a search.
pub(super) struct Begun {
    pub(super) plan: Plan,
    /// The anomaly that must remain.
    pub(super) anomaly: String,
    /// When it was complete.
    pub(super) seen: Moment,
}

/// A line of the journal. A run that has failed says when.
#[derive(Serialize, Deserialize)]
struct Entry {
    #[serde(skip_serializing_if = "Option::is_none")]
    at_ms: Option<u64>,
    candidate: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    writes: Option<u64>,
}

/// The outcomes of runs, and the places of their files.
pub(super) struct Outcomes {
    folder: PathBuf,
    journal: Journal,
    /// Unused outcomes of earlier searches, by candidate.
    known: HashMap<String, VecDeque<Outcome>>,
    /// The highest number of a run of earlier searches, whose files may remain.
    first: u32,
}

impl Outcomes {
    /// Starts a search in this directory, or continues the one there.
    pub(super) fn open(dir: &Path, begun: &Begun) -> Result<Outcomes> {
        let folder = dir.join(FOLDER);
        let start = folder.join("begin.json");
        let settings = json!({ "plan": serde_json::from_str::<Value>(&begun.plan.to_json())?, "anomaly": begun.anomaly });
        match std::fs::read_to_string(&start) {
            Ok(before) if serde_json::from_str::<Value>(&before).ok() != Some(settings.clone()) => {
                return usage(format!(
                    "{} holds a search from another run: use another --out",
                    dir.display()
                ));
            }
            Ok(_) => {}
            Err(_) if dir.exists() => {
                return usage(format!("{} exists, and holds no search: use another --out", dir.display()));
            }
            Err(_) => {
                std::fs::create_dir_all(&folder).map_err(unusable(dir))?;
                std::fs::write(&start, format!("{settings}\n")).at(&start)?;
            }
        }
        let mut known: HashMap<String, VecDeque<Outcome>> = HashMap::new();
        let (journal, entries) = Journal::open(&folder)?;
        for Entry { at_ms, candidate, writes } in entries {
            let failed = |ms| Outcome::Failed(Moment { ms, writes: writes.unwrap_or(0) });
            known.entry(candidate).or_default().push_back(at_ms.map_or(Outcome::Held, failed));
        }
        let names = std::fs::read_dir(&folder)?.flatten().map(|entry| entry.path());
        let numbers = names.filter_map(|path| path.file_stem()?.to_str()?.parse::<u32>().ok());
        let first = numbers.max().unwrap_or(0);
        Ok(Outcomes { folder, journal, known, first })
    }

    /// An outcome of this candidate from an earlier search; each is used once.
    pub(super) fn known(&mut self, candidate: &Candidate) -> Option<Outcome> {
        self.known.get_mut(&candidate.key())?.pop_front()
    }

    /// Saves an outcome.
    pub(super) fn add(&mut self, candidate: &Candidate, outcome: Outcome) -> Result<()> {
        let failed = if let Outcome::Failed(moment) = outcome { Some(moment) } else { None };
        let (at_ms, writes) = failed.map(|Moment { ms, writes }| (ms, writes)).unzip();
        self.journal.append(&Entry { at_ms, candidate: candidate.key(), writes })
    }

    /// The directory of a run.
    pub(super) fn place(&self, number: u32) -> PathBuf {
        self.folder.join((self.first + number).to_string())
    }

    /// Deletes the files of runs, but not their outcomes.
    pub(super) fn tidy(&self) {
        let entries =
            std::fs::read_dir(&self.folder).into_iter().flatten().flatten().map(|entry| entry.path());
        let of_run = |path: &PathBuf| {
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            name.starts_with(|c: char| c.is_ascii_digit())
        };
        for path in entries.filter(of_run) {
            // A failure only costs disk space.
            let _ = if path.is_dir() { std::fs::remove_dir_all(&path) } else { std::fs::remove_file(&path) };
        }
    }
}
