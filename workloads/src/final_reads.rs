//! Final reads that are known in advance.

use std::collections::VecDeque;

use ordeal_core::{Ask, EachThread, Generator, Next, Op, Sequence};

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
