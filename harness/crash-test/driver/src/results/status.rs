//! What a kept trial shows.

use ordeal_nemesis::disk::{CallFailure, CallFault};
use serde::{Deserialize, Serialize};

/// For a valid result, at most one of this many trials may be undecided.
pub(crate) const TRIALS_PER_UNDECIDED_MIN: u64 = 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TrialStatus {
    Failed,
    /// The check has failed once on this state, which has not been repeated yet.
    Unconfirmed,
    /// It is the recorded run, which has a violation without any crash.
    Recorded,
    /// It has failed or hung, but that has not recurred.
    Flaky,
    /// It has failed, but only kills are tested, and it may lack stores to a mapped file.
    Mapped,
    Undecided,
}

impl TrialStatus {
    /// Whether it has failed, and no repetition has contradicted that.
    pub(crate) fn is_failure(self) -> bool {
        matches!(self, TrialStatus::Failed | TrialStatus::Unconfirmed)
    }
}

/// What a trial has done to the program. A real kill is a crash, and so is a signal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum InjectionKind {
    Crash,
    FailedCall,
}

impl InjectionKind {
    pub(crate) fn of(fault: &CallFault) -> InjectionKind {
        match fault.failure {
            CallFailure::Kill | CallFailure::Interrupt | CallFailure::Terminate => InjectionKind::Crash,
            CallFailure::NoSpace | CallFailure::ShortWrite | CallFailure::Io => InjectionKind::FailedCall,
        }
    }
}
