//! The trials of one run, and which of them can share a cluster or an epilogue.

use ordeal_nemesis::internal::Feature;

use super::large_data::LargeData;
use super::phase::{Absence, Recipe, Subject, joining_kind};
use super::point::Point;
use super::steps::Scenario;
use super::trial::{Injection, Trial, TrialOutcome};
use crate::explore::kinds::FaultKind;
use crate::explore::layout::Layout;
use crate::explore::lesson::RunFeedback;
use crate::explore::system::Space;

/// The most trials on one cluster.
const BATCH_MAX: usize = 5;

/// The trials of one run.
#[derive(Clone, Debug, Default)]
pub(in crate::search::explore) struct Batch {
    pub(in crate::search::explore) trials: Vec<Trial>,
    /// The actions that run in each epilogue.
    pub(super) epilogue_actions: Vec<String>,
}

impl Batch {
    /// The option that its cluster has besides the smallest thresholds.
    pub(in crate::search::explore) fn large_data(&self) -> Option<&LargeData> {
        self.trials.first()?.phase.large_data.as_ref()
    }

    /// The kinds of fault that its trials use.
    pub(in crate::search::explore) fn kinds(&self, space: &Space) -> Vec<FaultKind> {
        let mut used = vec![Absence::Stopped.kind(space)];
        for trial in &self.trials {
            used.push(trial.main_kind(space));
            used.push(trial.last_restart(space));
            for recipe in trial.recipes() {
                used.push(match recipe {
                    Recipe::Return(absence, _) => absence.kind(space),
                    Recipe::Relay | Recipe::OneWay { .. } => Absence::Isolated.kind(space),
                    Recipe::Join => joining_kind(space),
                    Recipe::StaleQuorum(name) => space.kind_named(name),
                    _ => None,
                });
                if matches!(recipe, Recipe::OneWay { is_delayed: true, .. }) {
                    used.push(space.free_kind(Feature::DelaysPackets));
                }
                used.push(recipe.action().and_then(|name| space.action(name)));
            }
            used.extend(self.epilogue_actions.iter().map(|name| space.action(name)));
        }
        space.kinds.iter().filter(|kind| used.contains(&Some(kind))).cloned().collect()
    }

    /// What became of each trial. If the load ended before the epilogue of a series, its hits have not been tested, and
    /// are due again. In a run that has failed, they have shown enough.
    pub(in crate::search::explore) fn outcomes(&self, feedback: &RunFeedback) -> Vec<(Trial, TrialOutcome)> {
        let mut outcomes = Vec::new();
        for series in self.trials.chunk_by(share_an_epilogue) {
            // Scenarios are counted from 1.
            let first = outcomes.len() as u32 + 1;
            let last = first + series.len() as u32 - 1;
            let is_tested = feedback.has_failed || feedback.trials.contains_key(&last);
            for (trial, scenario) in series.iter().zip(first..) {
                let outcome = match feedback.trials.get(&scenario) {
                    Some(TrialOutcome::Hit) if !is_tested => TrialOutcome::Omitted,
                    Some(outcome) => outcome.clone(),
                    None => TrialOutcome::Omitted,
                };
                outcomes.push((trial.clone(), outcome));
            }
        }
        outcomes
    }

    /// Gives each trial a scenario.
    pub(in crate::search::explore) fn lay_out(&self, layout: &mut Layout<'_>, space: &Space) -> Option<()> {
        for series in self.trials.chunk_by(share_an_epilogue) {
            for (place, trial) in series.iter().enumerate() {
                let mut scenario = Scenario::begin(layout, space, trial, place > 0);
                scenario.phase()?;
                if place + 1 < series.len() {
                    continue;
                }
                match trial.injection() {
                    // An action could replace the file that the two phases have left behind.
                    Some(Injection::Hold(_)) => scenario.epilogue(&[])?,
                    Some(_) => scenario.epilogue(&self.epilogue_actions)?,
                    // Most injections end the node's connections. Only here do its clients see how it has caught up.
                    None if trial.phase.is_rejoin() => scenario.epilogue(&[])?,
                    None => {}
                }
            }
        }
        Some(())
    }
}

/// Takes the first trial, and the next ones that can share its cluster.
pub(super) fn fill_run(mut in_order: impl Iterator<Item = Trial>) -> Option<Vec<Trial>> {
    let first = in_order.next()?;
    let trials_max = if first.phase.recipe == Recipe::Join { 1 } else { BATCH_MAX };
    let mut trials = vec![first];
    for trial in in_order {
        if trials.len() == trials_max {
            break;
        }
        if trials.iter().all(|chosen| share_a_cluster(chosen, &trial)) {
            let partner = trials.iter().rposition(|chosen| share_an_epilogue(chosen, &trial));
            trials.insert(partner.map_or(trials.len(), |partner| partner + 1), trial);
        }
    }
    Some(trials)
}

fn share_a_cluster(a: &Trial, b: &Trial) -> bool {
    let needs_own_cluster = a.phase.needs_own_cluster() || b.phase.needs_own_cluster();
    if needs_own_cluster && a.phase != b.phase || a.phase.large_data != b.phase.large_data {
        return false;
    }
    // With one kind of injection on each cluster, the causes of violations stay apart.
    match (a.injection(), b.injection()) {
        (Some(Injection::Hold(_)), Some(Injection::Hold(_))) => true,
        (Some(a), Some(b)) => a == b,
        _ => true,
    }
}

/// Whether two trials in a row hit the same node, so that one epilogue after the second does for both. A primary is
/// another node after a fault.
pub(super) fn share_an_epilogue(a: &Trial, b: &Trial) -> bool {
    let can_share = |trial: &Trial| {
        // A fault at a log line hits whichever node logs it.
        let is_at_a_call = matches!(trial.fault, Some((Point::Call(_), _)));
        is_at_a_call && trial.strikes_its_point() && !trial.phase.needs_own_cluster()
    };
    can_share(a) && can_share(b) && a.phase.subject == b.phase.subject && a.phase.subject != Subject::Primary
}
