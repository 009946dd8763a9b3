//! `set`: numbered sets, to which unique elements are added.
//!
//! Promise: every acknowledged element stays, and in the end all nodes return the same set. Before that, reads may be
//! stale, unless `reads` promises more. An element that a read has shown stays too, unless `unacknowledged=may-vanish`.
//! With `loss=latest`, a crash may lose the latest elements. With `reads=eventual`, its variant in `eventual` runs instead.

pub(crate) mod latest;
#[cfg(test)]
mod tests;
mod vanishing;

use ordeal_checkers::{
    Convergence, GrowSet, Linearizable, SetDurability, SetFull, SetPromises, SetReads, Stats,
};
use ordeal_core::{Checker, EndState, Generator, Op, Plan, Promise, Workload};
use serde_json::json;

use super::dumps::{self, DUMP};
use super::end_state::{Contents, replicas};
use super::eventual_promises::{ADDS_AGAIN, AGREE, CLOCK_RESOLUTION, DELETES, EVENTUAL, UNACKNOWLEDGED};
use super::{Answer, Call, DONE, Missing, are_integers, convergence, read_all, reads_and_writes};
use crate::load::draw::{MIX, SKEW};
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
    Call {
        f: "remove",
        about: "remove an element; only with `deletes=true`",
        value: "42",
        mutates: true,
        answer: DONE,
    },
];

/// Whether a read may miss an element that was acknowledged, or returned by another read, before it began.
const READS: Promise = Promise {
    name: "reads",
    about: "`linearizable`: a read returns every element acknowledged or read before it began; \
            `after-write`: at least the acknowledged ones; `stale`: it may miss some; `eventual`: the nodes only converge",
    default: "stale",
    check: |text| one_of(text, &["linearizable", "after-write", "stale", EVENTUAL]),
};

/// Which acknowledged elements a crash may lose.
pub(super) const LOSS: Promise = Promise {
    name: "loss",
    about: "`none`: acknowledged elements are never lost; `latest`: a crash may lose only the most recent ones",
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
    described_by_constants!(
        READS, UNACKNOWLEDGED, LOSS, DELETES, ADDS_AGAIN, CLOCK_RESOLUTION, AGREE, DUMP; MIX, SKEW;
        only_stores: true, has_idempotent_final_write: true
    );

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
        let all = replicas(&Set, plan, if may_lose(plan) { Contents::Any } else { Contents::Elements });
        let may_vanish = SetPromises::of(&plan.promise).may_vanish;
        Some(dumps::end_state(plan, if may_vanish { vanishing::end_state(all) } else { all }))
    }

    fn final_write(&self, plan: &Plan, attempt: u64) -> Option<Op> {
        Some(super::final_write(plan, attempt, "add"))
    }

    fn checkers(&self, plan: &Plan) -> Vec<Box<dyn Checker>> {
        let promises = SetPromises::of(&plan.promise);
        let mut checkers: Vec<Box<dyn Checker>> = match promises.reads {
            reads if may_lose(plan) => vec![latest::checker(reads)],
            SetReads::Stale | SetReads::AfterWrite => vec![Box::new(SetFull::promising(promises))],
            // Only `set-full` can follow a run: what the other must leave out is not known before the end.
            SetReads::Linearizable if promises.may_vanish => {
                vec![Box::new(SetFull::promising(promises)), vanishing::checker(linearizable("add", "read"))]
            }
            SetReads::Linearizable => vec![linearizable("add", "read")],
        };
        if !may_lose(plan) {
            checkers.push(Box::new(SetDurability::new("add", "read")));
        }
        checkers.push(Box::new(Stats));
        checkers.extend(convergence(
            plan,
            Convergence::new(["read"]).as_sets().ignoring_unknown(promises.may_vanish),
        ));
        dumps::checkers(plan, checkers)
    }
}
