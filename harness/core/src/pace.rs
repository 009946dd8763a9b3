//! Conditions with which a schedule follows the pace of the system: a fault begins `after` one is met, or lasts `until`
//! one is.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A state of the system for which a schedule waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Condition {
    /// Writes succeed.
    Writes,
    /// All nodes are ready, and writes succeed.
    Ready,
    /// A node that the fault did not hit is primary, and writes succeed.
    NewPrimary,
    /// Each node that the fault did not hit serves what the contract of the use case demands. Otherwise, writes succeed.
    Service,
}

/// What is waited for: `a new primary`.
impl fmt::Display for Condition {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Condition::Writes => "successful writes",
            Condition::Ready => "ready nodes and successful writes",
            Condition::NewPrimary => "a new primary",
            Condition::Service => "service at each node",
        })
    }
}

/// The conditions as properties of a JSON Schema.
#[cfg(feature = "schema")]
pub(crate) fn schema() -> serde_json::Value {
    use Condition::{NewPrimary, Ready, Service, Writes};
    serde_json::json!({
        "after": { "enum": [Writes, Ready, NewPrimary, Service], "description": "What the fault waits for, once those before it are healed; a new primary only in a scenario." },
        "until": { "enum": [Writes, NewPrimary, Ready, Service], "description": "What must have happened before it is healed; ready nodes only in a scenario." },
    })
}
