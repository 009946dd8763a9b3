//! The answer to a `watch`.

use serde::Deserialize;
use serde_json::Value;

/// A revision, and the value that was put; `None` for a deletion.
pub(super) type Change = (u64, Option<i64>);

/// What a subscription has delivered since the last call.
pub(super) enum Delivery {
    /// In the order of delivery.
    Changes(Vec<Change>),
    /// The subscription has ended, because the system no longer has the changes before this revision.
    Compacted(u64),
}

impl Delivery {
    pub(super) fn parse(answer: &Value) -> Option<Self> {
        match answer.get("compacted") {
            Some(revision) => revision.as_u64().map(Delivery::Compacted),
            None => Vec::deserialize(answer).ok().map(Delivery::Changes),
        }
    }

    /// The first revision that it neither delivers nor excuses; 0 if it is empty.
    pub(super) fn end(&self) -> u64 {
        match self {
            Delivery::Changes(changes) => {
                changes.iter().map(|(revision, _)| revision.saturating_add(1)).max().unwrap_or(0)
            }
            Delivery::Compacted(revision) => *revision,
        }
    }
}
