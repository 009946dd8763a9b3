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
    },
}

/// What has happened in a race with [`RaceOffset::AtCall`].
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
}

impl Schedule {
    /// The positions of the first one's calls.
    pub fn calls_of_first(&self) -> impl Iterator<Item = usize> {
        (0..self.calls.len()).filter(|&at| self.calls[at].by == Racer::First)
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
}
