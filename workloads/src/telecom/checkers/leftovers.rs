//! After healing, nothing is left of interrupted splits and moves.
//!
//! - Every customer is served in at least one of the two rounds of final reads (`customer-unreachable`).
//! - The shards on the nodes match the routing table: no shard is missing at its owner (`orphan-shard`), and no other
//!   node keeps a copy (`leftover-copy`). A split or move in progress causes such differences for a moment, so they
//!   only count if every response shows them for [`LASTING_NS`], starting [`GRACE_NS`] after healing.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_checkers::Phases;
use ordeal_checkers::format::{count, seconds};
use ordeal_core::internal::TimeBound;
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Anomaly, EventKind, Finding, History, Operation};

use super::super::answers::{Load, Routing};
use super::{Answers, customer_of};
use crate::batch::Batch;
use crate::report::{Report, anomaly_of, which};

const NAME: &str = "leftovers";
/// How long a difference must last, in nanoseconds.
const LASTING_NS: u64 = 5_000_000_000;
/// How long interrupted splits and moves may take to be completed, in nanoseconds.
const GRACE_NS: u64 = 5_000_000_000;
/// Older reports of nodes are ignored.
const AGE_MS_MAX: u64 = 1_000;

pub(in crate::telecom) const LEFTOVERS: Batch = Batch::new(NAME, check);

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let phases = Phases::of(history);
    let answers = Answers::of(operations);
    let mut report = Report::of(Vec::new(), &answers.unread);
    if let Some(customer) = unasked(operations) {
        report.undecided(format!("the final reads did not include {customer}"));
    }
    report.add_all(unreachable(operations));
    let healed_ns = phases.began("settle").map_or(u64::MAX, |(time, _)| time.saturating_add(GRACE_NS));
    let snapshots = snapshots(&answers, healed_ns);
    let span_ns = match (snapshots.first(), snapshots.last()) {
        (Some((_, first)), Some((_, last))) => last.invoke.time - first.invoke.time,
        _ => 0,
    };
    if span_ns < LASTING_NS {
        report.undecided(format!(
            "the nodes' shards were observed for only {} ms at the end",
            span_ns / 1_000_000
        ));
    } else {
        report.add_all(lasting(&snapshots));
    }
    let checked =
        format!("{} of all nodes compared with the routing table", count(snapshots.len(), "answer"));
    report.finding(NAME, checked, false)
}

/// A difference from the routing table: the shard, the name of the anomaly, the node.
type Difference = (u64, &'static str, String);
/// All differences at one moment, each with the actual and the expected state.
type Differences = BTreeMap<Difference, (String, String)>;

/// The differences that last too long in consecutive snapshots, once each.
fn lasting(snapshots: &[(Differences, &Operation<'_>)]) -> Vec<Anomaly> {
    let mut since: BTreeMap<&Difference, &Operation<'_>> = BTreeMap::new();
    let mut found: BTreeMap<&Difference, Anomaly> = BTreeMap::new();
    for (snapshot, op) in snapshots {
        since.retain(|difference, _| snapshot.contains_key(*difference));
        for (difference, (is, should)) in snapshot {
            let first = *since.entry(difference).or_insert(op);
            let lasted_ns = op.invoke.time - first.invoke.time;
            if lasted_ns >= LASTING_NS {
                let message = format!(
                    "{is} for {:.1} s up to {}, after everything was healed, though {should}.",
                    lasted_ns as f64 / 1e9,
                    seconds(op.invoke.time)
                );
                let (_, name, _) = difference;
                found.insert(difference, anomaly_of(name, None, message, &[first, op]).time_bound());
            }
        }
    }
    found.into_values().collect()
}

/// The differences in each response after healing that covers all nodes, sorted by time.
fn snapshots<'a>(answers: &Answers<'a>, healed_ns: u64) -> Vec<(Differences, &'a Operation<'a>)> {
    let mut routings: Vec<_> = answers.routings.iter().filter(|(_, op)| op.invoke.time > healed_ns).collect();
    sort_by_number(&mut routings, |(_, op)| op.ret);
    let loads = answers.loads.iter().filter(|(_, op)| op.invoke.time > healed_ns);
    let mut snapshots: Vec<_> = loads
        .filter_map(|(load, op)| {
            let (routing, _) = routings.iter().rev().find(|(_, before)| before.ret < op.call)?;
            Some((differences(routing, load)?, *op))
        })
        .collect();
    sort_by_number(&mut snapshots, |(_, op)| op.invoke.time);
    snapshots
}

/// The differences; `None` if some node has not reported recently.
fn differences(routing: &Routing, load: &Load) -> Option<Differences> {
    let heard = |name: &String| {
        load.nodes.iter().any(|node| node.node == *name && node.age_ms.is_some_and(|age| age <= AGE_MS_MAX))
    };
    if !routing.nodes.iter().all(heard) {
        return None;
    }
    let mut differences = Differences::new();
    let mut owned = BTreeSet::new();
    let owners: BTreeMap<u64, &str> = routing.shards.iter().map(|s| (s.shard, s.node.as_str())).collect();
    for node in &load.nodes {
        for held in &node.shards {
            if owners.get(&held.shard) == Some(&node.node.as_str()) && held.state == "owned" {
                owned.insert(held.shard);
            } else {
                let (shard, state, epoch) = (held.shard, &held.state, held.epoch);
                let is = format!("{} kept a copy of shard {shard} ({state}, epoch {epoch})", node.node);
                let should = match owners.get(&shard) {
                    Some(owner) if *owner == node.node => "it should own that shard".to_owned(),
                    Some(owner) => format!("{owner} owns that shard"),
                    None => "there is no such shard".to_owned(),
                };
                differences.insert((shard, "leftover-copy", node.node.clone()), (is, should));
            }
        }
    }
    for (shard, node) in owners {
        if !owned.contains(&shard) {
            let is = format!("{node} did not hold shard {shard}");
            let should = "it is to own that shard".to_owned();
            differences.insert((shard, "orphan-shard", node.to_owned()), (is, should));
        }
    }
    Some(differences)
}

/// A customer without a final read; "any customer" if there are no final reads.
fn unasked<'a>(operations: &'a [Operation<'a>]) -> Option<&'a str> {
    let finals: BTreeSet<&str> =
        operations.iter().filter(|op| op.f() == "final-read").filter_map(customer_of).collect();
    if finals.is_empty() {
        return Some("any customer");
    }
    operations.iter().filter_map(customer_of).find(|customer| !finals.contains(customer))
}

/// Customers that no node serves at the end.
fn unreachable(operations: &[Operation<'_>]) -> Vec<Anomaly> {
    let mut asked: BTreeMap<&str, (bool, &Operation<'_>)> = BTreeMap::new();
    for op in operations.iter().filter(|op| op.f() == "final-read") {
        let Some(customer) = customer_of(op) else { continue };
        let served = op.kind() == EventKind::Ok && op.output().is_some_and(|value| !value.is_null());
        let (any, last) = asked.entry(customer).or_insert((false, op));
        *any |= served;
        *last = op;
    }
    let unserved = asked.into_iter().filter(|(_, (any, _))| !any);
    let tell = |(customer, (_, op)): (&str, (bool, &Operation<'_>))| {
        let message =
            format!("no node serves this customer after everything was healed, as {} shows.", which(op));
        anomaly_of("customer-unreachable", Some(customer), message, &[op]).time_bound()
    };
    unserved.map(tell).collect()
}
