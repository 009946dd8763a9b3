//! A scenario as data: a few steps, whose nodes and times refer to the earlier ones.

use serde::{Deserialize, Serialize};

use super::events::Event;

/// The most steps of a scenario.
pub(super) const STEPS_MAX: usize = 5;

/// A fault or an action.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Step {
    /// See [`super::FaultKind::label`].
    pub(super) fault: String,
    pub(super) on: On,
    pub(super) when: When,
    pub(super) until: Until,
}

/// The nodes of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum On {
    /// Those that a default run would draw, or that the user has named.
    Drawn,
    /// Mostly the same in all scenarios of a run, so that what they leave behind adds up.
    One,
    Primary,
    /// A primary that no earlier step has taken away.
    NextPrimary,
    /// That of the previous step.
    Same,
    /// That of this step, from 0, which has made it miss writes.
    Lagging(usize),
    /// One that no earlier step has hit.
    Another,
    /// All but that of the previous step.
    Others,
    All,
    /// The one where its event occurs.
    ThatNode,
}

/// The beginning of a step, relative to the previous one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum When {
    During,
    /// While the system recovers from it.
    JustAfter,
    /// When the system has recovered.
    LongAfter,
    /// Directly after a write was acknowledged.
    AtWrite,
    /// At an event that such a step has led to in earlier runs.
    At(Event),
}

/// The end of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Until {
    Soon,
    /// Until writes succeed without its node.
    Writes,
    /// Until its node has missed so many that it may need a snapshot.
    ManyWrites,
    NewPrimary,
    /// For longer than the failovers that were observed, and so than most timeouts of the system.
    BeyondFailover,
    /// For longer than the system promises to need for a failover.
    BeyondPromise,
}

impl On {
    /// Whether it is one node, to which later steps can refer.
    pub(super) fn is_one(self) -> bool {
        !matches!(self, On::Drawn | On::Others | On::All)
    }
}

impl When {
    /// Whether the step may begin before the previous one has ended.
    pub(super) fn may_overlap(&self) -> bool {
        matches!(self, When::During | When::At(_))
    }
}
