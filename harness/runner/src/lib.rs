//! Runs a plan: starts the system in a sandbox, runs clients against it, injects faults, and records the history.
//!
//! [`LiveCluster`] does each of these on request; [`run`] drives it by a plan.
//!
//! The runner checks nothing. Its only output is a run directory, which is also the only input of the checkers:
//!
//! ```text
//! plan.json        what was meant to happen
//! history.jsonl    what every client saw, and every fault with its verification
//! ordeal.log       the harness's own log
//! nodes/ID/        each node's output and data
//! log-times.jsonl  when the output was written
//! checks/          the findings of the user's own checks
//! ```

mod advance;
mod assertions;
pub mod checks;
mod cluster;
mod command;
mod compat;
mod config;
mod contact;
mod drive;
mod error;
mod final_reads;
mod heartbeat;
mod listening;
mod live;
mod load;
mod log_tail;
mod logs;
mod operations;
mod pause;
mod progress;
mod recorder;
mod run;
mod rundir;
pub mod sandbox;
mod trigger;
mod versions;
mod waits;

pub use cluster::cluster_spec;
pub use command::CommandOutput;
#[allow(deprecated, reason = "exported for programs that still use them")]
pub use compat::{Audit, rehearse};
pub use config::RunConfig;
pub use error::{CallError, RunError};
pub use live::{Healed, Injected, LiveCluster, NodeState, NodeStatus, Summary};
pub use load::answer;
pub use logs::{LogTimes, log_lines};
pub use progress::{Checked, Progress, Totals};
pub use recorder::{Journal, Recorder, RecorderError};
pub use run::{run, run_on};

pub use ordeal_core::Phase;
pub use rundir::RunDir;

/// What only Ordeal's own crates share. It may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::advance::{Awaited, Deadline, Sign, Watched};
    pub use crate::cluster::activity::until_quiet;
    pub use crate::cluster::sleeping::is_sleeping;
    pub use crate::command::Group;
    pub use crate::live::armed::{Armed, arm};
    pub use crate::live::end::writes::send_again;
    pub use crate::live::load::open_workload;
    pub use crate::live::recovery::{CaughtUp, Recovery, Refusal, Stage, Start, open, start_timing_setup};
    pub use crate::live::stack::{
        connections, crashes, enter, has_finished, is_progressing, lend_injection_id, renew, revive,
    };
    pub use crate::live::status::{exit_status, exits, telling_lines};
    pub use crate::live::suite_host::{Entrance, SuiteHost};
    pub use crate::live::waiting::{Readiness, deadline, until_ready};
    pub use crate::live::{check_finished, typed_plan};
    pub use crate::load::{is_lasting, is_timeout};
    pub use crate::log_tail::{FAILED_ON_FULL_DISK, disk_full, free_bytes, names_full_disk};
    pub use crate::logs::load_lengths;
    pub use crate::progress::{cut_load, take_warnings};
    pub use crate::run::run_load;
    pub use crate::sandbox::remedy::APPARMOR_COMMAND;
    pub use crate::sandbox::variables::ListEntry;
}
