//! The registry of workloads, which the help texts, `ordeal list` and the tests use.

use std::net::SocketAddr;

use ordeal_core::{Client, Workload};

use crate::load::call::Call;
use crate::objects::{
    self, append, bank, counter, echo, ids, jobs, lease, lock, log, queue, register, set, watch, wr,
};
use crate::use_cases::{accounts, claims, inventory, iot, orders, patients, scores, stocks, telecom, trades};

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
    /// Whether each of these operations works on one of several objects, which its `key` numbers.
    pub has_keys: bool,
}

/// The entry of a standard object, from its module.
macro_rules! object {
    ($module:ident, $workload:ident, has_keys: $has_keys:literal) => {
        Entry {
            name: $module::NAME,
            about: $module::ABOUT,
            build: || Box::new($module::$workload),
            client: Some(|base| objects::client(base, $module::CALLS)),
            calls: $module::CALLS,
            has_keys: $has_keys,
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
            has_keys: false,
        }
    };
}

/// All workloads.
pub const WORKLOADS: &[Entry] = &[
    object!(register, Register, has_keys: true),
    object!(set, Set, has_keys: true),
    object!(counter, Counters, has_keys: true),
    object!(queue, Queues, has_keys: true),
    object!(log, Logs, has_keys: true),
    object!(lock, Locks, has_keys: true),
    object!(bank, Accounts, has_keys: false),
    object!(append, Append, has_keys: false),
    object!(wr, WriteRead, has_keys: false),
    object!(ids, Ids, has_keys: false),
    object!(echo, Echo, has_keys: false),
    object!(watch, Watches, has_keys: true),
    object!(lease, Leases, has_keys: true),
    object!(jobs, Jobs, has_keys: true),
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

/// Finds a workload by name.
pub fn find(name: &str) -> Option<&'static Entry> {
    WORKLOADS.iter().find(|w| w.name == name)
}
