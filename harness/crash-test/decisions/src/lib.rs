//! The decisions of `ordeal crash-test`, without I/O and without a clock.
//!
//! | question | file |
//! |---|---|
//! | Which crash state is tried next? | `explorer.rs`, `enumerate.rs` |
//! | Which node is started without its peers next? | `explorer/lone.rs` |
//! | Which file calls are made to fail? | `failing_calls.rs` |
//! | How long may a trial take? | `timeouts.rs` |
//! | Why does a state fail, and which failures have one cause? | `reduce.rs`, `cause.rs` |
//! | When is a failure confirmed? | `confirm_state.rs`, `confirm_call.rs` |
//!
//! Every state is built by the disk's own rules, so it can really occur. Sources: ALICE (Pillai et al., OSDI 2014) for
//! the states, and Pathfinder (arXiv 2503.01390) for trying one of each class first.

mod cause;
mod confirm_call;
mod confirm_state;
mod crash;
mod drawing;
mod enumerate;
mod explorer;
mod failing_calls;
mod losses;
mod places;
mod reduce;
mod run;
mod shape;
#[cfg(test)]
mod tests;
mod timeouts;
mod trial;

pub use cause::{Cause, CitedCall, Exposure, SpanEnd};
pub use confirm_call::{CallConfirmation, CallVerdict, Novelty};
pub use confirm_state::{StateConfirmation, StateVerdict};
pub use crash::{Crash, CrashKind, CrashState, Loss, Moment, StateId, Tear};
pub use drawing::DrawingRow;
pub use enumerate::CrashScope;
pub use explorer::lone::{LoneStart, LoneStarts, LoneStep, StartTimes};
pub use explorer::{Explanation, Explorer, ExplorerStep, Symptoms};
pub use failing_calls::{CallScope, ListedFault, call_faults};
pub use shape::recovery_class;
pub use timeouts::{LoadTimes, Timeouts};
pub use trial::{CatchUp, HANG, MachineSharing, StateResult, SubjectKind, TrialResult, TrialSymptom};
