//! Isolation of transactions that append to lists and read them.
//!
//! Based on Elle's inference (Kingsbury & Alvaro, VLDB 2020): a list that is read shows the order in which its elements
//! were appended. `lists` keeps for each key the longest list read, and for each read the length of its prefix;
//! `direct` finds contradictions that need no graph; `edges` builds the graph of dependencies. A cycle in it is a
//! violation. If there is none, the transactions are sorted topologically and executed in that order (`replay`): the
//! verdict is `valid` only if every read returns the recorded result.
//!
//! Exact if no element that was read was appended twice to its key: every edge is necessary, and the execution shows
//! that together they are sufficient. Transactions of unknown outcome are in the order if another one read what they
//! appended, and can be omitted otherwise. If an element was appended twice and read, its writer is ambiguous:
//! violations that do not depend on it stand, otherwise the verdict is unknown. Time and memory are linear in the size
//! of the history; lists are stored once per key, however often they were read.
//!
//! This describes serializability; `snapshot` handles snapshot isolation and `weaker` the levels below.

mod direct;
mod edges;
mod explain;
mod lists;
mod snapshot;
#[cfg(test)]
mod tests;
mod weaker;

use ordeal_core::rules::CheckerRules;
use ordeal_core::{Checker, Finding, Intake, Limits, Operation, Verdict};

use super::cycles::titles;
use super::graph::{EVERY, Edge, Kind};
use super::level::{LevelResult, OTHER_LEVELS_TIME, StrongestLevel, Visibility};
use super::order::{imposed, keeps_to};
use super::rules::{WRITE_ORDER, of_levels, with_kept_levels, with_level};
use super::{Level, cycles};
use crate::finding::about::About;
use crate::history::streaming::{CheckState, Streaming, start};
use crate::history::value::Atom;
use crate::linearizability::Budget;
use crate::options::Options;
use direct::Walk;
use edges::Edges;
use lists::{Lists, NONE, Places, StepEffect};
use ordeal_core::text::count;

/// Registry entry.
pub(crate) const ABOUT: About = About {
    name: "list-append",
    about: "transactions of appends and list reads are serializable (strictly, or see --level)",
};

pub(crate) const RULES: CheckerRules = of_levels(ABOUT.name);

/// The number of cycles reported, and of anomalies of each other kind.
const REPORTED: usize = 8;

/// Checks transactions that append to lists and read them.
#[derive(Clone, Debug)]
pub struct ListAppend {
    level: Level,
    budget: Budget,
    /// The memory limit, if the user set one.
    memory_bytes: Option<usize>,
}

impl ListAppend {
    /// Checks this isolation level.
    pub fn new(level: Level) -> Self {
        ListAppend { level, budget: Budget::default(), memory_bytes: None }
    }

    pub(crate) fn with_options(options: &Options) -> Self {
        ListAppend { budget: options.budget, ..ListAppend::new(options.level) }
    }
}

impl Checker for ListAppend {
    fn name(&self) -> String {
        ABOUT.name.to_owned()
    }

    fn limit(&mut self, limits: &Limits) {
        self.memory_bytes = limits.memory_bytes;
        self.budget.limit(limits);
    }

    fn intake(&self) -> Option<Box<dyn Intake + '_>> {
        start(self)
    }
}

impl Streaming for ListAppend {
    type Kept = Lists;

    fn take(&self, work: &mut CheckState<Lists>, op: &Operation<'_>) {
        work.kept.take(op);
        // The data derived from the lists needs about as much memory again.
        if let Some(limit) = self.memory_bytes
            && 2 * work.kept.bytes() > limit
        {
            let taken = count(work.kept.txns.len(), "transaction");
            let why = format!("out of memory budget after {taken}");
            work.kept = Lists::given_up(why);
        }
    }

    fn conclude(&self, work: CheckState<Lists>) -> Finding {
        let unknown = |why: String| Finding::new(ABOUT.name, Verdict::Unknown, why);
        let level = self.level;
        if let Some(why) = work.kept.error {
            return unknown(why);
        }
        match Analysis::of(work.kept, self.budget) {
            Some(analysis) => analysis.lists.skipped.qualify(analysis.conclude(level)),
            None => unknown("more than 500 million elements".to_owned()),
        }
    }
}

/// The history, and everything derived from it.
struct Analysis {
    lists: Lists,
    places: Places,
    walk: Walk,
    budget: Budget,
}

impl Analysis {
    fn of(lists: Lists, budget: Budget) -> Option<Analysis> {
        let places = Places::of(&lists)?;
        let walk = direct::walk(&lists, &places);
        Some(Analysis { lists, places, walk, budget })
    }

    fn conclude(&self, level: Level) -> Finding {
        let txns = &self.lists.txns;
        let completed = txns.iter().filter(|t| !t.is_open()).count();
        let chances = self.lists.chances();
        let finding = |verdict, summary| {
            with_level(Finding::new(ABOUT.name, verdict, summary), level, &chances)
                .tested(&WRITE_ORDER, chances.after_two_writers)
                .with("level", level.name())
                .with("transactions", txns.len())
                .with("transactions_ok", completed)
                .with("keys", self.lists.keys.len())
                .with("reads", self.lists.reads)
        };
        let what = format!("{} on {}", count(txns.len(), "transaction"), count(self.lists.keys.len(), "key"));
        if self.lists.reads == 0 {
            return finding(Verdict::Vacuous, format!("no read succeeded ({what})"));
        }
        let result = self.check_level(level, self.budget);
        if let LevelResult::Unclear(why) | LevelResult::GaveUp(why) = result {
            return finding(Verdict::Unknown, why);
        }
        let time_ms = self.budget.time_ms.min(OTHER_LEVELS_TIME.as_millis() as u64);
        let briefly = Budget { time_ms, ..self.budget };
        let strongest = StrongestLevel::of(level, &result, true, |level| self.check_level(level, briefly));
        let others = strongest.describe(level);
        let finding = match result {
            LevelResult::Broken(found, anomalies) => {
                let names = titles(&anomalies).join(", ");
                let summary = format!("not {} ({what}): {names}{others}", level.name());
                let direct = self.direct_anomalies(level.visibility()).0;
                let finding = finding(Verdict::Invalid, summary)
                    .with("anomalies_direct", direct)
                    .with("cycles", found - direct);
                let has_skipped = direct > 0 && level.visibility() < Visibility::Serial;
                Finding { anomalies, skipped_search: has_skipped.then_some("cycles"), ..finding }
            }
            LevelResult::Holds | LevelResult::Unclear(_) | LevelResult::GaveUp(_) => finding(
                Verdict::Valid,
                format!("{} ({what}){others}", level.name()),
            )
            .excusing(&RULES, &WRITE_ORDER, &self.contradictions()),
        };
        with_kept_levels(finding, &strongest, &chances)
    }

    fn check_level(&self, level: Level, budget: Budget) -> LevelResult {
        let (direct, mut anomalies) = self.direct_anomalies(level.visibility());
        let result = match level.visibility() {
            Visibility::Serial => self.check_serial_order(level),
            // Lists that contradict one another allow no further conclusions.
            _ if direct > 0 => return LevelResult::Broken(direct, anomalies),
            Visibility::Snapshot => self.check_snapshots(level, budget),
            _ => self.check_weaker_level(level),
        };
        match result {
            LevelResult::Broken(cycles, described) => {
                anomalies.extend(described);
                LevelResult::Broken(direct + cycles, anomalies)
            }
            _ if direct > 0 => LevelResult::Broken(direct, anomalies),
            LevelResult::Holds
                if level.visibility() < Visibility::Serial && !self.places.ambiguous.is_empty() =>
            {
                LevelResult::Unclear(self.explain_unclear())
            }
            result => result,
        }
    }

    /// Checks serializability, except for contradictions that need no graph.
    fn check_serial_order(&self, level: Level) -> LevelResult {
        let txns = &self.lists.txns;
        let took_effect = |t: usize| self.places.took_effect[t];
        let imposed = imposed(level.time(), txns, took_effect);
        let graph = Edges::new(&self.lists, &self.places, &self.walk, &imposed, level.time().kind()).graph();
        drop(imposed);
        let components = graph.components(EVERY);
        if let Some(order) = components.order() {
            let is_txn = |&node: &u32| (node as usize) < txns.len() && took_effect(node as usize);
            let order: Vec<u32> = order.filter(is_txn).collect();
            let explains = self.replay(&order) && keeps_to(level.time(), txns, &order);
            return if explains { LevelResult::Holds } else { LevelResult::Unclear(self.explain_unclear()) };
        }
        let cyclic: Vec<&[u32]> = components.cyclic().collect();
        let described = cyclic.iter().take(REPORTED).filter_map(|part| {
            let cycle = cycles::gravest(&graph, part, txns)?;
            Some(self.describe_cycle(&cycle))
        });
        LevelResult::Broken(cyclic.len(), described.collect())
    }

    /// The key that an edge between steps is about.
    fn key_of(&self, edge: &Edge) -> Option<Atom> {
        let of_steps = matches!(edge.kind, Kind::Ww | Kind::Wr | Kind::Rw);
        of_steps.then(|| self.lists.keys[self.places.key(edge.label) as usize].key)
    }

    /// Executes the transactions in this order on empty lists. Every completed transaction must be included, and every
    /// read must return the recorded list.
    fn replay(&self, order: &[u32]) -> bool {
        let base = &self.places.base;
        let mut now: Vec<u32> = base[..base.len() - 1].to_vec();
        let mut done = vec![false; self.lists.txns.len()];
        for &txn in order {
            done[txn as usize] = true;
            for step in self.lists.steps_of(txn) {
                let key = self.lists.steps[step].key;
                let now = &mut now[key as usize];
                let right = match self.lists.steps[step].what {
                    StepEffect::Odd => false,
                    StepEffect::Read(len) => *now == base[key as usize] + len,
                    StepEffect::Append(_) => {
                        let (place, end) = (self.places.of_step[step], self.places.end(key));
                        let right = *now == place || (place == NONE && *now >= end);
                        // Beyond the longest list, only the fact that a key continues matters, not how far.
                        *now = if *now >= end { end + 1 } else { *now + 1 };
                        right
                    }
                };
                if !right {
                    return false;
                }
            }
        }
        self.lists.txns.iter().zip(done).all(|(txn, done)| done || txn.is_open())
    }
}
