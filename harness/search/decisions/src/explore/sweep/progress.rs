//! How far a sweep has got, for the results of a search.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::overlaps::list_overlaps;
use super::phase::Phase;
use super::point::Point;
use super::state::Sweep;
use super::trial::{Injection, Trial};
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
    /// Whether the phases count classes of points, and not single points.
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

impl PhaseProgress {
    fn add(&mut self, is_hit: bool, is_given_up: bool) {
        self.points += 1;
        self.hit += usize::from(is_hit);
        self.missed += usize::from(!is_hit && is_given_up);
    }

    /// Adds the classes of calls that the search can strike in this phase, unless their ids were `seen` in another.
    fn add_calls(&mut self, sweep: &Sweep, phase: &Phase, space: &Space, seen: &mut BTreeSet<u32>) {
        let scope = phase.scope();
        let at_calls = Injection::at_calls(space);
        for class in sweep.classes_of(phase).filter(|class| class.nth == 1) {
            let injections =
                Vec::from_iter(at_calls.iter().filter(|it| !it.needless_calls().contains(&class.call)));
            let id = scope.id(class);
            if !injections.is_empty() && seen.insert(id) {
                let attempts = |injection| sweep.attempts_of(&Trial::at_new_classes(phase, injection, 1));
                self.add(sweep.has_struck(id), injections.iter().all(|it| attempts(it).is_given_up()));
            }
        }
    }

    fn add_lines(
        &mut self,
        sweep: &Sweep,
        phase: &Phase,
        space: &Space,
        points: impl Iterator<Item = Point>,
    ) {
        for point in points.filter(|point| matches!(point, Point::LogLine(_))) {
            let trial = Trial { phase: phase.clone(), fault: Some((point, Injection::Kill)) };
            if trial.main_kind(space).is_some() {
                let attempts = sweep.attempts_of(&trial);
                self.add(attempts.done > 0, attempts.missed > 0);
            }
        }
    }
}

impl SweepProgress {
    pub(in crate::explore) fn of(sweep: &Sweep, space: &Space) -> Self {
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
            let Some(injection) = trial.injection().filter(|_| !trial.is_repeated()) else { continue };
            progress.trials += u64::from(attempts.done + attempts.missed);
            progress.hits += u64::from(attempts.done);
            if matches!(injection, Injection::Hold(_)) {
                progress.overlaps += u64::from(attempts.done);
            }
        }
        let strikes = sweep.struck.values().map(BTreeSet::len).sum::<usize>() as u64;
        progress.trials += strikes;
        progress.hits += strikes;
        let mut seen = BTreeSet::new();
        let new_events = sweep.new_events();
        for phase in &sweep.own_phases {
            let mut of_phase = PhaseProgress { name: phase.to_string(), ..PhaseProgress::default() };
            of_phase.add_calls(sweep, phase, space, &mut seen);
            // Beside file calls, log lines only get the time that is left over.
            if sweep.classes_of(phase).next().is_none() {
                let events = new_events.get(phase).into_iter().flatten();
                of_phase.add_lines(sweep, phase, space, events.filter_map(|event| Point::at(event, 1)));
            }
            if of_phase.points > 0 {
                progress.phases.push(of_phase);
            }
        }
        progress
    }

    /// Adds another part of the search. Parts inject faults in different phases.
    pub fn merge(&mut self, other: SweepProgress) {
        self.recipes = self.recipes.max(other.recipes);
        let only_theirs = self.unrecorded.extract_if(.., |phase| !other.unrecorded.contains(phase)).count();
        self.recorded = self.recorded.saturating_add(only_theirs).max(other.recorded).min(self.recipes);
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
