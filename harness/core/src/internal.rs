//! What only Ordeal's own crates share. It may change in any release.

mod anomalies;

pub use anomalies::TimeBound;

pub use crate::fault_words::{Hit, fault_in_words_with, name_and_hit};
pub use crate::scheduler::{StepFacts, scheduler_with};
