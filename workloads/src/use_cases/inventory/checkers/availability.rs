//! Availability: during a partition, every warehouse keeps accepting updates, on either side.
//!
//! A warehouse has stopped accepting updates if it refuses several in a row for a second, or lets its clients wait for
//! three. That need not be the whole partition, because a system may take time to detect it. If a shorter wait lasts
//! until the healing, a slow disk may be the cause: once leaves the verdict unknown, twice is a violation.
//!
//! A warehouse is not checked while it is cut off from its clients, while another fault affects it, or after such a
//! fault until it has answered again.

use std::collections::BTreeMap;

use ordeal_checkers::format::seconds;
use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::text::count;
use ordeal_core::{Effect, Finding, History, Injection, Operation, Timeline};

use crate::checking::report::{Report, anomaly, ended_ns, left_out, node};
use crate::checking::whole_history::Batch;
use crate::use_cases::inventory::op::with_quantity;
use crate::use_cases::parts::reasons::has_injected;

const NAME: &str = "availability";
/// Shorter times without an accepted update are ignored.
const UNAVAILABLE_NS_MIN: u64 = 1_000_000_000;
/// It is a violation if this many updates in a row fail, or if clients wait this long.
const REFUSED_MIN: usize = 4;
const WAITED_NS_MIN: u64 = 3_000_000_000;

const AVAILABLE: Rule = Rule {
    sentence: "A warehouse accepts updates during a partition",
    anomalies: &["stopped-accepting"],
    causes: &[Cause::Plain("an update waits for another warehouse, or for a majority")],
    evidence: "update(s) accepted during long partitions",
};

pub(super) const RULES: CheckerRules = CheckerRules::new(NAME, &[AVAILABLE]);

pub(in super::super) const AVAILABILITY: Batch = Batch::new(NAME, check);

fn is_partition(injection: &Injection) -> bool {
    injection.proved && injection.effects.has(Effect::LinkCut)
}

/// Whether the fault may have prevented requests to this node, or its responses.
fn affects(injection: &Injection, node: &str) -> bool {
    if !is_partition(injection) {
        let hit = injection.effects.all_nodes();
        return hit.is_empty() || hit.contains(node);
    }
    injection
        .effects
        .links(Effect::LinkCut)
        .any(|link| link == ("clients", node) || link == (node, "clients"))
}

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let injections = Timeline::of(&history.events).injections;
    let mut by_node: BTreeMap<&str, Vec<Operation<'_>>> = BTreeMap::new();
    for op in operations.iter().filter(|op| op.complete.is_some()) {
        by_node.entry(node(op)).or_default().push(*op);
    }
    let partitions: Vec<&Injection> = injections.iter().filter(|injection| is_partition(injection)).collect();
    let mut report = Report::default();
    let mut checked = 0;
    let mut accepted = 0;
    let mut chances = 0;
    for (node, operations) in &by_node {
        // The end of the last partition in which clients waited until the healing.
        let mut hung_until_ns = None;
        for partition in &partitions {
            let Some(from_ns) = checked_from_ns(node, operations, partition, &injections) else { continue };
            let during = from_ns..partition.healing_ns;
            let updates = operations
                .iter()
                .filter(|op| matches!(op.f(), "move" | "count") && during.contains(&op.invoke.time));
            let gaps = gaps(updates.clone(), during.end);
            // A shorter time could not have shown a violation.
            let is_long_enough = during.end.saturating_sub(during.start) >= UNAVAILABLE_NS_MIN;
            checked += usize::from(is_long_enough && !gaps.is_empty());
            let in_time = updates.filter(|op| op.output().is_some() && ended_ns(op) < during.end).count();
            accepted += in_time;
            if is_long_enough {
                chances += in_time;
            }
            for gap in gaps.iter().filter(|gap| gap.to_ns - gap.from_ns >= UNAVAILABLE_NS_MIN) {
                let hangs = gap.to_ns == during.end && gap.waited_ns >= UNAVAILABLE_NS_MIN;
                let hangs_again =
                    hangs && hung_until_ns.replace(gap.to_ns).is_some_and(|ns| ns < partition.from_ns);
                let what = format!(
                    "{node} accepted no update for {} of a partition",
                    seconds(gap.to_ns - gap.from_ns)
                );
                if gap.refused >= REFUSED_MIN || gap.waited_ns >= WAITED_NS_MIN || hangs_again {
                    let shown_by = [&gap.first, &gap.last];
                    let message = format!("{what}, starting with {}.", with_quantity(&gap.first));
                    report.add(anomaly("stopped-accepting", None, &shown_by, message).time_bound());
                    break;
                } else if hangs {
                    report.excuse(&AVAILABLE, what, "That then ended; use longer partitions");
                }
            }
        }
    }
    let summary = match partitions.len() {
        0 => "there was no partition".to_owned(),
        n => format!(
            "{}: availability checked {}, {} accepted",
            count(n, "partition"),
            count(checked, "time"),
            count(accepted, "update")
        ),
    };
    let finding = report
        .finding(NAME, summary, false)
        .with("partitions", partitions.len())
        .with("warehouses_judged", checked)
        .with("accepted_during_partitions", accepted);
    if checked > 0 {
        return finding.tested(&AVAILABLE, chances);
    }
    let why = if has_injected(history, Effect::LinkCut) {
        "no warehouse got updates in a partition for 1 s without another fault; run the stage `split`"
    } else {
        "`--faults partition` tests them"
    };
    left_out(finding, &AVAILABLE, &format!("updates during partitions ({why})"))
}

/// From when on the node must be available in this partition, if at all.
fn checked_from_ns(
    node: &str,
    operations: &[Operation<'_>],
    partition: &Injection,
    all: &[Injection],
) -> Option<u64> {
    let excuses = all.iter().filter(|fault| fault.from_ns < partition.healing_ns && affects(fault, node));
    let Some(healed_ns) = excuses.map(|fault| fault.to_ns).max() else { return Some(partition.in_force_ns) };
    let answered = operations.iter().find(|op| op.invoke.time > healed_ns && op.output().is_some())?;
    Some(ended_ns(answered).max(partition.in_force_ns))
}

/// A time in which a node received updates but accepted none.
struct Gap<'h> {
    first: Operation<'h>,
    last: Operation<'h>,
    from_ns: u64,
    to_ns: u64,
    /// For how much of this time at least one update was pending.
    waited_ns: u64,
    /// How many updates failed or timed out in this time.
    refused: usize,
}

/// The gaps before each acceptance and before the healing. An update counts in the gap in which it was invoked.
fn gaps<'o, 'h: 'o>(
    updates: impl Iterator<Item = &'o Operation<'h>> + Clone,
    healing_ns: u64,
) -> Vec<Gap<'h>> {
    // A response that the client could not parse may have been an acceptance.
    let may_be_accepted = |op: &Operation<'_>| {
        op.output().is_some() || op.complete.is_some_and(|end| end.error_kind().is_client_error())
    };
    let mut ends_ns: Vec<u64> =
        updates.clone().filter(|op| may_be_accepted(op)).map(ended_ns).chain([healing_ns]).collect();
    ends_ns.sort_unstable();
    let mut gaps = BTreeMap::new();
    for op in updates {
        let from_ns = op.invoke.time;
        let end_ns = ends_ns[ends_ns.partition_point(|end_ns| *end_ns < from_ns)];
        let gap = gaps.entry(end_ns).or_insert(Gap {
            first: *op,
            last: *op,
            from_ns,
            to_ns: from_ns,
            waited_ns: 0,
            refused: 0,
        });
        let to_ns = ended_ns(op).min(end_ns).max(gap.to_ns);
        gap.waited_ns += to_ns - from_ns.max(gap.to_ns);
        gap.refused += usize::from(ended_ns(op) < end_ns);
        (gap.last, gap.to_ns) = (*op, to_ns);
    }
    gaps.into_values().collect()
}
