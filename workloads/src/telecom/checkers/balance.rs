//! At the end the load is balanced, because customers were moved.
//!
//! This checks the visits in the final reads: a steady load without faults, by clients that count which nodes serve
//! them. In the second half of the visits, no data node serves more than [`MAX_TO_MEAN`] times the mean
//! (`uneven-load`). The verdict is unknown if a single customer exceeds that share, or if an owner still changed during
//! the visits. It is vacuous if no customer was moved.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_checkers::Phases;
use ordeal_checkers::format::count;
use ordeal_core::internal::TimeBound;
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Checker, Finding, History, Operation};

use super::super::answers::{Routing, Visited, in_order};
use super::Answers;
use crate::batch::Batch;
use crate::report::{Report, anomaly_of, result};

const NAME: &str = "balance";
/// The highest permitted ratio of a data node's load to the mean.
const MAX_TO_MEAN: f64 = 1.25;
/// The highest share of visits without a response for which the rest is still checked.
const UNSERVED_MAX: f64 = 0.05;

/// The checker for this many parts of each client's visits.
pub(in crate::telecom) fn balance_checker(parts: u64) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, parts))
}

fn check(history: &History, operations: &[Operation<'_>], parts: u64) -> Finding {
    let phases = Phases::of(history);
    let answers = Answers::of(operations);
    let mut report = Report::of(Vec::new(), &answers.unread);
    let moved = moved(&answers);
    let nodes = answers.routings.iter().max_by_key(|(_, op)| op.ret).map(|(routing, _)| &routing.nodes);
    let mut served: BTreeMap<&str, u64> =
        nodes.into_iter().flatten().map(|node| (node.as_str(), 0)).collect();
    let mut visits = Vec::new();
    let mut unserved = 0;
    for op in operations.iter().filter(|op| op.f() == "visit" && phases.is_final(op.invoke)) {
        if op.input()[0].as_u64().is_none_or(|part| part < parts / 2) {
            continue;
        }
        match result::<Visited>(op) {
            Ok(Some(visited)) => visits.push((visited, op)),
            Ok(None) => {}
            Err(why) => report.undecided(why),
        }
    }
    for (visited, _) in &visits {
        unserved += visited.unserved;
        for (node, count) in &visited.served {
            *served.entry(node).or_default() += count;
        }
    }
    let wanted = most_wanted(&visits);
    let total: u64 = served.values().sum();
    let mean = total as f64 / served.len().max(1) as f64;
    let (hot, most) = served.iter().max_by_key(|(_, count)| **count).map_or(("?", 0), |(n, c)| (*n, *c));
    let ratio = if total == 0 { 0.0 } else { most as f64 / mean };
    let listed: Vec<String> = served.iter().map(|(node, count)| format!("{node} {count}")).collect();
    let checked = format!("{} moved; visits at the end: {}", count(moved, "customer"), listed.join(", "));
    if total == 0 || unserved as f64 > UNSERVED_MAX * (total + unserved) as f64 {
        report.undecided(format!("{unserved} of {} visits at the end were not served", total + unserved));
    } else if ratio > MAX_TO_MEAN && wanted * served.len() as f64 > MAX_TO_MEAN {
        report.undecided(format!("one customer alone is {wanted:.2} of the load, which cannot be balanced"));
    } else if ratio > MAX_TO_MEAN && still_moving(&answers, &visits) {
        report.undecided(format!("{hot} serves {ratio:.2} times the mean, but shards still moved"));
    } else if ratio > MAX_TO_MEAN {
        let shown: Vec<&Operation<'_>> = visits.last().map(|(_, op)| *op).into_iter().collect();
        let message = format!(
            "{hot} served {most} visits at the end, {ratio:.2} times the mean, though {MAX_TO_MEAN} \
             times is the limit. All: {}.",
            listed.join(", ")
        );
        report.add(anomaly_of("uneven-load", None, message, &shown).time_bound());
    }
    report.finding(NAME, checked, moved == 0).with("max_to_mean", ratio).with("customers_moved", moved)
}

/// The largest share of the visits that goes to a single customer.
fn most_wanted(visits: &[(Visited, &Operation<'_>)]) -> f64 {
    let mut asked: BTreeMap<&str, usize> = BTreeMap::new();
    for customer in visits.iter().filter_map(|(_, op)| op.input()[1].as_array()).flatten() {
        *asked.entry(customer.as_str().unwrap_or_default()).or_default() += 1;
    }
    let all: usize = asked.values().sum();
    asked.values().max().map_or(0.0, |most| *most as f64 / all as f64)
}

/// Whether the owner of any customer changed during these visits.
fn still_moving(answers: &Answers<'_>, visits: &[(Visited, &Operation<'_>)]) -> bool {
    let Some(begin) = visits.iter().map(|(_, op)| op.call).min() else { return false };
    let end = visits.iter().map(|(_, op)| op.ret).max().unwrap_or(begin);
    let during = |op: &Operation<'_>| begin <= op.call && op.call <= end;
    let mut tables: Vec<_> = answers.routings.iter().filter(|(_, op)| during(op)).collect();
    sort_by_number(&mut tables, |(_, op)| op.ret);
    let changed = |before: &Routing, after: &Routing| {
        after.shards.iter().any(|shard| owner(before, shard.from.as_deref()) != Some(&*shard.node))
    };
    tables.windows(2).any(|pair| changed(&pair[0].0, &pair[1].0))
}

/// The owner of the customers from this one on.
fn owner<'r>(routing: &'r Routing, from: Option<&str>) -> Option<&'r str> {
    let begun =
        routing.shards.iter().filter(|shard| shard.from.as_deref().map(in_order) <= from.map(in_order));
    begun.max_by_key(|shard| shard.from.as_deref().map(in_order)).map(|shard| &*shard.node)
}

/// How many customers were served by more than one node.
fn moved(answers: &Answers<'_>) -> usize {
    let mut nodes: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (customer, by, _) in answers.served() {
        nodes.entry(customer).or_default().insert(&by.node);
    }
    nodes.values().filter(|nodes| nodes.len() > 1).count()
}
