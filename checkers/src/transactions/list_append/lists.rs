//! A compact form of a history of appends and list reads: for each key the longest list read, for each read the length
//! of its prefix.

use std::collections::hash_map::Entry;

use ordeal_core::{EventKind, Operation};
use serde_json::Value;

use crate::history::hashing::FastMap;
use crate::history::recall::MalformedOps;
use crate::history::value::Atom;
use crate::transactions::chances::{Access, Chances};
use crate::transactions::steps::{StepFunction, Txn, steps};

/// No transaction, or no place.
pub(super) const NONE: u32 = u32::MAX;
/// An ambiguous place: the same element was appended more than once.
pub(super) const UNCLEAR: u32 = u32::MAX - 1;

/// A step of a transaction.
#[derive(Clone, Copy, Debug)]
pub(super) struct ListStep {
    pub(super) key: u32,
    pub(super) what: StepEffect,
}

/// The effect of a step.
#[derive(Clone, Copy, Debug)]
pub(super) enum StepEffect {
    Append(Atom),
    /// Reads this many elements of the longest list.
    Read(u32),
    /// Reads a list that is neither a prefix nor an extension of the longest one.
    Odd,
}

/// A read that contradicts the longest list read so far.
#[derive(Debug)]
pub(super) struct OddRead {
    pub(super) txn: u32,
    /// The transaction that had read the longest list.
    pub(super) other: u32,
    pub(super) key: u32,
    /// The first position at which the two differ.
    pub(super) at: usize,
    /// Its elements from there on.
    pub(super) rest: Vec<Atom>,
}

/// The longest list read of one key, and the transaction that read it.
#[derive(Debug)]
pub(super) struct Longest {
    pub(super) key: Atom,
    pub(super) list: Vec<Atom>,
    pub(super) reader: u32,
}

/// The history, collected operation by operation.
#[derive(Debug, Default)]
pub(crate) struct Lists {
    pub(super) txns: Vec<Txn>,
    /// The end of each transaction's steps.
    step_ends: Vec<u32>,
    pub(super) steps: Vec<ListStep>,
    pub(super) keys: Vec<Longest>,
    key_numbers: FastMap<Atom, u32>,
    /// All are kept, because at read uncommitted only the whole history tells which are violations.
    pub(super) odd: Vec<OddRead>,
    odd_bytes: usize,
    pub(super) reads: usize,
    /// Failed appends, with their transactions.
    pub(super) failed: FastMap<(u32, Atom), Txn>,
    /// The reads that were left out.
    pub(super) skipped: MalformedOps,
    /// Why the history cannot be checked.
    pub(super) error: Option<String>,
}

impl Lists {
    pub(super) fn take(&mut self, op: &Operation<'_>) {
        if self.error.is_some() {
            return;
        }
        let (kind, txn) = (op.kind(), Txn::of(op));
        let number = self.txns.len() as u32;
        let mut skipped = std::mem::take(&mut self.skipped);
        let result = steps(op, &mut skipped, |step, key, value| {
            let key = self.key(key);
            match (step, kind) {
                (StepFunction::Append, EventKind::Fail) => {
                    self.failed.insert((key, Atom::from(value)), txn);
                }
                (StepFunction::Append, _) => {
                    self.steps.push(ListStep { key, what: StepEffect::Append(Atom::from(value)) });
                }
                (StepFunction::Read, EventKind::Ok) => {
                    let what = self.read(number, key, value)?;
                    self.reads += 1;
                    self.steps.push(ListStep { key, what });
                }
                (StepFunction::Read, _) => {}
                (StepFunction::Write, _) => {
                    return Err("a list supports append and read, not write".to_owned());
                }
            }
            if self.steps.len() >= UNCLEAR as usize {
                return Err("more than four billion steps".to_owned());
            }
            Ok(())
        });
        self.skipped = skipped;
        match result {
            Ok(true) if kind != EventKind::Fail => {
                self.txns.push(txn);
                self.step_ends.push(self.steps.len() as u32);
            }
            Ok(_) => {}
            Err(why) => self.error = Some(why),
        }
    }

    fn key(&mut self, key: Atom) -> u32 {
        *self.key_numbers.entry(key).or_insert_with(|| {
            self.keys.push(Longest { key, list: Vec::new(), reader: NONE });
            self.keys.len() as u32 - 1
        })
    }

    /// Compares a list with the longest one of its key, and keeps the longer of the two.
    fn read(&mut self, txn: u32, key: u32, value: &Value) -> Result<StepEffect, String> {
        let list = match value {
            Value::Array(list) => list.as_slice(),
            Value::Null => &[],
            other => return Err(format!("a list is read as an array, not as {other}")),
        };
        let longest = &mut self.keys[key as usize];
        let differs = list.iter().zip(&longest.list).position(|(a, &b)| Atom::from(a) != b);
        if let Some(at) = differs {
            let rest = Vec::from_iter(list[at..].iter().map(Atom::from));
            self.odd_bytes += size_of::<OddRead>() + size_of_val(rest.as_slice());
            self.odd.push(OddRead { txn, other: longest.reader, key, at, rest });
            return Ok(StepEffect::Odd);
        }
        if list.len() > longest.list.len() {
            longest.list.extend(list[longest.list.len()..].iter().map(Atom::from));
            longest.reader = txn;
        }
        Ok(StepEffect::Read(list.len() as u32))
    }

    /// Keeps only the reason why no more operations are taken.
    pub(super) fn given_up(why: String) -> Self {
        Lists { error: Some(why), ..Lists::default() }
    }

    /// An estimate of the memory used.
    pub(super) fn bytes(&self) -> usize {
        // An element that was read is also in one of the lists.
        let step = size_of::<ListStep>() + size_of::<Atom>();
        self.txns.len() * size_of::<Txn>() + self.steps.len() * step + self.odd_bytes
    }

    pub(super) fn chances(&self) -> Chances {
        let access = |step: &ListStep| match step.what {
            StepEffect::Append(_) => Access::Write,
            StepEffect::Read(0) => Access::ReadInitial,
            StepEffect::Read(_) | StepEffect::Odd => Access::ReadWritten,
        };
        let steps_of = |txn| self.steps[self.steps_of(txn)].iter().map(|step| (step.key, access(step)));
        let failed = self.failed.iter().map(|((key, _), txn)| (*key, txn));
        Chances::of(&self.txns, self.keys.len(), steps_of, failed)
    }

    /// The numbers of the steps of a transaction.
    pub(super) fn steps_of(&self, txn: u32) -> std::ops::Range<usize> {
        let txn = txn as usize;
        let begin = if txn == 0 { 0 } else { self.step_ends[txn - 1] as usize };
        begin..self.step_ends[txn] as usize
    }
}

/// The writer of every element of every longest list. A *place* is a position in the concatenation of all longest
/// lists, each with one additional place for its end.
#[derive(Debug)]
pub(super) struct Places {
    /// The first place of each key, and the total number.
    pub(super) base: Vec<u32>,
    /// The writer of the element at each place; `NONE` for ends, and if the writer is unknown.
    pub(super) writer: Vec<u32>,
    /// The place of the element that each step appends: `NONE` if nobody read it, or `UNCLEAR`.
    pub(super) of_step: Vec<u32>,
    /// Whether each transaction took effect: it completed, or another one read what it appended.
    pub(super) took_effect: Vec<bool>,
    /// Elements that were read and appended twice, with two of the transactions that appended them.
    pub(super) ambiguous: Vec<(u32, Atom, u32, u32)>,
    /// Places of elements that nobody appended.
    pub(super) unwritten: Vec<(u32, u32)>,
    /// Places of elements that also occur earlier in the same list.
    pub(super) repeated: Vec<(u32, u32)>,
}

impl Places {
    /// `None` if there are too many elements to number.
    pub(super) fn of(lists: &Lists) -> Option<Places> {
        let mut base = Vec::with_capacity(lists.keys.len() + 1);
        let mut total = 0_usize;
        for longest in &lists.keys {
            base.push(total as u32);
            total += longest.list.len() + 1;
        }
        if total >= super::super::graph::LABEL_MAX as usize {
            return None;
        }
        base.push(total as u32);
        let mut places = Places {
            base,
            writer: vec![NONE; total],
            of_step: vec![NONE; lists.steps.len()],
            took_effect: lists.txns.iter().map(|t| !t.is_open()).collect(),
            ambiguous: Vec::new(),
            unwritten: Vec::new(),
            repeated: Vec::new(),
        };
        places.find_writers(lists);
        Some(places)
    }

    fn find_writers(&mut self, lists: &Lists) {
        let mut appended: FastMap<(u32, Atom), (u32, u32)> = FastMap::default();
        let mut twice: FastMap<(u32, Atom), Vec<(u32, u32)>> = FastMap::default();
        for txn in 0..lists.txns.len() as u32 {
            for step in lists.steps_of(txn) {
                let ListStep { key, what: StepEffect::Append(element) } = lists.steps[step] else {
                    continue;
                };
                match appended.entry((key, element)) {
                    Entry::Vacant(entry) => {
                        entry.insert((txn, step as u32));
                    }
                    Entry::Occupied(first) => {
                        let all = twice.entry((key, element)).or_insert_with(|| vec![*first.get()]);
                        all.push((txn, step as u32));
                    }
                }
            }
        }
        for (key, longest) in (0_u32..).zip(&lists.keys) {
            for (place, &element) in (self.base[key as usize]..).zip(&longest.list) {
                if let Some(all) = twice.get(&(key, element)) {
                    self.ambiguous.push((key, element, all[0].0, all[1].0));
                    for &(_, step) in all {
                        self.of_step[step as usize] = UNCLEAR;
                    }
                } else if let Some(&(txn, step)) = appended.get(&(key, element)) {
                    if self.of_step[step as usize] == NONE {
                        self.writer[place as usize] = txn;
                        self.of_step[step as usize] = place;
                        self.took_effect[txn as usize] = true;
                    } else {
                        self.repeated.push((key, place));
                    }
                } else {
                    self.unwritten.push((key, place));
                }
            }
        }
    }

    /// The key of a place.
    pub(super) fn key(&self, place: u32) -> u32 {
        self.base.partition_point(|&base| base <= place) as u32 - 1
    }

    /// The place at the end of a key's longest list.
    pub(super) fn end(&self, key: u32) -> u32 {
        self.base[key as usize + 1] - 1
    }
}
