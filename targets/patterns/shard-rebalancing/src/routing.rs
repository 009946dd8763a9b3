//! The replicated state of the metadata nodes: which customers are in which shard, which node has owned it since which
//! epoch, and the change in progress. Pure.
//!
//! Invariants:
//! - The shards' ranges cover every customer exactly once.
//! - Every change of an owner or a range starts a new epoch, so an epoch identifies who owned what.
//! - Only one split or move is in progress. A command that advances it names the current step ([`Change`]) and has no
//!   effect at any other, so it does not matter who proposes it, how often, or how late.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_kit::Id;
use ordeal_raft::{Machine, Position};
use serde::{Deserialize, Serialize};

use crate::key::{Key, Range};

/// The number of a shard.
pub(crate) type ShardId = u64;

/// The epoch of the first shards.
pub(crate) const FIRST_EPOCH: u64 = 1;

/// A shard, and who owns it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Shard {
    pub(crate) shard: ShardId,
    #[serde(flatten)]
    pub(crate) range: Range,
    pub(crate) node: String,
    /// Since when this node has owned this range.
    pub(crate) epoch: u64,
}

/// The current step of a change.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ChangeStep {
    /// The routing has both halves; the owner has yet to split what it holds.
    Splitting { right: ShardId },
    /// The target copies while the source keeps serving.
    Copying { to: String },
    /// The source has to stop serving; the target copies the rest.
    Freezing { to: String },
    /// The routing names the target, which has to start serving.
    Activating { from: String },
    /// The target serves; the source has to delete what it has.
    Deleting { from: String },
    /// Aborted: the source has to serve again, at a new epoch; the target has to delete what it has.
    Aborting { to: String },
}

/// The change in progress. Its shard, the epoch at which it began and the step identify it for good.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Change {
    pub(crate) shard: ShardId,
    /// The shard's epoch before the change.
    pub(crate) epoch: u64,
    pub(crate) step: ChangeStep,
}

/// The commands that can be proposed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Command {
    /// Create the initial shards, one per region, and assign them to the data nodes in turn.
    Begin { nodes: Vec<String>, regions: Vec<Id> },
    /// Add a data node. `give_back` is the bug `old-shards-given-back`.
    Join { node: String, give_back: bool },
    /// Let a data node leave: it gets no more shards. `at_once` is the bug `leaver-not-emptied`.
    Leave { node: String, at_once: bool },
    /// Remove a leaving node that has no shards left.
    Left { node: String },
    /// Split a shard that is at this epoch.
    Split { shard: ShardId, epoch: u64, at: Key },
    /// Move a shard that is at this epoch.
    Move { shard: ShardId, epoch: u64, to: String },
    /// Complete this step.
    Advance { change: Change },
    /// Abort at this step.
    Abort { change: Change },
}

/// The replicated state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Routing {
    /// The newest epoch; 0 until the initial shards exist.
    pub(crate) epoch: u64,
    pub(crate) shards: BTreeMap<ShardId, Shard>,
    /// The data nodes.
    pub(crate) nodes: BTreeSet<String>,
    /// Those of them that are leaving.
    #[serde(default)]
    pub(crate) leaving: BTreeSet<String>,
    /// The shards that leaving nodes had; only used by the bug `old-shards-given-back`.
    #[serde(default)]
    left: BTreeMap<String, Vec<ShardId>>,
    pub(crate) change: Option<Change>,
    /// The number of shards ever created.
    numbered: ShardId,
    /// Splits, moves and aborted moves so far.
    pub(crate) splits: u64,
    pub(crate) moves: u64,
    pub(crate) aborts: u64,
}

impl Machine for Routing {
    type Command = Command;
    /// Whether the command had an effect.
    type Answer = bool;

    fn apply(&mut self, _at: Position, command: Command) -> bool {
        match command {
            Command::Begin { nodes, regions } => self.begin(nodes, &regions),
            Command::Join { node, give_back } => self.join(&node, give_back),
            Command::Leave { node, at_once } => self.leave(node, at_once),
            Command::Left { node } => {
                let empty = self.change.is_none() && self.shards.values().all(|shard| shard.node != node);
                let left = empty && self.leaving.remove(&node) && self.nodes.remove(&node);
                self.epoch += u64::from(left);
                left
            }
            Command::Split { shard, epoch, at } => self.split(shard, epoch, &at),
            Command::Move { shard, epoch, to } => self.plan_move(shard, epoch, to),
            Command::Advance { change } => self.change.as_ref() == Some(&change) && self.advance(change),
            Command::Abort { change } => self.change.as_ref() == Some(&change) && self.abort(change),
        }
    }
}

impl Routing {
    fn begin(&mut self, nodes: Vec<String>, regions: &[Id]) -> bool {
        let bounds: Result<Vec<Key>, _> = regions.iter().skip(1).map(Key::first_of).collect();
        let Some(bounds) = bounds.ok().filter(|_| self.epoch == 0 && !nodes.is_empty()) else { return false };
        self.epoch = FIRST_EPOCH;
        let mut rest = Range::default();
        let owner = |n: usize| nodes[n % nodes.len()].clone();
        for (n, bound) in bounds.iter().enumerate() {
            let (left, right) = rest.split(bound);
            self.add(left, owner(n));
            rest = right;
        }
        self.add(rest, owner(bounds.len()));
        self.nodes = nodes.into_iter().collect();
        true
    }

    fn join(&mut self, node: &str, give_back: bool) -> bool {
        // A node that joins again while it is leaving stays.
        let new = self.epoch > 0 && (self.leaving.remove(node) || self.nodes.insert(node.to_owned()));
        self.epoch += u64::from(new);
        let had = self.left.remove(node).filter(|_| new && give_back);
        had.into_iter().flatten().for_each(|shard| self.reassign(shard, node));
        new
    }

    /// The data nodes that stay when this one leaves.
    pub(crate) fn others(&self, node: &str) -> impl Iterator<Item = &String> {
        self.nodes.iter().filter(move |other| *other != node && !self.leaving.contains(*other))
    }

    fn leave(&mut self, node: String, at_once: bool) -> bool {
        let others: Vec<String> = self.others(&node).cloned().collect();
        if others.is_empty() || !self.nodes.contains(&node) || !self.leaving.insert(node.clone()) {
            return false;
        }
        self.epoch += 1;
        let had: Vec<ShardId> =
            self.shards.values().filter(|shard| shard.node == node).map(|shard| shard.shard).collect();
        if at_once {
            had.iter().zip(others.iter().cycle()).for_each(|(&shard, other)| self.reassign(shard, other));
        }
        self.left.insert(node, had);
        true
    }

    /// Reassigns a shard without moving its data.
    fn reassign(&mut self, shard: ShardId, node: &str) {
        if let Some(shard) = self.shards.get_mut(&shard) {
            shard.node = node.to_owned();
            shard.epoch = self.epoch;
        }
    }

    /// Adds a shard at the current epoch.
    fn add(&mut self, range: Range, node: String) -> ShardId {
        self.numbered += 1;
        let shard = self.numbered;
        self.shards.insert(shard, Shard { shard, range, node, epoch: self.epoch });
        shard
    }

    /// The shard, if it is at this epoch and no change is in progress.
    fn at_rest(&self, shard: ShardId, epoch: u64) -> Option<Shard> {
        self.shards.get(&shard).filter(|shard| self.change.is_none() && shard.epoch == epoch).cloned()
    }

    fn split(&mut self, shard: ShardId, epoch: u64, at: &Key) -> bool {
        let Some(whole) = self.at_rest(shard, epoch) else { return false };
        if !whole.range.contains(at) || whole.range.from.as_ref() == Some(at) {
            return false;
        }
        let (left, right) = whole.range.split(at);
        self.epoch += 1;
        self.shards.insert(shard, Shard { range: left, epoch: self.epoch, ..whole.clone() });
        let right = self.add(right, whole.node);
        self.change = Some(Change { shard, epoch, step: ChangeStep::Splitting { right } });
        self.splits += 1;
        true
    }

    fn plan_move(&mut self, shard: ShardId, epoch: u64, to: String) -> bool {
        let Some(whole) = self.at_rest(shard, epoch) else { return false };
        if whole.node == to || !self.nodes.contains(&to) || self.leaving.contains(&to) {
            return false;
        }
        self.change = Some(Change { shard, epoch, step: ChangeStep::Copying { to } });
        true
    }

    fn advance(&mut self, change: Change) -> bool {
        let step = match change.step {
            ChangeStep::Splitting { .. } | ChangeStep::Aborting { .. } => None,
            ChangeStep::Deleting { .. } => {
                self.moves += 1;
                None
            }
            ChangeStep::Copying { to } => Some(ChangeStep::Freezing { to }),
            ChangeStep::Freezing { to } => {
                self.epoch += 1;
                let Some(shard) = self.shards.get_mut(&change.shard) else { return false };
                shard.epoch = self.epoch;
                Some(ChangeStep::Activating { from: std::mem::replace(&mut shard.node, to) })
            }
            ChangeStep::Activating { from } => Some(ChangeStep::Deleting { from }),
        };
        self.change = step.map(|step| Change { step, ..change });
        true
    }

    /// Aborts a move, which is possible until the routing names the target.
    fn abort(&mut self, change: Change) -> bool {
        let (ChangeStep::Copying { to } | ChangeStep::Freezing { to }) = change.step else { return false };
        let Some(shard) = self.shards.get_mut(&change.shard) else { return false };
        self.epoch += 1;
        shard.epoch = self.epoch;
        self.aborts += 1;
        self.change = Some(Change { step: ChangeStep::Aborting { to }, ..change });
        true
    }
}

#[cfg(test)]
mod tests;
