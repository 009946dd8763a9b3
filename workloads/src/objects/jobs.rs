//! `jobs`: numbered queues of unique jobs, which stay until they are acknowledged.
//!
//! Promise: a job that was put is delivered again and again, until a client acknowledges it. Unlike in `queue`, a `take`
//! of unknown outcome therefore excuses no loss.

pub(crate) mod completion;
mod drain;
mod load;
mod standstill;
#[cfg(test)]
mod tests;

use ordeal_checkers::Stats;
use ordeal_core::{Checker, EndState, Generator, Op, Plan, Promise, Workload};

use self::completion::completion_checker;
use self::drain::Unfinished;
use self::load::Load;
use super::consumers::Consumers;
use super::{Call, DONE, TAKEN, YES_OR_NO};
use crate::load::draw::SKEW;
use crate::promises::{REPEATS, Repeats, one_of, positive_or_none, promised};

/// The workload's name.
pub const NAME: &str = "jobs";

/// A one-line description.
pub const ABOUT: &str = "numbered job queues: put, take, acknowledge; other jobs are delivered again";

/// Its operations.
pub const CALLS: &[Call] = &[
    Call { f: "put", about: "add a job to the queue `key`", value: "42", mutates: true, answer: DONE },
    Call {
        f: "take",
        about: "take a job from the queue `key`, or null if there is none; the job is requeued after a timeout",
        value: "null",
        mutates: true,
        answer: TAKEN,
    },
    Call {
        f: "ack",
        about: "finish the job `value`, which this client took last from the queue `key`; false if that had no \
                effect, because the client no longer holds it",
        value: "42",
        mutates: true,
        answer: YES_OR_NO,
    },
];

const ACKS: Promise = Promise {
    name: "acks",
    about: "`final`: a successful `ack` prevents redelivery; `advisory`: it need not (see `repeats`)",
    default: "final",
    check: |text| one_of(text, &["final", "advisory"]),
};

const REDELIVERY: Promise = Promise {
    name: "redelivery-ms",
    about: "for how long a job that was taken goes to no other `take`, unless a fault, a timeout or a restart explains it",
    default: "none",
    check: positive_or_none,
};

/// The most queues, so that clients compete for jobs.
const QUEUES_MAX: u64 = 4;

fn queues(plan: &Plan) -> u64 {
    plan.keys.clamp(1, QUEUES_MAX)
}

fn held_ms(plan: &Plan) -> Option<u64> {
    promised(plan, &REDELIVERY).parse().ok()
}

/// A queue may only forget to hide a job when it delivers it again.
fn two_holds_ms(plan: &Plan) -> u64 {
    held_ms(plan).unwrap_or(0).saturating_mul(2)
}

/// The workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Jobs;

impl Workload for Jobs {
    described_by_constants!(ACKS, REPEATS, REDELIVERY; SKEW; never_resent: vec!["take", "ack"]; quiet_ms = two_holds_ms);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Box::new(Load::new(plan, queues(plan)))
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        Unfinished::new(queues(plan), held_ms(plan)).next_round()
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(Box::new(Unfinished::new(queues(plan), held_ms(plan))))
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        Some(super::final_write(plan, attempt, "put"))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let repeats = Repeats::of(plan, promised(plan, &ACKS) == "advisory");
        vec![
            Box::new(completion_checker(repeats, held_ms(plan))),
            Box::new(Consumers("take")),
            Box::new(Stats),
        ]
    }
}
