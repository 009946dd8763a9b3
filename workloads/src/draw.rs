//! Random choices that several workloads share: which key, and which clients only read.

use ordeal_core::{Ask, Rng};

/// The probability that the next operation uses the same key as the previous one. Bursts of concurrent operations on
/// one key provoke races.
const STAY: f64 = 0.75;

/// Chooses keys at random.
pub(crate) struct Keys {
    count: u64,
    current: u64,
}

impl Keys {
    /// Chooses from `0..count`, at least one key.
    pub(crate) fn new(count: u64) -> Self {
        Keys { count: count.max(1), current: 0 }
    }

    /// The next key.
    pub(crate) fn next(&mut self, rng: &mut Rng) -> u64 {
        if !rng.chance(STAY) {
            self.current = rng.below(self.count);
        }
        self.current
    }
}

/// Whether this client only reads: every second client of a node does. Clients that write to a partitioned node hang
/// until they time out; without readers, nobody would observe what the node still returns.
pub(crate) fn only_reads(ask: Ask, nodes: usize) -> bool {
    ask.thread / nodes.max(1) % 2 == 1
}

/// A key and request id that the load never uses, for this attempt of the final write.
pub(crate) fn fresh_id(attempt: u64) -> String {
    format!("final{attempt}")
}
