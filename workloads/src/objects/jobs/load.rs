//! The load: clients put and take jobs, and acknowledge most of those that they take.

use std::collections::HashMap;

use ordeal_core::{Ask, Event, EventKind, Generator, Key, Next, Op, Plan, Rng};
use serde_json::Value;

use crate::load::draw::Keys;

/// One in this many operations of a client without a job is a put.
const PUTS_ONE_IN: u64 = 3;
/// The same while the backlog is long, so that a slow system can work it off in the end.
const PUTS_ONE_IN_WHEN_BEHIND: u64 = 30;
/// The number of unfinished jobs that make a long backlog.
const BACKLOG: u64 = 32;
/// One in this many jobs that are taken is not acknowledged.
const ABANDONED_ONE_IN: u64 = 5;

pub(super) struct Load {
    rng: Rng,
    keys: Keys,
    /// The last job put; every job is unique in a run.
    put: i64,
    taken: u64,
    backlog: u64,
    /// The next operation of each process that holds a job.
    acks: HashMap<u64, Op>,
}

impl Load {
    pub(super) fn new(plan: &Plan, queues: u64) -> Self {
        let rng = Rng::fork(plan.seed, "operations");
        Load { rng, keys: Keys::new(plan, queues), put: 0, taken: 0, backlog: 0, acks: HashMap::new() }
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        if let Some(ack) = self.acks.remove(&ask.process) {
            return Next::Op(ack);
        }
        let key = Key::Int(self.keys.next(&mut self.rng, ask.focus) as i64);
        let puts_one_in = if self.backlog < BACKLOG { PUTS_ONE_IN } else { PUTS_ONE_IN_WHEN_BEHIND };
        if self.rng.below(puts_one_in) > 0 {
            return Next::Op(Op::new("take", key, Value::Null));
        }
        self.put += 1;
        Next::Op(Op::new("put", key, self.put.into()))
    }

    fn observe(&mut self, event: &Event) {
        let (Some(process), Some(key)) = (event.process.client(), &event.key) else { return };
        match (&*event.f, event.kind) {
            ("put", EventKind::Ok) => self.backlog += 1,
            ("take", EventKind::Ok) if !event.value.is_null() => {
                self.taken += 1;
                if !self.taken.is_multiple_of(ABANDONED_ONE_IN) {
                    self.acks.insert(process, Op::new("ack", key.clone(), event.value.clone()));
                }
            }
            ("ack", _) if super::drain::may_finish(event) => self.backlog = self.backlog.saturating_sub(1),
            _ => {}
        }
    }

    fn may_go(&self, process: u64) -> bool {
        !self.acks.contains_key(&process)
    }
}
