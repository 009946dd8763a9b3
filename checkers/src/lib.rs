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

mod compat;
mod convergence;
mod counter_bounds;
mod crashes;
mod disturbances;
mod eventual_counter;
mod faults;
pub mod format;
mod hashing;
#[doc(hidden)]
pub mod internal;
mod kafka;
pub mod linearizability;
mod lock_exclusivity;
mod log_offsets;
mod log_prefix;
pub mod models;
mod monitors;
mod options;
mod outage;
mod phases;
mod recall;
mod recovery;
mod registry;
mod reported;
mod rules;
pub mod series;
mod set_durability;
mod set_full;
mod staleness;
mod stats;
mod streaming;
#[cfg(test)]
mod testing;
mod time;
mod total_queue;
pub mod transactions;
mod understood;
mod unique_ids;
mod uses;
mod violations;
pub mod wording;

#[expect(deprecated, reason = "exports the old names")]
pub use compat::{Strangers, words};
pub use convergence::Convergence;
pub use counter_bounds::CounterBounds;
pub use crashes::{Crashes, is_allowed_panic, is_runtime_error, panics_in_log};
pub use eventual_counter::EventualCounter;
pub use faults::Faults;
pub use kafka::Kafka;
pub use linearizability::{Budget, Linearizable, verify};
pub use lock_exclusivity::LockExclusivity;
pub use log_offsets::LogOffsets;
pub use log_prefix::LogPrefix;
pub use models::{
    AppendList, Claim, Counter, FencedLock, GrowSet, KeyValue, Ledger, Lock, Machine, MultiRegister,
    PriorityQueue, Queue, Register, Set, Stack, Trade, UnorderedQueue, VersionedRegister,
};
pub use options::{Choice, Options};
pub use outage::Outage;
pub use phases::{FINAL_READS, Phases};
pub use recovery::Recovery;
pub use registry::{CHECKERS, JUDGES, JudgeEntry, MODELS, Made, judge_named};
pub use set_durability::SetDurability;
pub use set_full::SetFull;
pub use staleness::Staleness;
pub use stats::Stats;
pub use total_queue::TotalQueue;
pub use transactions::{Bank, Isolation, Level, ListAppend, LongFork, RwRegister, Sessions, WeakIsolation};
pub use understood::{Functions, Renamed, Understood, UnknownOperations};
pub use unique_ids::UniqueIds;

/// The name and description of a checker, as printed in lists and help texts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct About {
    /// Its name.
    pub name: &'static str,
    /// What it checks, in one line.
    pub about: &'static str,
}
