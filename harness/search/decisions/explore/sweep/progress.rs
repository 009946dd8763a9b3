//! How far a sweep has got, for the results of a search.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::listing::list_phases;
use super::phase::Phase;
use super::point::Point;
use super::state::Sweep;
use crate::explore::system::Space;

/// How far a sweep has got.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SweepProgress {
    /// The number of phases that it has recipes for.
    pub recipes: usize,
    /// The number of phases that it has recorded.
    pub recorded: usize,
    /// The recorded phases that have points of their own.
    pub phases: Vec<PhaseProgress>,
    /// The number of trials with a fault.
    pub trials: u64,
    /// The number of those in which the fault has hit its point.
    pub hits: u64,
}

/// How far the sweep of one phase has got.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PhaseProgress {
    /// The phase in words.
    pub name: String,
    /// The number of its points.
    pub points: usize,
    /// The number of points that a fault has hit.
    #[serde(rename = "struck")]
    pub hit: usize,
    /// The number of points that were tried, but never reached.
    pub missed: usize,
}

impl SweepProgress {
    pub(in crate::search::explore) fn of(sweep: &Sweep, space: &Space) -> Self {
        let mut progress = SweepProgress {
            recipes: sweep.phases.len(),
            recorded: sweep.recordings.len(),
            ..SweepProgress::default()
        };
        let mut hits_at_tried_points: BTreeMap<(&Phase, &Point), u32> = BTreeMap::new();
        for (trial, attempts) in &sweep.attempts {
            let tries = attempts.done + attempts.missed;
            if let Some((point, _)) = &trial.fault
                && tries > 0
            {
                *hits_at_tried_points.entry((&trial.phase, point)).or_default() += attempts.done;
                progress.trials += u64::from(tries);
                progress.hits += u64::from(attempts.done);
            }
        }
        for listed in list_phases(sweep, space) {
            let mut phase = PhaseProgress {
                name: listed.phase.to_string(),
                points: listed.points.len(),
                hit: 0,
                missed: 0,
            };
            for point in &listed.points {
                match hits_at_tried_points.get(&(listed.phase, point)) {
                    Some(0) => phase.missed += 1,
                    Some(_) => phase.hit += 1,
                    None => {}
                }
            }
            progress.phases.push(phase);
        }
        progress
    }

    /// Adds another part of the search. Parts record the same phases, and try different points.
    pub fn merge(&mut self, other: SweepProgress) {
        self.recipes = self.recipes.max(other.recipes);
        self.recorded = self.recorded.max(other.recorded);
        self.trials = self.trials.saturating_add(other.trials);
        self.hits = self.hits.saturating_add(other.hits);
        for theirs in other.phases {
            let Some(ours) = self.phases.iter_mut().find(|ours| ours.name == theirs.name) else {
                self.phases.push(theirs);
                continue;
            };
            ours.hit = ours.hit.saturating_add(theirs.hit);
            ours.missed = ours.missed.saturating_add(theirs.missed);
            ours.points = ours.points.max(theirs.points).max(ours.hit.saturating_add(ours.missed));
        }
    }
}
