//! The description of one run of a search, and what is learned from it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ordeal_nemesis::internal::Registry;
use serde::{Deserialize, Serialize};

use super::events::Sighting;
use super::kinds::FaultKind;
use super::layout::Pace;
use super::sweep::{Batch, Case, Outcome};
use super::system::Space;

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
    /// Only in stored searches: short scenarios of random steps.
    Scenarios,
    /// Trials that record a rare phase, or strike at one of its points.
    #[doc(hidden)]
    Sweep,
    /// A long sequence over a few moves.
    #[doc(hidden)]
    Walk,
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
    pub(super) space: Arc<Space>,
    pub(super) kinds: Vec<FaultKind>,
    /// Those of a walk that have not taken effect yet.
    pub(super) untried: Vec<String>,
    pub(super) background: Option<FaultKind>,
    /// The trials of a sweep.
    pub(super) batch: Batch,
    pub(super) pace: Pace,
    /// The kinds and actions that have no effect on the system.
    pub(super) dropped: BTreeSet<String>,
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
    /// Whether each kind that was tried has taken effect.
    #[serde(default)]
    pub(super) effects: BTreeMap<String, bool>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) trials: Vec<(Case, Outcome)>,
    /// The one of several trials after which a new violation has shown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) suspected_trial: Option<Case>,
    /// If it has failed: the kinds and settings that may have made it fail.
    #[serde(default)]
    pub(super) suspects: BTreeSet<String>,
    /// See [`Shown::overhead_ms`].
    #[serde(default)]
    pub(super) overhead_ms: Option<u64>,
    /// See [`Shown::work`].
    #[serde(default)]
    pub(super) work: u64,
}

/// What a run has shown.
#[derive(Debug, Default)]
pub struct Shown {
    /// For each kind of fault, or action, that it got to: whether that has taken effect.
    pub effects: BTreeMap<String, bool>,
    /// The trials that it got to, by the number of their scenario.
    pub trials: BTreeMap<u32, Outcome>,
    /// Whether it has a violation.
    pub has_failed: bool,
    /// The last scenario before a violation that no earlier run has.
    pub new_failure_in: Option<u32>,
    /// Its time besides the load, if it reached its end.
    pub overhead_ms: Option<u64>,
    /// An estimate of its processor time, in starts of a node.
    pub work: u64,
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
        let effects = self.kinds.iter().map(|kind| (kind.label().to_owned(), true)).collect();
        Lesson { events, ..self.lesson_of(&Shown { effects, ..Shown::default() }) }
    }

    pub(super) fn lesson_of(&self, shown: &Shown) -> Lesson {
        let cases = &self.batch.cases;
        let outcome = |number| shown.trials.get(&number).cloned().unwrap_or(Outcome::Omitted);
        let suspected = shown.new_failure_in.and_then(|number| cases.get(number.checked_sub(1)? as usize));
        let mut suspects = BTreeSet::new();
        if shown.has_failed {
            let effective = shown.effects.iter().filter(|(_, has_effect)| **has_effect);
            suspects.extend(effective.map(|(kind, _)| kind).chain(&self.settings).cloned());
        }
        Lesson {
            tactic: self.tactic,
            kinds: self.kinds.iter().chain(&self.background).map(|kind| kind.label().to_owned()).collect(),
            settings: self.settings.clone(),
            events: BTreeSet::new(),
            effects: shown.effects.clone(),
            trials: (1..).zip(cases).map(|(number, case)| (case.clone(), outcome(number))).collect(),
            suspected_trial: suspected.filter(|_| cases.len() > 1).cloned(),
            suspects,
            overhead_ms: shown.overhead_ms,
            work: shown.work,
        }
    }

    /// Whether it has the highest rate.
    pub(super) fn is_saturated(&self) -> bool {
        matches!(self.tactic, Tactic::Calm | Tactic::Absence)
    }
}
