//! Empties the queues in the end, until every acknowledged value has come out.

use std::collections::{HashMap, HashSet};

use ordeal_core::{Ask, EndState, Event, EventKind, Generator, Key, Next, Op, Plan};
use serde_json::Value;

use crate::objects::abilities::supports;
use crate::objects::read_all;

/// The values that the queues still owe.
pub(super) struct Backlog {
    plan: Plan,
    queues: HashMap<Option<Key>, Queue>,
    /// The number of enqueues, whatever their outcome.
    enqueues: u64,
}

#[derive(Default)]
struct Queue {
    acknowledged: Vec<i64>,
    delivered: HashSet<i64>,
    /// Each dequeue of unknown outcome may have taken a value.
    unknown_dequeues: usize,
}

impl Backlog {
    pub(super) fn new(plan: &Plan) -> Self {
        Backlog { plan: plan.clone(), queues: HashMap::new(), enqueues: 0 }
    }
}

impl EndState for Backlog {
    fn observe(&mut self, op: &Op, completion: &Event) {
        let queue = self.queues.entry(op.key.clone()).or_default();
        self.enqueues += u64::from(op.f == "enqueue");
        match (&*op.f, completion.kind, &completion.value) {
            ("enqueue", EventKind::Ok, _) => queue.acknowledged.extend(op.value.as_i64()),
            (_, EventKind::Ok, Value::Array(values)) => {
                queue.delivered.extend(values.iter().filter_map(Value::as_i64));
            }
            (_, EventKind::Ok, value) => queue.delivered.extend(value.as_i64()),
            ("dequeue", EventKind::Info, _) => queue.unknown_dequeues += 1,
            _ => {}
        }
    }

    fn next_round(&mut self) -> Box<dyn Generator> {
        if supports(&self.plan, "drain") {
            return read_all(&self.plan, "drain");
        }
        let keys = self.plan.keys;
        Box::new(Dequeues {
            keys,
            limit: keys + 2 * self.enqueues,
            threads: HashMap::new(),
            empty: HashSet::new(),
        })
    }

    fn outstanding(&self) -> u64 {
        let owed = |queue: &Queue| {
            let missing = queue.acknowledged.iter().filter(|value| !queue.delivered.contains(value));
            missing.count().saturating_sub(queue.unknown_dequeues) as u64
        };
        self.queues.values().map(owed).sum()
    }
}

/// Replaces `drain`: every node dequeues from each queue until it is empty.
struct Dequeues {
    keys: u64,
    /// The most dequeues of a thread, in case a queue never becomes empty.
    limit: u64,
    /// The current key of each thread, and its number of dequeues.
    threads: HashMap<usize, (u64, u64)>,
    /// The processes whose last dequeue found nothing.
    empty: HashSet<u64>,
}

impl Generator for Dequeues {
    fn next(&mut self, ask: Ask) -> Next {
        let (key, dequeues) = self.threads.entry(ask.thread).or_default();
        *key += u64::from(self.empty.remove(&ask.process));
        *dequeues += 1;
        match *key < self.keys && *dequeues <= self.limit {
            true => Next::Op(Op::new("dequeue", Key::Int(*key as i64), Value::Null)),
            false => Next::Exhausted,
        }
    }

    fn observe(&mut self, event: &Event) {
        if event.kind == EventKind::Ok && event.value.is_null() {
            self.empty.extend(event.process.client());
        }
    }
}
