//! Levels weaker than snapshot isolation for histories of lists.
//!
//! The lists that were read show the order of appends to a key. Read uncommitted excludes cycles of these write
//! dependencies (`G0`), read committed also cycles of write and read dependencies (`G1c`). For read atomic and causal
//! consistency, a list is treated as a register that holds its last element, with the known order of writes.

use std::collections::HashSet;

use ordeal_core::rules::{Excuse, Ground};

use super::edges::last_writer;
use super::lists::{NONE, OddRead, StepEffect};
use super::{Analysis, REPORTED};
use crate::history::value::Atom;
use crate::transactions::cycles;
use crate::transactions::graph::{EVERY, Edge, Graph, Kind};
use crate::transactions::level::{Level, LevelResult, Visibility};
use crate::transactions::versions::{Raw, RawStep, Versions};
use crate::transactions::weak::{self, Derived};

impl Analysis {
    /// Checks a level weaker than snapshot isolation, except for contradictions that need no graph.
    pub(super) fn check_weaker_level(&self, level: Level) -> LevelResult {
        if level.visibility() >= Visibility::Atomic {
            let (raw, versions, known) = self.as_registers();
            return weak::check_level((&raw, &versions), level, known, self.budget.memory_bytes);
        }
        let txns = &self.lists.txns;
        let graph = Graph::build(txns.len(), |emit| {
            self.writes_in_order(level.visibility(), |from, to, place| {
                emit(Edge { from, to, kind: Kind::Ww, label: place });
            });
            if level.visibility() >= Visibility::Committed {
                self.reads_of_others(|from, to, place| emit(Edge { from, to, kind: Kind::Wr, label: place }));
            }
        });
        let components = graph.components(EVERY);
        let parts: Vec<&[u32]> = components.cyclic().collect();
        if parts.is_empty() {
            return LevelResult::Holds;
        }
        let described = parts.iter().take(REPORTED).filter_map(|part| {
            let cycle = cycles::gravest(&graph, part, txns)?;
            Some(self.describe_cycle(&cycle))
        });
        LevelResult::Broken(parts.len(), described.collect())
    }

    /// The contradictory reads that may hide the order of appends, or show an element that nobody has appended. At
    /// stronger levels, all such reads are violations.
    pub(super) fn contradictions(&self) -> Excuse {
        let mut excuse = Excuse::new(Ground::Undecidable("They may show an append that was undone"));
        if self.lists.odd.is_empty() {
            return excuse;
        }
        let mut appended = vec![Vec::new(); self.lists.keys.len()];
        for step in &self.lists.steps {
            if let StepEffect::Append(element) = step.what {
                appended[step.key as usize].push(element);
            }
        }
        for OddRead { key, rest, .. } in &self.lists.odd {
            if *rest != appended[*key as usize] || rest.len() > 1 {
                excuse.note(|| {
                    format!("reads of key {} contradict one another", self.lists.keys[*key as usize].key)
                });
            }
        }
        excuse
    }

    /// Passes pairs of transactions that appended adjacent elements of a key to `visit`, with the place of the second
    /// element.
    fn writes_in_order(&self, visibility: Visibility, mut visit: impl FnMut(u32, u32, u32)) {
        // Where a read may have been of a transaction that was undone, the order is unknown.
        let unsure: HashSet<u32> = match visibility {
            Visibility::Uncommitted => self.lists.odd.iter().map(|odd| odd.key).collect(),
            _ => HashSet::new(),
        };
        let mut visit = |from, to, place| {
            if from != to && from != NONE && !unsure.contains(&self.places.key(place)) {
                visit(from, to, place);
            }
        };
        for (key, bounds) in (0..).zip(self.places.base.windows(2)) {
            let mut before = NONE;
            for place in bounds[0]..self.places.end(key) {
                let writer = self.places.writer[place as usize];
                if writer != NONE {
                    visit(before, writer, place);
                    before = writer;
                }
            }
        }
        for &(key, txn) in &self.walk.unread {
            visit(last_writer(&self.places, key), txn, self.places.end(key));
        }
    }

    fn reads_of_others(&self, mut visit: impl FnMut(u32, u32, u32)) {
        for &(txn, behind) in self.walk.reads.iter().chain(&self.walk.again) {
            // The place before the first one of a key is the end of another key, which has no writer.
            let read = behind.checked_sub(1).map_or(NONE, |place| self.places.writer[place as usize]);
            if read != NONE && read != txn {
                visit(read, txn, behind - 1);
            }
        }
    }

    /// The history with each list as a register that holds its last element, and the known order of writes.
    fn as_registers(&self) -> (Raw, Versions, Vec<Derived>) {
        let lists = &self.lists;
        let mut raw = Raw::on(lists.keys.iter().map(|longest| longest.key).collect());
        raw.seen = self.places.took_effect.clone();
        let mut step_at = vec![NONE; self.places.writer.len()];
        let mut unread = Vec::new();
        for txn in 0..lists.txns.len() as u32 {
            for number in lists.steps_of(txn) {
                let key = lists.steps[number].key;
                let (writes, value) = match lists.steps[number].what {
                    StepEffect::Append(element) => (true, element),
                    StepEffect::Read(len) => (false, self.last_of(key, len)),
                    StepEffect::Odd => (false, Atom::NULL),
                };
                let place = self.places.of_step[number];
                match step_at.get_mut(place as usize) {
                    Some(at) => *at = number as u32,
                    None if writes && place == NONE && self.places.took_effect[txn as usize] => {
                        unread.push((last_writer(&self.places, key), txn, number));
                    }
                    None => {}
                }
                raw.steps.push(RawStep { key, writes, value });
            }
            raw.end(lists.txns[txn as usize]);
        }
        let versions = Versions::of(&raw, Atom::NULL, false);
        let known =
            |from, to, step: usize| Derived { from, to, reader: NONE, version: versions.of_step[step] };
        let mut order = Vec::new();
        self.writes_in_order(Visibility::Committed, |from, to, place| {
            if let Some(&step) = step_at.get(place as usize).filter(|&&step| step != NONE) {
                order.push(known(from, to, step as usize));
            }
        });
        let unread = unread.into_iter().filter(|&(last, txn, _)| last != NONE && last != txn);
        order.extend(unread.map(|(last, txn, step)| known(last, txn, step)));
        (raw, versions, order)
    }

    /// The last of the first `len` elements of a key's longest list.
    pub(super) fn last_of(&self, key: u32, len: u32) -> Atom {
        let last = len.checked_sub(1).and_then(|at| self.lists.keys[key as usize].list.get(at as usize));
        last.copied().unwrap_or(Atom::NULL)
    }

    /// Reads that contradict the longest list even if all transactions that may have been undone were undone.
    pub(super) fn impossible_whatever_was_undone(&self) -> Vec<&OddRead> {
        let lists = &self.lists;
        let completed = (0..lists.txns.len() as u32).filter(|&txn| !lists.txns[txn as usize].is_open());
        let steps = completed.flat_map(|txn| lists.steps_of(txn)).map(|step| &lists.steps[step]);
        let kept: HashSet<(u32, Atom)> = steps
            .filter_map(|step| match step.what {
                StepEffect::Append(element) => Some((step.key, element)),
                StepEffect::Read(_) | StepEffect::Odd => None,
            })
            .collect();
        let differs = |odd: &&OddRead| {
            let kept = |element: &&Atom| kept.contains(&(odd.key, **element));
            let longest = lists.keys[odd.key as usize].list[odd.at..].iter().filter(kept);
            odd.rest.iter().filter(kept).zip(longest).any(|(a, b)| a != b)
        };
        lists.odd.iter().filter(differs).collect()
    }
}
