//! Statistics and search over many runs: how often a plan fails, which smaller plan still fails, and what to try next.
//!
//! This crate starts no runs. The caller reports outcomes and asks which plan to run next, so every search can be
//! tested against a simulated system.

pub mod audit;
mod confirmation;
mod fatal_line;
mod governor;
mod known;
mod means;
mod order;
#[path = "../../search/decisions/mod.rs"]
mod search;
mod shard;
mod share;
mod shrink;
mod symptom;
mod tally;

pub use confirmation::{Confirmation, Recurrence, Threshold};
pub use explore::experience::MISSES_MAX;
pub use explore::lesson::{NewFailure, RunFeedback};
pub use explore::sweep::{PhaseProgress, SweepProgress, Trace, TrialOutcome};
pub use explore::system::Role;
pub use explore::walk::UNTRIED_MAX;
pub use fatal_line::general_line;
pub use governor::{Governor, Usage};
pub use known::{KnownCause, KnownCauseError};
pub use means::{Difference, difference, mean, median, paired_difference};
pub use order::{FaultShare, Order};
pub use search::causes::{Cause, Variant, Variants};
pub use search::explore;
pub use search::failures::Failures;
pub use search::variation::Variation;
pub use search::violations::{Example, Violation, Violations};
pub use shard::Shard;
pub use share::Share;
pub use shrink::{
    Candidate, Clues, Decided, Moment, Next, Outcome, Settings, Shrinker, Step, Trial, end_load_at, hurry,
    settle_for_confirmed, shrinker_with_clues,
};
pub use symptom::{Impact, KEPT_RUNS, Symptom};
pub use tally::Tally;
