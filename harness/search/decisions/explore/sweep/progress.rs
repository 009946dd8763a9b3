//! How far a sweep has got, for the results of a search.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::listing::list_phases;
use super::overlaps::list_overlaps;
use super::state::Sweep;
use super::trial::Injection;
use crate::explore::system::Space;

/// How far a sweep has got.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SweepProgress {
    /// The number of phases that it has recipes for.
    pub recipes: usize,
    /// The number of phases that it has recorded.
    pub recorded: usize,
    /// The other phases, in words.
    pub unrecorded: Vec<String>,
    /// The recorded phases that have classes of points of their own.
    pub phases: Vec<PhaseProgress>,
    /// The number of trials with a fault.
    pub trials: u64,
    /// The number of those in which the fault has hit its point.
    pub hits: u64,
    /// The number of hits that have held one phase while another ran.
    pub overlaps: u64,
    /// The number of overlaps of the recorded phases that no run has tried.
    pub untried_overlaps: u64,
    /// Whether the phases count classes of points. In the results of earlier versions, they count single points.
    pub counts_classes: bool,
}

/// How far the sweep of one phase has got.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PhaseProgress {
    /// The phase in words.
    pub name: String,
    /// The number of its classes of points.
    pub points: usize,
    /// The number of those whose point a fault has hit.
    #[serde(rename = "struck")]
    pub hit: usize,
    /// The number of those whose point was tried, but never reached.
    pub missed: usize,
}

impl SweepProgress {
    pub(in crate::search::explore) fn of(sweep: &Sweep, space: &Space) -> Self {
        let unrecorded = sweep.phases.iter().filter(|phase| !sweep.recordings.contains_key(phase));
        let overlaps = BTreeSet::from_iter(list_overlaps(sweep, space).into_iter().map(|it| it.trial));
        let attempts = overlaps.iter().map(|trial| sweep.attempts_of(trial));
        let mut progress = SweepProgress {
            recipes: sweep.phases.len(),
            recorded: sweep.recordings.len(),
            unrecorded: unrecorded.map(ToString::to_string).collect(),
            untried_overlaps: attempts.filter(|it| it.done + it.missed == 0).count() as u64,
            counts_classes: true,
            ..SweepProgress::default()
        };
        for (trial, attempts) in &sweep.attempts {
            let Some(injection) = trial.injection() else { continue };
            progress.trials += u64::from(attempts.done + attempts.missed);
            progress.hits += u64::from(attempts.done);
            if matches!(injection, Injection::Hold(_)) {
                progress.overlaps += u64::from(attempts.done);
            }
        }
        let hits_at_tried_points = sweep.hits_at_tried_points();
        for listed in list_phases(sweep, space) {
            let mut phase = PhaseProgress {
                name: listed.phase.to_string(),
                points: listed.classes.len(),
                hit: 0,
                missed: 0,
            };
            for (_, point) in &listed.classes {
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
        self.unrecorded.retain(|phase| other.unrecorded.contains(phase));
        self.trials = self.trials.saturating_add(other.trials);
        self.hits = self.hits.saturating_add(other.hits);
        self.overlaps = self.overlaps.saturating_add(other.overlaps);
        self.untried_overlaps = self.untried_overlaps.saturating_add(other.untried_overlaps);
        self.counts_classes |= other.counts_classes;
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
