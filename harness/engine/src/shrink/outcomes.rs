//! The outcomes of a search on disk, from which an interrupted search continues.

use std::collections::{HashMap, VecDeque};
use std::path::{Path, PathBuf};

use ordeal_campaign::internal::Symptom;
use ordeal_campaign::{Candidate, Moment, Outcome};
use ordeal_core::Plan;
use ordeal_os::beneath;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::error::{Result, usage};
use crate::journal::{self, Journal};
use crate::tested::{Subject, Watch};
use crate::{folder, saved};

/// The folder within that of the search.
pub(super) const FOLDER: &str = "shrink";
/// The file in it that says what is shrunk.
const START: &str = "begin.json";

/// The start of a search.
pub(super) struct Begun {
    pub(super) plan: Plan,
    /// What must remain.
    pub(super) symptom: Symptom,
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
    pub(super) watch: Watch,
    /// Unused outcomes of earlier searches, by candidate.
    known: HashMap<String, VecDeque<Outcome>>,
    /// The highest number of a run of earlier searches, whose files may remain.
    first: u64,
}

impl Outcomes {
    /// Starts a search in this directory, or continues the one there.
    pub(super) fn open(dir: &Path, begun: &Begun, subject: Subject) -> Result<Outcomes> {
        let folder = dir.join(FOLDER);
        folder::expect_plain(dir)?;
        if !folder.join(journal::FILE).exists()
            && !folder.join(START).exists()
            && !folder::has_only(dir, &[FOLDER])
        {
            return usage(format!("{} exists, and holds no search: use another --out", dir.display()));
        }
        let (journal, entries) = Journal::open(&folder)?;
        let Symptom { anomaly, fatal_line } = &begun.symptom;
        let mut settings =
            json!({ "plan": serde_json::from_str::<Value>(&begun.plan.to_json())?, "anomaly": anomaly });
        fatal_line.as_ref().inspect(|line| settings["fatal_line"] = json!(line));
        let before = folder::read(&folder, START)?;
        if before
            .is_some_and(|before| serde_json::from_str::<Value>(&before).ok().as_ref() != Some(&settings))
        {
            return usage(format!(
                "{} holds a search from another run, or with other settings or images: use another --out",
                dir.display()
            ));
        }
        let watch = Watch::begin(subject, &folder, !entries.is_empty())?;
        saved::replace(&folder.join(START), format!("{settings}\n").as_bytes())?;
        let mut known: HashMap<String, VecDeque<Outcome>> = HashMap::new();
        for Entry { at_ms, candidate, writes } in entries {
            let failed = |ms| Outcome::Failed(Moment { ms, writes: writes.unwrap_or(0) });
            known.entry(candidate).or_default().push_back(at_ms.map_or(Outcome::Held, failed));
        }
        let first =
            folder::numbers(&folder).filter(|number| u32::try_from(*number).is_ok()).max().unwrap_or(0);
        Ok(Outcomes { folder, journal, watch, known, first })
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
        self.folder.join((self.first + u64::from(number)).to_string())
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
            let _ = beneath::remove(&self.folder, &path);
        }
    }
}
