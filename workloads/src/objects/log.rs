//! `log`: numbered logs, to which unique entries are appended.
//!
//! Promise: all nodes have the same order of entries, which never changes, and every acknowledged entry stays in it. A
//! read may lag behind.

use ordeal_checkers::{LogOffsets, LogPrefix, SetDurability, Stats};
use ordeal_core::{Ask, Checker, EndState, Event, EventKind, Generator, Key, Next, Op, Plan, Rng, Workload};
use serde_json::{Value, json};
use std::collections::HashMap;

use super::abilities::{is_in_load, omit};
use super::end_state::{Contents, replicas};
use super::{Answer, Call, Missing, are_integers, is_integer, is_integer_or_null, read_all};
use crate::load::draw::{Keys, MIX, Readers, SKEW};

/// The workload's name.
pub const NAME: &str = "log";

/// A one-line description.
pub const ABOUT: &str = "numbered logs: append an entry, read all, poll from an offset";

/// Its operations.
pub const CALLS: &[Call] = &[
    Call {
        f: "append",
        about: "append an entry to the log `key`, and return its offset, if any",
        value: "42",
        mutates: true,
        answer: Answer {
            what: "the entry's offset, or null",
            example: "17",
            missing: Missing::Null,
            fits: is_integer_or_null,
        },
    },
    Call {
        f: "read",
        about: "read all entries of the log `key`, in order",
        value: "null",
        mutates: false,
        answer: Answer {
            what: "an array of numbers",
            example: "[41,42]",
            missing: Missing::Refused,
            fits: are_integers,
        },
    },
    Call {
        f: "poll",
        about: "read some entries of the log `key` with their offsets, in order, starting at the offset `value`",
        value: "17",
        mutates: false,
        answer: Answer {
            what: "an array of [offset, entry]",
            example: "[[17,42],[18,43]]",
            missing: Missing::Refused,
            fits: are_entries,
        },
    },
];

/// The weights of the operations, for clients that also write.
const APPENDS: u64 = 6;
const READS: u64 = 1;
const POLLS: u64 = 2;
/// A poll starts at most this far before the newest known offset.
const BACK: u64 = 5;

fn are_entries(value: &Value) -> bool {
    let entry = |pair: &Value| matches!(pair.as_array().map(Vec::as_slice), Some([at, _]) if is_integer(at));
    value.as_array().is_some_and(|all| all.iter().all(entry))
}

/// The workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Logs;

impl Workload for Logs {
    described_by_constants!(; MIX, SKEW, omit!("poll"); only_stores: true, conditional: vec!["poll"]);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(Load {
            rng: Rng::fork(plan.seed, "operations"),
            keys: Keys::new(plan, plan.keys),
            readers: Readers::new(plan, plan.nodes),
            has_poll: is_in_load(plan, "poll"),
            appended: 0,
            newest: HashMap::new(),
        })
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        read_all(plan, "read")
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(replicas(&Logs, plan, Contents::Elements))
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        Some(super::final_write(plan, attempt, "append"))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let mut checkers: Vec<Box<dyn Checker>> = vec![Box::new(LogPrefix::default())];
        if is_in_load(plan, "poll") {
            checkers.push(Box::new(LogOffsets));
        }
        checkers.push(Box::new(SetDurability::new("append", "read")));
        checkers.push(Box::new(Stats));
        checkers
    }
}

struct Load {
    rng: Rng,
    keys: Keys,
    readers: Readers,
    has_poll: bool,
    /// The last value appended; every entry is unique in a run.
    appended: i64,
    /// The newest offset that an append or a poll returned, for each log.
    newest: HashMap<Key, u64>,
}

impl Generator for Load {
    fn next(&mut self, ask: Ask) -> Next {
        let key = Key::Int(self.keys.next(&mut self.rng, ask.focus) as i64);
        let appends = if self.readers.must_read(ask) { 0 } else { APPENDS };
        let polls = if self.has_poll { POLLS } else { 0 };
        let draw = self.rng.below(READS + polls + appends);
        Next::Op(if draw < READS {
            Op::new("read", key, Value::Null)
        } else if draw < READS + polls {
            let newest = self.newest.get(&key).copied().unwrap_or(0);
            let from = newest.saturating_sub(self.rng.below(BACK));
            Op::new("poll", key, json!(from))
        } else {
            self.appended += 1;
            Op::new("append", key, json!(self.appended))
        })
    }

    fn observe(&mut self, event: &Event) {
        let shown = match (&*event.f, event.kind) {
            ("append", EventKind::Ok) => event.value.as_u64(),
            ("poll", EventKind::Ok) => event.value.as_array().and_then(|all| all.last()?.get(0)?.as_u64()),
            _ => None,
        };
        if let (Some(shown), Some(key)) = (shown, &event.key) {
            let newest = self.newest.entry(key.clone()).or_default();
            *newest = shown.max(*newest);
        }
    }
}
