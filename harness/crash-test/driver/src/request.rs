//! What the user asks of a crash test.

use std::time::Instant;

use ordeal_core::internal::DiskModel;
use ordeal_crash_test_decisions::CrashKind;
use ordeal_engine::campaign::Options;
use ordeal_engine::pool::run_backend::RunCommand;

use crate::worker::commands::Commands;

#[derive(Clone, Debug)]
#[allow(clippy::large_enum_variant, reason = "there is one")]
pub enum Subject {
    Commands(Commands),
    Target(RunCommand),
}

#[derive(Clone, Debug)]
pub struct CrashTestRequest {
    pub subject: Subject,
    /// Empty: the target's disk, or else the default.
    pub disks: Vec<DiskModel>,
    pub crash: CrashKind,
    /// Whether recoveries are crashed too.
    pub crashes_recovery: bool,
    /// Whether each call is made to fail too.
    pub io_errors: bool,
    /// When trials are cut off, even if a failure is still being traced.
    pub deadline: Option<Instant>,
    /// That of a target's run.
    pub seed: u64,
    pub options: Options,
}

impl CrashTestRequest {
    pub(crate) fn commands(&self) -> Option<&Commands> {
        if let Subject::Commands(commands) = &self.subject { Some(commands) } else { None }
    }

    /// Whether a short recording comes first. A search has time for only one.
    pub(crate) fn begins_short(&self) -> bool {
        let Subject::Target(RunCommand { request, .. }) = &self.subject else { return false };
        request.duration.is_none() && request.rate.is_none() && self.deadline.is_none()
    }
}
