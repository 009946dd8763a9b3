//! What the runner finds when it compares the nodes' own copies.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Copies that differ have stopped converging if none has changed for this long.
pub const COPIES_QUIET_MS: u64 = 30_000;

/// The last comparison of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyComparison {
    /// The nodes that have shown their copies.
    pub nodes: Vec<String>,
    /// For how long no copy had changed.
    pub quiet_ms: u64,
    /// The first object in which they differ.
    pub difference: Option<CopyDifference>,
}

/// An object on which nodes disagree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CopyDifference {
    /// Its key.
    pub key: String,
    /// What each node has; null if it lacks the object.
    pub values: BTreeMap<String, Value>,
}
