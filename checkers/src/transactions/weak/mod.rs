//! Read committed, read atomic and causal consistency of transactions on registers.
//!
//! Definitions (Biswas & Enea, OOPSLA 2019): transactions commit in some total order that extends session order and
//! reads-from. Let a transaction T read a key from A, and let B be another one that writes the key. Then B must have
//! committed before A if
//!
//! - *read committed*: T had read something from B before (in program order);
//! - *read atomic*: T read something from B, or B precedes T in its session;
//! - *causal consistency*: a chain of such steps leads from B to T.
//!
//! These constraints do not depend on the chosen order, so a history is consistent if and only if session order,
//! reads-from and these edges have no cycle. `edges` derives enough of them to imply the others, similar to AWDIT
//! (Møldrup & Pavlogiannis, PLDI 2025): about O(n^1.5) steps for read committed and read atomic, O(n·k) for causal
//! consistency with k sessions.
//!
//! Exact if no value that was read was written twice to one key; otherwise unknown, unless there is a violation that
//! does not depend on it. A transaction of unknown outcome counts if another one read what it wrote. It follows
//! everything that its process had completed before, and has no successor in its session; otherwise it is omitted,
//! since it imposes no constraints. An operation on a single register is a transaction of one or two steps, so `causal`
//! also checks causal memory (with a total order of all writes: causal convergence).

mod clocks;
mod edges;
mod lists;
#[cfg(test)]
mod tests;

use ordeal_core::{Anomaly, Checker, Finding, Intake, Operation, Verdict};

use super::graph::{EVERY, Edge, Graph, Kind};
use super::level::{Level, Time, Visibility};
use super::steps::Txn;
use super::versions::{NONE, Raw, Versions, anomaly};
use super::{cycles, initial_value};
use crate::format::{count, quoted};
use crate::models::Atom;
use crate::streaming::{CheckState, Streaming, start};
use crate::{About, Budget, Options};
pub(super) use edges::{Case, Derived};
pub(crate) use lists::RegistersOrLists;

/// Registry entry.
pub(crate) const READ_COMMITTED: About = About {
    name: "read-committed",
    about: "transactions read only committed values, and never older ones afterwards",
};
/// Registry entry.
pub(crate) const READ_ATOMIC: About =
    About { name: "read-atomic", about: "transactions see either all or none of each other's writes" };
/// Registry entry.
pub(crate) const CAUSAL: About = About {
    name: "causal",
    about: "transactions, or operations on registers, see everything they causally depend on",
};

/// The number of cycles reported.
const REPORTED: usize = 8;

/// An isolation level weaker than snapshot isolation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    /// Transactions read only committed values, and their reads do not go back to older ones.
    ReadCommitted,
    /// Transactions see either all or none of another one's writes.
    ReadAtomic,
    /// A transaction that sees another one also sees everything that the latter depends on.
    Causal,
}

impl Isolation {
    fn about(self) -> About {
        match self {
            Isolation::ReadCommitted => READ_COMMITTED,
            Isolation::ReadAtomic => READ_ATOMIC,
            Isolation::Causal => CAUSAL,
        }
    }

    /// The name of a violation of this level that no weaker one excludes.
    fn violation(self) -> &'static str {
        match self {
            Isolation::ReadCommitted => "non-monotonic-read",
            Isolation::ReadAtomic => "fractured-read",
            Isolation::Causal => "causality-violation",
        }
    }
}

/// Checks a weak isolation level.
#[derive(Clone, Debug)]
pub struct WeakIsolation {
    isolation: Isolation,
    initial: Atom,
    budget: Budget,
}

impl WeakIsolation {
    /// Checks this level.
    pub fn new(isolation: Isolation) -> Self {
        WeakIsolation { isolation, initial: Atom::NULL, budget: Budget::default() }
    }

    /// Applies user-configurable options.
    #[must_use]
    pub fn with_options(mut self, options: &Options) -> Self {
        self.initial = initial_value(options.initial.as_ref());
        self.budget = options.budget;
        self
    }
}

impl Checker for WeakIsolation {
    fn name(&self) -> String {
        self.isolation.about().name.to_owned()
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        start(self)
    }
}

impl Streaming for WeakIsolation {
    type Kept = Raw;

    fn take(&self, work: &mut CheckState<Raw>, op: &Operation<'_>) {
        work.kept.take(op);
    }

    fn conclude(&self, work: CheckState<Raw>) -> Finding {
        let name = self.name();
        if let Some(why) = work.kept.error {
            return Finding::new(name, Verdict::Unknown, why);
        }
        let versions = Versions::of(&work.kept, self.initial, false);
        let case = Case::new(&work.kept, &versions, Time::Session);
        work.kept.skipped.qualify(case.conclude(self))
    }
}

/// Checks `level`, which must be weaker than snapshot isolation: returns the number of violations in the commit order,
/// and descriptions of some. `known` contains known orders of writes.
///
/// # Errors
///
/// If the check exceeds the memory limit.
pub(super) fn violations(
    (raw, versions): (&Raw, &Versions),
    level: Level,
    known: Vec<Derived>,
    memory_bytes: usize,
) -> Result<(usize, Vec<Anomaly>), String> {
    let case = Case { known, ..Case::new(raw, versions, level.time()) };
    let circles = case.describe(&case.graph(&case.known), None, &case.known);
    if circles.0 > 0 {
        return Ok(circles);
    }
    match level.visibility() {
        Visibility::Atomic => {
            case.derived_violations(Isolation::ReadAtomic.violation(), |case| Ok(edges::read_atomic(case)))
        }
        Visibility::Causal => {
            case.derived_violations(Isolation::Causal.violation(), |case| clocks::causal(case, memory_bytes))
        }
        _ => Ok(circles),
    }
}

impl Case<'_> {
    fn conclude(&self, checker: &WeakIsolation) -> Finding {
        let (name, txns) = (checker.name(), &self.raw.txns);
        let finding = |verdict, summary: String| {
            Finding::new(name.clone(), verdict, summary)
                .with("transactions", txns.len())
                .with("transactions_ok", txns.iter().filter(|t| !t.is_open()).count())
                .with("keys", self.raw.keys.len())
                .with("reads", self.raw.reads)
        };
        let what = format!("{} on {}", count(txns.len(), "transaction"), count(self.raw.keys.len(), "key"));
        if self.raw.reads == 0 {
            return finding(Verdict::Vacuous, format!("no read succeeded ({what})"));
        }
        let (mut violations, mut anomalies) = self.versions.direct_anomalies(self.raw, Visibility::Committed);
        if checker.isolation >= Isolation::ReadAtomic {
            let (n, described) = self.versions.unrepeatable_anomalies(self.raw, "fractured-read");
            violations += n;
            anomalies.extend(described);
        }
        match self.cycles(checker) {
            Ok((n, described)) => {
                violations += n;
                anomalies.extend(described);
            }
            Err(why) if violations == 0 => return finding(Verdict::Unknown, why),
            Err(_) => {}
        }
        if violations > 0 {
            let mut names: Vec<&str> = anomalies.iter().map(|a| a.name.as_str()).collect();
            names.dedup();
            let summary = format!("not {name} ({what}): {}", names.join(", "));
            let finding = finding(Verdict::Invalid, summary).with("violations", violations);
            return Finding { anomalies, ..finding };
        }
        match self.versions.why_ambiguous(self.raw) {
            Some(why) => finding(Verdict::Unknown, why),
            None => finding(Verdict::Valid, format!("{name} ({what})")),
        }
    }

    fn cycles(&self, checker: &WeakIsolation) -> Result<(usize, Vec<Anomaly>), String> {
        let name = checker.isolation.violation();
        self.violations(name, |case| match checker.isolation {
            Isolation::ReadCommitted => Ok(edges::read_committed(case)),
            Isolation::ReadAtomic => Ok(edges::read_atomic(case)),
            Isolation::Causal => clocks::causal(case, checker.budget.memory_bytes),
        })
    }

    /// The number of violations of causal consistency, and descriptions of some.
    pub(super) fn causal_violations(
        &self,
        name: &str,
        memory_bytes: usize,
    ) -> Result<(usize, Vec<Anomaly>), String> {
        self.violations(name, |case| clocks::causal(case, memory_bytes))
    }

    /// The number of violations in the commit order, and descriptions of some.
    fn violations(
        &self,
        name: &str,
        derive: impl Fn(&Self) -> Result<Vec<Derived>, String>,
    ) -> Result<(usize, Vec<Anomaly>), String> {
        let circles = self.describe(&self.graph(&self.known), Some("cyclic-dependency"), &self.known);
        if circles.0 > 0 { Ok(circles) } else { self.derived_violations(name, derive) }
    }

    /// The same if the known constraints have no cycle.
    fn derived_violations(
        &self,
        name: &str,
        derive: impl Fn(&Self) -> Result<Vec<Derived>, String>,
    ) -> Result<(usize, Vec<Anomaly>), String> {
        let mut derived = self.known.clone();
        derived.extend(derive(self)?);
        let mut found = self.stale(name, &derived);
        let (n, described) = self.describe(&self.graph(&derived), Some(name), &derived);
        found.0 += n;
        found.1.extend(described);
        Ok(found)
    }

    /// Reads of an initial value by transactions that depended on a later write: their number, and descriptions of
    /// some.
    pub(super) fn stale(&self, name: &str, derived: &[Derived]) -> (usize, Vec<Anomaly>) {
        let stale: Vec<&Derived> = derived.iter().filter(|d| d.to == NONE).collect();
        let described = stale.iter().take(REPORTED).map(|d| self.describe_stale(name, d));
        (stale.len(), described.collect())
    }

    /// Session order, reads-from, and the derived constraints.
    fn graph(&self, derived: &[Derived]) -> Graph {
        Graph::build(self.raw.txns.len(), |emit| {
            for &t in &self.sessions {
                let before = self.before[t as usize];
                if before != NONE {
                    emit(Edge { from: before, to: t, kind: Kind::Process, label: 0 });
                }
                if let Some(&also) = self.also.get(t as usize)
                    && also != NONE
                {
                    emit(Edge { from: also, to: t, kind: Kind::Process, label: 0 });
                }
                for &version in self.versions.reads.of(t) {
                    let writer = self.versions.writer[version as usize];
                    if writer != NONE {
                        emit(Edge { from: writer, to: t, kind: Kind::Wr, label: version });
                    }
                }
            }
            for (label, d) in (0_u32..).zip(derived) {
                if d.to != NONE {
                    emit(Edge { from: d.from, to: d.to, kind: Kind::Ww, label });
                }
            }
        })
    }

    /// The cycles in a graph of transactions: their number, and descriptions of some. Without `name` they are named by
    /// their edges.
    pub(super) fn describe(
        &self,
        graph: &Graph,
        name: Option<&str>,
        derived: &[Derived],
    ) -> (usize, Vec<Anomaly>) {
        let txns = &self.raw.txns;
        let components = graph.components(EVERY);
        let parts: Vec<&[u32]> = components.cyclic().collect();
        let described = parts.iter().take(REPORTED).filter_map(|part| {
            let cycle = cycles::gravest(graph, part, txns)?;
            let why = |edge: &Edge| self.why(edge, derived);
            let name = name.map_or_else(|| cycle.name(), str::to_owned);
            Some(cycle.anomaly(name, cycle.known_as(|_| None), txns, why, |t| self.raw.did(t)))
        });
        (parts.len(), described.collect())
    }

    fn why(&self, edge: &Edge, derived: &[Derived]) -> String {
        let name = |t: u32| self.raw.txns.get(t as usize).map_or_else(|| "?".to_owned(), Txn::name);
        let (from, to) = (name(edge.from), name(edge.to));
        match (edge.kind, derived.get(edge.label as usize)) {
            (Kind::Ww, Some(d)) if d.reader == NONE => {
                let (value, key) = self.value(d.version);
                let process = |t: u32| self.raw.txns.get(t as usize).map(|txn| txn.process);
                let who = if process(edge.from) == process(edge.to) { "the same client" } else { &to };
                format!("{who} wrote {value} to key {key} after {from}'s")
            }
            (Kind::Ww, Some(d)) => {
                let (value, key) = self.value(d.version);
                format!(
                    "{} read key {key} as {value}, which {to} wrote, though it depended on {from}, which \
                     wrote the key as well",
                    name(d.reader)
                )
            }
            _ => {
                let (value, key) = self.value(edge.label);
                format!("{to} read key {key} as {value}, which {from} wrote")
            }
        }
    }

    fn value(&self, version: u32) -> (Atom, Atom) {
        let key = self.versions.key[version as usize];
        (self.versions.value[version as usize], self.raw.keys[key as usize])
    }

    fn describe_stale(&self, name: &str, d: &Derived) -> Anomaly {
        let (value, key) = self.value(d.version);
        let (writer, reader) = (self.raw.txns[d.from as usize], self.raw.txns[d.reader as usize]);
        let message = format!(
            "{} read {value}, the initial value,{}, though it depended on {}, which had \
             written another. Their steps: {}; {}.",
            reader.full_name(),
            reader.at_time(),
            writer.full_name(),
            self.raw.did(d.from),
            self.raw.did(d.reader),
            value = quoted(value)
        );
        anomaly(name, key, &message, &[writer, reader])
    }
}
