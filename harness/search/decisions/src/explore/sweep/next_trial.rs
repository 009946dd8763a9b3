//! Chooses the next trials of the sweep. Whether the next run belongs to the sweep is decided in `explore.rs`.
//!
//! Few searches get through all trials, so the order matters:
//!
//! 1. The last strike before a new violation is repeated alone, which gives a short plan. If that passes, the last few
//!    are repeated together.
//! 2. Each [kind](Trial::kind) of trial is made once.
//! 3. Each trial that is still due gets a rank, and the lowest comes next. The rank is the sum of the
//!    [penalties](penalty) that apply to it.
//!
//! The trials that follow in this order fill the run, as far as they can share its cluster. The choice depends only on
//! the results so far and on the runs in progress, so a continued search makes the same one.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::Rng;
use ordeal_core::sorting::{sort_by, sort_by_key};
use ordeal_nemesis::Feature;
use ordeal_nemesis::disk::{CallKind, CallPoint};
use serde::Serialize;

use super::batch::{Batch, fill_run};
use super::overlaps::{Overlap, keeps_its_node_running, list_overlaps};
use super::phase::{Phase, Recipe, damaging_kinds};
use super::point::{DEPTH_MAX, Point};
use super::state::Sweep;
use super::trial::{Injection, Trial};
use crate::explore::events::Event;
use crate::explore::system::Space;

/// How often a node goes through a phase without an injection, if the phase can fail by itself.
const RISKY_PASSAGES: u32 = 4;
/// A phase has shown all its classes when so many passages in a row had no new one.
const FRUITLESS_PASSAGES_MAX: u32 = 2;

/// A run is not filled with trials whose rank is further above the lowest.
const RANK_MARGIN: f64 = 1.0;

/// What puts a trial further back in the order.
mod penalty {
    /// No node has gone through the phase yet.
    pub(super) const UNKNOWN_PHASE: f64 = 1.0;
    /// For each phase before such a one.
    pub(super) const EARLIER_PHASE: f64 = 0.02;
    /// All known classes of the phase were tried, but another passage may show more.
    pub(super) const KNOWN_PHASE: f64 = 4.0;
    /// For each passage without an injection through a phase that can fail by itself.
    pub(super) const RISKY_PASSAGE: f64 = 0.6;
    /// The classes that are left only differ in the call before them from those that were struck, or that an earlier
    /// phase has left.
    pub(super) const FAMILIAR_CALLS: f64 = 1.5;
    /// They are later occurrences of calls that were tried, or calls on files that are never written.
    pub(super) const LATER_OCCURRENCES: f64 = 2.0;
    /// The phase is slow, so that other phases get more strikes in the same time.
    pub(super) const SLOW_PHASE: f64 = 0.3;
    /// For each injection that comes before this one.
    pub(super) const LATER_INJECTION: f64 = 0.2;
    /// For each run that has had this trial, so that a phase with many classes does not hold up the others.
    pub(super) const EARLIER_RUN: f64 = 0.3;
    /// The point is a log line, although the phase has file calls. A hash adds up to as much again.
    pub(super) const LOG_LINE: f64 = 3.0;
    /// The point is a log line in a phase without file calls.
    pub(super) const LOG_LINE_WITHOUT_CALLS: f64 = 1.0;
    /// For each time that the trial has missed.
    pub(super) const MISS: f64 = 1.5;
    /// For each earlier trial at a log line or a file of the same phase.
    pub(super) const EARLIER_TRIAL: f64 = 0.1;
    /// In an overlap, the other phase only writes the file.
    pub(super) const OVERLAP_WITH_WRITES: f64 = 2.0;
    /// An overlap holds the call itself, which may also hold up the other phase.
    pub(super) const LOCKING_CALL: f64 = 1.0;
    /// For each earlier overlap, because a system can have hundreds.
    pub(super) const EARLIER_OVERLAP: f64 = 0.3;
}

struct RankedTrial {
    rank: f64,
    trial: Trial,
}

/// The trials for the next run, or `None` if none is due now.
///
/// `effective` has the kinds of fault and the actions that have taken effect, and `dropped` those that never do.
pub(in crate::explore) fn next_batch(
    sweep: &Sweep,
    space: &Space,
    effective: &BTreeSet<String>,
    dropped: &BTreeSet<String>,
) -> Option<Batch> {
    // These actions follow the injections, so that the system uses the files that they have left.
    let epilogue_actions = actions_that_change_files(sweep).intersection(effective).cloned().collect();
    if let Some(trials) = sweep.repetitions.first() {
        return Some(Batch::new(trials.clone(), epilogue_actions, sweep));
    }
    let mut due = rank_passages(sweep, space);
    for injection in Injection::at_calls(space) {
        due.extend(rank_new_classes(sweep, &injection));
    }
    for (phase, events) in sweep.new_events() {
        due.extend(spread(sweep, rank_events(sweep, phase, &events, space), penalty::EARLIER_TRIAL));
        due.extend(rank_rejoin(sweep, phase, &events));
    }
    due.extend(spread(sweep, rank_overlaps(sweep, space), penalty::EARLIER_OVERLAP));
    due.retain(|ranked| {
        let mut actions = ranked.trial.recipes().into_iter().filter_map(Recipe::action);
        actions.all(|action| !dropped.contains(action))
    });
    sort_by_rank(&mut due);
    let trials = fill_run(candidates(sweep, due))?;
    Some(Batch::new(trials, epilogue_actions, sweep))
}

/// The first trial of each kind that no run has had, in the order of their phases, and then those with the lowest ranks.
fn candidates(sweep: &Sweep, by_rank: Vec<RankedTrial>) -> Vec<Trial> {
    let begun = sweep.attempts.iter().filter(|(_, attempts)| attempts.has_begun());
    let mut kinds = BTreeSet::from_iter(begun.map(|(trial, _)| trial.kind()));
    let (mut first, mut later): (Vec<_>, Vec<_>) =
        by_rank.into_iter().partition(|it| kinds.insert(it.trial.kind()));
    sort_by_key(&mut first, |it| sweep.phases.iter().position(|phase| *phase == it.trial.phase));
    let rank_max = later.first().map_or(0.0, |lowest| lowest.rank + RANK_MARGIN);
    later.retain(|it| it.rank <= rank_max);
    first.into_iter().chain(later).map(|it| it.trial).collect()
}

/// The passages that are due whatever classes are known: those that look for classes, and those of a phase that can
/// fail by itself.
fn rank_passages(sweep: &Sweep, space: &Space) -> Vec<RankedTrial> {
    let first_injection = Injection::at_calls(space).into_iter().next();
    let can_hold = space.free_kind(Feature::DelaysCalls).is_some();
    let mut due = Vec::new();
    for (place, phase) in sweep.phases.iter().enumerate() {
        let unknown = penalty::UNKNOWN_PHASE + penalty::EARLIER_PHASE * place as f64;
        let plain = Trial::recording(phase);
        if !sweep.own_phases.contains(phase) {
            // Epilogues and overlaps need to know the files of some phases of other parts.
            let is_needed = keeps_its_node_running(phase) && (can_hold || phase.is_quiet_action());
            if is_needed && sweep.attempts_of(&plain).is_due(1) {
                due.push(RankedTrial { rank: unknown, trial: plain });
            }
            continue;
        }
        if matches!(phase.recipe, Recipe::Outage | Recipe::StaleQuorum(_)) {
            due.extend(rank_risky(sweep, phase));
        }
        let trial = match &first_injection {
            // Most classes of a slow phase are those of the load. One passage shows whether it has others.
            Some(_) if phase.is_slow() && !sweep.recordings.contains_key(phase) => plain,
            Some(injection) => Trial::at_new_classes(phase, injection, 1),
            None => plain,
        };
        let attempts = sweep.attempts_of(&trial);
        let rank = match sweep.recordings.get(phase) {
            _ if !attempts.is_due(u32::MAX) => continue,
            _ if sweep.has_unrecorded_call(phase) => {
                penalty::EARLIER_RUN * f64::from(attempts.done) + penalty::MISS * f64::from(attempts.missed)
            }
            None => unknown,
            Some(recording) if recording.fruitless < FRUITLESS_PASSAGES_MAX => penalty::KNOWN_PHASE,
            Some(_) => continue,
        };
        due.push(RankedTrial { rank, trial });
    }
    due
}

/// Only without an injection do the clients of a node that rejoins stay connected.
fn rank_rejoin(sweep: &Sweep, phase: &Phase, new_events: &[&Event]) -> Option<RankedTrial> {
    let has_new_calls = new_events.iter().any(|event| event.is_file_call());
    if phase.is_rejoin() && has_new_calls { rank_risky(sweep, phase) } else { None }
}

fn rank_risky(sweep: &Sweep, phase: &Phase) -> Option<RankedTrial> {
    let trial = Trial::recording(phase);
    let attempts = sweep.attempts_of(&trial);
    let rank = penalty::RISKY_PASSAGE * f64::from(attempts.done + 1);
    attempts.is_due(RISKY_PASSAGES).then_some(RankedTrial { rank, trial })
}

/// The trials for the known classes that this injection has not struck. Each class is left to the first phase that has
/// it, until that phase is given up.
fn rank_new_classes(sweep: &Sweep, injection: &Injection) -> Vec<RankedTrial> {
    let mut assigned = BTreeSet::new();
    let mut due = Vec::new();
    let mut familiar = sweep.calls_struck_by(injection);
    let filters = [(1, 0.0), (DEPTH_MAX, penalty::LATER_OCCURRENCES)]
        .map(|(depth, of_depth)| (sweep.new_classes(injection, depth), of_depth));
    for phase in &sweep.own_phases {
        let scope = phase.scope();
        for (filter, of_depth) in &filters {
            let trial = Trial::at_new_classes(phase, injection, filter.depth);
            let attempts = sweep.attempts_of(&trial);
            if attempts.is_given_up() {
                continue;
            }
            let mut left =
                Vec::from_iter(sweep.classes_of(phase).filter(|class| filter.includes(&scope, class)));
            left.retain(|class| assigned.insert(scope.id(class)));
            if left.is_empty() {
                continue;
            }
            let mut rank = of_depth
                + penalty::LATER_INJECTION * f64::from(injection.place())
                + penalty::EARLIER_RUN * f64::from(attempts.done)
                + penalty::MISS * f64::from(attempts.missed);
            if phase.is_slow() {
                rank += penalty::SLOW_PHASE;
            }
            let calls = BTreeSet::from_iter(left.iter().map(|class| (class.call, &*class.pattern)));
            if calls.is_subset(&familiar) {
                rank += penalty::FAMILIAR_CALLS;
            }
            familiar.extend(calls);
            if attempts.pending == 0 {
                due.push(RankedTrial { rank, trial });
            }
            break;
        }
    }
    due
}

/// The kills at the log lines and renames among these events of a phase, and the damage to the files that they write.
fn rank_events(sweep: &Sweep, phase: &Phase, events: &[&Event], space: &Space) -> Vec<RankedTrial> {
    let has_calls = sweep.recordings.get(phase).is_some_and(|recording| recording.has_file_calls());
    let mut ranked = Vec::new();
    for point in events.iter().filter_map(|event| Point::at(event, 1)) {
        let (injections, of_point) = match &point {
            Point::LogLine(_) if has_calls => {
                (vec![Injection::Kill], penalty::LOG_LINE * (1.0 + jitter(&point)))
            }
            Point::LogLine(_) => (vec![Injection::Kill], penalty::LOG_LINE_WITHOUT_CALLS),
            // After a strike at that class, the action runs again at once. Here the node first works with the file left behind.
            Point::Call(CallPoint { call: CallKind::Rename, .. }) if phase.is_quiet_action() => {
                (vec![Injection::Kill], 0.0)
            }
            Point::Call(CallPoint { call: CallKind::Write, .. }) if phase.allows_damage(space) => {
                (damaging_kinds(space).map(|kind| Injection::Damage(kind.name.clone())).collect(), 0.0)
            }
            _ => continue,
        };
        for injection in injections {
            let trial = Trial { phase: phase.clone(), fault: Some((point.clone(), injection)) };
            let rank =
                of_point + jitter(&trial) + penalty::MISS * f64::from(sweep.attempts_of(&trial).missed);
            ranked.push(RankedTrial { rank, trial });
        }
    }
    ranked.retain(|ranked| ranked.trial.main_kind(space).is_some());
    ranked
}

fn rank_overlaps(sweep: &Sweep, space: &Space) -> Vec<RankedTrial> {
    let mut ranked = BTreeMap::new();
    for Overlap { trial, both_replace } in list_overlaps(sweep, space) {
        let mut rank = jitter(&trial) + penalty::MISS * f64::from(sweep.attempts_of(&trial).missed);
        if !both_replace {
            rank += penalty::OVERLAP_WITH_WRITES;
        }
        if !matches!(trial.fault, Some((Point::Call(CallPoint { call: CallKind::Fsync, .. }), _))) {
            rank += penalty::LOCKING_CALL;
        }
        // One sync can come before several calls.
        let lowest = ranked.entry(trial).or_insert(rank);
        *lowest = rank.min(*lowest);
    }
    ranked.into_iter().map(|(trial, rank)| RankedTrial { rank, trial }).collect()
}

/// Those of these trials that are due, each with this penalty for every one that comes before it.
fn spread(sweep: &Sweep, mut all: Vec<RankedTrial>, penalty: f64) -> Vec<RankedTrial> {
    sort_by_rank(&mut all);
    let (mut due, begun): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|ranked| sweep.attempts_of(&ranked.trial).is_due(1));
    for (place, ranked) in due.iter_mut().enumerate() {
        ranked.rank += penalty * (begun.len() + place) as f64;
    }
    due
}

fn actions_that_change_files(sweep: &Sweep) -> BTreeSet<String> {
    let changes_files = |phase: &&Phase| phase.is_quiet_action() && sweep.classes_of(phase).next().is_some();
    sweep
        .phases
        .iter()
        .filter(changes_files)
        .filter_map(|phase| phase.recipe.action())
        .map(str::to_owned)
        .collect()
}

fn sort_by_rank(trials: &mut [RankedTrial]) {
    sort_by(trials, |a, b| a.rank.total_cmp(&b.rank));
}

/// A hash of this value that is the same in every process, as a number from 0 to 1.
fn jitter(value: &impl Serialize) -> f64 {
    let hash = Rng::fork(0, &serde_json::json!(value).to_string()).next_u64();
    (hash >> 32) as f64 / (1_u64 << 32) as f64
}
