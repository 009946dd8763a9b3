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
mod clock;
mod crash_at_line;
mod crash_loop;
mod disk;
mod disk_faults;
mod ends;
mod fd_limit;
mod in_force;
mod join;
mod kill;
mod kinds;
mod leave;
mod lifecycle;
mod limits;
mod link;
mod locks;
mod machine;
mod memory_limit;
mod netns;
mod node_fault;
mod nodes;
mod partition;
mod pause;
mod processes;
mod restart_with;
mod roles;
mod rolling_restart;
mod schedule;
mod selection;
mod slow_process;
mod sockets;
mod started;
mod sweep;
mod upgrade;

use ordeal_core::Machine;

pub use clock::{Clocks, SpedUp, SpeedError, speed_up};
pub use disk::Disks;
pub use in_force::InForce;
pub use join::NAME as JOIN;
pub use kinds::{Excludes, Group, Kind, Severity, all, class, find, groups_without};
pub use machine::machine;
pub use roles::check_role_names;
pub use schedule::{
    Asked, Clause, RunFacts, Setting, TRIGGERS, When, arguments, check_action_names, check_triggers,
    no_more_than_can_join, once_at_a_time, parse, parse_with, schedule, schedule_paced, schedule_with_roles,
    usual_duration_ms,
};
pub use upgrade::NAME as UPGRADE;

/// Membership changes in progress.
#[derive(Debug, Default)]
pub struct Members {
    /// Nodes that were started, but not yet accepted by the system.
    unannounced: Vec<usize>,
    /// A node is leaving or being replaced.
    leaving: bool,
}

/// The former name of [`FaultContext`].
pub type Arsenal = FaultContext;

/// State that the faults of one run share.
#[derive(Debug, Default)]
pub struct FaultContext {
    /// What this machine offers.
    pub machine: Machine,
    /// Whether clock faults also skew the monotonic clock, which no real kernel does.
    pub clock_monotonic: bool,
    /// The nodes' clocks.
    pub clocks: Clocks,
    /// The nodes' disks.
    pub disks: Disks,
    /// The link rules that are active.
    pub in_force: InForce,
    /// How many nodes can join during the run.
    pub joining: usize,
    /// The first node that can leave during the run; all later ones can too. `None`: no node can.
    pub leaving_from: Option<usize>,
    /// Lock this to change the membership.
    pub members: tokio::sync::Mutex<Members>,
    /// The names of the target's operator actions.
    pub actions: Vec<String>,
    /// The version that nodes start with; `None` if the target has only one.
    pub version: Option<String>,
}

#[cfg(test)]
fn main() -> std::process::ExitCode {
    ordeal_testing::main()
}
