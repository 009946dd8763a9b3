//! The owners of partitions, and the moves when nodes join.
//!
//! The initial members stay, and so does every node that the harness has added, until it removes a node. The partitions
//! are spread evenly if the counts of all members differ by at most one. The verdict is vacuous if nodes joined but no
//! partition moved.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_checkers::format::quoted;
use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::sorting::sort_by_number;
use ordeal_core::text::count;
use ordeal_core::{
    Anomaly, Checker, Effect, Effects, Event, FaultReport, Finding, HarnessEvent, History, Message,
    Operation, Phases, names,
};

use super::super::answers::{Owned, Partitions};
use super::super::op::WITHOUT_PARTITIONS;
use super::effects::OWN_RESPONSE;
use super::{all_answered, not_asked_for};
use crate::checking::real_time::{Boundary, after_a_rise, in_real_time};
use crate::checking::report::{Report, anomaly_of, answered, ended_ns, left_out, parsed, which};
use crate::checking::whole_history::Batch;
use crate::use_cases::parts::reasons::{has_injected, never_succeeded};

const NAME: &str = "partitions";

const WHOLE: Rule = Rule {
    sentence: "Each data partition is listed once, and a cluster member owns it",
    anomalies: &["partition-missing", "unknown-owner"],
    causes: &[Cause::Plain("members and owners are not changed in one step")],
    evidence: "partition map(s)",
};
const MEMBER: Rule = Rule {
    sentence: "A node stays a member until it leaves",
    anomalies: &["member-lost"],
    causes: &[Cause::Plain("the membership is not stored, or a node that is down is dropped")],
    evidence: "later partition map(s)",
};
const FIXED: Rule = Rule {
    sentence: "An account stays in its partition",
    anomalies: &["partition-changed"],
    causes: &[Cause::Plain("the partition is computed from the number of nodes")],
    evidence: "repeated lookup(s) of an account",
};
const ONE_OWNER: Rule = Rule {
    sentence: "Partition maps agree on the owner of a partition in an epoch",
    anomalies: &["two-owners"],
    causes: &[Cause::Plain("a partition moves without a new epoch, or two nodes assign it")],
    evidence: "later partition map(s)",
};
const FORWARDS: Rule = Rule {
    sentence: "The epoch of a partition never goes back",
    anomalies: &["epoch-went-back"],
    causes: &[Cause::Plain("a node answers from an old partition map")],
    evidence: "partition map(s) after a move",
};
const FEW_MOVES: Rule = Rule {
    sentence: "Rebalancing moves no more partitions than necessary",
    anomalies: &["moved-needlessly"],
    causes: &[],
    evidence: "join(s)",
};
const BALANCED: Rule = Rule {
    sentence: "In the end, the partitions are spread evenly",
    anomalies: &["unbalanced"],
    causes: &[Cause::Plain("a new member gets too few partitions, or an interrupted move is stuck")],
    evidence: "partition(s) shared by several nodes",
};
const OWN_ACCOUNTS: Rule = Rule { anomalies: &["other-account"], ..OWN_RESPONSE };

pub(super) const RULES: CheckerRules =
    CheckerRules::new(NAME, &[WHOLE, MEMBER, FIXED, ONE_OWNER, FORWARDS, FEW_MOVES, BALANCED, OWN_ACCOUNTS]);

type Answer<'a> = (Partitions, &'a Operation<'a>);

/// The checker for a cluster that began with this many nodes that have clients.
pub(in crate::use_cases::accounts) fn moves_checker(nodes: usize) -> impl Checker {
    Batch::new(NAME, move |history, operations| check(history, operations, nodes))
}

fn check(history: &History, operations: &[Operation<'_>], nodes: usize) -> Finding {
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
    let founders =
        founders(history, &phases, &answers).unwrap_or_else(|| (0..nodes).map(names::node).collect());
    let initial_members = founders.len();
    let left_ns = departures(history).map(|event| event.time).min().unwrap_or(u64::MAX);
    anomalies.extend(whole(&answers));
    anomalies.extend(unknown_owners(&answers));
    anomalies.extend(members_lost(&founders, left_ns, history, &answers));
    anomalies.extend(one_partition_each(&answers));
    anomalies.extend(one_owner_each(&answers));
    anomalies.extend(forwards(&answers));
    let mut moved = 0;
    // Those that have left again are not in the last map.
    let mut joined = history.events.iter().filter(|event| has_joined(event)).count();
    match last {
        Some((map, op)) => {
            joined = joined.max(map.nodes.len().saturating_sub(initial_members));
            moved = moves(map);
            // A departure excuses many moves, so the joins before it are checked on their own.
            let grown = answers.iter().rfind(|(_, op)| ended_ns(op) < left_ns);
            let early = grown.and_then(|(map, op)| needless(initial_members, map, 0, op));
            anomalies.extend(
                early.or_else(|| needless(initial_members, map, departures(history).count() as u64, op)),
            );
            anomalies.extend(unbalanced(map, op));
        }
        None if answers.is_empty() => {
            unread.push(never_succeeded(operations, "partitions", "GET /partitions", WITHOUT_PARTITIONS));
        }
        None => unread.push("the final reads include no partition map".to_owned()),
    }
    let mut report = Report::of(anomalies, &[]);
    if let Some(why) = unread.first() {
        report.undecided(why.as_str());
    }
    let partitions = last.map_or(0, |(map, _)| map.partitions.len());
    let mut checked = format!("{partitions} partitions, {} joined, {moved} moves", count(joined, "node"));
    let is_vacuous = joined > 0 && moved == 0;
    if is_vacuous {
        checked += "; give the system more partitions than nodes";
    }
    let finding = report.finding(NAME, checked, is_vacuous).with("moves", moved).with("joined", joined);
    let is_shared = last.is_some_and(|(map, _)| map.nodes.len() > 1);
    let finding = with_maps(finding, &answers).tested(&BALANCED, if is_shared { partitions } else { 0 });
    if joined > 0 {
        return finding.tested(&FEW_MOVES, joined);
    }
    let remedy = if has_injected(history, Effect::Joins) { "" } else { "; `--faults join` tests them" };
    left_out(finding, &FEW_MOVES, &format!("moves of partitions (no node joined){remedy}"))
}

/// Records the chances of the rules that every map must satisfy.
fn with_maps(finding: Finding, answers: &[Answer<'_>]) -> Finding {
    let later = answers.len().saturating_sub(1);
    let lookups = || answers.iter().flat_map(|(map, _)| map.accounts.keys());
    finding
        .tested(&WHOLE, answers.len())
        .tested(&MEMBER, later)
        .tested(&FIXED, lookups().count() - BTreeSet::from_iter(lookups()).len())
        .tested(&ONE_OWNER, later)
        .tested(&FORWARDS, after_a_rise(answers, |(_, op)| op, |(map, _)| moves(map)).len())
        .tested(&OWN_ACCOUNTS, answers.len())
}

/// The members in the first map, if it is from before any join or move. Only the system knows which of its nodes own
/// partitions, and what it calls them.
fn founders(history: &History, phases: &Phases, answers: &[Answer<'_>]) -> Option<Vec<String>> {
    let (map, op) = answers.iter().min_by_key(|(_, op)| op.ret)?;
    let is_before_joins = injections(history, Effect::Joins).all(|join| ended_ns(op) < join.time);
    let is_initial = is_before_joins && !phases.is_final(op.invoke) && moves(map) == 0;
    (is_initial && !map.nodes.is_empty()).then(|| map.nodes.clone())
}

/// How often partitions have changed their owners.
fn moves(map: &Partitions) -> u64 {
    map.partitions.iter().map(|owned| owned.epoch.saturating_sub(1)).sum()
}

/// Responses that omit a member; each names the first that is missing. `left_ns`: when the first node began to leave.
fn members_lost(
    founders: &[String],
    left_ns: u64,
    history: &History,
    answers: &[Answer<'_>],
) -> Vec<Anomaly> {
    let mut joined_ns: BTreeMap<String, u64> = BTreeMap::new();
    for event in &history.events {
        if let Some(name) = taken_in(event).map(names::node).filter(|name| !founders.contains(name)) {
            joined_ns.entry(name).or_insert(event.time);
        }
    }
    let lost = |(map, op): &Answer<'_>| {
        let joined = joined_ns.iter().filter(|(_, since)| **since < op.invoke.time && ended_ns(op) < left_ns);
        // The system may have its own names for those that joined.
        let has_too_few = map.nodes.len() < founders.len() + joined.clone().count();
        let mut members = founders.iter().chain(joined.filter(|_| has_too_few).map(|(name, _)| name));
        let name = members.find(|name| !map.nodes.contains(name))?;
        let message = Message::new(format!(
            "{} without {name} among the members, though that had become one and never left.",
            answered(op)
        ))
        .and(format!("The members: {}.", map.nodes.join(", ")));
        Some(anomaly_of("member-lost", None, message, &[op]).marking(format!("{name} is not in nodes")))
    };
    answers.iter().filter_map(lost).collect()
}

/// Each node that joins receives its share, rounded down, and nothing else moves. A node that leaves gives its
/// share away, and may join again.
fn needless(initial_members: usize, map: &Partitions, left: u64, op: &Operation<'_>) -> Option<Anomaly> {
    let moved = moves(map);
    let shares = (initial_members + 1..=map.nodes.len()).map(|nodes| (map.partitions.len() / nodes) as u64);
    let share_of_leaver = map.partitions.len().div_ceil(initial_members) as u64;
    let needed: u64 = shares.sum::<u64>() + 2 * left * share_of_leaver;
    let message = || {
        format!(
            "{} with epochs that show {moved} moves of partitions, though {needed} would do to grow from \
             {initial_members} to {} nodes.",
            answered(op),
            map.nodes.len()
        )
    };
    (moved > needed).then(|| anomaly_of("moved-needlessly", None, message(), &[op]))
}

/// The events of the harness that make nodes leave.
fn departures(history: &History) -> impl Iterator<Item = &Event> {
    injections(history, Effect::Leaves)
}

/// The events with which faults with this effect begin.
fn injections(history: &History, effect: Effect) -> impl Iterator<Item = &Event> {
    history.events.iter().filter(move |event| {
        matches!(HarnessEvent::of(event), Some(HarnessEvent::Inject { .. })) && Effects::of(event).has(effect)
    })
}

/// Whether this event says that a node was added.
fn has_joined(event: &Event) -> bool {
    matches!(HarnessEvent::of(event), Some(HarnessEvent::Injected(report)) if is_join(event, &report))
}

fn is_join(event: &Event, report: &FaultReport) -> bool {
    report.proved && Effects::of(event).has(Effect::Joins)
}

/// The node that had been added last when the harness recorded this event.
fn taken_in(event: &Event) -> Option<usize> {
    match HarnessEvent::of(event) {
        Some(HarnessEvent::Injected(report)) if is_join(event, &report) => {
            report.installed["node"].as_str().and_then(names::index)
        }
        // Whether or not its own injection was verified.
        Some(HarnessEvent::Healed(report)) if is_join(event, &report) => {
            (report.seen["nodes"].as_u64()? as usize).checked_sub(1)
        }
        _ => None,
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
                "{} with `partitions` that do not have each partition once: {}.",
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
            let mark = format!("{} partitions, not {}", named.len(), first.partitions.len());
            anomalies.push(anomaly_of("partition-missing", None, message, &[by, op]).marking(mark));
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
            let mark = format!("{node} owns partition {partition}, but is not in nodes");
            anomalies.push(anomaly_of("unknown-owner", None, message, &[op]).marking(mark));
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
                let mark = format!("{account} is in partition {partition}, not {first}");
                anomalies
                    .push(anomaly_of("partition-changed", Some(account), message, &[by, op]).marking(mark));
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
                let mark = format!("partition {partition} is at {node}, not {first}, in epoch {epoch}");
                anomalies.push(anomaly_of("two-owners", None, message, &[by, op]).marking(mark));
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
            Boundary::Begun(answer) => answer,
            Boundary::Ended((before, by)) => {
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
                let mark = format!("partition {partition} has epoch {epoch}, after {newer}");
                anomalies.push(anomaly_of("epoch-went-back", None, message, &[by, op]).marking(mark));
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
