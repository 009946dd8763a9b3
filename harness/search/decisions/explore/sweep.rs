//! The sweep leads a node through each rare phase, records what it does there, and injects faults at each point of that.
//!
//! | step | file |
//! |---|---|
//! | the phases that the faults and options of a search can bring about | `phase.rs`, `large_data.rs` |
//! | what was recorded and tried so far | `state.rs`, `recording.rs` |
//! | the points of the recordings, and the pairs of phases | `listing.rs`, `point.rs`, `overlaps.rs` |
//! | **which trials come next** | **`next_trial.rs`**, `batch.rs` |
//! | a trial as the steps of a plan | `trial.rs`, `steps.rs` |
//! | how far the sweep has got | `progress.rs` |

mod batch;
mod large_data;
mod listing;
mod next_trial;
mod overlaps;
mod phase;
mod point;
mod progress;
mod recording;
mod state;
mod steps;
mod trial;

pub(super) use self::batch::Batch;
pub(super) use self::next_trial::next_batch;
pub use self::progress::{PhaseProgress, SweepProgress};
pub use self::recording::Trace;
pub(super) use self::state::Sweep;
pub(super) use self::trial::Trial;
pub use self::trial::TrialOutcome;
