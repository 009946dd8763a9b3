//! `set`: numbered sets, to which unique elements are added.
//!
//! Promise: every acknowledged element stays, and in the end all nodes return the same set. Before that, reads may be
//! stale, unless `reads=linearizable` is promised. With `loss=latest`, a crash may lose the latest elements.

mod latest;

use ordeal_checkers::{Convergence, GrowSet, Linearizable, SetDurability, SetFull, Stats};
use ordeal_core::{Checker, EndState, Generator, Op, Plan, Promise, Workload};
use serde_json::json;

use super::end_state::{Contents, replicas};
use super::{Answer, Call, DONE, Missing, are_integers, convergence, read_all, reads_and_writes};
use crate::draw::{MIX, SKEW};
use crate::promises::{one_of, promised};

/// The workload's name.
pub const NAME: &str = "set";

/// A one-line description.
pub const ABOUT: &str = "numbered sets: add an element, read all";

/// Its operations.
pub const CALLS: &[Call] = &[
    Call { f: "add", about: "add an element to the set `key`", value: "42", mutates: true, answer: DONE },
    Call {
        f: "read",
        about: "read all elements of the set `key`, in any order; [] if there are none",
        value: "null",
        mutates: false,
        answer: Answer {
            what: "an array of numbers",
            example: "[42,43]",
            missing: Missing::Refused,
            fits: are_integers,
        },
    },
];

/// Whether a read may miss an element that was acknowledged, or returned by another read, before it began.
const READS: Promise = Promise {
    name: "reads",
    about: "`linearizable`: a read returns every element that was there before it began; `stale`: it may miss some",
    default: "stale",
    check: |text| one_of(text, &["linearizable", "stale"]),
};

/// Which acknowledged elements a crash may lose.
const LOSS: Promise = Promise {
    name: "loss",
    about: "`none`: acknowledged elements stay; `latest`: a crash may lose some, but then all later ones too",
    default: "none",
    check: |text| one_of(text, &["none", "latest"]),
};

fn may_lose(plan: &Plan) -> bool {
    promised(plan, &LOSS) == "latest"
}

/// One in this many operations is a read, for clients that also write.
const READS_ONE_IN: u64 = 5;

/// The checker of a linearizable set with these functions for adding and reading.
pub(crate) fn linearizable(add: &'static str, read: &'static str) -> Box<dyn Checker> {
    Box::new(Linearizable::new(GrowSet::new(add, read)).only(move |f| f == add || f == read))
}

/// The workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Set;

impl Workload for Set {
    described_by_constants!(READS, LOSS; MIX, SKEW);

    fn generator(&self, plan: &Plan) -> Box<dyn Generator> {
        // Every element is unique in a run.
        let mut added = 0_i64;
        reads_and_writes(plan, READS_ONE_IN, move |_, key| {
            added += 1;
            Op::new("add", key, json!(added))
        })
    }

    fn final_generator(&self, plan: &Plan) -> Box<dyn Generator> {
        read_all(plan, "read")
    }

    fn end_state(&self, plan: &Plan) -> Option<Box<dyn EndState>> {
        Some(replicas(&Set, plan, if may_lose(plan) { Contents::Any } else { Contents::Elements }))
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        Some(super::final_write(plan, attempt, "add"))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let reads: Box<dyn Checker> = match promised(plan, &READS) {
            "linearizable" => linearizable("add", "read"),
            _ => Box::new(SetFull::default()),
        };
        let mut checkers: Vec<Box<dyn Checker>> = match may_lose(plan) {
            true => vec![Box::new(latest::ONLY_LATEST_LOST)],
            false => vec![reads, Box::new(SetDurability::new("add", "read"))],
        };
        checkers.push(Box::new(Stats));
        checkers.extend(convergence(plan, Convergence::new(["read"]).as_sets()));
        checkers
    }
}
