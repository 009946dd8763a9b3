//! The load: puts and deletions, one lasting subscription on each node, and short ones that begin in the past. With
//! [`STARTS`], some of both kinds begin at a revision that does not exist yet.

use std::collections::{HashMap, VecDeque};

use ordeal_core::{Ask, Event, EventKind, Generator, Key, Next, Op, Plan, Promise, Rng};
use serde_json::Value;

use super::delivery::Delivery;
use crate::load::draw::{Keys, Readers, Setting};
use crate::objects::abilities::is_in_load;
use crate::objects::resting::Resting;
use crate::promises::{one_of, promised};

const VALUES: &[&str] = &["past", "any"];
/// Where subscriptions begin.
pub(crate) const STARTS: Setting = Setting {
    promise: Promise {
        name: "starts",
        about: "`past`: subscriptions begin at a revision that exists; `any`: some begin in the future",
        default: VALUES[0],
        check: |text| one_of(text, VALUES),
    },
    values: VALUES,
};

/// One in this many operations is a `watch`, for clients that also write. It is rare, because it may wait.
const WATCHES_ONE_IN: u64 = 32;
/// One in this many writes is a deletion.
const DELETIONS_ONE_IN: u64 = 3;
/// The probability that a short subscription ends after a call that returned changes.
const END_PROBABILITY: f64 = 0.5;
/// A subscription begins at most 2 to the power of this many changes back.
const BACK_LOG2: u64 = 8;
/// The share of subscriptions that begin in the future, if any do.
const FUTURE_PROBABILITY: f64 = 0.5;
/// They begin at most 2 to the power of this many revisions ahead, so that some are reached soon, and some never.
const AHEAD_LOG2: u64 = 20;
/// A short one of them is given up after at most this many calls without a change.
const EMPTY_CALLS_MAX: u64 = 4;
/// With this many resting keys, the next turn deletes one. So keys of all ages are deleted.
const RESTING_MAX: usize = 12;

pub(super) struct Load {
    rng: Rng,
    keys: Keys,
    readers: Readers,
    nodes: usize,
    has_delete: bool,
    has_future: bool,
    resting: Resting,
    /// The resting keys that were put, and not deleted.
    rested: Vec<i64>,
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
    /// How many more calls may return nothing; `None`: any number.
    empty_calls: Option<u64>,
}

impl Load {
    pub(super) fn new(plan: &Plan, entries: u64) -> Self {
        Load {
            rng: Rng::fork(plan.seed, "operations"),
            keys: Keys::new(plan, entries),
            readers: Readers::new(plan, plan.nodes),
            nodes: plan.nodes.max(1),
            has_delete: is_in_load(plan, "delete"),
            has_future: promised(plan, &STARTS.promise) == "any",
            resting: Resting::new(plan),
            rested: Vec::new(),
            put: 0,
            recent: HashMap::new(),
            subscriptions: HashMap::new(),
        }
    }

    fn watch(&mut self, ask: Ask, key: Key) -> Op {
        let subscription = self.subscriptions.entry(ask.process).or_insert_with(|| {
            // The second client of a node only reads in the usual mix, so no unknown outcome replaces it.
            let is_lasting = ask.thread / self.nodes == 1;
            let recent = |back: u64| self.recent.get(&key)?.get(back as usize).copied();
            if self.has_future && self.rng.chance(FUTURE_PROBABILITY) {
                let span = 1 << self.rng.between(0, AHEAD_LOG2);
                let next = recent(0).unwrap_or(1).saturating_add(span + self.rng.below(span));
                let empty_calls = (!is_lasting).then(|| self.rng.between(1, EMPTY_CALLS_MAX));
                return Subscription { key, next, is_lasting, empty_calls };
            }
            let span = 1 << self.rng.between(0, BACK_LOG2);
            let next = recent(self.rng.below(span)).unwrap_or(1);
            Subscription { key, next, is_lasting, empty_calls: None }
        });
        Op::new("watch", subscription.key.clone(), subscription.next.into())
    }

    fn advance(&mut self, process: u64, delivery: &Delivery) {
        let Some(subscription) = self.subscriptions.get_mut(&process) else { return };
        subscription.next = subscription.next.max(delivery.end());
        let has_changes = matches!(delivery, Delivery::Changes(changes) if !changes.is_empty());
        subscription.empty_calls = subscription.empty_calls.filter(|_| !has_changes).map(|calls| calls - 1);
        if subscription.empty_calls == Some(0)
            || has_changes && !subscription.is_lasting && self.rng.chance(END_PROBABILITY)
        {
            self.subscriptions.remove(&process);
        }
    }

    fn put(&mut self, key: Key) -> Op {
        self.put += 1;
        Op::new("put", key, self.put.into())
    }

    fn write_resting(&mut self) -> Op {
        if self.has_delete && self.rested.len() >= RESTING_MAX {
            let place = self.rng.below(self.rested.len() as u64) as usize;
            return Op::new("delete", Key::Int(self.rested.swap_remove(place)), Value::Null);
        }
        let key = self.resting.fresh_key();
        self.rested.push(key);
        self.put(Key::Int(key))
    }
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let key = Key::Int(self.keys.next(&mut self.rng, ask.focus) as i64);
        Next::Op(if self.readers.must_read(ask) || self.rng.below(WATCHES_ONE_IN) == 0 {
            self.watch(ask, key)
        } else if self.resting.has_turn() {
            self.write_resting()
        } else if self.has_delete && self.rng.below(DELETIONS_ONE_IN) == 0 {
            Op::new("delete", key, Value::Null)
        } else {
            self.put(key)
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
