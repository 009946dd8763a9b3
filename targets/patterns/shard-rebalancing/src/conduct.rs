//! Drives the current change: which orders data nodes need, and when a step is complete. Pure.
//!
//! Everything follows from the committed routing and the data nodes' reports, so any leader can continue at any step
//! and repeat every order.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::bugs::Bug;
use crate::held::{Held, Order, Record, State};
use crate::key::Key;
use crate::routing::{Change, ChangeStep, FIRST_EPOCH, Routing, Shard, ShardId};

/// Once a copy lacks at most this many customers the source is frozen, and one more round completes the copy.
const CAUGHT_UP: u64 = 16;

/// A data node's report.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) held: Held,
    /// Customers on disk, by shard.
    pub(crate) customers: BTreeMap<ShardId, u64>,
    /// Requests served per second, by customer, in order.
    pub(crate) load: Vec<(Key, f64)>,
    /// Whether a whole measuring window has passed.
    pub(crate) counted: bool,
    /// The epoch of the routing that the node uses.
    pub(crate) routing: u64,
}

/// The latest report of each data node, by name.
pub(crate) type Reports = BTreeMap<String, Report>;

fn held<'r>(reports: &'r Reports, node: &str, shard: ShardId) -> Option<&'r Record> {
    reports.get(node)?.held.records.get(&shard)
}

/// The orders for the current step, each with its node. Without a change: those that create missing initial shards.
pub(crate) fn orders(routing: &Routing, reports: &Reports, bug: Option<Bug>) -> Vec<(String, Order)> {
    let Some(change) = &routing.change else { return first_shards(routing, reports, bug) };
    let Some(shard) = routing.shards.get(&change.shard) else { return Vec::new() };
    let (id, owner) = (change.shard, &shard.node);
    let copy = |to: &String| {
        let (range, source) = (shard.range.clone(), owner.clone());
        (to.clone(), Order::Copy { shard: id, range, epoch: change.epoch, source })
    };
    let delete = |node: &String| (node.clone(), Order::Delete { shard: id, epoch: shard.epoch });
    match &change.step {
        ChangeStep::Splitting { right } => {
            let at = routing.shards.get(right).and_then(|right| right.range.from.clone());
            let split = |at| Order::Split { shard: id, right: *right, at, epoch: shard.epoch };
            at.map(|at| (owner.clone(), split(at))).into_iter().collect()
        }
        ChangeStep::Copying { to } => vec![copy(to)],
        ChangeStep::Freezing { to } => {
            let freeze = (owner.clone(), Order::Freeze { shard: id, epoch: change.epoch });
            let frozen = held(reports, owner, id).is_some_and(|record| record.state == State::Frozen);
            match frozen && bug == Some(Bug::DeletedEarly) {
                true => vec![(owner.clone(), Order::Delete { shard: id, epoch: shard.epoch + 1 })],
                false => vec![freeze, copy(to)],
            }
        }
        ChangeStep::Activating { .. } => {
            vec![(owner.clone(), Order::Activate { shard: id, copied: change.epoch, epoch: shard.epoch })]
        }
        ChangeStep::Deleting { from } => vec![delete(from)],
        ChangeStep::Aborting { to } => {
            vec![(owner.clone(), Order::Keep { shard: id, epoch: shard.epoch }), delete(to)]
        }
    }
}

/// Orders that create initial shards where their owners have no record of them yet.
fn first_shards(routing: &Routing, reports: &Reports, bug: Option<Bug>) -> Vec<(String, Order)> {
    let without_copy = matches!(bug, Some(Bug::LeaverNotEmptied | Bug::OldShardsBack));
    let first = routing.shards.values().filter(|shard| shard.epoch == FIRST_EPOCH || without_copy);
    let unheard = first.filter(|shard| {
        reports.get(&shard.node).is_some_and(|report| !report.held.records.contains_key(&shard.shard))
    });
    let create =
        |shard: &Shard| Order::Create { shard: shard.shard, range: shard.range.clone(), epoch: shard.epoch };
    unheard.map(|shard| (shard.node.clone(), create(shard))).collect()
}

/// Whether the reports show that the current step is complete.
pub(crate) fn is_done(routing: &Routing, change: &Change, reports: &Reports) -> bool {
    let Some(shard) = routing.shards.get(&change.shard) else { return false };
    let owns = |id: ShardId| {
        held(reports, &shard.node, id)
            .is_some_and(|record| record.state == State::Owned && record.epoch == shard.epoch)
    };
    let copy = |to: &str| {
        let copy = held(reports, to, change.shard).filter(|record| record.epoch == change.epoch);
        copy.map(|record| record.state)
    };
    // A missing record proves nothing: the report may predate an order that was carried out since.
    let gone = |node: &str| {
        held(reports, node, change.shard)
            .is_some_and(|record| record.state == State::Gone && record.epoch >= shard.epoch)
    };
    match &change.step {
        ChangeStep::Splitting { right } => owns(change.shard) && owns(*right),
        ChangeStep::Copying { to } => {
            matches!(copy(to), Some(State::Incoming { behind, whole, .. }) if whole || behind <= CAUGHT_UP)
        }
        ChangeStep::Freezing { to } => matches!(copy(to), Some(State::Incoming { whole: true, .. })),
        ChangeStep::Activating { .. } => owns(change.shard),
        ChangeStep::Deleting { from } => gone(from),
        ChangeStep::Aborting { to } => owns(change.shard) && gone(to),
    }
}

/// Whether every shard is held by its owner, and nothing else is held anywhere. Only then can a new change begin.
pub(crate) fn at_rest(routing: &Routing, reports: &Reports) -> bool {
    let whole = routing.nodes.iter().all(|node| reports.contains_key(node));
    let served = routing.shards.values().all(|shard| {
        held(reports, &shard.node, shard.shard).is_some_and(|record| {
            record.state == State::Owned && record.epoch == shard.epoch && record.range == shard.range
        })
    });
    let all = reports.values().flat_map(|report| report.held.records.values());
    let live = all.filter(|record| record.state != State::Gone).count();
    routing.change.is_none() && whole && served && live == routing.shards.len()
}

#[cfg(test)]
mod tests;
