//! The sweep leads a node through each rare phase, records what it does there, and injects faults at each point of that.
//!
//! | step | file |
//! |---|---|
//! | the phases that the faults of a search can bring about | `phase.rs` |
//! | what was recorded and tried so far | `state.rs` |
//! | the points of the recordings | `listing.rs`, `point.rs` |
//! | **which trials come next** | **`next_trial.rs`** |
//! | a trial as the steps of a plan | `trial.rs`, `steps.rs` |
//! | how far the sweep has got | `progress.rs` |

mod listing;
mod next_trial;
mod phase;
mod point;
mod progress;
mod state;
mod steps;
mod trial;

pub(super) use self::next_trial::next_batch;
pub use self::progress::{PhaseProgress, SweepProgress};
pub(super) use self::state::Sweep;
pub(super) use self::steps::Batch;
pub(super) use self::trial::Trial;
pub use self::trial::TrialOutcome;
