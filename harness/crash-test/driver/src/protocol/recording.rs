//! `calls.json`: what the worker that records the load leaves for the stages.

use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_nemesis::disk::{Point, Recording};
use serde::{Deserialize, Serialize};

/// The largest recording of commands, counting the files at its start and all that is written.
pub(crate) const RECORDING_BYTES_MAX: u64 = 256 << 20;
/// The largest recording of all nodes of a target together, including what `before` writes.
pub(crate) const CLUSTER_BYTES_MAX: u64 = 1 << 30;

/// Absolute paths. One that ends with a slash stands for the list of that directory's entries.
pub(crate) type Paths = BTreeSet<String>;

#[derive(Serialize, Deserialize)]
pub(crate) struct RecordedLoad {
    pub(crate) recording: Recording,
    /// How much was acknowledged before each call, and at the end. It never falls, and 0 is nothing.
    pub(crate) acknowledged: Vec<u64>,
    /// From this amount of acknowledgements on, there is something to lose.
    pub(crate) first_write: u64,
    /// Sentences that qualify the result.
    pub(crate) notes: Vec<String>,
    /// What is not tested, each as a phrase.
    #[serde(default)]
    pub(crate) left_out: Vec<String>,
    /// The calls that can be made to fail.
    #[serde(default)]
    pub(crate) points: Vec<Point>,
    #[serde(default)]
    pub(crate) load_time: Duration,
    /// What the load has changed outside the data.
    #[serde(default)]
    pub(crate) outside: Paths,
    /// Says so if it may lack calls of sync and syncfs.
    #[serde(default)]
    pub(crate) unseen_syncs: Option<String>,
}
