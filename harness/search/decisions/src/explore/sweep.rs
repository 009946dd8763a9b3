//! The sweep leads a node through each rare phase again and again, and strikes each class of its file calls when it first
//! sees one.
//!
//! | step | file |
//! |---|---|
//! | the phases that the faults and options of a search can bring about | `phase.rs`, `large_data.rs` |
//! | what was seen and tried so far | `state.rs`, `recording.rs` |
//! | where a fault is injected, and the pairs of phases | `point.rs`, `overlaps.rs` |
//! | **which trials come next** | **`next_trial.rs`**, `batch.rs` |
//! | a trial as the steps of a plan | `trial.rs`, `steps.rs` |
//! | how far the sweep has got | `progress.rs` |

mod batch;
mod large_data;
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
