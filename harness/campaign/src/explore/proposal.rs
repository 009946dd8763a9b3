//! The description of one run of a search, and what is learned from it.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_nemesis::internal::Registry;
use serde::{Deserialize, Serialize};

use super::coverage::Played;
use super::events::Sighting;
use super::kinds::FaultKind;
use super::layout::Pace;
use super::scenario::Step;

/// How a run arranges its faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Tactic {
    /// At random, in quick succession.
    Random,
    /// Only in stored searches: crashes and pauses at events.
    Strike,
    /// Only in stored searches: brief faults, again and again.
    Storm,
    /// Only in stored searches: pairs of faults on one node.
    SameNode,
    /// One scenario, in which a node is away for so long that the others must have taken over.
    Absence,
    /// Only in stored searches: the primary is taken away when a node returns.
    Rejoin,
    /// Members or versions change, under one other kind of fault.
    Change,
    /// No faults, and the highest rate.
    Calm,
    /// One scenario after another, while the system stays healthy.
    Scenarios,
}

/// What a search can afford for its next run.
#[derive(Clone, Copy, Debug)]
pub struct Room {
    /// The time within which its load should end.
    pub load_ms: u64,
    /// Whether it may have the highest rate, and so take the processors from other runs.
    pub may_saturate: bool,
}

impl Room {
    /// That of a search without a budget.
    pub const UNLIMITED: Room = Room { load_ms: u64::MAX, may_saturate: true };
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
    /// Whether it has the highest rate.
    #[doc(hidden)]
    pub is_saturated: bool,
    pub(super) registry: Registry,
    pub(super) kinds: Vec<FaultKind>,
    pub(super) background: Option<FaultKind>,
    pub(super) scenarios: Vec<Vec<Step>>,
    pub(super) pace: Pace,
    /// The kinds and actions that have no effect on the system.
    pub(super) dropped: BTreeSet<String>,
    pub(super) is_fixed: bool,
    /// Whether its disks, if it has any, lose whatever POSIX allows.
    pub(super) is_strict: bool,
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
    pub(super) events: BTreeSet<Sighting>,
    #[serde(default)]
    pub(super) scenarios: Vec<Played>,
    /// If it has failed: the kinds and settings that may have made it fail.
    #[serde(default)]
    pub(super) suspects: BTreeSet<String>,
    /// How long its failovers took; `None` for one that did not come.
    #[serde(default)]
    pub(super) failovers_ms: Vec<Option<u64>>,
    /// Its time besides the load, if it reached its end.
    #[serde(default)]
    pub(super) overhead_ms: Option<u64>,
}

/// What a run has shown.
#[derive(Debug, Default)]
pub struct Shown {
    /// Each with the scenario during which it first occurred.
    pub events: BTreeMap<Sighting, Option<u32>>,
    /// The steps that it got to, by scenario and position.
    pub steps: BTreeMap<(u32, u32), StepShown>,
    /// Whether it has a violation.
    pub has_failed: bool,
    /// The scenario during which that was complete; `None` if it took the final reads.
    pub failed_in: Option<u32>,
    /// Its time besides the load, if it reached its end.
    pub overhead_ms: Option<u64>,
}

/// What became of a step.
#[derive(Clone, Copy, Debug, Default)]
pub struct StepShown {
    /// Whether it took effect.
    pub has_effect: bool,
    /// How long it lasted.
    pub lasted_ms: u64,
    /// Whether it has waited in vain for the condition of its end.
    pub has_waited_in_vain: bool,
}

impl Proposal {
    /// The names of its kinds of fault.
    pub fn kinds(&self) -> Vec<String> {
        let mut names: Vec<String> = Vec::new();
        for kind in self.kinds.iter().chain(&self.background) {
            names.extend((!names.contains(&kind.name)).then(|| kind.name.clone()));
        }
        names
    }

    /// The lesson of its run, which showed these events, and in which every step took effect.
    pub fn lesson(self, events: BTreeSet<Sighting>) -> Lesson {
        let played =
            |steps: Vec<Step>| Played { effects: vec![Some(true); steps.len()], steps, new_events: 0 };
        Lesson {
            tactic: self.tactic,
            kinds: self.kinds.iter().chain(&self.background).map(|kind| kind.label().to_owned()).collect(),
            settings: self.settings,
            events,
            scenarios: self.scenarios.into_iter().map(played).collect(),
            suspects: BTreeSet::new(),
            failovers_ms: Vec::new(),
            overhead_ms: None,
        }
    }
}
