//! What became of a trial, and of a whole sweep.

use serde::{Deserialize, Serialize};

use crate::explore::events::Event;

/// What became of a trial.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// Its run did not get to it.
    Omitted,
    /// How often each event occurred on its node.
    Recorded(Vec<(Event, u64)>),
    /// The node did not reach the point.
    Missed,
    /// The fault has struck.
    Struck,
}

/// How far a sweep has got.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Swept {
    /// The phases that it has recipes for, and those that it has recorded.
    pub recipes: usize,
    /// See [`Swept::recipes`].
    pub recorded: usize,
    /// The recorded phases that have points of their own.
    pub phases: Vec<SweptPhase>,
    /// The trials with a fault, and those in which it has struck.
    pub trials: u64,
    /// See [`Swept::trials`].
    pub hits: u64,
}

/// How far the sweep of one phase has got.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct SweptPhase {
    /// The phase in words.
    pub name: String,
    /// The number of its points.
    pub points: usize,
    /// Those at which a fault has struck.
    pub struck: usize,
    /// Those that were tried, but never reached.
    pub missed: usize,
}

impl Swept {
    /// Adds another part of the search. Parts record the same phases, and strike at different points.
    pub fn merge(&mut self, other: Swept) {
        self.recipes = self.recipes.max(other.recipes);
        self.recorded = self.recorded.max(other.recorded);
        self.trials = self.trials.saturating_add(other.trials);
        self.hits = self.hits.saturating_add(other.hits);
        for theirs in other.phases {
            let Some(ours) = self.phases.iter_mut().find(|ours| ours.name == theirs.name) else {
                self.phases.push(theirs);
                continue;
            };
            ours.struck = ours.struck.saturating_add(theirs.struck);
            ours.missed = ours.missed.saturating_add(theirs.missed);
            ours.points = ours.points.max(theirs.points).max(ours.struck.saturating_add(ours.missed));
        }
    }
}
