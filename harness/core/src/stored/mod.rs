//! Reads what any release has stored, and turns it into today's types. No other code knows an earlier format.

mod error;
mod plan;
pub(crate) mod verdict;

pub use plan::plan;
