//! The nodes that take jobs from a queue, and what the runner finds out about those that have fallen silent.

use serde::{Deserialize, Serialize};

use crate::Op;

/// A node that has delivered a job.
#[derive(Clone, Debug)]
pub struct Consumer {
    /// Its name.
    pub node: String,
    /// The time of its last delivery.
    pub delivered_ns: u64,
    /// The operation that takes another job from that queue.
    pub take: Op,
}

/// How a consumer that has taken nothing since the last fault has answered to new jobs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsumerTrial {
    /// Its name.
    pub node: String,
    /// The other nodes of its role; `None` if they kept running.
    pub stopped: Option<Vec<String>>,
    /// How many jobs it has accepted for its queue.
    pub offered: u64,
    /// For how long it was asked after the first of them.
    pub for_ms: u64,
    /// Whether it has taken a job.
    pub has_taken: bool,
}
