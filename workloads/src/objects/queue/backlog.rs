//! Empties the queues in the end, until every acknowledged value has come out.

use std::collections::{BTreeSet, HashMap, HashSet};

use ordeal_core::{Ask, Consumer, EndState, Event, EventKind, Generator, Key, Next, Op, Plan};
use serde_json::Value;

use crate::load::final_reads::on_every_node;
use crate::objects::abilities::supports;
use crate::objects::consumers::Deliveries;

/// The values that the queues still owe.
pub(super) struct Backlog {
    plan: Plan,
    queues: HashMap<Option<Key>, Queue>,
    /// The number of enqueues, whatever their outcome.
    enqueues: u64,
    deliveries: Deliveries,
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
        Backlog { plan: plan.clone(), queues: HashMap::new(), enqueues: 0, deliveries: Deliveries::default() }
    }
}

impl EndState for Backlog {
    fn observe(&mut self, op: &Op, completion: &Event) {
        let queue = self.queues.entry(op.key.clone()).or_default();
        self.enqueues += u64::from(op.f == "enqueue");
        if op.f == "dequeue" {
            self.deliveries.observe(op, completion);
        }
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
        let planned = (0..self.plan.keys as i64).map(Key::Int);
        let keys: BTreeSet<Key> = planned.chain(self.queues.keys().flatten().cloned()).collect();
        if supports(&self.plan, "drain") {
            return on_every_node(keys.into_iter().map(|key| Op::new("drain", key, Value::Null)));
        }
        Box::new(Dequeues {
            limit: keys.len() as u64 + 2 * self.enqueues,
            keys: keys.into_iter().collect(),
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

    fn consumers(&self) -> Vec<Consumer> {
        self.deliveries.consumers()
    }
}

/// Replaces `drain`: every node dequeues from each queue until it is empty.
struct Dequeues {
    keys: Vec<Key>,
    /// The most dequeues of a thread, in case a queue never becomes empty.
    limit: u64,
    /// The current key of each thread, and its number of dequeues.
    threads: HashMap<usize, (usize, u64)>,
    /// The processes whose last dequeue found nothing.
    empty: HashSet<u64>,
}

impl Generator for Dequeues {
    fn next(&mut self, ask: Ask) -> Next {
        let (key, dequeues) = self.threads.entry(ask.thread).or_default();
        *key += usize::from(self.empty.remove(&ask.process));
        *dequeues += 1;
        match self.keys.get(*key).filter(|_| *dequeues <= self.limit) {
            Some(key) => Next::Op(Op::new("dequeue", key.clone(), Value::Null)),
            None => Next::Exhausted,
        }
    }

    fn observe(&mut self, event: &Event) {
        if event.kind == EventKind::Ok && event.value.is_null() {
            self.empty.extend(event.process.client());
        }
    }
}
