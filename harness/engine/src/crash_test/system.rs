//! What a crash test needs from the thing that it tests: one recorded run, and a verdict on any state.

use std::fs;
use std::path::Path;
use std::time::Duration;

use ordeal_core::names;
use ordeal_nemesis::internal::disk::{Files, Recording};
use serde::{Deserialize, Serialize};

use crate::error::{Context, Result};
use crate::event::Events;

/// The largest recording: the files at its start, and all that is written.
pub(super) const RECORDING_BYTES_MAX: u64 = 256 << 20;
/// The same for all nodes of a target together, with what `before` writes.
pub(super) const CLUSTER_BYTES_MAX: u64 = 1 << 30;

/// Each method is called in a new process with one thread. It enters the sandbox, and returns `None` outside of it.
pub(super) trait System {
    /// Records a run. It may create `dir` for what its trials need.
    fn record(&self, dir: &Path, events: &Events) -> Result<Option<FirstRun>>;

    fn try_state(&self, trial: &Trial<'_>, events: &Events) -> Result<Option<Outcome>>;
}

/// What has come of the recorded run.
pub(super) enum FirstRun {
    Recorded(Recorded),
    /// With the recording, if its crashes can still be tried.
    Violated(Violation, Option<Recorded>),
}

pub(super) struct Violation {
    pub(super) symptom: String,
    pub(super) detail: String,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Recorded {
    pub(super) recording: Recording,
    /// How much was acknowledged before each call, and at the end. It never falls, and 0 is nothing.
    pub(super) acknowledged: Vec<u64>,
    /// From this number on, there is something to lose.
    pub(super) first_write: u64,
    /// Sentences that qualify the result.
    pub(super) notes: Vec<String>,
}

/// One start on one state.
pub(super) struct Trial<'a> {
    /// The directory of [`System::record`].
    pub(super) recording: &'a Path,
    /// A directory to create. It is kept if it shows a failure.
    pub(super) dir: &'a Path,
    /// It has a folder for each disk.
    pub(super) state: &'a Path,
    pub(super) acknowledged: u64,
    /// How long the start may take.
    pub(super) timeout: Duration,
    /// Whether it runs alone, and a hang is not tried again.
    pub(super) is_last_try: bool,
    /// How long a store may lack data after it is ready, if it has no peer to get it from.
    pub(super) catch_up_alone: Duration,
    /// It replaces any wait for missing data that is longer.
    pub(super) short_wait: Option<Duration>,
    pub(super) records_recovery: bool,
}

impl Trial<'_> {
    /// Puts the files of a disk into a folder that is missing or empty. It works once for each disk.
    pub(super) fn build(&self, disk: usize, to: &Path) -> Result<()> {
        let from = self.state.join(names::node(disk));
        fs::create_dir_all(to).at(to)?;
        // A rename does not cross mounts.
        fs::rename(&from, to).or_else(|_| Files::read(&from, u64::MAX)?.write_to(to)).at(to)
    }
}

pub(super) struct Outcome {
    pub(super) result: TrialResult,
    pub(super) started_in: Duration,
    pub(super) catch_up: CatchUp,
    /// The calls of the start, if they were asked for and may be crashed too.
    pub(super) recovery: Option<Recording>,
}

/// How the wait for data that the first reads lacked has ended.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum CatchUp {
    Took(Duration),
    TimedOut,
    /// In vain, after the [short wait](Trial::short_wait).
    CutShort,
}

impl Default for CatchUp {
    fn default() -> Self {
        CatchUp::Took(Duration::ZERO)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum TrialResult {
    Passed,
    Failed {
        /// What failures of the same kind have in common.
        symptom: String,
        detail: String,
    },
    /// The start has outlasted its timeout.
    Hung {
        detail: String,
    },
    Undecided {
        why: String,
    },
}

impl TrialResult {
    /// What went wrong; `None` if nothing did.
    pub(super) fn complaint(&self) -> Option<&str> {
        match self {
            TrialResult::Passed => None,
            TrialResult::Failed { detail, .. } | TrialResult::Hung { detail } => Some(detail),
            TrialResult::Undecided { why } => Some(why),
        }
    }
}
