//! The final reads: every node runs each final operation on every key that was written.

use std::collections::{HashSet, VecDeque};

use ordeal_core::{EndState, Event, EventKind, Generator, Key, Op, Plan, Rng};

use super::declared::{Functions, Values};
use crate::final_reads::on_every_node;

/// Of more keys than this, only the newest are read.
const KEYS_MAX: usize = 10_000;

pub(super) struct Finals {
    functions: Functions,
    seed: u64,
    /// The number of keys that the load began with.
    first_keys: i64,
    /// The keys to read, oldest first.
    keys: VecDeque<Key>,
    known: HashSet<Key>,
}

impl Finals {
    pub(super) fn new(functions: Functions, plan: &Plan) -> Self {
        Finals {
            functions,
            seed: plan.seed,
            first_keys: plan.keys.max(1) as i64,
            keys: VecDeque::new(),
            known: HashSet::new(),
        }
    }
}

impl EndState for Finals {
    fn observe(&mut self, op: &Op, completion: &Event) {
        let may_have_written = completion.kind != EventKind::Fail
            && self.functions.iter().any(|(f, fields)| *f == op.f && !fields.read);
        if let Some(key) = op.key.as_ref().filter(|key| may_have_written && !self.known.contains(key)) {
            self.known.insert(key.clone());
            self.keys.push_back(key.clone());
        }
        if self.keys.len() > KEYS_MAX
            && let Some(oldest) = self.keys.pop_front()
        {
            self.known.remove(&oldest);
        }
    }

    fn next_round(&mut self) -> Box<dyn Generator> {
        let mut values = Values { rng: Rng::fork(self.seed, "final reads"), unique: 0 };
        let keys = if self.keys.is_empty() { vec![Key::Int(0)] } else { self.keys.iter().cloned().collect() };
        let mut reads = Vec::new();
        for (f, fields) in self.functions.iter().filter(|(_, fields)| fields.is_final) {
            // A value that names a key names the operation's own, or else each in turn.
            let mut read = |key, named| Op { f: (*f).into(), key, value: values.of(fields, &[named]) };
            let number = |key: &Key| if let Key::Int(number) = key { *number } else { 0 };
            let mut all: Vec<Op> = match fields.key {
                true => keys.iter().map(|key| read(Some(key.clone()), number(key))).collect(),
                false => (0..self.first_keys).map(|named| read(None, named)).collect(),
            };
            all.dedup();
            reads.extend(all);
        }
        on_every_node(reads)
    }

    /// Only the model knows what the reads must show.
    fn outstanding(&self) -> u64 {
        0
    }
}
