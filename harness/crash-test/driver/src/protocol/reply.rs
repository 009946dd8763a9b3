//! `reply.json`: what a worker reports.

use std::path::Path;
use std::time::Duration;

use ordeal_crash_test_decisions::{CatchUp, TrialResult};
use ordeal_engine::campaign::rules::RuleTally;
use ordeal_engine::error::{Error, Result, usage};
use ordeal_engine::files::outcome::why_not_run;
use ordeal_nemesis::disk::{Hit, Recording};
use serde::{Deserialize, Serialize};

use super::recording::Paths;
use crate::layout;

#[derive(Serialize, Deserialize)]
pub(crate) struct Reply {
    pub(crate) result: TrialResult,
    /// How long the start took.
    pub(crate) started_in: Duration,
    pub(crate) catch_up: CatchUp,
    /// The class of the recovery, if that was saved.
    pub(crate) recovery: Option<u64>,
    /// The calls of the start, if they were asked for and may be crashed too. The worker saves them in their own file.
    #[serde(skip)]
    pub(crate) recovery_calls: Option<Recording>,
    pub(crate) observed: Observations,
}

/// What a worker leaves instead of a reply if it cannot execute its order.
#[derive(Serialize, Deserialize)]
struct WorkerError {
    why: String,
    is_usage: bool,
}

/// What a trial has shown besides its result.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Observations {
    /// The last line that the check has printed.
    pub(crate) last_line: Option<String>,
    /// Whether the load of `--load-again` has failed.
    pub(crate) has_load_failed: bool,
    pub(crate) outside: OutsideAccesses,
    /// `None` if the load has not reached the call that was to fail.
    #[serde(rename = "disruption")]
    pub(crate) injection: Option<CallInjection>,
    /// Whether the check has also failed in each repetition on the files that the load with a failing call has left.
    #[serde(default)]
    pub(crate) has_left_damage: bool,
    /// How the rules of a target's checkers have fared.
    #[serde(default)]
    pub(crate) held: RuleTally,
    /// Whether a target has come as far as its second start.
    #[serde(default)]
    pub(crate) has_started_twice: bool,
}

/// What the commands of one trial have done to files outside the data.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct OutsideAccesses {
    pub(crate) changed: Paths,
    /// The files that they have read, among those that they or other commands have changed.
    pub(crate) read: Paths,
    /// The paths of their first rename into or out of a data directory.
    pub(crate) crossing: Option<[String; 2]>,
}

/// A call that was made to fail, and what the program did next.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct CallInjection {
    pub(crate) hit: Hit,
    pub(crate) reaction: Reaction,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Reaction {
    /// The last line that the load command has printed since then, and its exit code unless it was killed.
    Load { printed: Option<String>, code: Option<i32> },
    /// Whether the node with that disk has exited, and how many more writes the system has acknowledged.
    Node { has_exited: bool, acknowledged: u64 },
}

impl Reply {
    /// A reply with nothing but a result.
    pub(crate) fn of(result: TrialResult) -> Reply {
        Reply {
            result,
            started_in: Duration::ZERO,
            catch_up: CatchUp::default(),
            recovery: None,
            recovery_calls: None,
            observed: Observations::default(),
        }
    }

    /// Leaves a reply or an error in the folder of a worker.
    pub(crate) fn write(out: &Path, reply: Result<Reply>) -> Result<()> {
        let reply =
            reply.map_err(|error| WorkerError { why: error.with_causes(), is_usage: error.is_usage() });
        layout::write_unsynced(out, layout::REPLY, &reply)
    }

    /// Reads the reply of a worker that has ended, or returns its error.
    pub(crate) fn read(out: &Path) -> Result<Reply> {
        match layout::read(out, layout::REPLY) {
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(WorkerError { why, is_usage: true })) => usage(why),
            Ok(Err(WorkerError { why, is_usage: false })) => Err(Error::Aborted(why)),
            Err(_) => Err(Error::Aborted(format!(
                "the test of a state has ended without a result: {}",
                why_not_run(out)
            ))),
        }
    }
}
