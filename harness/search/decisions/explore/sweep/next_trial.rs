//! Chooses the next trials of the sweep. Whether the next run belongs to the sweep is decided in `explore.rs`.
//!
//! A trial records a phase, or injects one fault at one point of a phase. Few searches get through all of them, so the
//! order matters:
//!
//! 1. The trial during which a new violation appeared is a suspect. It is repeated alone, which gives a short plan.
//! 2. Otherwise each trial that is still due gets a rank, and the lowest comes next. The first recording of a phase
//!    ranks below everything else. The rank of a fault is the sum of the [penalties](penalty) that apply to it, plus up to
//!    1 by a hash. So the first occurrences of rare calls come first, and writes, syncs and log lines come later.
//! 3. The trials that follow in this order fill the run, as far as they can share its cluster.
//!
//! A trial is due until it is done, has missed its point twice, or was omitted from five runs. The choice depends only on
//! the results so far and on the runs in progress, so a continued search makes the same one.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::Rng;
use ordeal_core::sorting::sort_by;
use ordeal_nemesis::internal::disk::{CallKind, CallPoint};
use serde::Serialize;

use super::listing::{ListedPhase, list_phases};
use super::phase::{Phase, Recipe, damaging_kinds};
use super::point::Point;
use super::state::{Attempts, Recording, Sweep};
use super::steps::Batch;
use super::trial::{Injection, Trial};
use crate::explore::events::Event;
use crate::explore::system::Space;

/// The most trials on one cluster.
const BATCH_MAX: usize = 5;
/// How often a phase is recorded.
const RECORDINGS: u32 = 2;
/// How often a phase is recorded if it can fail without an injection.
const RISKY_RECORDINGS: u32 = 4;
/// A trial is given up when its fault has missed its point so often.
const MISSES_MAX: u32 = 2;
/// A trial is given up when so many runs have ended before its turn.
const OMISSIONS_MAX: u32 = 5;
/// The rank of a first recording, which is below every sum of penalties.
const FIRST_RECORDING_RANK: f64 = -1.0;

/// What puts a trial further back in the order.
mod penalty {
    pub(super) const SECOND_RECORDING: f64 = 2.5;
    /// For each earlier recording of a phase that can fail without an injection.
    pub(super) const RISKY_RECORDING: f64 = 0.6;
    /// An earlier phase has this call too, but this phase also has new calls.
    pub(super) const KNOWN_CALL: f64 = 0.7;
    /// Earlier phases have all calls of this phase.
    pub(super) const ORDINARY_PHASE: f64 = 2.5;
    /// The call is a write or a sync.
    pub(super) const FREQUENT_CALL: f64 = 1.0;
    /// The file is created and removed but never written, such as a lock or a test of permissions.
    pub(super) const EMPTY_FILE: f64 = 2.0;
    /// The point is a log line, although the phase has file calls. A hash adds up to as much again.
    pub(super) const LOG_LINE: f64 = 3.0;
    /// The point is a log line in a phase without file calls.
    pub(super) const LOG_LINE_WITHOUT_CALLS: f64 = 1.0;
    /// For each earlier occurrence of the same call.
    pub(super) const LATER_OCCURRENCE: f64 = 0.6;
    /// For each injection that is tried at the same point before this one.
    pub(super) const LATER_INJECTION: f64 = 1.0;
    /// For each miss at this or an earlier occurrence. A node that does not reach one is unlikely to reach the next.
    pub(super) const MISS: f64 = 1.5;
    /// For each earlier trial of the same phase, so that a phase with many points does not hold up the others.
    pub(super) const EARLIER_TRIAL: f64 = 0.1;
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
    let mut due = due_recordings(sweep);
    for listed in list_phases(sweep, space) {
        due.extend(due_injections(sweep, &listed, space));
    }
    due.retain(|ranked| ranked.trial.phase.action().is_none_or(|action| !dropped.contains(action)));
    sort_by_rank(&mut due);
    let trials = fill_run(due.into_iter().map(|ranked| ranked.trial))?;
    Some(Batch { trials, epilogue_actions })
}

/// Takes the first trial, and the next ones that can share its cluster.
fn fill_run(mut in_order: impl Iterator<Item = Trial>) -> Option<Vec<Trial>> {
    let first = in_order.next()?;
    let trials_max = if first.phase.recipe == Recipe::Join { 1 } else { BATCH_MAX };
    let mut trials = vec![first];
    for trial in in_order {
        if trials.len() == trials_max {
            break;
        }
        if trials.iter().all(|chosen| can_share_cluster(chosen, &trial)) {
            trials.push(trial);
        }
    }
    Some(trials)
}

fn can_share_cluster(a: &Trial, b: &Trial) -> bool {
    let needs_own_cluster = a.phase.needs_own_cluster() || b.phase.needs_own_cluster();
    if needs_own_cluster && a.phase != b.phase {
        return false;
    }
    // With one kind of injection on each cluster, the causes of violations stay apart.
    match (a.injection(), b.injection()) {
        (Some(a), Some(b)) => a == b,
        _ => true,
    }
}

fn is_due(attempts: Attempts, wanted: u32) -> bool {
    attempts.pending == 0
        && attempts.done < wanted
        && attempts.missed < MISSES_MAX
        && attempts.omitted < OMISSIONS_MAX
}

fn due_recordings(sweep: &Sweep) -> Vec<RankedTrial> {
    let recordings: Vec<Trial> = sweep.phases.iter().map(Trial::recording).collect();
    let awaits_first_recording = recordings
        .iter()
        .map(|trial| sweep.attempts_of(trial))
        .any(|attempts| attempts.pending > 0 && attempts.done == 0);
    let mut due = Vec::new();
    for trial in recordings {
        let attempts = sweep.attempts_of(&trial);
        let is_risky = can_fail_without_injection(sweep, &trial.phase);
        let wanted = if is_risky { RISKY_RECORDINGS } else { RECORDINGS };
        if !is_due(attempts, wanted) {
            continue;
        }
        let rank = match attempts.done {
            0 => FIRST_RECORDING_RANK,
            done if is_risky => penalty::RISKY_RECORDING * f64::from(done),
            // The recording in progress may bring trials that are worth more than a second recording.
            _ if awaits_first_recording => continue,
            _ => penalty::SECOND_RECORDING,
        };
        due.push(RankedTrial { rank, trial });
    }
    due
}

fn due_injections(sweep: &Sweep, listed: &ListedPhase<'_>, space: &Space) -> Vec<RankedTrial> {
    let mut all = rank_injections(sweep, listed, space);
    sort_by_rank(&mut all);
    let (mut due, begun): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|ranked| is_due(sweep.attempts_of(&ranked.trial), 1));
    for (place, ranked) in due.iter_mut().enumerate() {
        ranked.rank += penalty::EARLIER_TRIAL * (begun.len() + place) as f64;
    }
    due
}

/// All trials that this shard has at the points of a phase.
fn rank_injections(sweep: &Sweep, listed: &ListedPhase<'_>, space: &Space) -> Vec<RankedTrial> {
    let phase = listed.phase;
    let allows_damage = phase.allows_damage(space);
    let mut misses_by_event: BTreeMap<Event, u32> = BTreeMap::new();
    let mut ranked = Vec::new();
    for point in &listed.points {
        let is_of_this_shard = sweep.shard.is_none_or(|shard| shard.has(digest(&(phase, point))));
        if !is_of_this_shard {
            continue;
        }
        let trial_with = |injection| Trial { phase: phase.clone(), fault: Some((point.clone(), injection)) };
        if allows_damage && is_first_write(listed, point) {
            // Each file is damaged only once in each way, so these trials have no penalty for their point.
            for kind in damaging_kinds(space) {
                let trial = trial_with(Injection::Damage(kind.name.clone()));
                ranked.push(RankedTrial { rank: jitter(&trial), trial });
            }
        }
        let trials: Vec<Trial> = Injection::possible_at(point, space).into_iter().map(trial_with).collect();
        let misses = misses_by_event.entry(point.event()).or_default();
        *misses += trials.iter().map(|trial| sweep.attempts_of(trial).missed).sum::<u32>();
        let of_point = point_penalty(listed, point);
        for (place, trial) in trials.into_iter().enumerate() {
            let of_injection = penalty::LATER_INJECTION * place as f64 + penalty::MISS * f64::from(*misses);
            ranked.push(RankedTrial { rank: of_point + of_injection + jitter(&trial), trial });
        }
    }
    ranked
}

fn point_penalty(listed: &ListedPhase<'_>, point: &Point) -> f64 {
    let event = point.event();
    let Point::Call(CallPoint { call, pattern, nth }) = point else {
        return if has_file_calls(listed.recording) {
            penalty::LOG_LINE * (1.0 + jitter(&event))
        } else {
            penalty::LOG_LINE_WITHOUT_CALLS
        };
    };
    let mut sum = 0.0;
    // In a relay, a node rejoins just as the primary is lost. The system then depends on what this one node has stored,
    // so a known call is as good as a new one.
    if !listed.new_events.contains(&event) && listed.phase.recipe != Recipe::Relay {
        let has_new_calls = listed.new_events.iter().any(|event| event.is_file_call());
        sum += if has_new_calls { penalty::KNOWN_CALL } else { penalty::ORDINARY_PHASE };
    }
    if is_empty_file(listed.recording, pattern) {
        sum += penalty::EMPTY_FILE;
    }
    if matches!(call, CallKind::Write | CallKind::Fsync) {
        sum += penalty::FREQUENT_CALL;
    }
    sum + penalty::LATER_OCCURRENCE * (nth - 1) as f64
}

/// Whether no earlier phase, and no earlier point of this one, writes the file.
fn is_first_write(listed: &ListedPhase<'_>, point: &Point) -> bool {
    matches!(point, Point::Call(CallPoint { call: CallKind::Write, nth: 1, .. }))
        && listed.new_events.contains(&point.event())
}

fn is_empty_file(recording: &Recording, pattern: &str) -> bool {
    let has = |call: CallKind| recording.contains_key(&Event::File(call.to_string(), pattern.to_owned()));
    has(CallKind::Create) && has(CallKind::Unlink) && !has(CallKind::Write)
}

fn has_file_calls(recording: &Recording) -> bool {
    recording.keys().any(Event::is_file_call)
}

fn can_fail_without_injection(sweep: &Sweep, phase: &Phase) -> bool {
    match phase.recipe {
        Recipe::Outage | Recipe::StaleQuorum(_) => true,
        // Only without an injection do the clients of a node that rejoins stay connected.
        _ => phase.is_rejoin() && has_rare_calls(sweep, phase),
    }
}

/// Whether the phase has a call that its node does not make under load alone.
fn has_rare_calls(sweep: &Sweep, phase: &Phase) -> bool {
    let under_load = Phase { recipe: Recipe::Load, ..phase.clone() };
    let Some(recording) = sweep.recordings.get(phase) else { return false };
    let Some(baseline) = sweep.recordings.get(&under_load) else { return false };
    recording.keys().any(|event| event.is_file_call() && !baseline.contains_key(event))
}

fn actions_that_change_files(sweep: &Sweep) -> BTreeSet<String> {
    sweep
        .recorded_phases()
        .filter_map(|(phase, recording)| match &phase.recipe {
            Recipe::Action(action) if has_file_calls(recording) => Some(action.clone()),
            _ => None,
        })
        .collect()
}

fn sort_by_rank(trials: &mut [RankedTrial]) {
    sort_by(trials, |a, b| a.rank.total_cmp(&b.rank));
}

/// A hash that is the same for this value in every process.
fn digest(value: &impl Serialize) -> u64 {
    Rng::fork(0, &serde_json::json!(value).to_string()).next_u64()
}

/// That hash as a number from 0 to 1.
fn jitter(value: &impl Serialize) -> f64 {
    (digest(value) >> 32) as f64 / (1_u64 << 32) as f64
}
