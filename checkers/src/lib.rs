//! Checkers of histories.
//!
//! Every checker sees a [`History`](ordeal_core::History) and nothing else, and returns a
//! [`Finding`](ordeal_core::Finding). Three rules hold for all of them:
//!
//! - What cannot be read or decided is `Unknown`, a history that tests nothing is `Vacuous`. Neither is ever reported
//!   as `Valid`, and neither hides a violation found elsewhere.
//! - An anomaly cites the indices of the events that show it and says in words what is wrong.
//! - The same history gets the same verdict, except that a budget may end a search early. Which of several violations
//!   is found first may vary, since keys are checked in parallel.
//!
//! Each checker has its own module. [`CHECKERS`] lists all of them; [`MODELS`] and [`JUDGES`] are those that can check
//! a history file by name.

mod convergence;
mod finding;
mod history;
pub mod linearizability;
mod objects;
mod options;
mod registry;
mod run;
#[cfg(test)]
mod testing;
pub mod transactions;
mod understood;

pub use convergence::agreement::Convergence;
pub use convergence::eventual::{Eventual, Expectations, Shape};
pub use convergence::eventual_counter::EventualCounter;
pub use finding::about::About;
pub use finding::format::at_time;
pub use finding::{format, wording};
pub use history::series;
pub use linearizability::models::{
    AppendList, Claim, Counter, FencedLock, GrowSet, KeyValue, Ledger, Lock, Machine, MultiRegister,
    PriorityQueue, Queue, Register, Set, Stack, Trade, UnorderedQueue, VersionedRegister,
};
pub use linearizability::suspects::resent;
pub use linearizability::variants::{Hindsight, Unanswered, WriteVersions};
pub use linearizability::{Budget, Linearizable, WithHindsight, verify};
pub use objects::counter_bounds::CounterBounds;
pub use objects::disturbances::{Disturbances, Repeat};
pub use objects::kafka::Kafka;
pub use objects::lock_exclusivity::LockExclusivity;
pub use objects::lock_exclusivity::holdings::LongHolds;
pub use objects::log_offsets::LogOffsets;
pub use objects::log_prefix::LogPrefix;
pub use objects::set_durability::SetDurability;
pub use objects::set_full::{SetFull, SetPromises, SetReads};
pub use objects::staleness::Staleness;
pub use objects::total_queue::TotalQueue;
pub use objects::unique_ids::UniqueIds;
pub use options::{Choice, Options};
pub use registry::rules::RULES;
pub use registry::{CHECKERS, JUDGES, JudgeEntry, MODELS, Made, judge_named};
pub use run::crashes::describe::{
    ChangeOfFiles, LogCause, crash_with_cause, last_change_of_files, restart_policy,
};
pub use run::crashes::{Crashes, INCIDENTS, is_allowed_panic, is_runtime_error, panics_in_log};
pub use run::faults::Faults;
pub use run::outage::Outage;
pub use run::recovery::Recovery;
pub use run::stats::Stats;
pub use transactions::{Bank, Isolation, Level, ListAppend, LongFork, RwRegister, Sessions, WeakIsolation};
pub use understood::{Functions, Renamed, Understood, UnknownOperations};

pub mod models {
    //! The models that come with the crate: sequential specifications of common objects.
    //!
    //! The registers and the grow-only set have configurable function names, so that they fit systems that use other
    //! names. Every model ignores operations with other functions.

    pub use crate::history::value::Atom;
    pub use crate::linearizability::models::*;
}
