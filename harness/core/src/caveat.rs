//! Events that say where a service may have failed only because it ran under Ordeal.

use serde::{Deserialize, Serialize};

use crate::Event;

/// A reason to doubt a violation, or its end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Caveat {
    /// The id of the node.
    pub node: String,
    /// What has happened.
    pub kind: CaveatKind,
    /// The same for the user, with a remedy.
    pub why: String,
}

/// What a [`Caveat`] is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum CaveatKind {
    /// The node counts as started, although it has not shown that.
    StartAssumed,
    /// It has now shown it.
    StartShown,
    /// It has failed soon after a start whose end nothing shows.
    EarlyExit,
    /// It has exited, and a limit of Ordeal can explain that.
    ExplainedExit,
}

impl Caveat {
    /// The function of its event.
    pub const F: &'static str = "caveat";

    /// The one that this event records.
    pub fn of(event: &Event) -> Option<Self> {
        let is_one = event.f == Self::F && event.process.client().is_none();
        is_one.then(|| Caveat::deserialize(&event.value).ok()).flatten()
    }
}
