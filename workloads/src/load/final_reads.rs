//! Final reads that are known in advance, and those of further keys that were written.

use std::collections::{HashMap, HashSet, VecDeque};

use ordeal_core::{
    Ask, EachThread, EndState, Event, EventKind, Generator, Next, Op, Plan, Sequence, Workload,
};
use serde_json::Value;

use crate::load::read_back::ReadBack;

/// Every node runs these operations, in order.
pub(crate) fn on_every_node(ops: impl IntoIterator<Item = impl Into<Op>>) -> Box<dyn Generator> {
    let ops: Vec<Op> = ops.into_iter().map(Into::into).collect();
    Box::new(EachThread::new(move || Sequence::new(ops.clone())))
}

/// The operations that each thread has left. Further threads have none.
pub(crate) struct ByThread(pub(crate) Vec<VecDeque<Op>>);

impl Generator for ByThread {
    fn next(&mut self, ask: Ask) -> Next {
        self.0.get_mut(ask.thread).and_then(VecDeque::pop_front).map_or(Next::Exhausted, Next::Op)
    }
}

/// A workload's own final reads, which must not depend on answers. Then every node reads the written keys that they lack.
pub(crate) struct EveryKey {
    workload: &'static dyn Workload,
    plan: Plan,
    read_back: ReadBack,
}

impl EveryKey {
    pub(crate) fn new(workload: &'static dyn Workload, plan: &Plan) -> Self {
        EveryKey { workload, plan: plan.clone(), read_back: ReadBack::new(workload, plan) }
    }

    /// The reads that are owed, and that no thread has among the workload's own.
    fn further(&self) -> Vec<Op> {
        let (mut own, mut covered) = (self.workload.final_generator(&self.plan), HashSet::new());
        for thread in 0..self.plan.all_nodes().max(1) {
            while let Next::Op(op) =
                own.next(Ask { process: thread as u64, thread, node: thread, ..Ask::default() })
            {
                covered.extend(self.read_back.reads_in(&op.f, op.key.as_ref(), &op.value));
            }
        }
        let lacking = self.read_back.owed().into_iter().filter(|read| !covered.contains(read));
        // A stream of events is read from its beginning.
        let input = |f: &str| if f == "events" { 0.into() } else { Value::Null };
        lacking.map(|(f, key)| Op { value: input(&f), f: f.into(), key }).collect()
    }
}

impl EndState for EveryKey {
    fn observe(&mut self, op: &Op, completion: &Event) {
        if completion.kind != EventKind::Fail {
            self.read_back.take(&op.f, op.key.as_ref(), &op.value);
        }
    }

    fn next_round(&mut self) -> Box<dyn Generator> {
        let own = self.workload.final_generator(&self.plan);
        Box::new(Round { own, further: self.further(), places: HashMap::new() })
    }

    fn outstanding(&self) -> u64 {
        0
    }
}

struct Round {
    own: Box<dyn Generator>,
    further: Vec<Op>,
    /// How many of those each thread has begun.
    places: HashMap<usize, usize>,
}

impl Generator for Round {
    fn next(&mut self, ask: Ask) -> Next {
        match self.own.next(ask) {
            Next::Exhausted => {
                let place = self.places.entry(ask.thread).or_default();
                *place += 1;
                self.further.get(*place - 1).cloned().map_or(Next::Exhausted, Next::Op)
            }
            next => next,
        }
    }
}
