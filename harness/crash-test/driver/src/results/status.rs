//! What a kept trial shows.

use serde::{Deserialize, Serialize};

/// For a valid result, at most one of so many trials may be undecided.
pub(crate) const TRIALS_PER_UNDECIDED_MIN: u64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Status {
    Failed,
    /// It is the recorded run, which has a violation without any crash.
    Recorded,
    /// The user's check has both passed and failed on it, or a hang did not recur.
    Flaky,
    /// Only in format 1: it has failed, but only kills are tested, and it may lack stores to a mapped file.
    Mapped,
    Undecided,
}

/// What has disturbed the program. A real kill is a crash.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mishap {
    Crash,
    FailedCall,
}
