//! How a generator asks the runner for two writes at once.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Op, Rng};

/// After the first races of a load, the share of its writes that lead to one.
pub const RACE_PROBABILITY: f64 = 0.1;

/// What a client does in one of its turns.
#[derive(Clone, Debug, PartialEq)]
pub enum Turn {
    /// It sends this operation.
    Alone(Op),
    /// It sends a write together with another client.
    Race(Race),
    /// It sends a write while nothing else runs, and the write meets a fault at a call to its store.
    Interrupted(Op, Interruption),
}

/// A fault at one commit of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Interruption {
    /// The number of the write's commits before it.
    pub commit: usize,
    /// What happens.
    pub kind: CommitFault,
}

/// What happens at a commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CommitFault {
    /// The connection is reset before the store gets it.
    Fail,
    /// The store executes it, but the connection is reset instead of the answer.
    LoseResponse,
    /// It succeeds, and all later calls fail. To the store, that is a crash of the server.
    Cut,
}

/// Two writes that are released together. If no other client is free in time, only the first is sent.
#[derive(Clone, Debug, PartialEq)]
pub struct Race {
    /// The write of the client whose turn it is.
    pub first: Op,
    /// The write of the other client; `None`: the next one that the generator gives it.
    pub second: Option<Op>,
    /// Whether both go to one node. Otherwise, the other client is at another node, if that has writers.
    pub same_node: bool,
    /// How much later the second is sent.
    pub offset: RaceOffset,
}

/// The time between the starts of two writes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum RaceOffset {
    /// A share of the latency of the client's last write, from 0 to 1.
    Share(f64),
    /// For a generator that knows the latencies of both.
    Time(Duration),
    /// The second is sent when the first is held at a call to its store, or has ended. Nothing else may run meanwhile.
    AtCall {
        /// The number of the first one's calls before it; `None`: it is the first that changes anything.
        call: Option<usize>,
        /// How long the second takes alone.
        usual: Duration,
        /// How long a write's jobs may run after its answer. Their calls count as its own.
        settle: Duration,
    },
}

/// What has happened in a race with [`RaceOffset::AtCall`], or to an [interrupted](Turn::Interrupted) write.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// The key of its operations.
    pub key: String,
    /// The call at which the first was to be held, as in its offset.
    pub call: Option<usize>,
    /// For how long it was; `None` if it has missed that call, or has not waited for it.
    pub held_ms: Option<u64>,
    /// The calls of both, in the order in which they went to the store.
    pub calls: Vec<StoreCall>,
    /// The fault that an interrupted write has met; `None` if it has made too few commits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<Interruption>,
}

impl Schedule {
    /// The positions of the first one's calls.
    pub fn calls_of_first(&self) -> impl Iterator<Item = usize> {
        (0..self.calls.len()).filter(|&at| self.calls[at].by == Racer::First)
    }

    /// What those calls do.
    pub fn effects_of_first(&self) -> Vec<CallEffect> {
        self.calls_of_first().map(|at| self.calls[at].effect).collect()
    }
}

/// A call of a server to its store, without its values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreCall {
    /// The operation for which it was made.
    pub by: Racer,
    /// What it does.
    pub effect: CallEffect,
    /// Its text; `None` if the protocol is unknown or encrypted.
    pub statement: Option<String>,
    /// Its table, or the prefix of its key. It may be empty.
    pub object: String,
}

/// An operation of a race.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Racer {
    /// It is sent first, and held.
    First,
    /// It runs meanwhile.
    Second,
}

/// What a call does to the data of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CallEffect {
    /// It changes nothing.
    Read,
    /// It changes nothing, but takes a lock.
    Lock,
    /// It writes within a transaction.
    Change,
    /// It makes the changes of its transaction take effect.
    Commit,
    /// It may change the data for good by itself.
    Write,
}

impl CommitFault {
    /// All kinds.
    pub const ALL: [CommitFault; 3] = [CommitFault::LoseResponse, CommitFault::Fail, CommitFault::Cut];
}

impl Race {
    /// Half of the races go to one node, and half have no offset.
    pub fn new(rng: &mut Rng, first: Op, second: Option<Op>) -> Self {
        let offset = if rng.chance(0.5) { 0.0 } else { rng.below(100) as f64 / 100.0 };
        Race { first, second, same_node: rng.chance(0.5), offset: RaceOffset::Share(offset) }
    }
}

impl CallEffect {
    /// Whether the call may change data.
    pub fn writes(self) -> bool {
        !matches!(self, CallEffect::Read | CallEffect::Lock)
    }

    /// Whether it may change data for good.
    pub fn commits(self) -> bool {
        matches!(self, CallEffect::Commit | CallEffect::Write)
    }
}

/// How likely a hold at a call is to show a race, the likeliest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum HoldRank {
    /// The request has read what it needs.
    FirstChange,
    /// It may have given up a lock of its own too early.
    Commit,
    /// Any other call.
    Other,
}

/// The holds of a request that makes these calls, each named as in [`RaceOffset::AtCall`].
pub fn holds_of(calls: &[CallEffect]) -> impl Iterator<Item = (HoldRank, Option<usize>)> {
    let first_change = calls.iter().position(|effect| effect.writes());
    let others = calls.iter().enumerate().filter(move |(call, _)| Some(*call) != first_change);
    let rank = |effect: &CallEffect| if effect.commits() { HoldRank::Commit } else { HoldRank::Other };
    others.map(move |(call, effect)| (rank(effect), Some(call))).chain([(HoldRank::FirstChange, None)])
}

#[cfg(test)]
mod tests {
    use CallEffect::{Change, Commit, Lock, Read, Write};

    use super::*;

    #[test]
    fn after_the_first_change_the_commits_are_the_likeliest_calls() {
        let of = |calls| Vec::from_iter(holds_of(calls).filter_map(|(rank, call)| Some((call?, rank))));
        assert_eq!(
            of(&[Lock, Change, Change, Commit]),
            [(0, HoldRank::Other), (2, HoldRank::Other), (3, HoldRank::Commit)]
        );
        assert_eq!(of(&[Write, Write]), [(1, HoldRank::Commit)]);
        assert_eq!(of(&[Read]), [(0, HoldRank::Other)]);
    }
}
