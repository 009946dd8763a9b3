//! How a trial is run, and what can come of it. A trial starts the program on one crash state, or runs its load with
//! one failing call.

use std::fmt;
use std::time::Duration;

use ordeal_core::{Symptom, general_line};
use serde::{Deserialize, Serialize};

/// The anomaly of a command or a start that does not end.
pub const HANG: &str = "hang";

/// What the trials that have not passed in the same way have in common. It is stored as its text.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum TrialSymptom {
    /// A command or a start does not end.
    Hang,
    /// Any other way. For `--check`, the anomaly is its exit code.
    Other(Symptom),
}

impl TrialSymptom {
    /// The symptom as campaigns and `--known` have it.
    pub fn to_symptom(&self) -> Symptom {
        match self {
            TrialSymptom::Hang => Symptom { anomaly: HANG.to_owned(), fatal_line: None },
            TrialSymptom::Other(symptom) => symptom.clone(),
        }
    }
}

impl fmt::Display for TrialSymptom {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_symptom().fmt(out)
    }
}

impl From<TrialSymptom> for String {
    fn from(symptom: TrialSymptom) -> String {
        symptom.to_string()
    }
}

/// Reads a stored symptom.
impl<T: AsRef<str>> From<T> for TrialSymptom {
    fn from(stored: T) -> Self {
        let (anomaly, line) = match stored.as_ref().split_once(": ") {
            Some((anomaly, line)) => (anomaly, Some(line.to_owned())),
            None if stored.as_ref() == HANG => return TrialSymptom::Hang,
            None => (stored.as_ref(), None),
        };
        TrialSymptom::Other(Symptom { anomaly: anomaly.to_owned(), fatal_line: line })
    }
}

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
        symptom: TrialSymptom,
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
    pub fn symptom(&self) -> Option<TrialSymptom> {
        match self {
            TrialResult::Passed => None,
            TrialResult::Failed { symptom, .. } => Some(symptom.clone()),
            TrialResult::Hung { .. } => Some(TrialSymptom::Hang),
            TrialResult::Undecided { why } => Some(TrialSymptom::Other(Symptom {
                anomaly: "undecided".to_owned(),
                fatal_line: Some(general_line(why)),
            })),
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
    Failed(TrialSymptom),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_symptom_is_read_as_it_was_stored() {
        let other = |anomaly: &str, line: Option<&str>| {
            TrialSymptom::Other(Symptom { anomaly: anomaly.to_owned(), fatal_line: line.map(str::to_owned) })
        };
        for (symptom, stored) in [
            (TrialSymptom::Hang, "hang"),
            (other("lost-element", None), "lost-element"),
            (other("exit code 1", Some("error: hang")), "exit code 1: error: hang"),
        ] {
            assert_eq!(String::from(symptom.clone()), stored);
            assert_eq!(TrialSymptom::from(stored), symptom);
        }
    }
}
