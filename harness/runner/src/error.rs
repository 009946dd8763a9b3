//! Why a run, or a call to a live cluster, could not be completed.

use std::time::Duration;

use ordeal_core::{InjectionId, TargetError};

use crate::RecorderError;
use crate::sandbox::SandboxError;

/// Why a run could not be completed. Never a verdict on the system.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The sandbox is unavailable.
    #[error(transparent)]
    Sandbox(#[from] SandboxError),
    /// The history could not be written.
    #[error(transparent)]
    Recorder(#[from] RecorderError),
    /// The target does not support the request.
    #[error(transparent)]
    Target(#[from] TargetError),
    /// The cluster did not come up.
    #[error("the cluster did not start: {0}")]
    Start(String),
    /// Operations fail in a way that cannot be a state of the system, such as a wrong protocol.
    #[error(
        "{0}\n    The run was stopped before its load, because nothing can be tested like this. See the operation's form \
         in harness/manual/reference/client-protocol.md or in the contract of the use case, and the output \
         of the system and of its clients in nodes/."
    )]
    NoContact(String),
    /// A fault could not be prepared.
    #[error("cannot prepare fault `{fault}`: {why}")]
    Prepare {
        /// Its name.
        fault: &'static str,
        /// Its error.
        why: String,
    },
    /// The plan cannot be run.
    #[error("{0}")]
    Plan(String),
    /// A part of the harness panicked.
    #[error("the harness failed: {0}")]
    Harness(String),
}

impl RunError {
    /// Adds warnings from before the start, which may explain why it failed.
    pub(crate) fn warned(self, warnings: &[String]) -> Self {
        let add =
            |why: String| warnings.iter().fold(why, |why, warning| format!("{why}\n    Warning: {warning}"));
        match self {
            RunError::Start(why) => RunError::Start(add(why)),
            RunError::Prepare { fault, why } => RunError::Prepare { fault, why: add(why) },
            other => other,
        }
    }
}

/// Why a live cluster did not do what was asked. Unless the error says otherwise, the cluster is as it was.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The cluster is being healed and stopped.
    #[error("the cluster is ending")]
    Ending,
    /// The target runs inside the harness.
    #[error("the target has no processes")]
    NoProcesses,
    /// This kind of fault is not among [`crate::RunConfig::faults`].
    #[error("the cluster was not prepared for `{0}`")]
    NotPrepared(String),
    /// The fault has no target, such as a primary.
    #[error("{0}")]
    NoTarget(String),
    /// An active fault excludes this one.
    #[error("it conflicts with an active fault ({active}); heal that first, or select other nodes")]
    Conflict {
        /// The active faults, in words.
        active: String,
    },
    /// A fault was not seen to take effect, and was healed again.
    #[error("`{fault}` did not take effect: {why}")]
    NotProved {
        /// Its kind.
        fault: String,
        /// Its error, or what its probe saw.
        why: String,
    },
    /// A fault was not seen to be gone, and may still be in force.
    #[error("`{fault}` was not seen to be healed: {why}")]
    NotHealed {
        /// Its kind.
        fault: String,
        /// Its error, or what its probe saw.
        why: String,
    },
    /// No fault on request has this id.
    #[error("no fault with the id {0} was injected on request")]
    NoSuchInjection(InjectionId),
    /// The load is a command.
    #[error("this cluster has no workload of Ordeal, so there are no clients to use")]
    NoWorkload,
    /// The workload lacks this operation.
    #[error("the workload has no operation `{f}`; it has {known}")]
    NoSuchFunction {
        /// The function.
        f: String,
        /// Those of the workload.
        known: String,
    },
    /// The node takes no requests.
    #[error("{node} does not serve clients, or has not joined; clients use {serving}")]
    NotServing {
        /// The node.
        node: String,
        /// Those that do.
        serving: String,
    },
    /// The node has no processes.
    #[error("{0} is not running")]
    Down(String),
    /// Nodes are not ready, for this reason.
    #[error("{0}")]
    NotReady(String),
    /// A command could not be started.
    #[error("cannot start {program}: {error}")]
    Command {
        /// Its program.
        program: String,
        /// The operating system's error.
        error: std::io::Error,
    },
    /// A command was killed.
    #[error("{program} did not exit within {} ms, and was killed", timeout.as_millis())]
    Timeout {
        /// Its program.
        program: String,
        /// Its time.
        timeout: Duration,
    },
    /// The cluster itself has failed.
    #[error(transparent)]
    Run(#[from] RunError),
}

impl From<CallError> for RunError {
    fn from(error: CallError) -> Self {
        match error {
            CallError::Run(error) => error,
            other => RunError::Harness(other.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_start_shows_the_warnings_before_it() {
        let warnings = ["only 256 files can be open".to_owned()];
        let failed = RunError::Start("n1 not ready".to_owned()).warned(&warnings).to_string();
        assert_eq!(
            failed,
            "the cluster did not start: n1 not ready\n    Warning: only 256 files can be open"
        );
        let unprepared = RunError::Prepare { fault: "power-loss", why: "EMFILE".to_owned() };
        assert!(unprepared.warned(&warnings).to_string().ends_with("only 256 files can be open"));
        assert_eq!(RunError::Start("n1".to_owned()).warned(&[]).to_string(), "the cluster did not start: n1");
    }
}
