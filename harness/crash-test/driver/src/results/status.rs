//! What a kept trial shows.

use serde::{Deserialize, Serialize};

/// For a valid result, at most one of this many trials may be undecided.
pub(crate) const TRIALS_PER_UNDECIDED_MIN: u64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TrialStatus {
    Failed,
    /// It is the recorded run, which has a violation without any crash.
    Recorded,
    /// It has failed or hung, but that has not recurred.
    Flaky,
    /// Only in format 1: it has failed, but only kills are tested, and it may lack stores to a mapped file.
    Mapped,
    Undecided,
}

/// What a trial has done to the program. A real kill is a crash.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum InjectionKind {
    Crash,
    FailedCall,
}
