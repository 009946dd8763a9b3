//! The nemesis: all faults, one per file, and their schedules.
//!
//! A fault injects, heals, and probes: it verifies from outside that its effect is present after injection and
//! absent after healing. A fault that was not observed to take effect proves nothing about the system.
//!
//! Invariants:
//! - Faults only touch the harness's own namespaces: rules are set in the nodes' network namespaces, signals
//!   are sent only to members of the nodes' PID namespaces.
//! - `heal` works without a successful injection, and can be called twice. Call it after a failed `inject`
//!   too, since the fault may be partly active.
//! - All randomness comes from the [`ordeal_core::Rng`] that is passed in.

#[cfg(test)]
#[macro_use]
extern crate ordeal_testing;

mod action;
mod args;
mod away;
mod chain;
mod clock;
mod compat;
mod connections;
mod context;
mod crash_at_line;
mod crash_loop;
mod disk;
mod disk_faults;
mod ends;
mod erased;
mod fd_limit;
mod in_force;
mod instance;
mod join;
mod kill;
mod kinds;
mod leave;
mod lifecycle;
mod limits;
mod link;
mod listing;
mod machine;
mod marks;
mod memory_limit;
#[cfg(test)]
mod mock_cluster;
mod netns;
mod nodes;
#[cfg(test)]
mod operator_tests;
mod partition;
mod pause;
mod point;
mod port;
mod processes;
mod registry;
mod restart_with;
mod roles;
mod rolling_restart;
mod schedule;
mod selection;
mod silence;
mod slow_process;
mod sockets;
mod started;
mod sweep;
mod tap;
mod tracer_call;
mod trigger_words;
mod typed;
mod upgrade;
mod wipe;

pub use clock::{Clocks, SpedUp, SpeedError, speed_up};
pub use context::{Arsenal, FaultContext, Members};
pub use disk::Disks;
pub use in_force::InForce;
pub use join::NAME as JOIN;
pub use kinds::{Excludes, Group, Kind, Severity};
pub use machine::machine;
pub use registry::{all, class, find, groups_without};
pub use roles::check_role_names;
pub use schedule::{
    Asked, Clause, RunFacts, Setting, TRIGGERS, When, arguments, check_action_names, check_triggers,
    no_more_than_can_join, once_at_a_time, parse, parse_with, schedule, schedule_paced, schedule_with_roles,
    usual_duration_ms,
};
pub use upgrade::NAME as UPGRADE;

/// What only Ordeal's own crates use. It may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::args::ArgsError;
    pub use crate::chain::scheduler_for;
    pub use crate::compat::public_fault;
    pub use crate::disk::internal as disk;
    pub use crate::kinds::{Feature, Spec, Targets};
    pub use crate::machine::{misses_other_users, no_other_users};
    pub use crate::registry::{Entry, Registry};
    pub use crate::schedule::{Leeway, Schedule, confine_minorities, schedule_framed};
    pub use crate::selection::Selection;
    pub use crate::typed::{Change, Draw, FaultError, Injection, Installed, Need, Request, Site, TypedFault};
}

#[cfg(test)]
fn main() -> std::process::ExitCode {
    ordeal_testing::main()
}
