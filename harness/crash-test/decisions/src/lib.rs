//! The states that the crashes of a recorded run can leave: which to try next, and why one fails.
//!
//! Every state is built by the disk's own rules, so it can really occur. Sources: ALICE (Pillai et al., OSDI 2014) for
//! the states, and Pathfinder (arXiv 2503.01390) for trying one of each class first.

#![doc(hidden)]

mod cause;
mod crash;
mod drawing;
mod enumerate;
mod explain;
mod explorer;
mod failing_calls;
mod losses;
mod places;
mod run;
mod shape;
#[cfg(test)]
mod tests;

pub use cause::{Call, Cause, Exposure, SpanEnd};
pub use crash::{Crash, CrashKind, Loss, Moment, State, StateId, Tear};
pub use drawing::Row;
pub use enumerate::Scope;
pub use explorer::{Explained, Explorer, Next, Tried};
pub use failing_calls::{CallScope, call_faults};
pub use shape::recovery_class;
