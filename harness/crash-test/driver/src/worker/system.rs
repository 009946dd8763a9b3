//! What a crash test needs from the thing that it tests: one recorded run, and a verdict on any state.

use std::fs;
use std::path::Path;
use std::time::Duration;

use ordeal_core::internal::rules::RuleResult;
use ordeal_core::names;
use ordeal_crash_test_decisions::Tear;
use ordeal_engine::error::{Context, Result};
use ordeal_engine::event::Events;
use ordeal_nemesis::internal::disk::{CallFault, Files, Hit, Point, Probe, Recording};
use serde::{Deserialize, Serialize};

use crate::results::outside::{Accesses, Paths};

/// The largest recording: the files at its start, and all that is written.
pub(crate) const RECORDING_BYTES_MAX: u64 = 256 << 20;
/// The same for all nodes of a target together, with what `before` writes.
pub(crate) const CLUSTER_BYTES_MAX: u64 = 1 << 30;

/// How a note begins that names something which is not tested.
pub(crate) const LEFT_OUT: &str = "Left out: ";

/// The symptom of a command or a start that does not end.
pub(crate) const HANG: &str = "hang";

/// Each method is called in a new process with one thread. It enters the sandbox, and returns `None` outside of it.
pub(crate) trait System {
    /// Records a run. It may create `dir` for what its trials need.
    fn record(&self, dir: &Path, events: &Events) -> Result<Option<FirstRun>>;

    fn try_state(&self, trial: &Trial<'_>, events: &Events) -> Result<Option<Outcome>>;
}

/// What has come of the recorded run.
pub(crate) enum FirstRun {
    Recorded(Recorded),
    /// With the recording, if its crashes can still be tried.
    Violated(Violation, Option<Recorded>),
}

pub(crate) struct Violation {
    pub(crate) symptom: String,
    pub(crate) detail: String,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Recorded {
    pub(crate) recording: Recording,
    /// How much was acknowledged before each call, and at the end. It never falls, and 0 is nothing.
    pub(crate) acknowledged: Vec<u64>,
    /// From this number on, there is something to lose.
    pub(crate) first_write: u64,
    /// Sentences that qualify the result.
    pub(crate) notes: Vec<String>,
    /// The calls that can be made to fail.
    #[serde(default)]
    pub(crate) points: Vec<Point>,
    #[serde(default)]
    pub(crate) load_time: Duration,
    /// What the load has changed outside the data.
    #[serde(default)]
    pub(crate) outside: Paths,
}

/// One start on one state.
pub(crate) struct Trial<'a> {
    /// The directory of [`System::record`].
    pub(crate) recording: &'a Path,
    /// A directory to create. It is kept if it shows a failure.
    pub(crate) dir: &'a Path,
    /// It has a folder for each disk.
    pub(crate) state: &'a Path,
    pub(crate) order: &'a TrialOrder,
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct TrialOrder {
    /// Whether it belongs to the short recording.
    pub(crate) is_short: bool,
    pub(crate) acknowledged: u64,
    /// How long the start may take.
    #[serde(rename = "patience")]
    pub(crate) timeout: Duration,
    /// Whether it runs alone, and a hang is not tried again.
    pub(crate) is_last_try: bool,
    /// How long a store may lack data after it is ready, if it has no peer to get it from.
    pub(crate) catch_up_alone: Duration,
    /// It replaces any wait for missing data that is longer.
    pub(crate) short_wait: Option<Duration>,
    /// The recovery is saved unless it is of one of these classes; `None`: it is not recorded.
    pub(crate) known_recoveries: Option<Vec<u64>>,
    /// How the crash has torn a write, which is part of that class.
    pub(crate) tear: Option<Tear>,
    /// Replaces the stored check.
    pub(crate) check: Option<String>,
    /// Whether `--load-again` is left out.
    pub(crate) only_checks: bool,
    /// What other commands have changed outside the data; `None`: its commands are not watched.
    pub(crate) outside: Option<Paths>,
    /// With this, the load runs first, and the start is on what that leaves.
    pub(crate) failing_call: Option<FailingCall>,
}

impl TrialOrder {
    /// For a start that has the machine to itself, and all its time.
    pub(crate) fn alone(is_short: bool, acknowledged: u64, timeout: Duration) -> Self {
        TrialOrder {
            is_short,
            acknowledged,
            timeout,
            is_last_try: true,
            catch_up_alone: timeout,
            ..TrialOrder::default()
        }
    }

    pub(crate) fn records_recovery(&self) -> bool {
        self.known_recoveries.is_some()
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FailingCall {
    pub(crate) fault: CallFault,
    /// How long errors persist.
    pub(crate) error_time: Duration,
    /// How long the load may take after that.
    pub(crate) load_timeout: Duration,
}

impl FailingCall {
    /// The time since the errors have ended; `None` until then. It also ends them in time.
    pub(crate) fn time_without_errors(&self, probe: &Probe) -> Option<Duration> {
        let time = probe.since_hit()?.checked_sub(self.error_time)?;
        probe.heal();
        Some(time)
    }

    /// Whether the nodes of a target are to be killed now.
    pub(crate) fn is_over(&self, probe: &Probe) -> bool {
        self.time_without_errors(probe) >= Some(self.load_timeout) || probe.awaits_kill()
    }
}

impl Trial<'_> {
    /// Puts the files of a disk into a folder that is missing or empty. It works once for each disk.
    pub(crate) fn build(&self, disk: usize, to: &Path) -> Result<()> {
        let from = self.state.join(names::node(disk));
        fs::create_dir_all(to).at(to)?;
        // A rename does not cross mounts.
        fs::rename(&from, to).or_else(|_| Files::read(&from, u64::MAX)?.write_to(to)).at(to)
    }
}

pub(crate) struct Outcome {
    pub(crate) result: TrialResult,
    pub(crate) started_in: Duration,
    pub(crate) catch_up: CatchUp,
    /// The calls of the start, if they were asked for and may be crashed too.
    pub(crate) recovery: Option<Recording>,
    pub(crate) observed: Observed,
}

impl Outcome {
    pub(crate) fn of(result: TrialResult) -> Self {
        Outcome {
            result,
            started_in: Duration::ZERO,
            catch_up: CatchUp::default(),
            recovery: None,
            observed: Observed::default(),
        }
    }
}

/// What a trial has shown besides its result.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Observed {
    /// That of the check.
    pub(crate) last_line: Option<String>,
    /// Whether the load of `--load-again` has failed.
    pub(crate) has_load_failed: bool,
    pub(crate) outside: Accesses,
    /// `None` if the load has not reached the call that was to fail.
    pub(crate) disruption: Option<Disruption>,
    /// The rules of a target's checkers that held.
    #[serde(default)]
    pub(crate) held: Vec<RuleResult>,
}

/// A call that has failed, and what the program did next.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Disruption {
    pub(crate) hit: Hit,
    pub(crate) reaction: Reaction,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Reaction {
    /// Its last line since then, and its exit code unless it was killed.
    Load { printed: Option<String>, code: Option<i32> },
    /// Whether the node with that disk has exited, and how many more writes the system has acknowledged.
    Node { has_exited: bool, acknowledged: u64 },
}

/// How the wait for data that the first reads lacked has ended.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum CatchUp {
    Took(Duration),
    TimedOut,
    /// In vain, after the [short wait](Trial::short_wait).
    CutShort,
}

impl Default for CatchUp {
    fn default() -> Self {
        CatchUp::Took(Duration::ZERO)
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum TrialResult {
    Passed,
    Failed {
        /// What failures of the same kind have in common.
        symptom: String,
        detail: String,
    },
    /// The start has outlasted its timeout.
    Hung {
        detail: String,
    },
    Undecided {
        why: String,
    },
}

impl TrialResult {
    /// What went wrong; `None` if nothing did.
    pub(crate) fn complaint(&self) -> Option<&str> {
        match self {
            TrialResult::Passed => None,
            TrialResult::Failed { detail, .. } | TrialResult::Hung { detail } => Some(detail),
            TrialResult::Undecided { why } => Some(why),
        }
    }
}
