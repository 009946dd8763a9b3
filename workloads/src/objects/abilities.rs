//! Promises of every object, which say what a system can't do.

use ordeal_core::{Plan, Promise};

use super::one_of;

/// The operations without which their objects can still be checked.
const OPTIONAL: [&str; 5] = ["cas", "poll", "dequeue", "drain", "open"];

/// The operations that the system lacks.
pub(super) const WITHOUT: Promise = Promise {
    name: "without",
    about: "the operations that the system lacks, separated by commas: cas, poll, dequeue or drain, open",
    default: "none",
    check: |text| {
        names(text).try_for_each(|f| one_of(f, &OPTIONAL))?;
        match ["dequeue", "drain"].iter().all(|needed| names(text).any(|f| f == *needed)) {
            true => Err("a queue needs `dequeue` or `drain`".to_owned()),
            false => Ok(()),
        }
    },
};

/// The nodes that serve clients.
pub(super) const ANSWERS: Promise = Promise {
    name: Plan::ANSWERS,
    about: "`all`: every node answers clients; `primary`: only one does at a time",
    default: "all",
    check: |text| one_of(text, &["all", "primary"]),
};

/// Whether the system has this operation.
pub(super) fn supports(plan: &Plan, f: &str) -> bool {
    plan.promise.get(WITHOUT.name).is_none_or(|text| names(text).all(|lacking| lacking != f))
}

fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|name| !["", WITHOUT.default].contains(name))
}
