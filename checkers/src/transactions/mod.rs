//! Checkers of transactions and of sessions.
//!
//! A transaction is an operation `txn` whose value is a list of steps: `["append", key, element]`, `["w", key, value]`,
//! `["r", key, result]`. A plain operation on one object (`read`, `write`, `cas`, `append`) counts as a transaction of
//! one or two steps. Transactions with different keys of their own, as in `jepsen.independent`, share no data. All
//! checkers here identify the writer of a value by the value itself, so no value may be written twice to one key (if
//! one is, and it matters, the verdict is unknown, never valid).
//!
//! - `level`: the isolation levels, and the strongest one that a history satisfies;
//! - `chances`: the observations that could have broken each rule of a level;
//! - `list_append`: appends to lists, decided in near-linear time;
//! - `rw_register`: reads and writes, decided by a search that learns from conflicts;
//! - `weak`: read committed, read atomic, causal consistency;
//! - `sessions`: session guarantees;
//! - `long_fork`, `lost_update` and `bank`: classical tests.

pub(crate) mod bank;
mod chances;
mod cycles;
#[cfg(test)]
mod definitions;
pub(crate) mod graph;
mod level;
pub(crate) mod list_append;
pub(crate) mod long_fork;
pub(crate) mod lost_update;
mod order;
mod recorded_order;
mod rules;
pub(crate) mod rw_register;
pub(crate) mod sessions;
mod steps;
#[cfg(test)]
mod testing;
pub(crate) mod versions;
pub(crate) mod weak;

pub use bank::Bank;
pub use level::Level;
pub use list_append::ListAppend;
pub use long_fork::LongFork;
pub use rules::is_phenomenon;
pub use rw_register::RwRegister;
pub use sessions::Sessions;
pub(crate) use steps::{is_list_of_steps, scope_of};
pub use weak::{Isolation, WeakIsolation};

use serde_json::{Value, json};

use crate::history::value::Atom;

/// The initial value: `null` unless the user specifies another one.
pub(crate) fn initial_value(initial: Option<&Value>) -> Atom {
    initial.map_or(Atom::NULL, Atom::from)
}

/// Why a history of lists cannot be checked with this initial value, unless that is an empty one.
fn refuse_for_lists(initial: Atom) -> Option<String> {
    let is_empty = [json!(null), json!([]), json!("")].iter().any(|empty| initial == empty.into());
    (!is_empty).then(|| format!("lists begin empty, so `--initial` cannot be {initial}: leave it out"))
}
