//! The description of one run of a search, and what is learned from it.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_nemesis::internal::Registry;
use serde::{Deserialize, Serialize};

use super::events::{Cell, Sighting};
use super::kinds::FaultKind;

/// How a run arranges its faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Tactic {
    /// At random, in quick succession.
    Random,
    /// At random, with crashes and pauses at events that earlier runs have shown.
    Strike,
    /// One or two kinds, briefly and again and again.
    Storm,
    /// Pairs of faults on one node.
    SameNode,
    /// One node is away for very many writes, and the others must carry on.
    Absence,
    /// A node misses some writes, and the primary is taken away when it returns.
    Rejoin,
    /// Members or versions change, under one other kind of fault.
    Change,
    /// No faults, and the highest rate.
    Calm,
}

/// The next run. Its caller plans it as usual with these kinds and settings, and passes the plan to [`Proposal::apply`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Proposal {
    /// Its seed.
    pub seed: u64,
    /// Its tactic.
    pub tactic: Tactic,
    /// The duration for which to draw its faults.
    pub drawn_ms: u64,
    /// Options of the target.
    pub options: BTreeMap<String, String>,
    /// Settings of the load.
    pub promise: BTreeMap<String, String>,
    pub(super) registry: Registry,
    pub(super) kinds: Vec<FaultKind>,
    pub(super) background: Option<FaultKind>,
    pub(super) strikes: Vec<Cell>,
    pub(super) is_fixed: bool,
    pub(super) has_primary: bool,
    pub(super) failover_ms: Option<u64>,
    /// The value of each free setting, as `name=value`.
    pub(super) settings: Vec<String>,
}

/// What an explorer learns from a run. A new explorer that recalls the same lessons continues the search.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Lesson {
    pub(super) tactic: Tactic,
    pub(super) kinds: Vec<String>,
    #[serde(default)]
    pub(super) settings: Vec<String>,
    pub(super) strikes: Vec<Cell>,
    pub(super) events: BTreeSet<Sighting>,
}

impl Proposal {
    /// The names of its kinds of fault.
    pub fn kinds(&self) -> Vec<String> {
        self.kinds.iter().chain(&self.background).map(|kind| kind.name.clone()).collect()
    }

    /// The lesson of its run, which showed these events.
    pub fn lesson(self, events: BTreeSet<Sighting>) -> Lesson {
        Lesson {
            tactic: self.tactic,
            kinds: self.kinds(),
            settings: self.settings,
            strikes: self.strikes,
            events,
        }
    }
}
