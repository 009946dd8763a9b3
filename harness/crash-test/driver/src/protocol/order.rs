//! `order.json`: what a worker is to do. A saved trial keeps its order, so the format must stay readable.

use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_crash_test_decisions::{Tear, TrialSymptom};
use ordeal_nemesis::disk::CallFault;
use serde::{Deserialize, Serialize};

use super::recording::Paths;

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[allow(clippy::large_enum_variant, reason = "nearly all are trials")]
pub(crate) enum WorkerOrder {
    Record { is_short: bool },
    Try(TrialOrder),
}

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct TrialOrder {
    /// Whether the trial belongs to the short recording.
    pub(crate) is_short: bool,
    /// How much the load had acknowledged before the crash.
    pub(crate) acknowledged: u64,
    /// How long the start may take.
    #[serde(rename = "patience")]
    pub(crate) timeout: Duration,
    /// Whether the trial gets all its time, because a hang will not be tried again.
    pub(crate) is_last_try: bool,
    /// The least time that a target has on its last try, unless it promises one. Without it, the plan's counts.
    pub(crate) hang_time_min: Option<Duration>,
    /// How long a store may lack data after it is ready, if it has no peer to get it from.
    pub(crate) catch_up_alone: Duration,
    /// This replaces any longer wait for missing data.
    pub(crate) short_wait: Option<Duration>,
    /// With this, the recovery is recorded, and is saved unless it is of one of these classes.
    pub(crate) known_recoveries: Option<Vec<u64>>,
    /// With this, only this node is started, and nothing is read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) lone_node: Option<usize>,
    /// How the crash has torn a write. That is part of the class of a recovery.
    pub(crate) tear: Option<Tear>,
    /// Whether a target is sent a write, is killed, and starts once more. By default, that follows a torn write.
    pub(crate) starts_twice: Option<bool>,
    /// This replaces the stored `--check`.
    pub(crate) check: Option<String>,
    /// This replaces the stored `--ends-within`.
    pub(crate) ends_within: Option<Duration>,
    /// Whether `--load-again` is left out.
    pub(crate) only_checks: bool,
    /// With this, the commands are watched. It names what other commands have changed outside the data.
    pub(crate) outside: Option<Paths>,
    /// With this, the load runs first, and the start is on what that leaves.
    pub(crate) failing_call: Option<FailingCall>,
    /// With this, a check that fails after that load is repeated on the same files, unless it has one of these symptoms.
    pub(crate) confirmed_symptoms: Option<BTreeSet<TrialSymptom>>,
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct FailingCall {
    pub(crate) fault: CallFault,
    /// How long errors persist, or how long after a signal the load is killed.
    pub(crate) error_time: Duration,
    /// How long the load may take after that.
    pub(crate) load_timeout: Duration,
}

impl TrialOrder {
    pub(crate) fn records_recovery(&self) -> bool {
        self.known_recoveries.is_some()
    }
}
