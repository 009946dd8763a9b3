//! The load: puts and deletions, one lasting subscription on each node, and short ones that begin in the past.

use std::collections::{HashMap, VecDeque};

use ordeal_core::{Ask, Event, EventKind, Generator, Key, Next, Op, Plan, Rng};
use serde_json::Value;

use super::delivery::Delivery;
use crate::draw::{Keys, Readers};
use crate::objects::abilities::is_in_load;

/// One in this many operations is a `watch`, for clients that also write. It is rare, because it may wait.
const WATCHES_ONE_IN: u64 = 32;
/// One in this many writes is a deletion.
const DELETIONS_ONE_IN: u64 = 3;
/// The probability that a short subscription ends after a call that returned changes.
const END_PROBABILITY: f64 = 0.5;
/// A subscription begins at most 2 to the power of this many changes back.
const BACK_LOG2: u64 = 8;

pub(super) struct Load {
    rng: Rng,
    keys: Keys,
    readers: Readers,
    nodes: usize,
    has_delete: bool,
    /// The last value put; every value is unique in a run.
    put: i64,
    /// The revisions of the last acknowledged changes of each entry, the newest first.
    recent: HashMap<Key, VecDeque<u64>>,
    /// By process. After a failure, the next call resumes at the same revision.
    subscriptions: HashMap<u64, Subscription>,
}

struct Subscription {
    key: Key,
    next: u64,
    is_lasting: bool,
}

impl Load {
    pub(super) fn new(plan: &Plan, entries: u64) -> Self {
        Load {
            rng: Rng::fork(plan.seed, "operations"),
            keys: Keys::new(plan, entries),
            readers: Readers::new(plan, plan.nodes),
            nodes: plan.nodes.max(1),
            has_delete: is_in_load(plan, "delete"),
            put: 0,
            recent: HashMap::new(),
            subscriptions: HashMap::new(),
        }
    }

    fn watch(&mut self, ask: Ask, key: Key) -> Op {
        let subscription = self.subscriptions.entry(ask.process).or_insert_with(|| {
            let span = 1 << self.rng.between(0, BACK_LOG2);
            let back = self.rng.below(span) as usize;
            let start = self.recent.get(&key).and_then(|recent| recent.get(back));
            // The second client of a node only reads in the usual mix, so no unknown outcome replaces it.
            Subscription { key, next: start.copied().unwrap_or(1), is_lasting: ask.thread / self.nodes == 1 }
        });
        Op::new("watch", subscription.key.clone(), subscription.next.into())
    }

    fn advance(&mut self, process: u64, delivery: &Delivery) {
        let Some(subscription) = self.subscriptions.get_mut(&process) else { return };
        subscription.next = subscription.next.max(delivery.end());
        let has_changes = matches!(delivery, Delivery::Changes(changes) if !changes.is_empty());
        if has_changes && !subscription.is_lasting && self.rng.chance(END_PROBABILITY) {
            self.subscriptions.remove(&process);
        }
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let key = Key::Int(self.keys.next(&mut self.rng) as i64);
        Next::Op(if self.readers.must_read(ask) || self.rng.below(WATCHES_ONE_IN) == 0 {
            self.watch(ask, key)
        } else if self.has_delete && self.rng.below(DELETIONS_ONE_IN) == 0 {
            Op::new("delete", key, Value::Null)
        } else {
            self.put += 1;
            Op::new("put", key, self.put.into())
        })
    }

    fn observe(&mut self, event: &Event) {
        let (Some(process), Some(key)) = (event.process.client(), &event.key) else { return };
        match (event.kind, event.value.as_u64()) {
            (EventKind::Info, _) => _ = self.subscriptions.remove(&process),
            (EventKind::Ok, Some(revision)) => {
                let recent = self.recent.entry(key.clone()).or_default();
                recent.push_front(revision);
                recent.truncate(1 << BACK_LOG2);
            }
            (EventKind::Ok, None) => {
                if let Some(delivery) = Delivery::parse(&event.value) {
                    self.advance(process, &delivery);
                }
            }
            _ => {}
        }
    }
}
