//! Checks what subscriptions deliver against the changes that were acknowledged or delivered to anybody.
//!
//! A subscription may lag for any time during the load. Only after the healing must each node reach the last change.

use std::collections::{BTreeMap, HashMap, HashSet};

use ordeal_checkers::format::count;
use ordeal_core::{EventKind, Finding, History, Key, Operation, Phase, Phases};

use super::delivery::{Change, Delivery};
use super::revisions::revision;
use crate::batch::Batch;
use crate::objects::end_state::rounds;
use crate::report::{Report, acknowledged, anomaly, answered, place_at, which};

const NAME: &str = "deliveries";

pub(super) const DELIVERIES: Batch = Batch::new(NAME, check);

type OpRef<'a> = &'a Operation<'a>;

/// A successful `watch`.
struct Watch<'a> {
    op: OpRef<'a>,
    from: u64,
    delivery: Delivery,
}

/// What is known about one entry.
#[derive(Default)]
struct Entry<'a> {
    /// The change at each revision, and the first operation that showed it.
    changes: BTreeMap<u64, (Option<i64>, OpRef<'a>)>,
    /// The puts that may have taken effect, each with its revision once that is known.
    puts: HashMap<i64, Option<u64>>,
    /// The deletions of unknown outcome that explain no delivered deletion yet.
    unknown_deletions: usize,
    watches: Vec<Watch<'a>>,
    /// Each client with the revisions at which its subscription continued after a delivery.
    reached: HashSet<(u64, u64)>,
}

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let mut report = Report::default();
    let mut entries = BTreeMap::<Option<&Key>, Entry<'_>>::new();
    for op in operations.iter().filter(|op| op.kind() != EventKind::Fail) {
        entries.entry(op.key()).or_default().take(op, &mut report);
    }
    for entry in entries.values_mut() {
        entry.learn_delivered(&mut report);
        for watch in &entry.watches {
            entry.check_order(watch, &mut report);
            entry.check_gaps(watch, &mut report);
        }
    }
    let watches = || entries.values().flat_map(|entry| &entry.watches);
    if rounds(history).is_some() {
        let phases = Phases::of(history);
        let is_final = |watch: &Watch<'_>| phases.at(watch.op.invoke) >= Some(Phase::Settle);
        match watches().any(|watch| is_final(watch) && watch.delivery.end() > 0) {
            true => entries.values().for_each(|entry| entry.check_tails(is_final, &mut report)),
            false => report.undecided(
                "no subscription delivered anything after the healing; does the client wait for a change?",
            ),
        }
    }
    let delivered: usize = watches().map(|watch| watch.changes().len()).sum();
    let compacted = watches().filter(|watch| matches!(watch.delivery, Delivery::Compacted(_))).count();
    let checked = format!(
        "{} delivered in {}, {compacted} ended by compaction",
        count(delivered, "change"),
        count(watches().count(), "call")
    );
    report.finding(NAME, checked, delivered == 0)
}

impl Watch<'_> {
    fn changes(&self) -> &[Change] {
        match &self.delivery {
            Delivery::Changes(changes) => changes,
            Delivery::Compacted(_) => &[],
        }
    }
}

fn in_words((revision, value): Change) -> String {
    match value {
        Some(value) => format!("the put of {value} at revision {revision}"),
        None => format!("the deletion at revision {revision}"),
    }
}

impl<'a> Entry<'a> {
    fn take(&mut self, op: OpRef<'a>, report: &mut Report) {
        match (op.f(), op.output()) {
            ("watch", Some(answer)) => match op.input().as_u64().zip(Delivery::parse(answer)) {
                Some((from, delivery)) => {
                    if matches!(delivery, Delivery::Changes(_)) && delivery.end() > from {
                        self.reached.insert((op.process(), delivery.end()));
                    }
                    self.watches.push(Watch { op, from, delivery });
                }
                None => report.undecided(format!("{} cannot be parsed", which(op))),
            },
            ("put", _) => self.puts.extend(op.input().as_i64().map(|value| (value, revision(op)))),
            ("delete", None) => self.unknown_deletions += 1,
            _ => {}
        }
        if let Some(revision) = revision(op) {
            self.learn((revision, op.input().as_i64()), op, report);
        }
    }

    /// Records a change, and returns whether its revision is new.
    fn learn(&mut self, change: Change, op: OpRef<'a>, report: &mut Report) -> bool {
        let Some(&(known, other)) = self.changes.get(&change.0) else {
            self.changes.insert(change.0, (change.1, op));
            return true;
        };
        if known != change.1 {
            let (own, others) = (in_words(change), in_words((change.0, known)));
            let message = format!("{} showed {own}, but {} showed {others}.", which(op), which(other));
            report.note("conflicting-changes", op.key(), &[other, op], message);
        }
        false
    }

    /// Adds the delivered changes that nobody was acknowledged. Each needs a write of unknown outcome.
    fn learn_delivered(&mut self, report: &mut Report) {
        let watches = std::mem::take(&mut self.watches);
        for watch in &watches {
            for &change in watch.changes() {
                if self.learn(change, watch.op, report) {
                    self.explain(change, watch.op, report);
                }
            }
        }
        self.watches = watches;
    }

    fn explain(&mut self, change: Change, op: OpRef<'a>, report: &mut Report) {
        let delivered = || format!("{} with {}", answered(op), in_words(change));
        match change.1.map(|value| self.puts.get_mut(&value)) {
            None if self.unknown_deletions > 0 => self.unknown_deletions -= 1,
            Some(Some(unknown @ None)) => *unknown = Some(change.0),
            Some(Some(Some(first))) => {
                let shown_by: Vec<_> =
                    self.changes.get(first).map(|known| known.1).into_iter().chain([op]).collect();
                let message =
                    format!("{}, but the only put of this value has revision {first}.", delivered());
                report.note("duplicate-change", op.key(), &shown_by, message);
            }
            None | Some(None) => {
                let message = format!("{}, which no write of a client explains.", delivered());
                report.note("unexpected-change", op.key(), &[op], message);
            }
        }
    }

    /// Reports the first change of a call that does not come after all before it.
    fn check_order(&self, watch: &Watch<'_>, report: &mut Report) {
        let (Watch { op, from, .. }, changes) = (watch, watch.changes());
        for (place, &change) in changes.iter().enumerate() {
            let previous = place.checked_sub(1).map(|before| changes[before].0);
            let (name, wrong) = match previous {
                _ if change.0 < *from && !self.reached.contains(&(op.process(), *from)) => (
                    "premature-change",
                    format!("before the revision at which the subscription began, {from}"),
                ),
                _ if change.0 < *from => {
                    ("replayed-change", format!("although the subscription was already at revision {from}"))
                }
                Some(previous) if change.0 <= previous => match changes[..place].contains(&change) {
                    true => ("replayed-change", "for the second time".to_owned()),
                    false => ("reordered-change", format!("after the change at revision {previous}")),
                },
                _ => continue,
            };
            let message = format!("{} with {}, {wrong}.", answered(op), in_words(change));
            return report.note(name, op.key(), &[op], message);
        }
    }

    /// Reports the first known change that a call has passed over.
    fn check_gaps(&self, watch: &Watch<'a>, report: &mut Report) {
        let delivered: HashSet<u64> = watch.changes().iter().map(|change| change.0).collect();
        let Some(&last) = delivered.iter().max().filter(|last| **last >= watch.from) else { return };
        let missed =
            self.changes.range(watch.from..=last).find(|(revision, _)| !delivered.contains(revision));
        let Some((&revision, &(value, witness))) = missed else { return };
        let (op, from) = (watch.op, watch.from);
        let found = anomaly(
            "missed-change",
            op.key(),
            &[witness, op],
            format!(
                "{} with the changes from revision {from} to {last}, but without {}. The change is known from {}.",
                answered(op),
                in_words((revision, value)),
                which(witness)
            ),
        );
        report.add(found.blaming(op.index()));
    }

    /// Reports the nodes that were asked for the last acknowledged change after the healing, and never delivered it.
    fn check_tails(&self, is_final: impl Fn(&Watch<'_>) -> bool, report: &mut Report) {
        let newest = self.changes.iter().rfind(|(_, (_, op))| op.f() != "watch");
        let Some((&revision, &(value, write))) = newest else { return };
        let mut by_node = BTreeMap::<_, Vec<&Watch<'_>>>::new();
        for watch in self.watches.iter().filter(|watch| is_final(watch)) {
            by_node.entry(watch.op.node()).or_default().push(watch);
        }
        for watches in by_node.values().filter(|all| all.iter().all(|watch| watch.delivery.end() <= revision))
        {
            let Some(Watch { op, .. }) = watches.iter().rfind(|watch| watch.from == revision) else {
                continue;
            };
            let message = format!(
                "{} had still not delivered {}, although all faults were healed and {}.",
                place_at(op),
                in_words((revision, value)),
                acknowledged(write)
            );
            report.note("undelivered-change", op.key(), &[write, op], message);
        }
    }
}
