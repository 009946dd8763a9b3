//! What Ordeal knows about a workload besides its operations. Other crates ask this, and never the workload's name.

use super::AvailabilityRequirement;
use crate::Op;

/// How long a lock is valid.
#[derive(Clone, Copy, Debug)]
pub struct LockLease {
    /// The time after each grant or renewal.
    pub ms: u64,
    /// Whether its holder renews it until the release.
    pub renews: bool,
}

/// The properties of a workload under the promises of one plan.
#[derive(Clone, Debug, Default)]
pub struct Properties {
    /// Which requests the system must keep serving, if it promises that.
    pub availability: Option<AvailabilityRequirement>,
    /// How recent its reads must be.
    pub reads: Reads,
    /// If nodes only converge, the function that reads a key without an input. It shows whether a write has spread.
    pub read_of_key: Option<&'static str>,
    /// Whether the load keeps changing all its keys, so that only a final write can show that.
    pub reuses_keys: bool,
    /// Whether the runner makes the writes that the generator draws race with each other.
    pub races_drawn_writes: bool,
    /// Whether a client for which the generator has nothing at the moment still sends the second write of a race.
    pub races_while_idle: bool,
    /// The lease of a lock, if it has one.
    pub lock_lease: Option<LockLease>,
    /// The time without faults that it takes to test a promise which any fault suspends. The warm-up is longer by that.
    pub quiet_ms: u64,
    /// Whether it judges the load by sending its requests again after the healing, and so needs its final reads.
    pub judges_by_replay: bool,
    /// The violations that its own file accepts, as `--known` names them.
    pub known: Vec<crate::KnownCause>,
    /// The names of the writes that must each meet a kill and a lost response.
    pub writes_to_interrupt: Vec<String>,
    /// Whether it only stores data, so that a single node has nothing left to do once it answers.
    pub only_stores: bool,
    /// Whether its final write can be repeated, and changes nothing but its own key.
    pub has_idempotent_final_write: bool,
    /// Whether a working system may refuse all writes and final reads for long, as while all locks are held.
    pub may_refuse: bool,
    /// The functions whose `fail` may be the right answer, such as a compare-and-set.
    pub conditional: Vec<&'static str>,
    /// Whether a write without an answer is sent again once the system is healed.
    pub resends_writes: bool,
    /// The exceptions: functions that may wait for another client, need a lock or a job, or must not be sent twice.
    pub never_resent: Vec<&'static str>,
    /// The operation that returns a node's own copy, as an object with an entry for each key. The runner compares the
    /// copies before the final reads, outside the history.
    pub own_copy: Option<Op>,
    /// The operation that returns a node's `OperatorStatus`. The runner asks damaged nodes, outside the history.
    pub operator_status: Option<Op>,
}

/// How recent the reads of a workload must be.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Reads {
    /// No promise says that they may lag.
    #[default]
    Current,
    /// They may miss acknowledged writes.
    MayBeStale,
    /// Every node accepts writes, and the nodes only have to converge.
    Eventual,
}

impl Properties {
    /// Whether a healthy system answers a write with this function at once if it is sent again.
    pub fn must_answer_again(&self, f: &str) -> bool {
        self.resends_writes && !self.never_resent.contains(&f)
    }
}
