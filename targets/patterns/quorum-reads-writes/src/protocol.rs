//! The quorum protocol, without I/O: the state of a replica, and the coordinator's decisions.
//!
//! Each patient has two objects, replicated on all N nodes: a *summary* (a register) and *entries* (a grow-only set). R
//! replicas answer a read, and W replicas have a write on disk before it is acknowledged. [`Quorums::check`] requires
//! that R + W > N (every read quorum overlaps every write quorum) and 2W > N (any two write quorums overlap). The state
//! that a replica returns is durable, and never goes back: the version of its summary and its set only grow, even
//! across restarts.
//!
//! # Summary: a multi-writer ABD register
//! (Attiya, Bar-Noy, Dolev 1995; multiple writers: Lynch, Shvartsman 1997.)
//!
//! Write: get the versions of R replicas; use the next higher counter, with the node's name to make it unique; store
//! the value durably, first on the coordinator, then on all replicas until W have it. The coordinator's own store is
//! part of its first quorum and has all versions that it has issued, so no counter is issued twice. Read: get the
//! values of R replicas and take the newest; unless W of them already have it, store it on W replicas before returning
//! it.
//!
//! Linearizability: order the writes by version, and each read after the write that it returns. When a write of v or a
//! read that returns v completes, W replicas have v or a newer version. A later operation gets the answers of R
//! replicas, at least one of which is among those W (R + W > N), so it reads v or a newer version, or writes a newer
//! one. So the order of versions never contradicts real time.
//!
//! # Entries: a grow-only set by lattice agreement
//! (Faleiro, Rajamani, Rajan, Ramalingam, Vaswani 2012, "Generalized lattice agreement".)
//!
//! The union of R answers, as in ABD, is not enough: of two concurrent reads, one could return {a} and the other {b}.
//! So a read returns X only if W replicas each had *exactly* X at some moment during the read. Otherwise it proposes
//! the union of the answers; a replica merges the proposal durably and returns its entire set. An append completes when
//! W replicas have the entry.
//!
//! Linearizability: let the reads A and B return X and Y. Their write quorums share a replica p (2W > N), which had
//! exactly X at one moment and exactly Y at another. As its set only grows, X ⊆ Y or Y ⊆ X, and X ⊆ Y if A completed
//! before B was invoked. If an append completed before A was invoked, a replica of A's quorum has its entry, so X
//! contains it. If the append of e completed before that of f was invoked, and X contains f, then a replica in the
//! quorums of both e and A had exactly X after the invocation of f, when it already had e; so X contains e. So the
//! reads ordered by inclusion, with each append before the first read that returns its entry, are a legal order that
//! respects real time.
//!
//! A round is inconclusive only if an entry arrived during it. The number of rounds per read is limited.
//!
//! # Request ids
//! The request id of an append is the entry's name, so a retry adds nothing. For summaries, replicas remember the
//! version that each request id got; a retry whose read quorum knows it continues with that version instead of issuing
//! another.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use ordeal_kit::Id;
use serde::{Deserialize, Serialize};

/// The number of nodes and the sizes of the quorums.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Quorums {
    /// N.
    pub(crate) nodes: usize,
    /// R.
    pub(crate) read: usize,
    /// W.
    pub(crate) write: usize,
}

/// Quorums that do not guarantee linearizability.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum QuorumError {
    /// An empty quorum, or one larger than the cluster.
    #[error("R and W must be from 1 to {}; R is {}, W is {}", .0.nodes, .0.read, .0.write)]
    Size(Quorums),
    /// A read could miss a write.
    #[error("R + W must be more than N: {} + {} is not more than {}", .0.read, .0.write, .0.nodes)]
    ReadMissesWrite(Quorums),
    /// Two write quorums may not overlap.
    #[error("2W must be more than N: 2 * {} is not more than {}", .0.write, .0.nodes)]
    WritesMiss(Quorums),
}

impl Quorums {
    /// Checks that every read quorum overlaps every write quorum, and that any two write quorums overlap.
    pub(crate) fn check(self) -> Result<(), QuorumError> {
        let size = 1..=self.nodes;
        if !size.contains(&self.read) || !size.contains(&self.write) {
            return Err(QuorumError::Size(self));
        }
        if self.read + self.write <= self.nodes {
            return Err(QuorumError::ReadMissesWrite(self));
        }
        if 2 * self.write <= self.nodes {
            return Err(QuorumError::WritesMiss(self));
        }
        Ok(())
    }
}

/// The version of a summary. The protocol uses the derived order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Version {
    pub(crate) counter: u64,
    /// The coordinator that issued the version, which makes it unique.
    pub(crate) node: String,
}

/// How replicas compare versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VersionOrder {
    /// By counter, then by node.
    Total,
    /// By counter only (bug `version-ties`).
    CounterOnly,
}

impl VersionOrder {
    pub(crate) fn compare(self, a: &Version, b: &Version) -> Ordering {
        match self {
            VersionOrder::Total => a.cmp(b),
            VersionOrder::CounterOnly => a.counter.cmp(&b.counter),
        }
    }

    /// Whether a replica replaces its summary by the offered one.
    pub(crate) fn replaces(self, offered: &Cell, held: Option<&Cell>) -> bool {
        held.is_none_or(|held| self.compare(&offered.version, &held.version).is_gt())
    }
}

/// A summary with its version and request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Cell {
    pub(crate) version: Version,
    pub(crate) request_id: Id,
    pub(crate) text: String,
}

/// A replica's state of a patient's summary.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Register {
    /// The newest summary.
    pub(crate) cell: Option<Cell>,
    /// The summary written by the request id in the query, if this replica has ever stored it.
    pub(crate) known: Option<Cell>,
}

/// The kind of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    History,
    Lab,
    Prescription,
}

/// An entry of a patient's record.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) kind: Kind,
    pub(crate) text: String,
}

/// A patient's entries by request id.
pub(crate) type Entries = BTreeMap<Id, Entry>;

/// Whether a replica accepts an offered entry. If a client wrongly uses a request id for two different entries, all
/// replicas keep the smaller one, so that merging is commutative.
pub(crate) fn accepts(held: Option<&Entry>, offered: &Entry) -> bool {
    held.is_none_or(|held| offered < held)
}

/// Merges entries into `held`; returns whether that changed it.
pub(crate) fn merge(held: &mut Entries, offered: &Entries) -> bool {
    let mut changed = false;
    for (id, entry) in offered {
        if accepts(held.get(id), entry) {
            held.insert(id.clone(), entry.clone());
            changed = true;
        }
    }
    changed
}

/// The entries of `full` that a replica with `held` would accept.
pub(crate) fn missing(full: &Entries, held: &Entries) -> Entries {
    let lacking = full.iter().filter(|(id, entry)| accepts(held.get(*id), entry));
    lacking.map(|(id, entry)| (id.clone(), entry.clone())).collect()
}

/// An update for all replicas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Update {
    /// A version of the patient's summary.
    Summary { patient: Id, cell: Cell },
    /// Some of the patient's entries.
    Entries { patient: Id, entries: Entries },
}

/// Collects answers, at most one per node.
#[derive(Debug)]
pub(crate) struct Round<T> {
    need: usize,
    open: Vec<bool>,
    answers: Vec<(usize, T)>,
}

/// The state of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RoundState {
    /// More answers are needed and still possible.
    Wait,
    /// Enough nodes have answered.
    Enough,
    /// Too many have failed.
    Failed,
}

impl<T> Round<T> {
    /// A round that needs answers of `need` of `nodes` nodes.
    pub(crate) fn new(nodes: usize, need: usize) -> Self {
        Round { need, open: vec![true; nodes], answers: Vec::with_capacity(nodes) }
    }

    /// Adds an answer. Further answers of the same node are ignored.
    pub(crate) fn answer(&mut self, node: usize, answer: T) -> RoundState {
        if std::mem::take(&mut self.open[node]) {
            self.answers.push((node, answer));
        }
        self.step()
    }

    /// Records that this node will not answer.
    pub(crate) fn fail(&mut self, node: usize) -> RoundState {
        self.open[node] = false;
        self.step()
    }

    /// The state of the round.
    pub(crate) fn step(&self) -> RoundState {
        let open = self.open.iter().filter(|open| **open).count();
        if self.answers.len() >= self.need {
            RoundState::Enough
        } else if self.answers.len() + open < self.need {
            RoundState::Failed
        } else {
            RoundState::Wait
        }
    }

    /// Whether the node has neither answered nor failed.
    pub(crate) fn is_open(&self, node: usize) -> bool {
        self.open[node]
    }

    /// The answers, with their nodes.
    pub(crate) fn into_answers(self) -> Vec<(usize, T)> {
        self.answers
    }
}

/// The next step of a write after its first round.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PutPlan {
    /// Issue a version with a higher counter than this.
    Issue { floor: u64 },
    /// The request already has a version; replicate it to a quorum.
    Resume(Cell),
    /// The request id was used for another text.
    Conflict,
}

/// Decides on a write from the first round's answers.
pub(crate) fn plan_put(answers: &[(usize, Register)], text: &str) -> PutPlan {
    let known = answers.iter().filter_map(|(_, register)| register.known.as_ref());
    if let Some(cell) = known.max_by(|a, b| a.version.cmp(&b.version)) {
        if cell.text != text {
            return PutPlan::Conflict;
        }
        return PutPlan::Resume(cell.clone());
    }
    let cells = answers.iter().filter_map(|(_, register)| register.cell.as_ref());
    PutPlan::Issue { floor: cells.map(|cell| cell.version.counter).max().unwrap_or(0) }
}

/// The next step of a read after its first round.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RegisterRead {
    /// Return this.
    Settled(Option<Cell>),
    /// Replicate this to a write quorum, then return it; the holders already have it.
    WriteBack { cell: Cell, holders: Vec<usize> },
}

/// The newest summary among the answers; of equal ones, the first.
pub(crate) fn newest(order: VersionOrder, answers: &[(usize, Register)]) -> Option<&Cell> {
    let cells = answers.iter().filter_map(|(_, register)| register.cell.as_ref());
    cells.reduce(|best, cell| if order.replaces(cell, Some(best)) { cell } else { best })
}

/// Decides on a read, given the answers of a read quorum.
pub(crate) fn read_register(
    order: VersionOrder,
    answers: &[(usize, Register)],
    write_quorum: usize,
) -> RegisterRead {
    let Some(cell) = newest(order, answers) else {
        return RegisterRead::Settled(None);
    };
    let holders: Vec<usize> = answers
        .iter()
        .filter(|(_, register)| register.cell.as_ref().is_some_and(|held| !order.replaces(cell, Some(held))))
        .map(|(node, _)| *node)
        .collect();
    if holders.len() >= write_quorum {
        return RegisterRead::Settled(Some(cell.clone()));
    }
    RegisterRead::WriteBack { cell: cell.clone(), holders }
}

/// The next step after a round of a read of entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SetRead {
    /// Return this.
    Settled(Arc<Entries>),
    /// Propose this to all replicas.
    Propose(Arc<Entries>),
}

/// The union of the answers.
pub(crate) fn union(answers: &[(usize, Arc<Entries>)]) -> Arc<Entries> {
    let mut union: Arc<Entries> = Arc::default();
    for (_, set) in answers {
        if union.is_empty() {
            union = Arc::clone(set);
        } else if union != *set {
            merge(Arc::make_mut(&mut union), set);
        }
    }
    union
}

/// Decides on a read, given the answers of a round: the entire set of each replica at one moment during the read.
pub(crate) fn read_set(answers: &[(usize, Arc<Entries>)], write_quorum: usize) -> SetRead {
    let union = union(answers);
    let agreed = answers.iter().filter(|(_, set)| *set == union).count();
    if agreed >= write_quorum { SetRead::Settled(union) } else { SetRead::Propose(union) }
}

#[cfg(test)]
mod tests;
