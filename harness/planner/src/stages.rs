//! The stages of a run. Each is one ordinary failure, and the recovery from it.
//!
//! To add a stage, write its file here, and add a row to the table in `table.rs`.

mod availability;
mod broken_connections;
pub(crate) mod burst;
mod dependencies;
mod dependency_faults;
mod double_failover;
mod failover;
mod hang;
mod interrupted_writes;
mod jitter;
pub(crate) mod layout;
mod lock_holders;
mod long_partition;
mod outage;
mod partial_partition;
mod power_loss;
mod random;
pub(crate) mod record;
mod script;
mod slow_calls;
mod split;
pub(crate) mod stage;
mod stale_leader;
mod standbys;
mod store_restart;
pub(crate) mod table;
#[cfg(test)]
mod tests;
