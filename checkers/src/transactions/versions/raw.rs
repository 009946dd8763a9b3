//! The reads and writes of a history, collected operation by operation.

use ordeal_core::{EventKind, Operation};

use crate::history::hashing::FastMap;
use crate::history::recall::MalformedOps;
use crate::history::value::Atom;
use crate::transactions::chances::{Access, Chances};
use crate::transactions::steps::{StepFunction, Txn, UNTIMED, steps};

/// The limit that keeps all numbers derived from steps within 32 bits.
const STEPS_MAX: usize = u32::MAX as usize / 4;

/// A step of a transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RawStep {
    pub(crate) key: u32,
    pub(crate) writes: bool,
    pub(crate) value: Atom,
}

/// What was collected so far.
#[derive(Debug, Default)]
pub(crate) struct Raw {
    pub(crate) txns: Vec<Txn>,
    step_ends: Vec<u32>,
    pub(crate) steps: Vec<RawStep>,
    pub(crate) keys: Vec<Atom>,
    key_numbers: FastMap<Atom, u32>,
    pub(crate) reads: usize,
    /// Failed writes, with their transactions.
    pub(super) failed: FastMap<(u32, Atom), Txn>,
    /// Transactions of unknown outcome that certainly took effect, if more is known than their values show.
    pub(crate) seen: Vec<bool>,
    /// The reads that were left out.
    pub(crate) skipped: MalformedOps,
    /// Why the history cannot be checked.
    pub(crate) error: Option<String>,
}

impl Raw {
    /// An empty history on these keys; steps are pushed, and each transaction is ended.
    pub(crate) fn on(keys: Vec<Atom>) -> Raw {
        Raw { keys, ..Raw::default() }
    }

    /// Whether it is from a format without real time.
    pub(crate) fn is_untimed(&self) -> bool {
        self.txns.iter().all(|txn| txn.end == UNTIMED)
    }

    /// Ends a transaction, which consists of all steps since the previous one.
    pub(crate) fn end(&mut self, txn: Txn) {
        self.txns.push(txn);
        self.step_ends.push(self.steps.len() as u32);
    }

    pub(crate) fn take(&mut self, op: &Operation<'_>) {
        if self.error.is_some() {
            return;
        }
        let (kind, txn) = (op.kind(), Txn::of(op));
        let mut skipped = std::mem::take(&mut self.skipped);
        let result = steps(op, &mut skipped, |step, key, value| {
            let (key, value) = (self.key(key), Atom::from(value));
            match (step, kind) {
                (StepFunction::Append, _) => {
                    return Err("a register supports read and write, not append".to_owned());
                }
                (StepFunction::Write, EventKind::Fail) => {
                    self.failed.insert((key, value), txn);
                }
                (StepFunction::Read, EventKind::Fail) => {}
                _ => {
                    let writes = step == StepFunction::Write;
                    self.reads += usize::from(!writes && kind == EventKind::Ok);
                    self.steps.push(RawStep { key, writes, value });
                }
            }
            if self.steps.len() >= STEPS_MAX {
                return Err("more than a billion steps".to_owned());
            }
            Ok(())
        });
        self.skipped = skipped;
        match result {
            Ok(true) if kind != EventKind::Fail => self.end(txn),
            Ok(_) => {}
            Err(why) => self.error = Some(why),
        }
    }

    /// The same history with each step as a transaction of its own; `lane` returns its lane.
    pub(crate) fn apart(self, lane: impl Fn(bool) -> u8) -> Raw {
        let mut txns = Vec::with_capacity(self.steps.len());
        for (t, txn) in (0_u32..).zip(&self.txns) {
            txns.extend(self.steps_of(t).map(|step| Txn { lane: lane(self.steps[step].writes), ..*txn }));
        }
        let step_ends = (1..=self.steps.len() as u32).collect();
        Raw { txns, step_ends, ..self }
    }

    #[inline]
    fn key(&mut self, key: Atom) -> u32 {
        *self.key_numbers.entry(key).or_insert_with(|| {
            self.keys.push(key);
            self.keys.len() as u32 - 1
        })
    }

    pub(crate) fn steps_of(&self, txn: u32) -> std::ops::Range<usize> {
        let txn = txn as usize;
        let begin = if txn == 0 { 0 } else { self.step_ends[txn - 1] as usize };
        begin..self.step_ends[txn] as usize
    }

    pub(in crate::transactions) fn chances(&self, initial: Atom) -> Chances {
        let access = |step: &RawStep| match step {
            RawStep { writes: true, .. } => Access::Write,
            RawStep { value, .. } if *value == initial => Access::ReadInitial,
            RawStep { .. } => Access::ReadWritten,
        };
        let steps_of = |txn| self.steps[self.steps_of(txn)].iter().map(|step| (step.key, access(step)));
        let failed = self.failed.iter().map(|((key, _), txn)| (*key, txn));
        Chances::of(&self.txns, self.keys.len(), steps_of, failed)
    }

    /// A transaction with its steps.
    pub(crate) fn did(&self, txn: u32) -> String {
        let steps = self.steps_of(txn).map(|step| {
            let RawStep { key, writes, value } = self.steps[step];
            format!("{} {} {value}", if writes { "w" } else { "r" }, self.keys[key as usize])
        });
        let of = &self.txns[txn as usize];
        format!("{} ({}): {}", of.name(), of.client(), steps.collect::<Vec<_>>().join(", "))
    }
}
