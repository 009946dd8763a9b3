//! Checks what subscriptions deliver against the changes that were acknowledged or delivered to anybody.
//!
//! A subscription may lag for any time during the load. Only after the healing must each node reach the last change.

use std::collections::{BTreeMap, HashMap, HashSet};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::text::count;
use ordeal_core::{Anomaly, EventKind, Finding, History, Key, Message, Operation, Phase, Phases};

use super::delivery::{Change, Delivery};
use super::revisions::revision;
use crate::checking::report::{Report, acknowledged, anomaly, answered, place_at, which};
use crate::checking::whole_history::Batch;
use crate::objects::end_state::rounds;

const NAME: &str = "deliveries";

const NO_GAP: Rule = Rule {
    sentence: "A subscription skips no change",
    anomalies: &["missed-change"],
    causes: &[Cause::Plain("changes are dropped when switching from stored history to the live stream")],
    evidence: "delivered change(s) with a successor",
};
const ONCE: Rule = Rule {
    sentence: "A subscription delivers each change once",
    anomalies: &["replayed-change"],
    causes: &[Cause::Plain("a subscription resumes from an older revision after reconnecting")],
    evidence: "delivered change(s)",
};
const IN_ORDER: Rule = Rule {
    sentence: "A subscription delivers changes in their order",
    anomalies: &["reordered-change"],
    causes: &[Cause::Plain("changes are sent concurrently, or live ones overtake stored ones")],
    evidence: "change(s) after another",
};
const FROM_START: Rule = Rule {
    sentence: "A subscription begins at the requested revision",
    anomalies: &["premature-change"],
    causes: &[Cause::Plain("a node that has not reached the requested revision starts from its current one")],
    evidence: "subscription(s) that began after a change",
};
const CATCHES_UP: Rule = Rule {
    sentence: "After the healing, every node delivers the last change",
    anomalies: &["undelivered-change"],
    causes: &[Cause::Plain("a subscription stays open after losing its source of changes")],
    evidence: "final subscription(s)",
};
const AGREED: Rule = Rule {
    sentence: "A revision of an entry stands for one change",
    anomalies: &["conflicting-changes"],
    causes: &[Cause::Plain("a change is shown before it is committed, and its revision is reused")],
    evidence: "delivered change(s)",
};
const APPLIED_ONCE: Rule = Rule {
    sentence: "A put makes only one change",
    anomalies: &["duplicate-change"],
    causes: &[Cause::Plain("a node or a client library retries a put that had taken effect")],
    evidence: "delivered change(s)",
};
const ONLY_WRITTEN: Rule = Rule {
    sentence: "Every change comes from a write that was not refused",
    anomalies: &["unexpected-change"],
    causes: &[Cause::Plain("an error is reported as definite although the write took effect")],
    evidence: "delivered change(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(
    NAME,
    &[NO_GAP, ONCE, IN_ORDER, FROM_START, CATCHES_UP, AGREED, APPLIED_ONCE, ONLY_WRITTEN],
)
.with_main(&[NO_GAP, IN_ORDER, CATCHES_UP]);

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
    /// The writes that failed.
    refused: Vec<OpRef<'a>>,
    watches: Vec<Watch<'a>>,
    /// Each client with the revisions at which its subscription continued after a delivery.
    reached: HashSet<(u64, u64)>,
}

fn check(history: &History, operations: &[Operation<'_>]) -> Finding {
    let mut report = Report::default();
    let mut entries = BTreeMap::<Option<&Key>, Entry<'_>>::new();
    for op in operations {
        entries.entry(op.key()).or_default().take(op, &mut report);
    }
    for entry in entries.values_mut() {
        entry.learn_delivered(&mut report);
        for watch in &entry.watches {
            report.add_all(entry.first_disorder(watch));
            entry.check_gaps(watch, &mut report);
        }
    }
    let watches = || entries.values().flat_map(|entry| &entry.watches);
    let mut tails = None;
    if rounds(history).is_some() {
        let phases = Phases::of(history);
        let is_final = |watch: &Watch<'_>| phases.at(watch.op.invoke) >= Some(Phase::Settle);
        if watches().any(|watch| is_final(watch) && watch.delivery.end() > 0) {
            tails =
                Some(entries.values().map(|entry| entry.check_tails(is_final, &mut report)).sum::<usize>());
        } else {
            report.undecided(
                "no subscription delivered anything after the healing; does the client wait for a change?",
            );
        }
    }
    let delivered: usize = watches().map(|watch| watch.changes().len()).sum();
    let compacted = watches().filter(|watch| matches!(watch.delivery, Delivery::Compacted(_))).count();
    let checked = format!(
        "{} delivered in {}, {compacted} ended by compaction",
        count(delivered, "change"),
        count(watches().count(), "call")
    );
    let mut finding = report.finding(NAME, checked, delivered == 0);
    for rule in [&ONCE, &AGREED, &APPLIED_ONCE, &ONLY_WRITTEN] {
        finding = finding.tested(rule, delivered);
    }
    finding = finding
        .tested(&NO_GAP, entries.values().map(Entry::skippable_changes).sum())
        .tested(&IN_ORDER, watches().map(|watch| watch.changes().len().saturating_sub(1)).sum())
        .tested(&FROM_START, entries.values().map(Entry::late_subscriptions).sum());
    match tails {
        Some(tails) => finding.tested(&CATCHES_UP, tails),
        None => finding.not_tested(&CATCHES_UP, "the history has no final reads; a whole run has them"),
    }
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
            ("put" | "delete", None) if op.kind() == EventKind::Fail => self.refused.push(op),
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
            let found = anomaly("conflicting-changes", op.key(), &[other, op], message).blaming(op.index());
            report.add(found.marking(format!("conflicts with {others}")));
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
                let found = anomaly("duplicate-change", op.key(), &shown_by, message).blaming(op.index());
                report
                    .add(found.marking(format!("revision {} repeats the put of revision {first}", change.0)));
            }
            None | Some(None) => report.add(self.unexplained(change, op)),
        }
    }

    /// The anomaly of a delivered change that no write explains, except one that was refused.
    fn unexplained(&self, change: Change, op: OpRef<'a>) -> Anomaly {
        let refused =
            self.refused.iter().rfind(|write| write.call < op.ret && write.input().as_i64() == change.1);
        let (why, mark) = match refused {
            Some(write) => (format!("only the refused {} explains", which(write)), "needs a refused write"),
            None => ("no write of a client explains".to_owned(), "comes from no write"),
        };
        let message = format!("{} with {}, which {why}.", answered(op), in_words(change));
        let shown_by = Vec::from_iter(refused.copied().into_iter().chain([op]));
        let found = anomaly("unexpected-change", op.key(), &shown_by, message).blaming(op.index());
        found.marking(format!("revision {} {mark}", change.0))
    }

    /// How many delivered changes have a later one, which would have revealed a gap.
    fn skippable_changes(&self) -> usize {
        let newest = self.changes.keys().next_back();
        self.watches.iter().flat_map(Watch::changes).filter(|change| Some(&change.0) != newest).count()
    }

    /// How many new subscriptions delivered something, and had an earlier change to leave out.
    fn late_subscriptions(&self) -> usize {
        let is_late = |watch: &&Watch<'_>| {
            let is_new = !self.reached.contains(&(watch.op.process(), watch.from));
            is_new && !watch.changes().is_empty() && self.changes.range(..watch.from).next().is_some()
        };
        self.watches.iter().filter(is_late).count()
    }

    /// The first change of a call that does not come after all before it.
    fn first_disorder(&self, watch: &Watch<'_>) -> Option<Anomaly> {
        let (Watch { op, from, .. }, changes) = (watch, watch.changes());
        for (place, &change) in changes.iter().enumerate() {
            let previous = place.checked_sub(1).map(|before| changes[before].0);
            let (name, wrong) = match previous {
                _ if change.0 < *from && !self.reached.contains(&(op.process(), *from)) => {
                    ("premature-change", format!("although the subscription began at revision {from}"))
                }
                _ if change.0 < *from => {
                    ("replayed-change", format!("although the subscription was already at revision {from}"))
                }
                Some(previous) if change.0 <= previous && changes[..place].contains(&change) => {
                    ("replayed-change", "for the second time".to_owned())
                }
                Some(previous) if change.0 <= previous => {
                    ("reordered-change", format!("after the change at revision {previous}"))
                }
                _ => continue,
            };
            let message = format!("{} with {}, {wrong}.", answered(op), in_words(change));
            return Some(
                anomaly(name, op.key(), &[op], message).marking(format!("revision {}, {wrong}", change.0)),
            );
        }
        None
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
            Message::new(format!(
                "{} with the changes from revision {from} to {last}, but without {}.",
                answered(op),
                in_words((revision, value))
            ))
            .and(format!("The change is known from {}.", which(witness))),
        );
        report.add(found.blaming(op.index()).marking(format!("lacks revision {revision}")));
    }

    /// Reports the nodes that were asked for the last acknowledged change after the healing, and never delivered it.
    /// Returns the number of nodes that could be judged.
    fn check_tails(&self, is_final: impl Fn(&Watch<'_>) -> bool, report: &mut Report) -> usize {
        let newest = self.changes.iter().rfind(|(_, (_, op))| op.f() != "watch");
        let Some((&revision, &(value, write))) = newest else { return 0 };
        let mut by_node = BTreeMap::<_, Vec<&Watch<'_>>>::new();
        for watch in self.watches.iter().filter(|watch| is_final(watch)) {
            by_node.entry(watch.op.node()).or_default().push(watch);
        }
        let mut judged = 0;
        for watches in by_node.values() {
            if watches.iter().any(|watch| watch.delivery.end() > revision) {
                judged += 1;
                continue;
            }
            let Some(Watch { op, .. }) = watches.iter().rfind(|watch| watch.from == revision) else {
                let example = format!("{} had not reached revision {revision}", place_at(watches[0].op));
                report.excuse(&CATCHES_UP, example, "No watch from that revision succeeded");
                continue;
            };
            let message = format!(
                "{} had still not delivered {}, although all faults were healed and {}.",
                place_at(op),
                in_words((revision, value)),
                acknowledged(write)
            );
            let found = anomaly("undelivered-change", op.key(), &[write, op], message).blaming(op.index());
            report.add(found.marking(format!("revision {revision} never came")));
            judged += 1;
        }
        judged
    }
}
