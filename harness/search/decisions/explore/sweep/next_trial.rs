//! Chooses the next trials of the sweep. Whether the next run belongs to the sweep is decided in `explore.rs`.
//!
//! A trial records a phase, or injects one fault at one point of a phase. Few searches get through all of them, so the
//! order matters:
//!
//! 1. The trial during which a new violation appeared is a suspect. It is repeated alone, which gives a short plan.
//! 2. Every other run records phases: at first those that have no recording. When every class of calls has been tried,
//!    it records phases again, until that shows no new class any more.
//! 3. For the other runs, each trial that is still due gets a rank, and the lowest comes next. The rank is the sum of the
//!    [penalties](penalty) that apply to it, plus up to 1 by a hash. So rare calls come first, and writes, syncs and log
//!    lines come later.
//! 4. The trials that follow in this order fill the run, as far as they can share its cluster.
//!
//! A trial is due until it is done, has missed its point twice, or was omitted from five runs. The choice depends only on
//! the results so far and on the runs in progress, so a continued search makes the same one.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::sorting::{sort_by, sort_by_key};
use ordeal_nemesis::internal::disk::{CallKind, CallPoint};
use serde::Serialize;

use super::batch::{Batch, fill_run};
use super::listing::{ListedPhase, list_phases};
use super::overlaps::{Overlap, list_overlaps};
use super::phase::{Phase, Recipe, damaging_kinds};
use super::point::Point;
use super::recording::Recording;
use super::state::{Attempts, Sweep, digest};
use super::trial::{Injection, Trial};
use crate::explore::events::Event;
use crate::explore::system::Space;

/// How often a phase is recorded while classes are still untried.
const RECORDINGS: u32 = 2;
/// The same if it can fail without an injection.
const RISKY_RECORDINGS: u32 = 4;
/// A phase is not recorded again when so many recordings in a row had no new class.
const FRUITLESS_RECORDINGS_MAX: u32 = 3;
/// A trial is given up when its fault has missed its point so often.
const MISSES_MAX: u32 = 2;
/// A trial is given up when so many runs have ended before its turn.
const OMISSIONS_MAX: u32 = 5;

/// What puts a trial further back in the order.
mod penalty {
    pub(super) const SECOND_RECORDING: f64 = 4.0;
    /// For each earlier recording of a phase that can fail without an injection.
    pub(super) const RISKY_RECORDING: f64 = 0.6;
    /// An earlier phase has this call too, but not the call before or after it.
    pub(super) const BESIDE_NEW_CALL: f64 = 0.2;
    /// Earlier phases have this call and its neighbours, but this phase does some work of its own.
    pub(super) const KNOWN_CALL: f64 = 0.7;
    /// Earlier phases have all calls of this phase. Its classes are probably just other interleavings of threads.
    pub(super) const ORDINARY_PHASE: f64 = 3.0;
    /// The phase is another one with more data.
    pub(super) const LARGE_DATA: f64 = 1.0;
    /// The call is a write or a sync, but not the first write to its file.
    pub(super) const FREQUENT_CALL: f64 = 1.0;
    /// The file is created and removed but never written, such as a lock or a test of permissions.
    pub(super) const EMPTY_FILE: f64 = 2.0;
    /// The point is a log line, although the phase has file calls. A hash adds up to as much again.
    pub(super) const LOG_LINE: f64 = 3.0;
    /// The point is a log line in a phase without file calls.
    pub(super) const LOG_LINE_WITHOUT_CALLS: f64 = 1.0;
    /// For each earlier point of the same call. The last occurrences count as if they followed the first class.
    pub(super) const LATER_OCCURRENCE: f64 = 0.6;
    /// For each injection that is tried at the same point before this one.
    pub(super) const LATER_INJECTION: f64 = 1.0;
    /// For each miss at this or an earlier occurrence. A node that does not reach one is unlikely to reach the next.
    pub(super) const MISS: f64 = 1.5;
    /// For each earlier trial of the same phase, so that a phase with many points does not hold up the others.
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
pub(in crate::search::explore) fn next_batch(
    sweep: &Sweep,
    space: &Space,
    effective: &BTreeSet<String>,
    dropped: &BTreeSet<String>,
) -> Option<Batch> {
    // These actions follow each injection, so that the system uses the files that it has left.
    let epilogue_actions = actions_that_change_files(sweep).intersection(effective).cloned().collect();
    if let Some(suspect) = sweep.suspects.first() {
        return Some(Batch { trials: vec![suspect.clone()], epilogue_actions });
    }
    let is_possible = |trial: &Trial| {
        let mut actions = trial.recipes().into_iter().filter_map(Recipe::action);
        actions.all(|action| !dropped.contains(action))
    };
    let phases = list_phases(sweep, space);
    let mut due = repeated_recordings(sweep, &phases);
    let mut has_untried_class = false;
    for listed in phases {
        let mut injections = rank_injections(sweep, &listed, space);
        injections.retain(|ranked| is_possible(&ranked.trial));
        has_untried_class |= has_untried_class_of_calls(sweep, &listed, &injections);
        due.extend(spread(sweep, injections, penalty::EARLIER_TRIAL));
    }
    due.extend(spread(sweep, rank_overlaps(sweep, space), penalty::EARLIER_OVERLAP));
    due.retain(|ranked| is_possible(&ranked.trial));
    sort_by_rank(&mut due);

    let mut recordings = next_recordings(sweep, has_untried_class);
    recordings.retain(is_possible);
    let is_turn_to_record = !recordings.is_empty() && (!sweep.has_just_recorded || due.is_empty());
    let trials = if is_turn_to_record {
        fill_run(recordings.into_iter())?
    } else {
        fill_run(due.into_iter().map(|ranked| ranked.trial))?
    };
    Some(Batch { trials, epilogue_actions })
}

fn is_due(attempts: Attempts, wanted: u32) -> bool {
    attempts.pending == 0
        && attempts.done < wanted
        && attempts.missed < MISSES_MAX
        && attempts.omitted < OMISSIONS_MAX
}

/// The phases to record when it is their turn, beginning with those that have the fewest recordings.
fn next_recordings(sweep: &Sweep, has_untried_class: bool) -> Vec<Trial> {
    let wanted = if has_untried_class { 1 } else { u32::MAX };
    let may_show_more = |phase: &&Phase| {
        sweep.recordings.get(*phase).is_none_or(|recording| recording.fruitless < FRUITLESS_RECORDINGS_MAX)
    };
    let mut trials = Vec::from_iter(sweep.phases.iter().filter(may_show_more).map(Trial::recording));
    trials.retain(|trial| is_due(sweep.attempts_of(trial), wanted));
    sort_by_key(&mut trials, |trial| sweep.attempts_of(trial).done);
    trials
}

/// The recordings that compete with the injections, because a phase can differ from time to time, or fail by itself.
fn repeated_recordings(sweep: &Sweep, listed: &[ListedPhase<'_>]) -> Vec<RankedTrial> {
    let recordings: Vec<Trial> = sweep.phases.iter().map(Trial::recording).collect();
    let awaits_first_recording = recordings
        .iter()
        .map(|trial| sweep.attempts_of(trial))
        .any(|attempts| attempts.pending > 0 && attempts.done == 0);
    let mut due = Vec::new();
    for trial in recordings {
        let attempts = sweep.attempts_of(&trial);
        let is_risky = can_fail_without_injection(&trial.phase, listed);
        let wanted = if is_risky { RISKY_RECORDINGS } else { RECORDINGS };
        if !is_due(attempts, wanted) {
            continue;
        }
        let rank = match attempts.done {
            0 => continue,
            done if is_risky => penalty::RISKY_RECORDING * f64::from(done),
            // The recording in progress may bring trials that are worth more than a second recording.
            _ if awaits_first_recording => continue,
            _ => penalty::SECOND_RECORDING,
        };
        due.push(RankedTrial { rank, trial });
    }
    due
}

/// Those of these trials that are due, each with this penalty for every one that comes before it.
fn spread(sweep: &Sweep, mut all: Vec<RankedTrial>, penalty: f64) -> Vec<RankedTrial> {
    sort_by_rank(&mut all);
    let (mut due, begun): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|ranked| is_due(sweep.attempts_of(&ranked.trial), 1));
    for (place, ranked) in due.iter_mut().enumerate() {
        ranked.rank += penalty * (begun.len() + place) as f64;
    }
    due
}

/// Whether one of these trials is at a class of calls of the phase whose trials are all still due.
fn has_untried_class_of_calls(sweep: &Sweep, listed: &ListedPhase<'_>, trials: &[RankedTrial]) -> bool {
    let mut is_untried: BTreeMap<&Point, bool> = BTreeMap::new();
    for RankedTrial { trial, .. } in trials {
        if let Some((point, _)) = &trial.fault
            && trial.strikes_its_point()
        {
            *is_untried.entry(point).or_insert(true) &= is_due(sweep.attempts_of(trial), 1);
        }
    }
    let mut of_calls = listed.classes.iter().filter(|(class, _)| class.event.is_file_call());
    of_calls.any(|(_, point)| is_untried.get(point) == Some(&true))
}

/// All trials that this shard has at the points of a phase.
fn rank_injections(sweep: &Sweep, listed: &ListedPhase<'_>, space: &Space) -> Vec<RankedTrial> {
    let phase = listed.phase;
    let allows_damage = phase.allows_damage(space);
    let mut misses_by_event: BTreeMap<Event, u32> = BTreeMap::new();
    let mut ranked = Vec::new();
    for (point, earlier_points) in points_of_shard(sweep, listed) {
        let trial_with = |injection| Trial { phase: phase.clone(), fault: Some((point.clone(), injection)) };
        if allows_damage && is_first_write(listed, &point) {
            // Each file is damaged only once in each way, so these trials have no penalty for their point.
            for kind in damaging_kinds(space) {
                let trial = trial_with(Injection::Damage(kind.name.clone()));
                ranked.push(RankedTrial { rank: jitter(&trial), trial });
            }
        }
        let trials: Vec<Trial> = Injection::possible_at(&point, space).into_iter().map(trial_with).collect();
        let misses = misses_by_event.entry(point.event()).or_default();
        *misses += trials.iter().map(|trial| sweep.attempts_of(trial).missed).sum::<u32>();
        let of_point = point_penalty(listed, &point) + penalty::LATER_OCCURRENCE * f64::from(earlier_points);
        for (place, trial) in trials.into_iter().enumerate() {
            let of_injection = penalty::LATER_INJECTION * place as f64 + penalty::MISS * f64::from(*misses);
            ranked.push(RankedTrial { rank: of_point + of_injection + jitter(&trial), trial });
        }
    }
    ranked
}

/// The points that this shard has in a phase, each with the number of points of the same call that are tried earlier.
fn points_of_shard(sweep: &Sweep, listed: &ListedPhase<'_>) -> BTreeMap<Point, u32> {
    // The number of an occurrence differs between the recordings of two shards, so it must not decide between them.
    let of_classes = listed.classes.iter().filter(|(class, _)| sweep.is_of_shard(class));
    let mut firsts: BTreeSet<Point> = of_classes.map(|(_, point)| point.clone()).collect();
    let is_of_shard = |point: &Point| sweep.is_of_shard(&(listed.phase, point.event()));
    firsts.extend(listed.first_points().into_iter().filter(is_of_shard));
    let mut lasts = listed.last_points();
    lasts.retain(|point| is_of_shard(point) && !firsts.contains(point));

    let mut points = BTreeMap::new();
    for (group, first_place) in [(Vec::from_iter(firsts), 0), (lasts, 1)] {
        for of_one_call in group.chunk_by(|a, b| a.event() == b.event()) {
            points.extend(of_one_call.iter().cloned().zip(first_place..));
        }
    }
    points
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

fn point_penalty(listed: &ListedPhase<'_>, point: &Point) -> f64 {
    let event = point.event();
    let Point::Call(CallPoint { call, pattern, .. }) = point else {
        return if listed.recording.has_file_calls() {
            penalty::LOG_LINE * (1.0 + jitter(&event))
        } else {
            penalty::LOG_LINE_WITHOUT_CALLS
        };
    };
    let is_quiet = matches!(listed.phase.recipe, Recipe::Action(_));
    let mut sum = if listed.new_events.contains(&event) {
        0.0
    } else if listed.is_beside_new_call(point) {
        penalty::BESIDE_NEW_CALL
    } else if listed.has_new_calls() || is_quiet {
        penalty::KNOWN_CALL
    } else {
        penalty::ORDINARY_PHASE
    };
    if listed.phase.large_data.is_some() {
        sum += penalty::LARGE_DATA;
    }
    if is_empty_file(listed.recording, pattern) {
        sum += penalty::EMPTY_FILE;
    }
    if matches!(call, CallKind::Write | CallKind::Fsync) && !is_first_write(listed, point) {
        sum += penalty::FREQUENT_CALL;
    }
    sum
}

/// Whether no earlier phase, and no earlier point of this one, writes the file.
fn is_first_write(listed: &ListedPhase<'_>, point: &Point) -> bool {
    matches!(point, Point::Call(CallPoint { call: CallKind::Write, nth: 1, .. }))
        && listed.new_events.contains(&point.event())
}

fn is_empty_file(recording: &Recording, pattern: &str) -> bool {
    let has = |call: CallKind| recording.has_call(call, pattern);
    has(CallKind::Create) && has(CallKind::Unlink) && !has(CallKind::Write)
}

fn can_fail_without_injection(phase: &Phase, listed: &[ListedPhase<'_>]) -> bool {
    match phase.recipe {
        Recipe::Outage | Recipe::StaleQuorum(_) => true,
        // Only without an injection do the clients of a node that rejoins stay connected.
        _ => phase.is_rejoin() && listed.iter().any(|it| it.phase == phase && it.has_new_calls()),
    }
}

fn actions_that_change_files(sweep: &Sweep) -> BTreeSet<String> {
    sweep
        .recorded_phases()
        .filter_map(|(phase, recording)| match &phase.recipe {
            Recipe::Action(action) if recording.has_file_calls() => Some(action.clone()),
            _ => None,
        })
        .collect()
}

fn sort_by_rank(trials: &mut [RankedTrial]) {
    sort_by(trials, |a, b| a.rank.total_cmp(&b.rank));
}

/// A hash of this value, as a number from 0 to 1.
fn jitter(value: &impl Serialize) -> f64 {
    (digest(value) >> 32) as f64 / (1_u64 << 32) as f64
}
