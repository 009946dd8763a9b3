//! Session guarantees (Terry et al., PDIS 1994) for reads and writes of registers: read your writes, monotonic reads,
//! monotonic writes, writes follow reads. A session is a process; the steps of a transaction count individually.
//!
//! Only results are visible, not the servers' logs. So a guarantee holds if there *could* have been an order of all
//! writes, and for each read a set of writes that it saw, such that each read returns the last write to its key among
//! those it saw, and:
//!
//! - *read your writes*: a read sees the earlier writes of its session, and those to one key are ordered as in the
//!   session;
//! - *monotonic reads*: a read sees everything that the earlier reads of its session saw;
//! - *monotonic writes*: monotonic reads hold, the order of writes extends that of each session, and a read that sees a
//!   write sees the earlier ones of that session;
//! - *writes follow reads*: all of the above, and a read that sees a write also sees, ordered before it, everything
//!   that the earlier reads of the writing session saw.
//!
//! (Without monotonic reads the last two could not be violated: every read could have seen a different set.)
//!
//! Each is decided exactly, with one exception: the smallest sets that the guarantee allows force an order between some
//! writes, and the guarantee holds if and only if that order has no cycle. For the last two this is causal consistency
//! with the reads and the writes of a process as two sessions (for the last one with an edge from each read to the
//! writes after it), so that checker is used. The exception is operations of unknown outcome: what they wrote counts if
//! a read returned it, but what they read does not. Values that were read must be written only once per key; otherwise
//! no guarantee is reported to hold.

mod chances;

use std::collections::HashMap;

use ordeal_core::rules::{Cause, CheckerRules, Rule};
use ordeal_core::{Anomaly, Finding, Operation, Verdict};

use super::graph::{Edge, Graph, Kind};
use super::initial_value;
use super::level::{Time, Visibility};
use super::order::by_session;
use super::rules::{COMMITTED, INTERNAL, WRITTEN};
use super::versions::{NONE, Raw, Versions};
use super::weak::{Case, Derived, Isolation};
use crate::finding::about::About;
use crate::history::streaming::{CheckState, Streaming, impl_checker};
use crate::history::value::Atom;
use crate::linearizability::Budget;
use crate::options::Options;
use chances::SessionChances;
use ordeal_core::text::count;

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: "session-guarantees",
    about: "read your writes, monotonic reads, monotonic writes, writes follow reads",
};

const READ_YOUR_WRITES: &str = "read-your-writes";
const MONOTONIC_READS: &str = "monotonic-reads";
const MONOTONIC_WRITES: &str = "monotonic-writes";
const WRITES_FOLLOW_READS: &str = "writes-follow-reads";

pub(crate) const OWN_WRITES: Rule = Rule {
    sentence: "A client reads its own writes",
    anomalies: &[READ_YOUR_WRITES],
    causes: &[Cause::Plain("a client reads from a copy that lacks its write")],
    evidence: "read(s) after the client's own write",
};
pub(crate) const NEVER_OLDER: Rule = Rule {
    sentence: "A client never reads an older value than before",
    anomalies: &[MONOTONIC_READS],
    causes: &[Cause::Plain("a client moves to a copy that lags behind its last one")],
    evidence: "read(s) of a key that the client had seen written",
};
const WRITES_IN_ORDER: Rule = Rule {
    sentence: "A client's writes become visible in their order",
    anomalies: &[MONOTONIC_WRITES],
    causes: &[],
    evidence: "read(s) after seeing a later write of the key's writer",
};
const WRITES_AFTER_READS: Rule = Rule {
    sentence: "Whoever sees a write also sees what the writer had read before",
    anomalies: &[WRITES_FOLLOW_READS],
    causes: &[Cause::Plain("a copy applies a write before those that it depends on")],
    evidence: "read(s) after seeing a write of the key's reader",
};
const GUARANTEES: &[Rule] = &[OWN_WRITES, NEVER_OLDER, WRITES_IN_ORDER, WRITES_AFTER_READS];
pub(crate) const RULES: CheckerRules = CheckerRules::new(
    ABOUT.name,
    &[OWN_WRITES, NEVER_OLDER, WRITES_IN_ORDER, WRITES_AFTER_READS, WRITTEN, COMMITTED],
)
.with_optional(&[INTERNAL])
.with_main(GUARANTEES);

/// The two lanes of a process.
const READS: u8 = 0;
const WRITES: u8 = 1;

/// Checks the session guarantees.
#[derive(Clone, Debug)]
pub struct Sessions {
    initial: Atom,
    budget: Budget,
}

impl Default for Sessions {
    fn default() -> Self {
        Sessions { initial: Atom::NULL, budget: Budget::default() }
    }
}

impl Sessions {
    /// Applies user-configurable options.
    #[must_use]
    pub fn with_options(mut self, options: &Options) -> Self {
        self.initial = initial_value(options.initial.as_ref());
        self.budget = options.budget;
        self
    }
}

impl_checker!(Sessions, ABOUT);

impl Streaming for Sessions {
    type Kept = Raw;

    fn take(&self, work: &mut CheckState<Raw>, op: &Operation<'_>) {
        work.kept.take(op);
    }

    fn conclude(&self, work: CheckState<Raw>) -> Finding {
        if let Some(why) = work.kept.error {
            return Finding::new(ABOUT.name, Verdict::Unknown, why);
        }
        let operations = work.kept.txns.len();
        let raw = work.kept.apart(|writes| if writes { WRITES } else { READS });
        let versions = Versions::of(&raw, self.initial, false);
        raw.skipped.qualify(conclude(&raw, &versions, operations, self.budget.memory_bytes))
    }
}

fn conclude(raw: &Raw, versions: &Versions, operations: usize, memory_bytes: usize) -> Finding {
    let what = format!("{} on {}", count(operations, "operation"), count(raw.keys.len(), "key"));
    if raw.reads == 0 {
        return Finding::new(ABOUT.name, Verdict::Vacuous, format!("no read succeeded ({what})"));
    }
    let mut case = Case::new(raw, versions, Time::Session);
    let (garbage, mut anomalies) = versions.direct_anomalies(raw, Visibility::Committed);
    let mut verdicts: Vec<(&str, Verdict)> = Vec::new();
    let order = in_process_order(raw, versions);
    let (own, repeated) = within_keys(&case, &order);
    for (name, derived) in [(READ_YOUR_WRITES, own), (MONOTONIC_READS, repeated)] {
        let (stale, described) = case.stale(name, &derived);
        anomalies.extend(described);
        let (cycles, described) =
            case.describe(&order_of_writes(raw.txns.len(), &derived), Some(name), &derived);
        anomalies.extend(described);
        verdicts.push((name, if stale + cycles > 0 { Verdict::Invalid } else { Verdict::Valid }));
    }
    let mut why_not = None;
    if verdicts.iter().all(|v| v.0 != MONOTONIC_READS || v.1 == Verdict::Valid) {
        let (described, further) = monotonic_writes_and_more(&mut case, &order, memory_bytes, &mut why_not);
        anomalies.extend(described);
        verdicts.extend(further);
    } else {
        // Both include monotonic reads.
        verdicts.extend([(MONOTONIC_WRITES, Verdict::Unknown), (WRITES_FOLLOW_READS, Verdict::Unknown)]);
    }
    if let Some(why) = versions.why_ambiguous(raw) {
        why_not = Some(why);
        verdicts.iter_mut().filter(|v| v.1 == Verdict::Valid).for_each(|v| v.1 = Verdict::Unknown);
    }
    let broken: Vec<&str> = verdicts.iter().filter(|v| v.1 == Verdict::Invalid).map(|v| v.0).collect();
    let (verdict, summary) = match (why_not, broken.is_empty() && garbage == 0) {
        (_, false) if broken.is_empty() => {
            (Verdict::Invalid, format!("reads of values that nobody wrote ({what})"))
        }
        (_, false) => (Verdict::Invalid, format!("violated: {} ({what})", broken.join(", "))),
        (Some(why), _) => (Verdict::Unknown, why),
        (None, _) => (Verdict::Valid, format!("all four guarantees hold ({what})")),
    };
    let finding = Finding::new(ABOUT.name, verdict, summary)
        .with("operations", operations)
        .with("keys", raw.keys.len())
        .with("reads", raw.reads);
    let chances = SessionChances::of(raw, versions, &order);
    Finding { anomalies, ..with_rules(finding, &chances, &verdicts) }
}

/// Records the evidence, and the verdict on each guarantee. Each is decided on its own, but without the reads of values
/// that were never committed.
fn with_rules(finding: Finding, chances: &SessionChances, verdicts: &[(&str, Verdict)]) -> Finding {
    let mut finding = finding
        .tested(&OWN_WRITES, chances.own_write)
        .tested(&NEVER_OLDER, chances.earlier_read)
        .tested(&WRITES_IN_ORDER, chances.writers_write)
        .tested(&WRITES_AFTER_READS, chances.writers_read)
        .tested(&WRITTEN, chances.reads)
        .independent(&WRITTEN, GUARANTEES)
        .tested(&COMMITTED, chances.failed_write)
        .independent(&COMMITTED, GUARANTEES);
    for (rule, &(name, verdict)) in GUARANTEES.iter().zip(verdicts) {
        finding = finding.with(name, verdict.as_str());
        if verdict == Verdict::Valid {
            finding = finding.independent(rule, GUARANTEES);
        }
    }
    finding
}

/// Checks the two guarantees that include monotonic reads, which must hold. Writes follow reads is the stronger and, if
/// it holds, the cheaper one, so it is checked first.
fn monotonic_writes_and_more(
    case: &mut Case<'_>,
    order: &[u32],
    memory_bytes: usize,
    why_not: &mut Option<String>,
) -> (Vec<Anomaly>, [(&'static str, Verdict); 2]) {
    use Verdict::{Invalid, Unknown, Valid};
    let violations = |case: &Case<'_>, name: &str| case.violations(name, Isolation::Causal, memory_bytes);
    case.also = last_reads(case.raw, order);
    let (mut described, verdicts) = match violations(case, WRITES_FOLLOW_READS) {
        Ok((0, described)) => (described, (Valid, Valid)),
        Ok((_, described)) => {
            case.also = Vec::new();
            match violations(case, MONOTONIC_WRITES) {
                Ok((0, _)) => (described, (Valid, Invalid)),
                // Writes follow reads includes monotonic writes.
                Ok((_, described)) => (described, (Invalid, Unknown)),
                Err(why) => {
                    *why_not = Some(why);
                    (described, (Unknown, Invalid))
                }
            }
        }
        Err(why) => {
            *why_not = Some(why);
            (Vec::new(), (Unknown, Unknown))
        }
    };
    let broken = if verdicts.0 == Invalid { MONOTONIC_WRITES } else { WRITES_FOLLOW_READS };
    for anomaly in &mut described {
        // A cycle of dependencies violates the guarantee that was checked.
        anomaly.name = broken.to_owned();
    }
    (described, [(MONOTONIC_WRITES, verdicts.0), (WRITES_FOLLOW_READS, verdicts.1)])
}

/// The order that read your writes forces, and the one that monotonic reads force: each concerns one key at a time.
fn within_keys(case: &Case<'_>, order: &[u32]) -> (Vec<Derived>, Vec<Derived>) {
    let (mut own, mut repeated) = (Vec::new(), Vec::new());
    // By key: the last write of the process, and the last version that it read.
    let mut last: HashMap<u32, (u32, Option<u32>)> = HashMap::new();
    let mut process = None;
    for &txn in order {
        let of = &case.raw.txns[txn as usize];
        if process != Some(of.process) {
            process = Some(of.process);
            last.clear();
        }
        for &version in case.versions.reads.of(txn) {
            let last = last.entry(case.versions.key[version as usize]).or_insert((NONE, None));
            if last.0 != NONE {
                case.derive(&mut own, last.0, txn, version);
            }
            let before = last.1.map_or(NONE, |before| case.versions.writer[before as usize]);
            if before != NONE {
                case.derive(&mut repeated, before, txn, version);
            }
            last.1 = Some(version);
        }
        for &version in case.versions.writes.of(txn) {
            let last = last.entry(case.versions.key[version as usize]).or_insert((NONE, None));
            if last.0 != NONE {
                own.push(Derived { from: last.0, to: txn, reader: NONE, version });
            }
            if !of.is_open() {
                last.0 = txn;
            }
        }
    }
    (own, repeated)
}

/// The steps that took effect, by process and in its order, reads and writes together.
fn in_process_order(raw: &Raw, versions: &Versions) -> Vec<u32> {
    let mut order = by_session(&raw.txns, |t| versions.took_effect[t]);
    order.sort_by_key(|&t| {
        let txn = &raw.txns[t as usize];
        // The steps of one operation are numbered in order.
        (txn.process, txn.start, txn.end, txn.index, t)
    });
    order
}

/// For each write, the last read that its process completed before it.
fn last_reads(raw: &Raw, order: &[u32]) -> Vec<u32> {
    let mut last_reads = vec![NONE; raw.txns.len()];
    let mut last: Option<u32> = None;
    for &txn in order {
        let process = |t: u32| raw.txns[t as usize].process;
        last = last.filter(|&read| process(read) == process(txn));
        match raw.txns[txn as usize].lane {
            WRITES => last_reads[txn as usize] = last.unwrap_or(NONE),
            _ => last = Some(txn),
        }
    }
    last_reads
}

fn order_of_writes(nodes: usize, derived: &[Derived]) -> Graph {
    Graph::build(nodes, |emit| {
        for (label, d) in (0_u32..).zip(derived).filter(|(_, d)| d.to != NONE) {
            emit(Edge { from: d.from, to: d.to, kind: Kind::Ww, label });
        }
    })
}

#[cfg(test)]
mod tests;
