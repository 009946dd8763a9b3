//! How a case is run, and what can come of it.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;

use ordeal_core::{Impact, Symptom};
use serde::{Deserialize, Serialize};

use crate::error::Result;

/// Runs one case as a process of `ordeal`. The engine may run it several times.
pub trait Backend: Send + Sync {
    /// Writes what the process needs in order to work in the directory `out`. Returns its arguments, without `--out`.
    fn prepare(&self, out: &Path) -> Result<Vec<OsString>>;

    /// Reads what the process has left.
    fn outcome(&self, out: &Path) -> JobResult;

    /// Whether what it has left shows that it ran out of space, which may be free again by now.
    fn has_lacked_space(&self, _out: &Path) -> bool {
        false
    }

    /// Whether an interrupted process has evidence to save. If not, it is killed.
    fn stops_gracefully(&self) -> bool;

    /// The `--speed` that it asks for. The engine lowers that if the machine does not keep up.
    fn speed(&self) -> Option<u32> {
        None
    }

    /// The folder in which its nodes can save files for later cases.
    fn saved_dir(&self) -> Option<&Path> {
        None
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum JobResult {
    Passed,
    /// With one failure for each symptom.
    Failed(Vec<Failure>),
    /// With the reason.
    Undecided(String),
    /// Nothing was tested, for this reason.
    NotRun(String),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Failure {
    pub symptom: Symptom,
    /// What the faults before it have done.
    pub impacts: BTreeSet<Impact>,
    pub message: String,
    /// The time from the first operation, if it is known.
    pub after_s: Option<f64>,
}

impl JobResult {
    pub fn failures(&self) -> &[Failure] {
        if let JobResult::Failed(failures) = self { failures } else { &[] }
    }
}
