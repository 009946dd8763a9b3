//! Statistics over many runs: how often a plan fails, and which smaller plan still fails.
//!
//! This crate starts no runs. The caller reports outcomes and asks which plan to run next, so everything can be
//! tested against a simulated system.

pub mod audit;
mod governor;
mod impact;
mod means;
mod order;
mod shard;
mod shrink;
mod tally;

pub use governor::{Governor, Usage};
pub use impact::{impact, impacts_until};
pub use means::{Difference, difference, mean, median, paired_difference};
pub use order::{FaultShare, Order};
pub use shard::Shard;
pub use shrink::{
    AcceptedPlan, Candidate, Clues, Decided, Moment, Next, Outcome, Settings, Shrinker, Trial,
    can_aim_at_a_write, close_gaps, end_load, end_load_at,
};
pub use tally::Tally;

/// So many of the first runs with a symptom are kept.
pub const KEPT_RUNS: usize = 3;
