//! What an explorer learns from a run. The journal of a search stores it.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_nemesis::disk::CallClass;
use serde::{Deserialize, Serialize};

use super::events::Sighting;
use super::sweep::{Trial, TrialOutcome};
use super::tactic::Tactic;

/// What an explorer learns from a run. A new explorer that recalls the same summaries continues the search.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunSummary {
    pub(super) tactic: Tactic,
    pub(super) kinds: Vec<String>,
    #[serde(default)]
    pub(super) settings: Vec<String>,
    pub(super) events: BTreeSet<Sighting>,
    /// Whether each kind that was tried has taken effect.
    #[serde(default)]
    pub(super) effects: BTreeMap<String, bool>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) trials: Vec<(Trial, TrialOutcome)>,
    /// If the run has a new violation, these trials repeat what came last before it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) last_strikes: Vec<Trial>,
    /// If the run has failed, these kinds and settings may be the reason.
    #[serde(default)]
    pub(super) suspects: BTreeSet<String>,
    /// See [`RunFeedback::overhead_ms`].
    #[serde(default)]
    pub(super) overhead_ms: Option<u64>,
    /// See [`RunFeedback::work`].
    #[serde(default)]
    pub(super) work: u64,
}

/// What the driver reports about a run that has ended.
#[derive(Debug, Default)]
pub struct RunFeedback {
    /// Whether each kind of fault or action that the run got to has taken effect.
    pub effects: BTreeMap<String, bool>,
    /// The trials that it got to, by the number of their scenario.
    pub trials: BTreeMap<u32, TrialOutcome>,
    /// Whether it has a violation.
    pub has_failed: bool,
    /// The classes that it has struck, in their order, each with the number of its scenario.
    pub strikes: Vec<(u32, CallClass)>,
    /// Where it has a violation that no earlier run has.
    pub new_failure: Option<NewFailure>,
    /// Its time besides the load, if it reached its end.
    pub overhead_ms: Option<u64>,
    /// An estimate of its CPU time, in starts of a node.
    pub work: u64,
}

/// How far a run had got when a violation was complete.
#[derive(Clone, Copy, Debug)]
pub struct NewFailure {
    /// The last scenario that had begun.
    pub scenario: u32,
    /// How many of [`RunFeedback::strikes`] had been made.
    pub strikes: usize,
}
