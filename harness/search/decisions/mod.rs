//! The decisions of `ordeal search`. Nothing here does I/O or reads a clock.
//!
//! `explore` chooses the runs, and `explore/sweep/next_trial.rs` the trials within them. `causes`, `failures` and
//! `violations` sort what the runs have found.
//!
//! Some of these items are released as a part of `ordeal-campaign`, so that crate compiles this folder.

pub(crate) mod causes;
pub mod explore;
pub(crate) mod failures;
#[cfg(test)]
mod new_fault;
pub(crate) mod variation;
pub(crate) mod violations;
