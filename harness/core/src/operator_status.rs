//! What a node tells its operator about its files.

use serde::{Deserialize, Serialize};

/// A node's own account of its state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorStatus {
    /// Whether it serves.
    pub state: OperatorState,
    /// What is damaged.
    pub reason: Option<String>,
}

/// Whether a node serves clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OperatorState {
    /// Not yet.
    CatchingUp,
    /// It does.
    Serving,
    /// Not until an operator has replaced its files.
    Damaged,
}

impl OperatorStatus {
    /// Whether the node waits for an operator.
    pub fn reports_damage(&self) -> bool {
        self.state == OperatorState::Damaged
    }
}
