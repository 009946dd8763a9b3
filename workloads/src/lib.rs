//! Workloads: the operations that clients run against a system, its HTTP contract, and the checkers of the results.
//!
//! [`objects`] holds the standard objects, which most systems can serve. Each use case has a folder; its module defines
//! the operations and their conversion from and to [`ordeal_core::Op`], the generators, the client of the HTTP
//! contract, and the list of checkers. [`WORKLOADS`] is the registry that the help texts, `ordeal list` and the tests
//! use. A manifest can declare [`custom`] operations instead, with a [`model`] as a program.

/// The methods of [`Workload`] that name and describe it, from the constants of its module.
macro_rules! named_by_constants {
    () => {
        fn name(&self) -> &'static str {
            NAME
        }

        fn about(&self) -> &'static str {
            ABOUT
        }

        fn must_answer_again(&self, plan: &ordeal_core::Plan, f: &str) -> bool {
            crate::promises::has_idempotency_keys(plan) && !crate::objects::DEPEND_ON_HOLDERS.contains(&f)
        }
    };
}

/// The methods of [`Workload`] that list its promises, and after the semicolon the [`draw::Setting`]s of its load.
macro_rules! configured_by {
    ($($promise:expr),*; $($setting:expr),*) => {
        fn promises(&self) -> &'static [ordeal_core::Promise] {
            const { &[$($promise,)* $($setting.promise,)*] }
        }

        fn load_settings(&self) -> &'static [(&'static str, &'static [&'static str])] {
            const { &[$(($setting.promise.name, $setting.values),)*] }
        }
    };
}

mod absences;
pub mod accounts;
mod adapter;
mod amount;
mod attempts;
mod batch;
mod body;
pub mod business;
mod catching_up;
pub mod claims;
pub mod command;
mod contrast;
pub mod custom;
mod draw;
mod final_reads;
mod fixed;
pub mod forward;
pub mod http;
mod http_exchange;
#[doc(hidden)]
pub mod internal;
pub mod inventory;
pub mod iot;
mod kept;
mod mismatch;
pub mod model;
pub mod objects;
pub mod orders;
pub mod patients;
mod patterns;
mod program;
mod projected;
mod promises;
mod read_back;
mod real_time;
mod refusals;
mod report;
mod responses;
mod retries;
mod rules;
pub mod scores;
pub mod stocks;
pub mod telecom;
pub mod trades;
mod typed_op;
mod use_case;

use std::net::SocketAddr;

use ordeal_core::{Client, Workload};

pub use objects::register;
use objects::{Call, append, bank, counter, echo, ids, jobs, lease, lock, log, queue, set, watch, wr};
pub use program::Program;
pub use typed_op::NotMine;

/// A workload in the registry.
pub struct Entry {
    /// Its name on the command line.
    pub name: &'static str,
    /// A one-line description.
    pub about: &'static str,
    /// Creates the workload.
    pub build: fn() -> Box<dyn Workload>,
    /// Creates a client of its HTTP contract, bound to one node; `None` if there is no such contract.
    pub client: Option<fn(SocketAddr) -> Box<dyn Client>>,
    /// The operations of a standard object, for clients in any language; empty for a use case.
    pub calls: &'static [Call],
}

/// The entry of a standard object, from its module.
macro_rules! object {
    ($module:ident, $workload:ident) => {
        Entry {
            name: $module::NAME,
            about: $module::ABOUT,
            build: || Box::new($module::$workload),
            client: Some(|base| objects::client(base, $module::CALLS)),
            calls: $module::CALLS,
        }
    };
}

/// The entry of a use case, from its module.
macro_rules! use_case {
    ($module:ident, $workload:ident) => {
        Entry {
            name: $module::NAME,
            about: $module::ABOUT,
            build: || Box::new($module::$workload),
            client: Some($module::client),
            calls: &[],
        }
    };
}

/// All workloads.
pub const WORKLOADS: &[Entry] = &[
    object!(register, Register),
    object!(set, Set),
    object!(counter, Counters),
    object!(queue, Queues),
    object!(log, Logs),
    object!(lock, Locks),
    object!(bank, Accounts),
    object!(append, Append),
    object!(wr, WriteRead),
    object!(ids, Ids),
    object!(echo, Echo),
    object!(watch, Watches),
    object!(lease, Leases),
    object!(jobs, Jobs),
    use_case!(patients, Patients),
    use_case!(claims, Claims),
    use_case!(iot, Iot),
    use_case!(stocks, Stocks),
    use_case!(inventory, Inventory),
    use_case!(scores, Scores),
    use_case!(accounts, Accounts),
    use_case!(orders, Orders),
    use_case!(telecom, Telecom),
    use_case!(trades, Trades),
];

/// The operations of the standard objects that are numbered by a key.
const KEYED: &[&[Call]] = &[
    register::CALLS,
    set::CALLS,
    counter::CALLS,
    queue::CALLS,
    log::CALLS,
    lock::CALLS,
    watch::CALLS,
    lease::CALLS,
    jobs::CALLS,
];

impl Call {
    /// Whether this operation of a standard object works on one of several objects, which its `key` numbers.
    pub fn has_key(&self) -> bool {
        // Several objects have a `read`, so the name alone does not identify an operation.
        KEYED.iter().copied().flatten().any(|call| call.f == self.f && call.about == self.about)
    }
}

/// Finds a workload by name.
pub fn find(name: &str) -> Option<&'static Entry> {
    WORKLOADS.iter().find(|w| w.name == name)
}

#[cfg(test)]
mod by_hand;
#[cfg(test)]
mod mock;
#[cfg(test)]
mod tests;
