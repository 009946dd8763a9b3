//! What only Ordeal's own crates share. It may change in any release.

use ordeal_core::Anomaly;
use serde_json::Value;

pub use crate::crashes::describe::{ChangeOfFiles, last_change_of_files, restart_policy};
pub use crate::disturbances::{Disturbances, Repeat};
pub use crate::linearizability::{
    WithHindsight, suspects::resent, variants::Hindsight, variants::WriteVersions,
};
pub use crate::rules::RULES;
pub use crate::set_full::{SetPromises, SetReads};
pub use crate::time::at_time;
pub use crate::total_queue::with_explained_repeats;
use crate::{Convergence, SetFull};

/// An anomaly that concerns no single key.
pub fn keyless_anomaly(name: &str, message: String, events: Vec<u64>, details: Value) -> Anomaly {
    Anomaly { name: name.to_owned(), message, key: None, events, details }
}

/// The checker `set-full` for a set with these promises.
pub fn set_full(promises: SetPromises) -> SetFull {
    let mut checker = SetFull::default();
    checker.promises = promises;
    checker
}

/// The checker `convergence` for a set with these promises.
pub fn set_convergence(promises: SetPromises) -> Convergence {
    let mut checker = Convergence::new(["read"]).as_sets();
    checker.ignores_unknown = promises.may_vanish;
    checker
}
