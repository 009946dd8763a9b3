//! The load: movements, some stock-takes, reads, and some retries of updates.

use std::collections::HashMap;

use ordeal_core::{Ask, Event, EventKind, Generator, Next, Op, Plan, Rng};

use super::{InventoryOp, sku};
use crate::draw::{Keys, Readers};

/// How often each operation is drawn, in percent, by clients that also write.
const MOVEMENTS: u64 = 72;
const COUNTS: u64 = 10;
/// The largest movement and the largest count.
const MOVED_MAX: u64 = 50;
const COUNTED_MAX: u64 = 500;
/// How often an update is sent again after it succeeded, as after a lost response.
const AGAIN: f64 = 0.08;

/// The load.
pub(super) struct Load {
    rng: Rng,
    skus: Keys,
    readers: Readers,
    /// The number of requests so far; each is unique in a run.
    requests: u64,
    /// The pending update of each client, with its node.
    open: HashMap<u64, (usize, Op)>,
    /// The next update to send again, for each node.
    again: HashMap<usize, Op>,
}

impl Load {
    pub(super) fn new(plan: &Plan) -> Self {
        Load {
            rng: Rng::fork(plan.seed, "operations"),
            skus: Keys::new(plan, plan.keys),
            readers: Readers::new(plan, plan.nodes),
            requests: 0,
            open: HashMap::new(),
            again: HashMap::new(),
        }
    }

    fn draw(&mut self, writes: bool) -> InventoryOp {
        let sku = sku(self.skus.next(&mut self.rng));
        let draw = self.rng.below(100);
        if !writes || draw >= MOVEMENTS + COUNTS {
            return InventoryOp::Read { sku };
        }
        self.requests += 1;
        let request = self.requests;
        if draw < COUNTS {
            return InventoryOp::Count { sku, level: self.rng.below(COUNTED_MAX + 1) as i64, request };
        }
        let moved = 1 + self.rng.below(MOVED_MAX) as i64;
        let delta = if self.rng.chance(0.5) { moved } else { -moved };
        InventoryOp::Move { sku, delta, request }
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let writes = !self.readers.must_read(ask);
        let again = if writes { self.again.remove(&ask.node) } else { None };
        let op = again.unwrap_or_else(|| self.draw(writes).into());
        if matches!(&*op.f, "move" | "count") {
            self.open.insert(ask.process, (ask.node, op.clone()));
        }
        Next::Op(op)
    }

    fn observe(&mut self, event: &Event) {
        let Some(process) = event.process.client().filter(|_| event.kind != EventKind::Invoke) else {
            return;
        };
        let Some((node, op)) = self.open.remove(&process) else { return };
        if event.kind == EventKind::Ok && event.value.get("vector").is_some() && self.rng.chance(AGAIN) {
            self.again.insert(node, op);
        }
    }
}
