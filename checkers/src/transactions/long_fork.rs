//! Long forks: two reads of the same keys that disagree on which of two writes came first.
//!
//! Each key is written at most once. Read-only transactions are grouped by the set of keys they read. Under snapshot
//! isolation and all stronger levels, the reads of a group, seen as sets of keys that had been written, must form a
//! chain by inclusion: if one saw the write to `a` and not that to `b`, and another the reverse, there is a long fork
//! (parallel snapshot isolation allows it). Reads form a chain if and only if, sorted by size, each contains the
//! previous one: O(n log n). If a key is read with two values, it was written more than once, and the verdict is
//! unknown.

use std::collections::{HashMap, HashSet};

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::sorting::{sort_by, sort_by_numbers};
use ordeal_core::{Anomaly, Checker, EventKind, Finding, Intake, Operation, Verdict};
use serde_json::json;

use super::steps::{StepFunction, Txn, steps};
use crate::finding::about::About;
use crate::history::recall::MalformedOps;
use crate::history::value::Atom;
use ordeal_core::text::count;

/// Registry entry.
pub(crate) const ABOUT: About =
    About { name: "long-fork", about: "reads of several keys agree on the order in which they were written" };

const ONE_ORDER: Rule = Rule {
    sentence: "Reads of the same keys agree on which of two writes came first",
    anomalies: &[ABOUT.name],
    causes: &[Cause::Plain("copies apply the writes to different keys in different orders")],
    evidence: "read(s) of two written keys that others read too",
};
pub(crate) const RULES: CheckerRules = CheckerRules::new(ABOUT.name, &[ONE_ORDER]).with_main(&[ONE_ORDER]);

/// The number of forks reported.
const REPORTED: usize = 8;

/// Checks for long forks.
#[derive(Clone, Copy, Debug, Default)]
pub struct LongFork;

impl Checker for LongFork {
    fn name(&self) -> String {
        ABOUT.name.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        Some(Box::new(GroupReads::default()))
    }
}

/// A read of a whole group: the transaction, and which of the sorted keys had been written.
struct GroupRead {
    txn: Txn,
    seen: Vec<bool>,
}

impl GroupRead {
    fn size(&self) -> usize {
        self.seen.iter().filter(|&&seen| seen).count()
    }

    /// The first key that this read saw written and the other did not.
    fn beyond(&self, other: &GroupRead) -> Option<usize> {
        self.seen.iter().zip(&other.seen).position(|(&own, &other)| own && !other)
    }
}

#[derive(Default)]
struct GroupReads {
    groups: HashMap<Vec<Atom>, Vec<GroupRead>>,
    /// The value of each key that was read.
    values: HashMap<Atom, Atom>,
    /// The keys that a successful transaction wrote.
    written: HashSet<Atom>,
    skipped: MalformedOps,
    problem: Option<String>,
}

impl Intake for GroupReads {
    fn take(&mut self, op: &Operation<'_>) {
        if op.kind() != EventKind::Ok || self.problem.is_some() {
            return;
        }
        let mut writes = false;
        let mut read: Vec<(Atom, Atom)> = Vec::new();
        let result = steps(op, &mut self.skipped, |step, key, value| {
            if step != StepFunction::Read {
                writes = true;
                self.written.insert(key);
            }
            read.push((key, Atom::from(value)));
            Ok(())
        });
        if let Err(why) = result {
            self.problem = Some(why);
        }
        read.sort_unstable();
        read.dedup();
        if writes || read.len() < 2 {
            return;
        }
        for &(key, value) in read.iter().filter(|(_, value)| !value.is_null()) {
            let known = *self.values.entry(key).or_insert(value);
            if known != value {
                self.problem = Some(format!(
                    "key {key} was read as {known} and as {value}: this checker needs keys that are written \
                     once"
                ));
                return;
            }
        }
        if let Some(pair) = read.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            let index = op.index();
            self.problem = Some(format!("event {index}: key {} was read twice, with two results", pair[0].0));
            return;
        }
        let (keys, seen) = read.into_iter().map(|(key, value)| (key, !value.is_null())).unzip();
        self.groups.entry(keys).or_default().push(GroupRead { txn: Txn::of(op), seen });
    }

    fn finish(self: Box<Self>) -> Finding {
        if let Some(why) = self.problem {
            return Finding::new(ABOUT.name, Verdict::Unknown, why);
        }
        let mut groups: Vec<(Vec<Atom>, Vec<GroupRead>)> = self.groups.into_iter().collect();
        sort_by(&mut groups, |a, b| a.0.cmp(&b.0));
        let reads: usize = groups.iter().map(|g| g.1.len()).sum();
        let is_written = |key: &&Atom| self.written.contains(*key) || self.values.contains_key(*key);
        let may_fork = groups
            .iter()
            .filter(|(keys, reads)| reads.len() > 1 && keys.iter().filter(is_written).count() > 1);
        let chances = may_fork.map(|(_, reads)| reads.len()).sum();
        let (mut forks, mut anomalies) = (0, Vec::new());
        for (keys, reads) in &mut groups {
            sort_by_numbers(reads, |read| (read.size() as u64, read.txn.index));
            for pair in reads.windows(2) {
                if let (Some(only_first), Some(only_second)) =
                    (pair[0].beyond(&pair[1]), pair[1].beyond(&pair[0]))
                {
                    forks += 1;
                    if anomalies.len() < REPORTED {
                        anomalies.push(fork(keys, &pair[0], &pair[1], only_first, only_second));
                    }
                }
            }
        }
        let what = format!("{} of {}", count(reads, "read"), count(groups.len(), "group"));
        let early = groups.iter().flat_map(|g| &g.1).filter(|r| r.size() == 0).count();
        let late = groups.iter().flat_map(|g| &g.1).filter(|r| r.size() == r.seen.len()).count();
        let (verdict, summary) = match (reads, forks) {
            (0, _) => (Verdict::Vacuous, "no read of several keys succeeded".to_owned()),
            (_, 0) => (Verdict::Valid, format!("no long fork ({what})")),
            _ => (Verdict::Invalid, format!("{} ({what})", count(forks, "long fork"))),
        };
        let finding = Finding::new(ABOUT.name, verdict, summary)
            .tested(&ONE_ORDER, chances)
            .with("groups", groups.len())
            .with("reads", reads)
            .with("reads_before_all_writes", early)
            .with("reads_after_all_writes", late);
        self.skipped.qualify(Finding { anomalies, ..finding })
    }
}

fn fork(keys: &[Atom], first: &GroupRead, second: &GroupRead, a: usize, b: usize) -> Anomaly {
    let (one, other) = (first.txn, second.txn);
    let (a, b) = (keys[a], keys[b]);
    let message = format!(
        "{} saw the write to key {a} and not that to key {b}, and {} the reverse,{}: they disagree on which came first.",
        one.full_name(),
        other.full_name(),
        other.at_time()
    );
    let details = json!({ "keys": keys.iter().map(Atom::to_string).collect::<Vec<_>>() });
    Anomaly { details, ..Anomaly::new(ABOUT.name, message, one.events().chain(other.events()).collect()) }
        .blaming(other.index)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transactions::testing::{names, script};
    use serde_json::json;

    #[test]
    fn reads_that_disagree_are_a_fork() {
        let read = |a, b, c| json!([["r", 0, a], ["r", 1, b], ["r", 2, c]]);
        let null = || json!(null);
        let agreeing = [
            (0, "-", json!([["w", 0, 1]])),
            (1, "-", read(json!(1), null(), null())),
            (1, "-", read(json!(1), json!(1), null())),
            (2, "-", read(null(), null(), null())),
            (3, "-", json!([["r", 1, 1], ["r", 7, 1]])),
        ];
        let finding = LongFork.check(&script(&agreeing));
        assert_eq!(finding.verdict, Verdict::Valid);
        assert_eq!(finding.measurements["groups"], 2);
        let mut forked = agreeing.to_vec();
        forked.push((4, "-", json!([["r", 2, 1], ["r", 0, 1], ["r", 1, null]])));
        let finding = LongFork.check(&script(&forked));
        assert_eq!((finding.verdict, names(&finding)), (Verdict::Invalid, vec!["long-fork"]));
        assert_eq!(finding.anomalies[0].events, [4, 5, 10, 11]);
    }

    #[test]
    fn keys_written_twice_are_undecided() {
        let lines =
            [(1, "-", json!([["r", 0, 1], ["r", 1, null]])), (1, "-", json!([["r", 0, 2], ["r", 1, 5]]))];
        assert_eq!(LongFork.check(&script(&lines)).verdict, Verdict::Unknown);
    }
}
