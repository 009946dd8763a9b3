//! At the end the load is balanced, because customers were moved.
//!
//! This checks the visits in the final reads: a steady load without faults, by clients that count which nodes serve
//! them. In the second half of the visits, no data node serves more than the promised share above the mean. The
//! verdict is unknown if a single customer exceeds that share, or if an owner still changed during the visits. It is
//! vacuous if no customer was moved.
//!
//! A slow system gets only a sample of the visits. Its excess must then be more than chance explains.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::text::count;
use ordeal_core::{Checker, Finding, History, Message, Operation, Phases};
use serde_json::Value;

use super::super::answers::{Routing, Visited, in_order};
use super::super::limits::WITHOUT_SHARDS;
use super::Answers;
use crate::checking::report::{Report, anomaly_of, result};
use crate::checking::whole_history::Batch;

const NAME: &str = "balance";
/// The fewest visits per data node in a sample.
const SAMPLE_MIN: f64 = 20.0;
/// By how many standard deviations a sample must exceed the limit.
const DEVIATIONS: f64 = 3.0;
/// The highest share of visits without a response for which the rest is still checked.
const UNSERVED_MAX: f64 = 0.05;

const BALANCED: Rule = Rule {
    sentence: "In the end, the load is balanced",
    anomalies: &["uneven-load"],
    causes: &[Cause::Plain("hot shards are not split and moved, or an unfinished move blocks the next")],
    evidence: "read(s)",
};

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[BALANCED]);

/// The checker for these promises.
pub(in crate::use_cases::telecom) fn balance_checker(
    imbalance_percent: u64,
    balance_ms: u64,
) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, imbalance_percent, balance_ms))
}

fn check(
    history: &History,
    operations: &[Operation<'_>],
    imbalance_percent: u64,
    balance_ms: u64,
) -> Finding {
    let answers = Answers::of(operations);
    let mut report = Report::of(Vec::new(), &answers.unread);
    let moved = moved(&answers);
    let last_table = answers.routings.iter().max_by_key(|(_, op)| op.ret);
    let nodes = last_table.map(|(routing, _)| &routing.nodes);
    let mut served: BTreeMap<&str, u64> =
        nodes.into_iter().flatten().map(|node| (node.as_str(), 0)).collect();
    let visits = last_visits(history, operations, &mut report);
    let mut unserved = 0;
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
    let mut checked = format!("{} moved; reads at the end: {}", count(moved, "customer"), listed.join(", "));
    let sent = total + unserved;
    if moved == 0 && sent > 0 {
        checked = format!("{checked}; {WITHOUT_SHARDS}");
    }
    let ratio_max = 1.0 + imbalance_percent as f64 / 100.0;
    let is_uneven = ratio > ratio_max;
    let planned = customers(&visits).count();
    let is_sample = (sent as f64) < (1.0 - UNSERVED_MAX) * planned as f64;
    let may_be_chance = is_uneven && most as f64 - ratio_max * mean < DEVIATIONS * (ratio_max * mean).sqrt();
    if sent == 0 {
        report.undecided(unmeasured(history, operations));
    } else if unserved as f64 > UNSERVED_MAX * sent as f64 {
        report.undecided(format!(
            "{unserved} of {sent} reads that measure the load at the end failed or timed out; if the system is \
             only slow, raise the promise `balance-ms`"
        ));
    } else if is_sample && (mean < SAMPLE_MIN || may_be_chance) {
        report.undecided(format!(
            "responses were so slow that only {sent} of {planned} reads at the end were sent, too few to measure \
             the load; raise the promise `balance-ms`, or use a less busy machine"
        ));
    } else if is_uneven && wanted * served.len() as f64 > ratio_max {
        report.undecided(format!(
            "one customer alone is {wanted:.2} of the load, which cannot be balanced; raise --keys"
        ));
    } else if is_uneven && still_moving(&answers, &visits) {
        report.excuse(
            &BALANCED,
            format!("{hot} serves {ratio:.2} times the mean"),
            "Shards still moved; raise the promise `balance-ms`",
        );
    } else if is_uneven {
        // No single read is wrong, but the routing table is.
        let shown = Vec::from_iter(last_table.map(|(_, op)| *op).or(visits.last().map(|(_, op)| *op)));
        let message = Message::new(format!("{hot} served {ratio:.2} times the mean of the reads at the end, though at most \
                 {ratio_max:.2} times is promised (imbalance-percent={imbalance_percent}, balance-ms={balance_ms}).")).and(format!("In this run, {checked}."));
        report.add(anomaly_of("uneven-load", None, message, &shown).time_bound());
    }
    report
        .finding(NAME, checked, moved == 0)
        .with("max_to_mean", ratio)
        .with("customers_moved", moved)
        .tested(&BALANCED, total as usize)
}

/// Why no read that measures the load was counted.
fn unmeasured(history: &History, operations: &[Operation<'_>]) -> &'static str {
    let phases = Phases::of(history);
    let has_failed =
        |op: &Operation<'_>| op.f() == "visit" && phases.is_final(op.invoke) && op.output().is_none();
    if operations.iter().any(has_failed) {
        "the reads that measure the load at the end did not complete"
    } else {
        "the run ended before the load was measured"
    }
}

/// The second half of the visits in the final reads.
fn last_visits<'a>(
    history: &History,
    operations: &'a [Operation<'a>],
    report: &mut Report,
) -> Vec<(Visited, &'a Operation<'a>)> {
    let phases = Phases::of(history);
    let all = operations.iter().filter(|op| op.f() == "visit");
    let numbered = all.filter_map(|op| Some((op.input()[0].as_u64()?, op)));
    let half = numbered.clone().map(|(part, _)| part.div_ceil(2)).max().unwrap_or(0);
    let mut visits = Vec::new();
    for (_, op) in numbered.filter(|(part, op)| *part >= half && phases.is_final(op.invoke)) {
        match result::<Visited>(op) {
            Ok(visited) => visits.extend(visited.map(|visited| (visited, op))),
            Err(why) => report.undecided(why),
        }
    }
    visits
}

/// The customer of each visit that was planned.
fn customers<'a>(visits: &'a [(Visited, &'a Operation<'a>)]) -> impl Iterator<Item = &'a str> {
    visits.iter().filter_map(|(_, op)| op.input()[1].as_array()).flatten().filter_map(Value::as_str)
}

/// The largest share of the visits that goes to a single customer.
fn most_wanted(visits: &[(Visited, &Operation<'_>)]) -> f64 {
    let mut asked: BTreeMap<&str, usize> = BTreeMap::new();
    for customer in customers(visits) {
        *asked.entry(customer).or_default() += 1;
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
