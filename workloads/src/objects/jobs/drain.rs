//! The final reads: every node takes and acknowledges jobs, until none is left unfinished.

use std::collections::{HashMap, HashSet};

use ordeal_core::{Ask, EndState, Event, EventKind, Generator, Key, Next, Op};
use serde_json::Value;

/// How often in a row a queue must have no job to count as empty. One `take` may miss a job that is on its way.
const EMPTY_TAKES: u64 = 3;
/// The most operations of a node in a round, besides those for known jobs, in case a queue never becomes empty.
const SPARE_OPERATIONS: u64 = 1_000;

/// Whether this completion of an `ack` may have finished its job.
pub(super) fn may_finish(completion: &Event) -> bool {
    completion.kind == EventKind::Info || (completion.kind == EventKind::Ok && completion.value == true)
}

/// The jobs that the queues still owe.
pub(super) struct Unfinished {
    queues: u64,
    /// The jobs that were put or taken.
    known: HashSet<i64>,
    finished: HashSet<i64>,
}

impl Unfinished {
    pub(super) fn new(queues: u64) -> Self {
        Unfinished { queues, known: HashSet::new(), finished: HashSet::new() }
    }
}

impl EndState for Unfinished {
    fn observe(&mut self, op: &Op, completion: &Event) {
        match (&*op.f, completion.kind) {
            ("put", EventKind::Ok) => self.known.extend(op.value.as_i64()),
            ("take", EventKind::Ok) => self.known.extend(completion.value.as_i64()),
            ("ack", _) if may_finish(completion) => self.finished.extend(op.value.as_i64()),
            _ => {}
        }
    }

    fn next_round(&mut self) -> Box<dyn Generator> {
        Box::new(Drain {
            queues: self.queues,
            operations_max: SPARE_OPERATIONS + 2 * self.known.len() as u64,
            threads: HashMap::new(),
            taken: HashMap::new(),
        })
    }

    fn outstanding(&self) -> u64 {
        self.known.difference(&self.finished).count() as u64
    }
}

/// One round.
struct Drain {
    queues: u64,
    operations_max: u64,
    threads: HashMap<usize, Progress>,
    /// What the last operation of each process returned, if it was a `take`.
    taken: HashMap<u64, Value>,
}

#[derive(Default)]
struct Progress {
    queue: u64,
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
                return Next::Op(Op::new("ack", Key::Int(progress.queue as i64), job));
            }
            None => {}
        }
        if progress.empty_takes == EMPTY_TAKES {
            (progress.queue, progress.empty_takes) = (progress.queue + 1, 0);
        }
        match progress.queue < self.queues && progress.operations <= self.operations_max {
            true => Next::Op(Op::new("take", Key::Int(progress.queue as i64), Value::Null)),
            false => Next::Exhausted,
        }
    }

    fn observe(&mut self, event: &Event) {
        if event.f == "take" && event.kind == EventKind::Ok {
            self.taken.extend(event.process.client().map(|process| (process, event.value.clone())));
        }
    }
}
