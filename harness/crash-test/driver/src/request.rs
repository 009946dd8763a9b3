//! What the user asks of a crash test.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use ordeal_core::{DiskModel, Plan};
use ordeal_crash_test_decisions::{CrashKind, SubjectKind};
use ordeal_engine::campaign::Options;
use ordeal_engine::pool::run_backend::RunCommand;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug)]
pub struct CrashTestRequest {
    pub subject: Subject,
    /// If this is empty, the target's disk is used, or else the default.
    pub disks: Vec<DiskModel>,
    pub crash: CrashKind,
    /// Whether recoveries are crashed too.
    pub crashes_recovery: bool,
    /// Whether each call is made to fail too.
    pub io_errors: bool,
    /// When trials are cut off, even if a failure is still being traced. It is a time of the engine's clock.
    pub deadline: Option<Instant>,
    /// A plan with scenarios that is recorded instead of a target's plain load. Its faults must leave the disks alone.
    pub scenarios: Option<Plan>,
    /// The seed of a target's recorded run.
    pub seed: u64,
    pub options: Options,
}

/// What is tested.
#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant, reason = "there is one")]
pub enum Subject {
    Commands(Commands),
    Target(RunCommand),
}

/// Any program, described by three shell commands.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Commands {
    /// What it writes counts as synced.
    pub setup: Option<String>,
    pub load: String,
    /// It reads what the load had printed, and fails by its exit code.
    pub check: String,
    /// Further directories with data, by their real paths. None is within another.
    #[serde(default)]
    pub data: Vec<PathBuf>,
    /// Whether the load runs once more before the check.
    #[serde(default)]
    pub loads_again: bool,
    /// Whether the check is meant to pass without the data.
    #[serde(default)]
    pub accepts_loss: bool,
    /// Whether the load also gets SIGINT and SIGTERM at each call.
    #[serde(default)]
    pub gets_signals: bool,
    /// The promised time within which each command ends after a crash or an error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ends_within: Option<Duration>,
}

impl CrashTestRequest {
    /// `None` for a target.
    pub(crate) fn commands(&self) -> Option<&Commands> {
        match &self.subject {
            Subject::Commands(commands) => Some(commands),
            Subject::Target(_) => None,
        }
    }

    pub(crate) fn has_signals(&self) -> bool {
        self.commands().is_some_and(|commands| commands.gets_signals)
    }

    pub(crate) fn subject_kind(&self) -> SubjectKind {
        match &self.subject {
            Subject::Commands(_) => SubjectKind::Commands,
            Subject::Target(_) => SubjectKind::Target,
        }
    }

    /// Whether a short recording comes first. A search, which sets a deadline, chooses its recordings itself.
    pub(crate) fn begins_short(&self) -> bool {
        let Subject::Target(run) = &self.subject else { return false };
        let has_default_load = run.request.duration.is_none() && run.request.rate.is_none();
        has_default_load && self.deadline.is_none()
    }
}

impl Commands {
    /// Each command with its flag, in the order in which they run.
    pub(crate) fn scripts(&self) -> impl Iterator<Item = (&'static str, &String)> {
        let setup = self.setup.iter().map(|setup| ("--setup", setup));
        setup.chain([("--load", &self.load), ("--check", &self.check)])
    }
}
