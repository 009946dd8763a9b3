//! Committed writes show in the final reads. An isolation level without real time does not ensure that: it lets a lost
//! transaction count as the last one.
//!
//! Levels below snapshot isolation allow lost updates. There an element may be missing from a list that has the element
//! of a concurrent transaction, which may have overwritten it.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use ordeal_checkers::at_time;
use ordeal_checkers::format::Asked;
use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::text::count;
use ordeal_core::{
    Anomaly, Checker, EndState, Event, EventKind, Finding, Generator, Intake, Key, Op, Operation, Phases,
    Remark, RunEvent, Verdict,
};
use serde_json::{Value, json};

use crate::load::final_reads::on_every_node;
use crate::load::read_back::key_in;

const NAME: &str = "durability";
/// The keys that one final transaction reads.
const BATCH: usize = 64;
/// The number of keys that get an anomaly; the rest are only counted.
const REPORTED: usize = 20;

const LOST: &str = "lost-write";
/// The anomaly if only one final read lacks the write.
const MISSING: &str = "missing-write";

const DURABLE: Rule = Rule {
    sentence: "A committed write is there in the end, unless it was overwritten",
    anomalies: &[LOST, MISSING],
    causes: &[Cause::Plain("a commit is acknowledged before it is synced or replicated")],
    evidence: "committed write(s)",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(NAME, &[]).with_optional(&[DURABLE]);

const LOST_UPDATE: Ground =
    Ground::Allowed("A concurrent transaction may have overwritten it, which the isolation level allows");

struct Write {
    value: u64,
    is_append: bool,
    committed_ns: u64,
    /// The invocation and the completion of its transaction.
    events: [u64; 2],
}

/// The committed writes of each key.
#[derive(Default)]
struct Committed(HashMap<Key, Vec<Write>>);

impl Committed {
    fn add(&mut self, transaction: &Value, committed_ns: u64, events: [u64; 2]) {
        for (key, step) in steps(transaction).filter(|(_, step)| step[0] != "r") {
            let write = |value| Write { value, is_append: step[0] == "append", committed_ns, events };
            self.0.entry(key).or_default().extend(step[2].as_u64().map(write));
        }
    }

    /// How many writes a final read could be seen to lack: each append, and one write of each register.
    fn chances(&self) -> usize {
        let of_key = |writes: &Vec<Write>| match writes.first() {
            Some(write) if !write.is_append => 1,
            _ => writes.len(),
        };
        self.0.values().map(of_key).sum()
    }

    /// The writes that a transaction of reads lacks, with their keys. A register lacks them only if it is still null or
    /// 0, which no load writes: any other value may have replaced them.
    fn missing<'a>(&'a self, reads: &'a Value) -> impl Iterator<Item = (Key, &'a Write)> {
        steps(reads).flat_map(|(key, step)| {
            let is_missing = |write: &&Write| match write.is_append {
                true => {
                    step[2].as_array().is_none_or(|list| list.iter().all(|element| *element != write.value))
                }
                false => step[2].is_null() || step[2] == 0,
            };
            self.0.get(&key).into_iter().flatten().filter(is_missing).map(move |write| (key.clone(), write))
        })
    }
}

/// The steps of a transaction, with their keys.
fn steps(transaction: &Value) -> impl Iterator<Item = (Key, &Value)> {
    transaction.as_array().into_iter().flatten().filter_map(|step| Some((key_in(&step[1])?, step)))
}

/// Every node reads the keys that were used, until it shows the committed writes.
pub(crate) struct FinalReads {
    keeps_writes: bool,
    keys: BTreeSet<Key>,
    committed: Committed,
    /// What the current round lacks; `None` during the load.
    missing: Option<u64>,
}

impl FinalReads {
    pub(crate) fn new(keeps_writes: bool) -> Self {
        FinalReads {
            keeps_writes,
            keys: [Key::Int(0)].into(),
            committed: Committed::default(),
            missing: None,
        }
    }
}

impl EndState for FinalReads {
    fn observe(&mut self, op: &Op, completion: &Event) {
        self.keys.extend(steps(&op.value).map(|(key, _)| key));
        if self.keeps_writes && completion.kind == EventKind::Ok {
            match &mut self.missing {
                Some(missing) => *missing += self.committed.missing(&completion.value).count() as u64,
                // Events have no index before they are recorded.
                None => self.committed.add(&op.value, completion.time, [0; 2]),
            }
        }
    }

    fn next_round(&mut self) -> Box<dyn Generator> {
        self.missing = Some(0);
        let steps: Vec<Value> = self.keys.iter().map(|key| json!(["r", key, null])).collect();
        on_every_node(steps.chunks(BATCH).map(|steps| Op { f: "txn".into(), key: None, value: steps.into() }))
    }

    fn outstanding(&self) -> u64 {
        self.missing.unwrap_or(0)
    }
}

/// Checks that the final reads show every committed write.
#[derive(Clone, Copy, Default)]
pub(super) struct Durability {
    pub(super) is_promised: bool,
    pub(super) allows_lost_updates: bool,
}

impl Checker for Durability {
    fn name(&self) -> String {
        NAME.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(Check { checker: *self, ..Check::default() }))
    }
}

#[derive(Default)]
struct Check {
    checker: Durability,
    /// If lost updates are allowed: the positions at which the transaction of each element began and ended.
    appenders: HashMap<u64, (u64, u64)>,
    phases: Phases,
    /// Whether the run waited for replicas to catch up. Other tools do not.
    settled: bool,
    committed: Committed,
    /// Each final transaction in words, its result and its events.
    reads: Vec<(String, Value, [u64; 2])>,
}

impl Check {
    /// Whether one node lacks this write, and the others that were read have it.
    fn is_missing_once(&self, key: &Key, write: &Write) -> bool {
        let of_key = self.reads.iter().filter(|(_, result, _)| steps(result).any(|(read, _)| read == *key));
        let is_this = |(other, missing): (Key, &Write)| other == *key && missing.value == write.value;
        let (lacking, having): (Vec<_>, Vec<_>) =
            of_key.partition(|(_, result, _)| self.committed.missing(result).any(is_this));
        lacking.len() == 1 && !having.is_empty()
    }

    /// Whether the list of this key in `reads` has an element that was appended concurrently with this write.
    fn may_be_overwritten(&self, write: &Write, key: &Key, reads: &Value) -> bool {
        let Some((call, ret)) = self.appenders.get(&write.value) else { return false };
        let lists = steps(reads).filter(|(read, _)| read == key).filter_map(|(_, step)| step[2].as_array());
        let mut others = lists.flatten().filter_map(|element| self.appenders.get(&element.as_u64()?));
        others.any(|other| other.0 < *ret && *call < other.1)
    }
}

impl Intake for Check {
    fn take(&mut self, op: &Operation<'_>) {
        if !self.checker.is_promised {
            return;
        }
        if self.checker.allows_lost_updates && op.kind() != EventKind::Fail {
            let appends = steps(op.input()).filter(|(_, step)| step[0] == "append");
            self.appenders
                .extend(appends.filter_map(|(_, step)| Some((step[2].as_u64()?, (op.call, op.ret)))));
        }
        let Some(end) = op.complete.filter(|end| end.kind == EventKind::Ok) else { return };
        let events = [op.index(), end.index];
        match self.phases.is_final(op.invoke) {
            true => self.reads.push((Asked::of(op).named_at("txn"), end.value.clone(), events)),
            false => self.committed.add(op.input(), end.time, events),
        }
    }

    fn mark(&mut self, event: &Event) {
        self.phases.take(event);
        self.settled |= matches!(RunEvent::of(event), Some(RunEvent::Settled { .. }));
    }

    fn finish(self: Box<Self>) -> Finding {
        let finding = |verdict, summary: &str| Finding::new(self.checker.name(), verdict, summary);
        if !self.checker.is_promised {
            let why = "lost writes were not looked for: that needs `--promise durability=all`";
            return finding(Verdict::Valid, why)
                .with_remarks(Remark::LeftOut, ["lost writes (`--promise durability=all` looks for them)"]);
        }
        if !self.settled {
            let why = "the history has no wait for replicas to catch up";
            return finding(Verdict::Valid, &format!("does not apply: {why}"))
                .not_tested(&DURABLE, &format!("{why}; a whole run has one"));
        }
        let (mut unread, mut lost, mut anomalies) =
            (self.committed.0.keys().cloned().collect::<HashSet<_>>(), HashSet::new(), Vec::new());
        let mut overwritten = HashSet::new();
        let mut lost_updates = Excuse::new(LOST_UPDATE);
        let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
        for (read, result, events) in &self.reads {
            steps(result).for_each(|(key, _)| _ = unread.remove(&key));
            for (key, write) in self.committed.missing(result) {
                let value = write.value;
                let misses = || {
                    format!(
                        "`{value}` was committed{}, but the final {read} misses it",
                        at_time(write.committed_ns)
                    )
                };
                if self.may_be_overwritten(write, &key, result) {
                    if overwritten.insert(value) {
                        lost_updates.note(misses);
                    }
                } else if lost.insert(key.clone()) {
                    let (name, mark, others) = if self.is_missing_once(&key, write) {
                        (
                            MISSING,
                            format!("{value} is missing from key {key} only on this node"),
                            "; the other nodes have it",
                        )
                    } else {
                        (LOST, format!("key {key} lacks {value}"), "")
                    };
                    *counts.entry(name).or_default() += 1;
                    let message = format!("{}{others}.", misses());
                    let anomaly =
                        Anomaly::new(name, message, [write.events, *events].concat()).of_key(Some(&key));
                    anomalies.push(anomaly.blaming(events[0]).marking(mark));
                }
            }
        }
        anomalies.truncate(REPORTED);
        let keys = count(self.committed.0.len(), "key");
        let judged = match (lost.len(), unread.len()) {
            (0, 0) if overwritten.is_empty() => {
                finding(Verdict::Valid, &format!("the final reads show the committed writes of {keys}"))
            }
            (0, 0) => finding(Verdict::Valid, &format!("the final reads of {keys} lack only lost updates")),
            (0, unread) => {
                finding(Verdict::Vacuous, &format!("no final read succeeded of {unread} of {keys}"))
            }
            (lost, _) => Finding {
                anomalies,
                ..finding(Verdict::Invalid, &format!("{lost} of {keys} lack committed writes"))
                    .with_counts(counts)
            },
        };
        judged.tested(&DURABLE, self.committed.chances()).excusing(&RULES, &DURABLE, &lost_updates)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::by_hand::{Line, checked, outcomes, with_final_reads};

    #[test]
    fn a_write_that_only_one_node_lacks_is_missing_there() {
        let append = Line::new(0, "txn", json!([["append", 0, 1]]), json!([["append", 0, 1]]));
        for (on_n2, expected) in [(json!([1]), MISSING), (json!([]), LOST)] {
            let read = |from, list| Line::new(from, "txn", json!([["r", 0, null]]), json!([["r", 0, list]]));
            let lines = [append.clone(), read(910, json!([])).at("n1"), read(920, on_n2).at("n2")];
            let settled = RunEvent::Settled { after_ms: 1, rounds: 1, outstanding: 0 }.at(800_000_000);
            let checker = Durability { is_promised: true, allows_lost_updates: false };
            assert_eq!(
                checked(&checker, &with_final_reads(&lines, vec![settled])).anomalies[0].name,
                expected
            );
        }
    }

    #[test]
    fn only_a_concurrent_append_at_a_weak_level_excuses_a_missing_element() {
        let txn = |from, step: Value, done: Value| Line::new(from, "txn", json!([step]), json!([done]));
        let append =
            |from, element: u64| txn(from, json!(["append", 0, element]), json!(["append", 0, element]));
        // The first append lasts until 5 ms.
        for (allows_lost_updates, second_ms, list, expected) in [
            (true, 2, json!([2]), Verdict::Valid),
            (true, 2, json!([]), Verdict::Invalid),
            (true, 10, json!([2]), Verdict::Invalid),
            (false, 2, json!([2]), Verdict::Invalid),
        ] {
            let read = txn(910, json!(["r", 0, null]), json!(["r", 0, list]));
            let settled = RunEvent::Settled { after_ms: 1, rounds: 1, outstanding: 0 }.at(800_000_000);
            let history = with_final_reads(&[append(0, 1), append(second_ms, 2), read], vec![settled]);
            let checker = Durability { is_promised: true, allows_lost_updates };
            let finding = checked(&checker, &history);
            assert_eq!(finding.verdict, expected, "{second_ms} {list}");
            assert_eq!(finding.remarks.contains_key(&Remark::Note), expected == Verdict::Valid);
        }
    }

    #[test]
    fn each_append_is_a_chance_but_a_register_is_only_one() {
        let txn = |from, steps: Value| Line::new(from, "txn", steps.clone(), steps);
        for (steps, last, expected) in [
            (json!([["append", 0, 1], ["append", 0, 2]]), json!([1, 2]), "2 committed writes"),
            (json!([["w", 0, 1], ["w", 0, 2]]), json!(2), "1 committed write"),
            (json!([["r", 0, null]]), Value::Null, "not tested"),
        ] {
            let settled = RunEvent::Settled { after_ms: 1, rounds: 1, outstanding: 0 }.at(800_000_000);
            let history =
                with_final_reads(&[txn(0, steps), txn(910, json!([["r", 0, last]]))], vec![settled]);
            let checker = Durability { is_promised: true, allows_lost_updates: false };
            assert_eq!(outcomes(&checked(&checker, &history), &RULES), [expected]);
        }
    }
}
