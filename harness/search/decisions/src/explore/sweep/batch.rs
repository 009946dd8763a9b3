//! The trials of one run, and which of them can share a cluster or an epilogue.

use std::collections::BTreeMap;

use ordeal_nemesis::Feature;
use ordeal_nemesis::disk::{NewClass, WantedClass};

use super::large_data::LargeData;
use super::phase::{Absence, Recipe, Subject, joining_kind};
use super::point::Point;
use super::state::Sweep;
use super::steps::Scenario;
use super::trial::{Injection, PARTS_OF_RUN, Trial, TrialOutcome};
use crate::explore::feedback::{NewFailure, RunFeedback};
use crate::explore::kinds::FaultKind;
use crate::explore::layout::Layout;
use crate::explore::system::Space;

/// The most trials on one cluster.
const BATCH_MAX: usize = 5;

/// The trials of one run.
#[derive(Clone, Debug, Default)]
pub(in crate::explore) struct Batch {
    pub(in crate::explore) trials: Vec<Trial>,
    /// The actions that run in each epilogue.
    epilogue_actions: Vec<String>,
    /// What each trial at classes waits for.
    wanted: BTreeMap<Trial, WantedClass>,
}

impl Batch {
    pub(super) fn new(trials: Vec<Trial>, epilogue_actions: Vec<String>, sweep: &Sweep) -> Self {
        let mut wanted = BTreeMap::new();
        for trial in &trials {
            let class = match &trial.fault {
                Some((Point::NewClass { depth }, injection)) => {
                    let filter = sweep.new_classes(injection, *depth);
                    WantedClass::New(NewClass { scope: trial.phase.scope(), filter })
                }
                Some((Point::Class(class), _)) => WantedClass::This(class.clone()),
                _ => continue,
            };
            wanted.insert(trial.clone(), class);
        }
        Batch { trials, epilogue_actions, wanted }
    }

    /// The option that its cluster has besides the smallest thresholds.
    pub(in crate::explore) fn large_data(&self) -> Option<&LargeData> {
        self.trials.first()?.phase.large_data.as_ref()
    }

    /// The kinds of fault that its trials use.
    pub(in crate::explore) fn kinds(&self, space: &Space) -> Vec<FaultKind> {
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

    /// What became of each trial.
    pub(in crate::explore) fn outcomes(&self, feedback: &RunFeedback) -> Vec<(Trial, TrialOutcome)> {
        let outcome = |(trial, scenario): (&Trial, u32)| {
            let outcome = feedback.trials.get(&scenario).cloned().unwrap_or(TrialOutcome::Omitted);
            let trace = match outcome {
                TrialOutcome::Omitted => return TrialOutcome::Omitted,
                other if !trial.is_repeated() => return other,
                TrialOutcome::Traced(trace) => Some(trace),
                _ => None,
            };
            let strikes = feedback.strikes.iter().filter(|(number, _)| *number == scenario);
            TrialOutcome::Repeated { strikes: strikes.map(|(_, strike)| strike.clone()).collect(), trace }
        };
        self.trials.iter().cloned().zip(self.trials.iter().zip(1..).map(outcome)).collect()
    }

    /// The trials that repeat what came last before a new violation. There are none if that is all that the run has done.
    pub(in crate::explore) fn last_strikes(&self, feedback: &RunFeedback) -> Vec<Trial> {
        let Some(NewFailure { scenario: last, strikes }) = feedback.new_failure else { return Vec::new() };
        let mut trials = Vec::new();
        for (trial, scenario) in self.trials.iter().zip(1..=last) {
            if trial.is_repeated() {
                let own = feedback.strikes.iter().take(strikes).filter(|(number, _)| *number == scenario);
                trials.extend(own.map(|(_, strike)| trial.at(strike)));
            } else if feedback.trials.get(&scenario) == Some(&TrialOutcome::Hit) {
                trials.push(trial.clone());
            }
            if scenario == last && (trial.fault.is_none() || trials.is_empty()) {
                trials.push(Trial::recording(&trial.phase));
            }
        }
        if trials == self.trials && trials.len() == 1 {
            return Vec::new();
        }
        trials.split_off(trials.len().saturating_sub(BATCH_MAX))
    }

    /// Gives each trial a scenario.
    pub(in crate::explore) fn lay_out(&self, layout: &mut Layout<'_>, space: &Space) -> Option<()> {
        for series in self.trials.chunk_by(share_an_epilogue) {
            for (place, trial) in series.iter().enumerate() {
                let mut scenario = Scenario::begin(layout, space, trial, self.wanted.get(trial), place > 0);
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
pub(super) fn fill_run(in_order: Vec<Trial>) -> Option<Vec<Trial>> {
    let trials_max = if in_order.first()?.phase.recipe == Recipe::Join { 1 } else { BATCH_MAX };
    let mut trials: Vec<Trial> = Vec::new();
    for trial in in_order {
        if trials.len() == trials_max {
            break;
        }
        let has_time = trials.iter().chain([&trial]).map(Trial::parts_of_run).sum::<u64>() <= PARTS_OF_RUN;
        if has_time && trials.iter().all(|chosen| *chosen != trial && share_a_cluster(chosen, &trial)) {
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
    // Most injections would hide what such a phase does by itself.
    if needs_own_cluster && a.fault.is_none() != b.fault.is_none() {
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
fn share_an_epilogue(a: &Trial, b: &Trial) -> bool {
    let can_share = |trial: &Trial| trial.strikes_a_call() && !trial.phase.needs_own_cluster();
    can_share(a) && can_share(b) && a.phase.subject == b.phase.subject && a.phase.subject != Subject::Primary
}
