//! A counter that converges to the right value (Maelstrom's `g-counter` and `pn-counter`).
//!
//! `add` adds its argument, which may be negative; `read` returns the sum. Replicas may lag behind while there are
//! additions. The *final reads* must include every addition acknowledged before they began; additions of unknown
//! outcome, or still running, may be included or not. Any other read must stay within what the additions begun by then
//! allow.
//!
//! Final reads are the reads of the phase `final-reads`. In a history without phases they are the successful read that
//! began last and those that overlap it, if no addition began later. If a later read failed, they may still have been
//! lagging, and only count if they are complete.
//!
//! Time O(n log n + sums), memory O(n + sums), where sums are the different totals that additions of unknown outcome
//! can make.

use std::collections::BTreeSet;

use ordeal_core::rules::{Cause, CheckerRules, Excuse, Ground, Rule};
use ordeal_core::{Anomaly, EventKind, Finding, Key, Operation, Verdict, sorting};
use serde_json::{Value, json};

use crate::finding::about::About;
use crate::finding::violation_counts::Reported;
use crate::history::recall::{Keyed, OpRecord, Witnesses, ambiguous_null, anomaly_of, name_of};
use crate::history::streaming::{CheckState, Streaming, impl_checker};
use ordeal_core::text::{count, listed};

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: "eventual-counter",
    about: "the final reads of a counter include every acknowledged addition, and nothing else",
};

const NOT_CONVERGED: &str = "not-converged";
const IMPOSSIBLE_SUM: &str = "impossible-sum";

const CONVERGES: Rule = Rule {
    sentence: "In the end, a counter is the sum of its additions",
    anomalies: &[NOT_CONVERGED],
    causes: &[Cause::Plain("a merge of two copies drops or repeats additions")],
    evidence: "final read(s) after an addition",
};
const POSSIBLE: Rule = Rule {
    sentence: "A counter stays within the range that its additions allow",
    anomalies: &[IMPOSSIBLE_SUM],
    causes: &[Cause::Plain("a retry or a merge counts an addition twice")],
    evidence: "read(s) before the final reads",
};
pub(crate) const RULES: CheckerRules =
    CheckerRules::new(ABOUT.name, &[CONVERGES, POSSIBLE]).with_main(&[CONVERGES]);

/// With more possible sums than this, only the least and the greatest are kept.
const SUMS_MAX: usize = 100_000;

/// Checks `add` and `read` of a counter.
#[derive(Clone, Copy, Debug, Default)]
pub struct EventualCounter {
    initial: i64,
}

impl EventualCounter {
    /// The initial value.
    #[must_use]
    pub fn from(self, initial: i64) -> Self {
        EventualCounter { initial }
    }
}

impl_checker!(EventualCounter, ABOUT);

/// One counter.
#[derive(Default)]
pub(crate) struct Counter {
    /// Additions that did not fail: when they began and ended, and the amount.
    adds: Vec<(u64, u64, i128)>,
    reads: Vec<Read>,
    /// When the last attempt to read began.
    last_asked: u64,
}

struct Read {
    op: OpRecord,
    value: i128,
    /// Whether it returned null, which may stand for the initial value.
    is_null: bool,
    /// Whether it is in the phase `final-reads`.
    last: bool,
}

impl Read {
    /// The name of its anomaly, given that it is wrong.
    fn anomaly_name(&self) -> &'static str {
        if self.last { NOT_CONVERGED } else { IMPOSSIBLE_SUM }
    }
}

/// The sums that additions of unknown outcome can make.
enum Sums {
    Exactly(BTreeSet<i128>),
    Between(i128, i128),
}

impl Sums {
    fn of(amounts: impl Iterator<Item = i128> + Clone) -> Sums {
        let mut sums = BTreeSet::from([0]);
        for amount in amounts.clone() {
            let more: Vec<i128> = sums.iter().map(|sum| sum + amount).collect();
            sums.extend(more);
            if sums.len() > SUMS_MAX {
                let (up, down) = (amounts.clone().filter(|n| *n > 0).sum(), amounts.filter(|n| *n < 0).sum());
                return Sums::Between(down, up);
            }
        }
        Sums::Exactly(sums)
    }

    fn has(&self, sum: i128) -> bool {
        match self {
            Sums::Exactly(sums) => sums.contains(&sum),
            Sums::Between(from, to) => (*from..=*to).contains(&sum),
        }
    }
}

impl Streaming for EventualCounter {
    type Kept = Keyed<Counter>;

    fn take(&self, work: &mut CheckState<Keyed<Counter>>, op: &Operation<'_>) {
        match (op.f(), op.output()) {
            ("add", _) if op.kind() != EventKind::Fail => {
                if let Some(amount) = work.malformed.amount(op) {
                    work.kept.of(op.key()).adds.push((op.call, op.ret, amount.into()));
                }
            }
            ("read", answer) => {
                let counter = work.kept.of(op.key());
                counter.last_asked = counter.last_asked.max(op.call);
                if let Some(value) = work.malformed.sum(op, self.initial) {
                    let is_null = answer.is_some_and(Value::is_null);
                    let last = work.phases.is_final(op.invoke);
                    let op = work.who.remember(op);
                    counter.reads.push(Read { op, value: value.into(), is_null, last });
                }
            }
            _ => {}
        }
    }

    fn conclude(&self, work: CheckState<Keyed<Counter>>) -> Finding {
        let (mut adds, mut last, mut earlier) = (0, 0, 0);
        let mut after_addition = 0;
        let mut unread = Vec::new();
        let mut reported = Reported::default();
        let has_phases = work.phases.lasted().next().is_some();
        let mut undecided = None;
        let mut lagging = Excuse::new(Ground::Undecidable("A later read failed, so it may only have lagged"));
        for (key, mut counter) in work.kept.sorted() {
            if counter.adds.is_empty() && counter.reads.is_empty() {
                continue;
            }
            adds += counter.adds.len();
            let sums = Additions::of(std::mem::take(&mut counter.adds), self.initial.into());
            if !has_phases {
                counter.mark_last(&sums, &mut lagging);
            }
            let finals = counter.reads.iter().filter(|read| read.last).count();
            last += finals;
            earlier += counter.reads.len() - finals;
            if finals == 0 {
                unread.push(name_of(key.as_ref(), "counter"));
            }
            sorting::sort_by_number(&mut counter.reads, |read| read.op.index());
            for read in &counter.reads {
                let follows_addition = sums.ended.first().is_some_and(|(ret, ..)| *ret < read.op.call);
                after_addition += usize::from(read.last && follows_addition);
                let Some(why) = sums.wrong(read) else { continue };
                if read.is_null {
                    undecided.get_or_insert_with(|| ambiguous_null(&read.op));
                } else {
                    reported.note(read.anomaly_name(), || anomaly(&work.who, key.as_ref(), read, &why));
                }
            }
        }
        let wrong = reported.total();
        let checked = format!("{}, {}", count(adds, "addition"), count(last, "final read"));
        let (verdict, summary) = if wrong > 0 {
            (Verdict::Invalid, format!("{} wrong ({checked})", count(wrong, "read")))
        } else if let Some(why) = &undecided {
            (Verdict::Unknown, why.clone())
        } else if adds == 0 {
            (Verdict::Vacuous, "nothing was added".to_owned())
        } else if !unread.is_empty() {
            (Verdict::Vacuous, format!("no final read succeeded of {} ({checked})", listed(&unread, 5, ", ")))
        } else {
            (Verdict::Valid, format!("the final reads include every acknowledged addition: {checked}"))
        };
        let mut finding = Finding::new(ABOUT.name, verdict, summary)
            .tested(&POSSIBLE, earlier)
            .independent(&CONVERGES, &[POSSIBLE])
            .with("additions", adds)
            .with("final_reads", last)
            .with("reads_wrong", wrong);
        finding = match unread.first() {
            Some(counter) => finding.not_tested(&CONVERGES, &format!("no final read succeeded of {counter}")),
            None => finding.tested(&CONVERGES, after_addition),
        };
        if let (Verdict::Invalid, Some(why)) = (verdict, undecided) {
            finding.incomplete = Some(why);
        }
        reported.add_to(finding).excusing(&RULES, &CONVERGES, &lagging)
    }
}

impl Counter {
    /// Finds the final reads of a history without phases.
    fn mark_last(&mut self, sums: &Additions, lagging: &mut Excuse) {
        let newest = self.reads.iter().map(|read| read.op.call).max().unwrap_or(0);
        let last_added = sums.begun.last().map_or(0, |(call, ..)| *call);
        for read in &mut self.reads {
            read.last = read.op.ret > newest && read.op.call >= last_added;
            if read.last && read.op.ret < self.last_asked && sums.wrong(read).is_some() {
                read.last = false;
                lagging.note(|| format!("one of the last reads returned {}", read.value));
            }
        }
    }
}

/// The additions to a counter, with running totals.
struct Additions {
    /// By begin time: the least and the greatest value from then on.
    begun: Vec<(u64, i128, i128)>,
    /// By end time: begin time, amount, and the value if all additions until then count.
    ended: Vec<(u64, u64, i128, i128)>,
    initial: i128,
}

impl Additions {
    fn of(mut adds: Vec<(u64, u64, i128)>, initial: i128) -> Self {
        adds.sort_unstable();
        let (mut low, mut high, mut value) = (initial, initial, initial);
        let begun = adds.iter().map(|(call, _, amount)| {
            low += amount.min(&0);
            high += amount.max(&0);
            (*call, low, high)
        });
        let begun = begun.collect();
        sorting::sort_by_number(&mut adds, |(_, ret, _)| *ret);
        let ended = adds.iter().map(|(call, ret, amount)| {
            value += amount;
            (*ret, *call, *amount, value)
        });
        Additions { begun, ended: ended.collect(), initial }
    }

    /// Why a read cannot be right, if it cannot.
    fn wrong(&self, read: &Read) -> Option<String> {
        if read.last {
            let done = self.ended.partition_point(|(ret, ..)| *ret < read.op.call);
            let must = done.checked_sub(1).map_or(self.initial, |last| self.ended[last].3);
            let may = self.ended[done..].iter().filter(|(_, call, ..)| *call < read.op.ret).map(|add| add.2);
            let right = Sums::of(may.clone()).has(read.value - must);
            let perhaps = match may.count() {
                0 => String::new(),
                n => format!(", and {} of unknown outcome cannot make the difference", count(n, "addition")),
            };
            return (!right).then(|| format!("acknowledged additions make {must}{perhaps}"));
        }
        let begun = self.begun.partition_point(|(call, ..)| *call < read.op.ret);
        let (low, high) = begun
            .checked_sub(1)
            .map_or((self.initial, self.initial), |last| (self.begun[last].1, self.begun[last].2));
        let right = (low..=high).contains(&read.value);
        (!right).then(|| format!("all additions until then make {low} to {high}"))
    }
}

fn anomaly(who: &Witnesses, key: Option<&Key>, read: &Read, why: &str) -> Anomaly {
    let which = if read.last { "the final " } else { "" };
    let message =
        format!("{which}{} returned {}, but {why}.", who.asked(&read.op).named_at("read"), read.value);
    anomaly_of(read.anomaly_name(), key, message, &[read.op], json!({ "value": read.value.to_string() }))
}

#[cfg(test)]
mod tests {
    use ordeal_core::{Checker, History, Rng};

    use super::*;
    use crate::testing::record;

    /// Simulates replicas that lag behind and agree in the end. With `broken`, one of them never gets an addition, if
    /// there is a suitable one.
    fn run(rng: &mut Rng, broken: bool) -> (History, bool) {
        let mut history = History::default();
        let mut event = |process, kind, f, value| record(&mut history, process, kind, f, value);
        let (mut replicas, mut total, mut lost) = ([0_i64; 3], 0, 0);
        for _ in 0..30 {
            let at = rng.below(3);
            if rng.chance(0.5) {
                let amount = rng.between(0, 6) as i64 - 2;
                event(at, EventKind::Invoke, "add", json!(amount));
                let acknowledged = rng.chance(0.8);
                if acknowledged || rng.chance(0.5) {
                    total += amount;
                    replicas[at as usize] += amount;
                }
                lost = if acknowledged { amount } else { lost };
                event(at, if acknowledged { EventKind::Ok } else { EventKind::Info }, "add", json!(amount));
            } else {
                event(at, EventKind::Invoke, "read", Value::Null);
                event(at, EventKind::Ok, "read", json!(replicas[at as usize]));
            }
        }
        event(7, EventKind::Invoke, "read", Value::Null);
        event(7, EventKind::Ok, "read", json!(if broken { total - lost } else { total }));
        (history, lost != 0)
    }

    #[test]
    #[ignore = "long"]
    fn counters_that_lag_are_valid_and_a_lost_addition_is_found() {
        let (mut found, mut all) = (0, 0);
        for seed in 0..5_000 {
            let works = EventualCounter::default().check(&run(&mut Rng::new(seed), false).0);
            assert_ne!(works.verdict, Verdict::Invalid, "seed {seed}: {works:#?}");
            let (history, lost) = run(&mut Rng::new(seed), true);
            all += usize::from(lost);
            found += usize::from(EventualCounter::default().check(&history).verdict == Verdict::Invalid);
        }
        // Additions of unknown outcome can mask the loss.
        assert!(found > all / 3, "{found} of {all}");
    }
}
