//! The final reads: every node takes and acknowledges jobs, until none is left unfinished.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::Duration;

use ordeal_core::{Ask, Consumer, EndState, Event, EventKind, Generator, Key, Next, Op};
use serde_json::Value;

use crate::objects::consumers::Deliveries;

/// How often in a row a queue must have no job to count as empty. One `take` may miss a job that is on its way.
const EMPTY_TAKES: u64 = 3;
/// The most operations of a node in a round, besides those for known jobs and queues, in case a queue never becomes empty.
const SPARE_OPERATIONS: u64 = 1_000;

/// How long a job may take to come back, once its queue no longer hides it. Many queues look for such jobs once a minute.
const REDELIVERY_SLACK: Duration = Duration::from_secs(90);

/// Whether this completion of an `ack` may have finished its job.
pub(super) fn may_finish(completion: &Event) -> bool {
    completion.kind == EventKind::Info || (completion.kind == EventKind::Ok && completion.value == true)
}

/// The jobs that the queues still owe.
pub(super) struct Unfinished {
    /// Those of the load, and any other that got a job.
    queues: BTreeSet<Key>,
    /// The jobs that were put or taken.
    known: HashSet<i64>,
    finished: HashSet<i64>,
    deliveries: Deliveries,
    /// For how long a job that was taken is promised to stay hidden.
    held_ms: Option<u64>,
}

impl Unfinished {
    pub(super) fn new(queues: u64, held_ms: Option<u64>) -> Self {
        let queues = (0..queues as i64).map(Key::Int).collect();
        Unfinished {
            queues,
            known: HashSet::new(),
            finished: HashSet::new(),
            deliveries: Deliveries::default(),
            held_ms,
        }
    }
}

impl EndState for Unfinished {
    fn observe(&mut self, op: &Op, completion: &Event) {
        self.queues.extend(op.key.clone().filter(|_| op.f == "put" && completion.kind != EventKind::Fail));
        match (&*op.f, completion.kind) {
            ("put", EventKind::Ok) => self.known.extend(op.value.as_i64()),
            ("take", EventKind::Ok) => {
                self.known.extend(completion.value.as_i64());
                self.deliveries.observe(op, completion);
            }
            ("ack", _) if may_finish(completion) => self.finished.extend(op.value.as_i64()),
            _ => {}
        }
    }

    fn patience(&self) -> Option<Duration> {
        Some(Duration::from_millis(self.held_ms?) + REDELIVERY_SLACK)
    }

    fn next_round(&mut self) -> Box<dyn Generator> {
        Box::new(Drain {
            queues: self.queues.iter().cloned().collect(),
            operations_max: SPARE_OPERATIONS
                + EMPTY_TAKES * self.queues.len() as u64
                + 2 * self.known.len() as u64,
            threads: HashMap::new(),
            taken: HashMap::new(),
        })
    }

    fn outstanding(&self) -> u64 {
        self.known.difference(&self.finished).count() as u64
    }

    fn consumers(&self) -> Vec<Consumer> {
        self.deliveries.consumers()
    }
}

/// One round.
struct Drain {
    queues: Vec<Key>,
    operations_max: u64,
    threads: HashMap<usize, Progress>,
    /// What the last operation of each process returned, if it was a `take`.
    taken: HashMap<u64, Value>,
}

#[derive(Default)]
struct Progress {
    queue: usize,
    empty_takes: u64,
    operations: u64,
}

impl Generator for Drain {
    fn next(&mut self, ask: Ask) -> Next {
        let progress = self.threads.entry(ask.thread).or_default();
        progress.operations += 1;
        match self.taken.remove(&ask.process) {
            Some(Value::Null) => progress.empty_takes += 1,
            Some(job) => {
                progress.empty_takes = 0;
                return Next::Op(Op::new("ack", self.queues[progress.queue].clone(), job));
            }
            None => {}
        }
        if progress.empty_takes == EMPTY_TAKES {
            (progress.queue, progress.empty_takes) = (progress.queue + 1, 0);
        }
        match self.queues.get(progress.queue).filter(|_| progress.operations <= self.operations_max) {
            Some(queue) => Next::Op(Op::new("take", queue.clone(), Value::Null)),
            None => Next::Exhausted,
        }
    }

    fn observe(&mut self, event: &Event) {
        if event.f == "take" && event.kind == EventKind::Ok {
            self.taken.extend(event.process.client().map(|process| (process, event.value.clone())));
        }
    }
}
