//! Reads what any release has stored, and turns it into today's types. No other code knows an earlier format.

mod campaign;
mod error;
mod history;
mod message;
mod plan;
pub(crate) mod verdict;

pub use campaign::{RULES_UNRECORDED, TESTED_UNRECORDED, campaign, shrink_summary};
pub use history::IDLE_OPERATION;
pub use plan::plan;
