//! `queue`: numbered queues of unique values, which are drained at the end.
//!
//! Promise: every acknowledged value is dequeued, and no value that was never enqueued. A value may be delivered twice,
//! unless `delivery=exactly-once` is promised.

mod backlog;

use ordeal_checkers::{Stats, TotalQueue};
use ordeal_core::{Ask, Checker, EndState, Generator, Key, Next, Op, Plan, Promise, Rng, Workload};
use serde_json::{Value, json};

use self::backlog::Backlog;
use super::abilities::{is_in_load, omit};
use super::{Answer, Call, DONE, Missing, TAKEN, are_integers};
use crate::draw::{Keys, SKEW};
use crate::promises::one_of;

/// The workload's name.
pub const NAME: &str = "queue";

/// A one-line description.
pub const ABOUT: &str = "numbered queues: enqueue, dequeue, drain";

/// Its operations.
pub const CALLS: &[Call] = &[
    Call { f: "enqueue", about: "add a value to the queue `key`", value: "42", mutates: true, answer: DONE },
    Call {
        f: "dequeue",
        about: "remove a value from the queue `key`; null if it is empty",
        value: "null",
        mutates: true,
        answer: TAKEN,
    },
    Call {
        f: "drain",
        about: "remove all values from the queue `key`; only used at the end",
        value: "null",
        mutates: true,
        answer: Answer {
            what: "an array of numbers",
            example: "[43,44]",
            missing: Missing::Refused,
            fits: are_integers,
        },
    },
];

const DELIVERY: &str = "delivery";
const PROMISE: Promise = Promise {
    name: DELIVERY,
    about: "`exactly-once`: no value is delivered twice; `at-least-once`: values may be",
    default: "at-least-once",
    check: |text| one_of(text, &["exactly-once", "at-least-once"]),
};

/// The workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Queues;

impl Workload for Queues {
    described_by_constants!(PROMISE; SKEW, omit!("dequeue"));

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        let rng = Rng::fork(plan.seed, "operations");
        Box::new(Load {
            rng,
            keys: Keys::new(plan, plan.keys),
            has_dequeue: is_in_load(plan, "dequeue"),
            put: 0,
        })
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Backlog::new(plan).next_round()
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(Backlog::new(plan)))
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        Some(super::final_write(plan, attempt, "enqueue"))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let exactly_once = plan.promise.get(DELIVERY).is_some_and(|delivery| delivery == "exactly-once");
        vec![Box::new(TotalQueue::default().exactly_once(exactly_once)), Box::new(Stats)]
    }
}

struct Load {
    rng: Rng,
    keys: Keys,
    has_dequeue: bool,
    /// The last value enqueued; every value is unique in a run.
    put: i64,
}

impl Generator for Load {
    fn next(&mut self, _ask: Ask) -> Next {
        let key = Key::Int(self.keys.next(&mut self.rng) as i64);
        if self.has_dequeue && self.rng.below(2) == 0 {
            return Next::Op(Op::new("dequeue", key, Value::Null));
        }
        self.put += 1;
        Next::Op(Op::new("enqueue", key, json!(self.put)))
    }
}
