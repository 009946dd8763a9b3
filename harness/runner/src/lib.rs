//! Runs a plan: starts the system in a sandbox, runs clients against it, injects faults, and records the history.
//!
//! [`LiveCluster`] does each of these on request; [`run_on`] drives it by a plan.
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

pub use advance::{Awaited, Deadline, Sign, Watched};
pub use cluster::activity::until_quiet;
pub use cluster::cluster_spec;
pub use cluster::sleeping::is_sleeping;
pub use command::{CommandOutput, Group};
pub use config::RunConfig;
pub use error::{CallError, RunError};
pub use live::armed::Armed;
pub use live::end::writes::send_again;
pub use live::recovery::{CaughtUp, Recovery, Refusal, Stage, Start};
pub use live::suite_host::{Entrance, SuiteHost};
pub use live::waiting::Readiness;
pub use live::{Healed, Injected, LiveCluster, NodeState, NodeStatus, Summary, check_finished};
pub use load::answer;
pub use log_tail::{FAILED_ON_FULL_DISK, disk_full, free_bytes, names_full_disk};
pub use logs::{LogTimes, load_lengths, log_lines};
pub use ordeal_core::Phase;
pub use progress::{Checked, Progress, Totals};
pub use recorder::{Journal, Recorder, RecorderError};
pub use run::{run_load, run_on};
pub use rundir::RunDir;
pub use sandbox::remedy::needs_apparmor_profile;
pub use sandbox::variables::ListEntry;
