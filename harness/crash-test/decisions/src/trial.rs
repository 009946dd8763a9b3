//! How a trial is run, and what can come of it. A trial starts the program on one crash state, or runs its load with
//! one failing call.

use std::time::Duration;

use ordeal_campaign::general_line;
use serde::{Deserialize, Serialize};

/// The symptom of a command or a start that does not end.
pub const HANG: &str = "hang";

/// What is tested, and so what judges a trial.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubjectKind {
    /// Shell commands. The exit code of `--check` judges.
    Commands,
    /// A target. The checkers of its workload judge its history.
    Target,
}

/// Whether a trial shares the machine. Other trials can make it slow, so only one that runs alone proves a hang.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MachineSharing {
    /// Other trials may run at the same time.
    AmongOthers,
    /// No other trial runs.
    Alone,
}

/// The result of one trial, as its worker reports it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TrialResult {
    /// The check has passed, or the checkers have.
    Passed,
    /// They have failed.
    Failed {
        /// What failures of the same kind have in common.
        symptom: String,
        /// The message for the user.
        detail: String,
    },
    /// The start has outlasted its timeout.
    Hung {
        /// The message for the user.
        detail: String,
    },
    /// The trial shows neither a pass nor a failure.
    Undecided {
        /// The message for the user.
        why: String,
    },
}

impl TrialResult {
    /// What results of the same kind have in common; `None` for a pass.
    pub fn symptom(&self) -> Option<String> {
        match self {
            TrialResult::Passed => None,
            TrialResult::Failed { symptom, .. } => Some(symptom.clone()),
            TrialResult::Hung { .. } => Some(HANG.to_owned()),
            TrialResult::Undecided { why } => Some(general_line(why)),
        }
    }

    /// The message for the user; `None` for a pass.
    pub fn detail(&self) -> Option<&str> {
        match self {
            TrialResult::Passed => None,
            TrialResult::Failed { detail, .. } | TrialResult::Hung { detail } => Some(detail),
            TrialResult::Undecided { why } => Some(why),
        }
    }
}

/// What a trial that counts has shown about its state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum StateResult {
    /// The system has recovered.
    Passed,
    /// It has failed or hung, with this symptom.
    Failed(String),
    /// Neither is known.
    Undecided,
}

/// How the wait for data that the first reads lacked has ended.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum CatchUp {
    /// The data has appeared after this time.
    Took(Duration),
    /// It was still missing after the whole wait.
    TimedOut,
    /// It was still missing after a short wait.
    CutShort,
}

impl Default for CatchUp {
    fn default() -> Self {
        CatchUp::Took(Duration::ZERO)
    }
}
