//! Problems of this machine, for which the system under test is not to blame.

use std::path::Path;

use nix::sys::signal::Signal;
use ordeal_core::{HarnessEvent, Impact};
use ordeal_runner::{RunDir, disk_full, free_bytes, names_full_disk};

use crate::files::saved;
use crate::pool::backend::{Backend, Failure, JobResult};

/// With more free space, a complaint about a full disk has another reason, which a retry would not remove.
const PLENTY_BYTES: u128 = 1 << 30;

#[derive(Debug, thiserror::Error)]
pub(super) enum MachineProblem {
    #[error("the disk of this machine is nearly full")]
    DiskFull,
    #[error("a process of Ordeal was killed, perhaps for lack of memory")]
    Killed,
}

impl MachineProblem {
    /// What may have kept the job in this directory from passing.
    pub(super) fn of(backend: &dyn Backend, out: &Path, exit_code: i32) -> Option<MachineProblem> {
        if exit_code == 128 + Signal::SIGKILL as i32 && matches!(backend.outcome(out), JobResult::NotRun(_)) {
            return Some(MachineProblem::Killed);
        }
        let folder = out.parent()?;
        if free_bytes(folder)? >= PLENTY_BYTES {
            return None;
        }
        let is_spoiled = match backend.outcome(out) {
            JobResult::Passed => false,
            _ if disk_full(folder) => true,
            JobResult::Failed(failures) => failures.iter().any(lacked_space),
            JobResult::Undecided(_) => backend.has_lacked_space(out) || has_run_lacked_space(out),
            JobResult::NotRun(why) => names_full_disk(&[why]),
        };
        if is_spoiled { Some(MachineProblem::DiskFull) } else { None }
    }

    pub(super) fn remedy(&self) -> &'static str {
        match self {
            MachineProblem::DiskFull => "Free some space",
            MachineProblem::Killed => "Lower --jobs, or free some memory",
        }
    }
}

/// Whether it complains of a full disk that no fault has injected.
fn lacked_space(failure: &Failure) -> bool {
    !failure.impacts.contains(&Impact::DiskRefuses) && names_full_disk(std::slice::from_ref(&failure.message))
}

/// Whether a node or a command has failed over a full disk. The space may be free again by now, so only the run tells.
fn has_run_lacked_space(run: &Path) -> bool {
    let verdict = saved::read_verdict(&RunDir::open(run));
    if verdict.is_ok_and(|file| file.judgement.findings.iter().any(|finding| finding.run.lacked_space)) {
        return true;
    }
    let history = saved::harness_events(&RunDir::open(run));
    let mut events = history.events.iter().filter_map(HarnessEvent::of);
    events.any(|event| matches!(event, HarnessEvent::NodeExited(exit) if exit.disk_full))
}
