//! The owners of partitions, and the moves when nodes join.
//!
//! - Every response lists the partitions 0, 1, … once each, always the same number of them (`partition-missing`), each
//!   with a member as its owner (`unknown-owner`), and contains only requested accounts (`other-account`).
//! - The initial members stay, and so does every node that the harness has added, until it removes a node
//!   (`member-lost`).
//! - The partition of an account never changes (`partition-changed`).
//! - A partition has one owner per epoch (`two-owners`), and epochs never decrease in real time (`epoch-went-back`).
//! - When nodes have joined, no more partitions have moved than necessary (`moved-needlessly`), and in the end the
//!   partition counts of all members differ by at most one (`unbalanced`).
//!
//! The verdict is vacuous if nodes joined but no partition moved.

use std::collections::BTreeMap;
use std::ops::Range;

use ordeal_checkers::Phases;
use ordeal_checkers::format::{count, quoted};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{
    Anomaly, Checker, Effect, Effects, Event, FaultReport, Finding, HarnessEvent, History, Operation, names,
};

use super::super::answers::{Owned, Partitions};
use super::{all_answered, not_asked_for};
use crate::batch::Batch;
use crate::real_time::{Step, in_real_time};
use crate::report::{Report, anomaly_of, answered, parsed, which};

const NAME: &str = "partitions";

type Answer<'a> = (Partitions, &'a Operation<'a>);

/// The checker for a cluster that began with this many members.
pub(in crate::accounts) fn moves_checker(initial_members: usize) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, initial_members))
}

fn check(history: &History, operations: &[Operation<'_>], initial_members: usize) -> Finding {
    let mut answers: Vec<Answer<'_>> = Vec::new();
    let mut unread = Vec::new();
    let mut anomalies = Vec::new();
    for op in operations.iter().filter(|op| op.f() == "partitions") {
        let Some(answer) = parsed::<Partitions>(op, &mut unread) else { continue };
        anomalies.extend(not_asked_for(op, &answer.accounts));
        unread.extend(all_answered(op, &answer.accounts).err());
        answers.push((answer, op));
    }
    sort_by_number(&mut answers, |(_, op)| op.call);
    let phases = Phases::of(history);
    // The first of the final reads may still see unfinished moves, so the last one counts.
    let last = answers.iter().rfind(|(_, op)| phases.is_final(op.invoke));
    anomalies.extend(whole(&answers));
    anomalies.extend(unknown_owners(&answers));
    anomalies.extend(members_lost(initial_members, history, &answers));
    anomalies.extend(one_partition_each(&answers));
    anomalies.extend(one_owner_each(&answers));
    anomalies.extend(forwards(&answers));
    let mut moved = 0;
    // Those that have left again are not in the last map.
    let mut joined = history.events.iter().filter(|event| has_joined(event)).count();
    match last {
        Some((map, op)) => {
            joined = joined.max(map.nodes.len().saturating_sub(initial_members));
            moved = map.partitions.iter().map(|owned| owned.epoch.saturating_sub(1)).sum();
            anomalies.extend(needless(initial_members, map, moved, departures(history).count() as u64, op));
            anomalies.extend(unbalanced(map, op));
        }
        None => unread.push("the final reads include no partition map".to_owned()),
    }
    let mut report = Report::of(anomalies, &[]);
    if let Some(why) = unread.first() {
        report.undecided(why.as_str());
    }
    let partitions = last.map_or(0, |(map, _)| map.partitions.len());
    let checked = format!("{partitions} partitions, {} joined, {moved} moves", count(joined, "node"));
    report.finding(NAME, checked, joined > 0 && moved == 0).with("moves", moved).with("joined", joined)
}

/// Responses that omit a member; each names the first that is missing.
fn members_lost(initial_members: usize, history: &History, answers: &[Answer<'_>]) -> Vec<Anomaly> {
    let left_ns = departures(history).map(|event| event.time).min().unwrap_or(u64::MAX);
    let mut members: BTreeMap<usize, u64> = (0..initial_members).map(|initial| (initial, 0)).collect();
    for event in &history.events {
        for node in taken_in(event) {
            let since = members.entry(node).or_insert(event.time);
            *since = event.time.min(*since);
        }
    }
    let lost = |(map, op): &Answer<'_>| {
        let is_lost = |node: usize, since: u64| {
            let before_leaving = op.complete.is_some_and(|end| end.time < left_ns);
            let stays = node < initial_members || (since < op.invoke.time && before_leaving);
            stays && !map.nodes.contains(&names::node(node))
        };
        let (&node, _) = members.iter().find(|(node, since)| is_lost(**node, **since))?;
        let name = names::node(node);
        let message = format!(
            "{} without {name} among the members, though that had become one and never left. The \
             members: {}.",
            answered(op),
            map.nodes.join(", ")
        );
        Some(anomaly_of("member-lost", None, message, &[op]))
    };
    answers.iter().filter_map(lost).collect()
}

/// Each node that joins receives its share, rounded down, and nothing else moves. A node that leaves gives its
/// share away, and may join again.
fn needless(
    initial_members: usize,
    map: &Partitions,
    moved: u64,
    left: u64,
    op: &Operation<'_>,
) -> Option<Anomaly> {
    let shares = (initial_members + 1..=map.nodes.len()).map(|nodes| (map.partitions.len() / nodes) as u64);
    let share_of_leaver = map.partitions.len().div_ceil(initial_members) as u64;
    let needed: u64 = shares.sum::<u64>() + 2 * left * share_of_leaver;
    let message = || {
        format!(
            "{} with epochs after {moved} moves of partitions, though {needed} would do to grow from \
             {initial_members} to {} nodes.",
            answered(op),
            map.nodes.len()
        )
    };
    (moved > needed).then(|| anomaly_of("moved-needlessly", None, message(), &[op]))
}

/// The events of the harness that make nodes leave.
fn departures(history: &History) -> impl Iterator<Item = &Event> {
    let leaves = |event: &&Event| match HarnessEvent::of(event) {
        Some(HarnessEvent::Inject { .. }) => Effects::of(event).has(Effect::Leaves),
        _ => false,
    };
    history.events.iter().filter(leaves)
}

/// Whether this event says that a node was added.
fn has_joined(event: &Event) -> bool {
    matches!(HarnessEvent::of(event), Some(HarnessEvent::Injected(report)) if is_join(event, &report))
}

fn is_join(event: &Event, report: &FaultReport) -> bool {
    report.proved && Effects::of(event).has(Effect::Joins)
}

/// The nodes that had been added when the harness recorded this event.
fn taken_in(event: &Event) -> Range<usize> {
    match HarnessEvent::of(event) {
        Some(HarnessEvent::Injected(report)) if is_join(event, &report) => {
            let node = report.installed["node"].as_str().and_then(names::index);
            node.map_or(0..0, |node| node..node + 1)
        }
        // All nodes that exist by then, whether or not their own injection was verified.
        Some(HarnessEvent::Healed(report)) if is_join(event, &report) => {
            0..report.seen["nodes"].as_u64().map_or(0, |nodes| nodes as usize)
        }
        _ => 0..0,
    }
}

/// Responses that do not list each partition once.
fn whole(answers: &[Answer<'_>]) -> Vec<Anomaly> {
    let Some((first, by)) = answers.first() else { return Vec::new() };
    let mut anomalies = Vec::new();
    for (map, op) in answers {
        let mut named: Vec<u64> = map.partitions.iter().map(|owned| owned.partition).collect();
        named.sort_unstable();
        if named.is_empty() || !named.iter().copied().eq(0..named.len() as u64) {
            let message = format!(
                "{} with a list that does not have each partition once: {}.",
                answered(op),
                quoted(format!("{named:?}"))
            );
            anomalies.push(anomaly_of("partition-missing", None, message, &[op]));
        } else if named.len() != first.partitions.len() {
            let message = format!(
                "{} with {} partitions, but {} had {}.",
                answered(op),
                named.len(),
                which(by),
                first.partitions.len()
            );
            anomalies.push(anomaly_of("partition-missing", None, message, &[by, op]));
        }
    }
    anomalies
}

/// Partitions whose owner is not a member.
fn unknown_owners(answers: &[Answer<'_>]) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for (map, op) in answers {
        for Owned { partition, node, .. } in
            map.partitions.iter().filter(|owned| !map.nodes.contains(&owned.node))
        {
            let message =
                format!("{} that partition {partition} belongs to {node}, which is no member.", answered(op));
            anomalies.push(anomaly_of("unknown-owner", None, message, &[op]));
        }
    }
    anomalies
}

/// Accounts that were reported in two partitions.
fn one_partition_each(answers: &[Answer<'_>]) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    let mut known = BTreeMap::new();
    for (map, op) in answers {
        for (account, partition) in &map.accounts {
            let (first, by) = known.entry(account).or_insert((partition, *op));
            if *first != partition {
                let message = format!(
                    "{} that {account} is in partition {partition}, but {} says partition {first}.",
                    answered(op),
                    which(by)
                );
                anomalies.push(anomaly_of("partition-changed", Some(account), message, &[by, op]));
            }
        }
    }
    anomalies
}

/// Partitions with two owners at one epoch.
fn one_owner_each(answers: &[Answer<'_>]) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    let mut known = BTreeMap::new();
    for (map, op) in answers {
        for Owned { partition, node, epoch } in &map.partitions {
            let (first, by) = known.entry((partition, epoch)).or_insert((node, *op));
            if *first != node {
                let message = format!(
                    "{} that partition {partition} belongs to {node} at epoch {epoch}, but {} says that it \
                     belongs to {first}.",
                    answered(op),
                    which(by)
                );
                anomalies.push(anomaly_of("two-owners", None, message, &[by, op]));
            }
        }
    }
    anomalies
}

/// Responses with an older epoch of a partition than a response that had arrived before their invocation.
fn forwards(answers: &[Answer<'_>]) -> Vec<Anomaly> {
    let mut newest: BTreeMap<u64, (u64, &Operation<'_>)> = BTreeMap::new();
    let mut anomalies = Vec::new();
    for step in in_real_time(answers, |(_, op)| op) {
        let (map, op) = match step {
            Step::Begun(answer) => answer,
            Step::Ended((before, by)) => {
                for owned in &before.partitions {
                    let known = newest.entry(owned.partition).or_insert((owned.epoch, by));
                    if owned.epoch > known.0 {
                        *known = (owned.epoch, by);
                    }
                }
                continue;
            }
        };
        for Owned { partition, epoch, .. } in &map.partitions {
            if let Some((newer, by)) = newest.get(partition).filter(|(newer, _)| newer > epoch) {
                let message = format!(
                    "{} with epoch {epoch} of partition {partition}, after {} had shown epoch {newer}.",
                    answered(op),
                    which(by)
                );
                anomalies.push(anomaly_of("epoch-went-back", None, message, &[by, op]));
            }
        }
    }
    anomalies
}

/// Partition counts that differ by more than one.
fn unbalanced(map: &Partitions, op: &Operation<'_>) -> Option<Anomaly> {
    let count = |node: &String| map.partitions.iter().filter(|owned| owned.node == *node).count();
    let counts: BTreeMap<&String, usize> = map.nodes.iter().map(|node| (node, count(node))).collect();
    let (most, least) = (counts.values().max()?, counts.values().min()?);
    let message = || {
        let counts: Vec<String> = counts.iter().map(|(node, count)| format!("{node} {count}")).collect();
        let counts = counts.join(", ");
        format!("{}, in the end, with partitions that are not spread evenly: {counts}.", answered(op))
    };
    (most - least > 1).then(|| anomaly_of("unbalanced", None, message(), &[op]))
}
