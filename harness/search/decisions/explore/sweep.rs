//! The sweep: records each phase, keeps those that show something new, and strikes at each of their points.
//!
//! A point is a call on a file, as in a crash test, or a log line. The order of the trials is worth cutting short: first
//! come calls that no earlier phase has, changes of names, and first occurrences.

mod outcome;
mod phase;
mod point;
mod trial;

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::Rng;
use ordeal_core::sorting::sort_by;
use serde::Serialize;

pub use self::outcome::{Outcome, Swept, SweptPhase};
pub(super) use self::phase::Case;
use self::phase::{Injection, Phase, Recipe, file_damage};
use self::point::Point;
pub(super) use self::trial::Batch;
use super::events::Event;
use super::experience::Experience;
use super::system::Space;
use crate::Shard;

const WRITE: &str = "write";
const SYNC: &str = "fsync";
/// The most trials on one cluster.
const BATCH_MAX: usize = 5;
/// The most occurrences of a call that are points. Later ones repeat the same steps.
const OCCURRENCES_MAX: u64 = 8;
/// How often a phase is recorded, how often a fault may miss its point, and how often a run may end before a trial.
const RECORDINGS: u32 = 2;
const MISSES_MAX: u32 = 2;
const OMISSIONS_MAX: u32 = 5;
/// How often a phase is recorded that can fail without a strike.
const RISKY_RECORDINGS: u32 = 4;

/// What puts a trial back in the order. Each also gets up to 1 by chance.
mod delay {
    pub(super) const SECOND_RECORDING: f64 = 2.5;
    /// For each earlier recording of a phase that can fail without a strike.
    pub(super) const RISKY_RECORDING: f64 = 0.6;
    /// A call that an earlier phase has too: in a phase with other calls of its own, and in one without.
    pub(super) const KNOWN_CALL: f64 = 0.7;
    pub(super) const ORDINARY_PHASE: f64 = 2.5;
    pub(super) const FREQUENT_CALL: f64 = 1.0;
    /// A call on a file that is created but never written, such as a lock or a test of permissions.
    pub(super) const EMPTY_FILE: f64 = 2.0;
    /// A line of a node that has calls: so much, and up to as much again.
    pub(super) const LOG_LINE: f64 = 3.0;
    pub(super) const LATER_STRIKE: f64 = 1.0;
    pub(super) const LATER_OCCURRENCE: f64 = 0.6;
    pub(super) const MISS: f64 = 1.5;
    /// For each trial of its phase that comes before it, so that a phase with many points does not hold up the others.
    pub(super) const EARLIER_TRIAL: f64 = 0.1;
}

#[derive(Clone, Copy, Debug, Default)]
struct Tries {
    /// In runs that have not ended.
    pending: u32,
    omitted: u32,
    missed: u32,
    /// Recordings or hits.
    done: u32,
}

#[derive(Debug)]
pub(super) struct Sweep {
    phases: Vec<Phase>,
    shard: Option<Shard>,
    /// The most occurrences of each event in a recording of each phase.
    recorded: BTreeMap<Phase, BTreeMap<Event, u64>>,
    tries: BTreeMap<Case, Tries>,
    /// The trials that may have caused a new violation. Each is repeated alone, which gives a short plan.
    suspects: Vec<Case>,
}

/// A number that is the same for this value in every process.
fn digest(value: &impl Serialize) -> u64 {
    Rng::fork(0, &serde_json::json!(value).to_string()).next_u64()
}

/// The same from 0 to 1.
fn jitter(value: &impl Serialize) -> f64 {
    (digest(value) >> 32) as f64 / (1_u64 << 32) as f64
}

impl Sweep {
    pub(super) fn new(space: &Space, shard: Option<Shard>) -> Self {
        let phases = Phase::all(space);
        Sweep { phases, shard, recorded: BTreeMap::new(), tries: BTreeMap::new(), suspects: Vec::new() }
    }

    /// The trials for the next run, unless none is left for now.
    pub(super) fn next(&self, space: &Space, experience: &Experience) -> Option<Batch> {
        let changes_files = |phase: &&Phase| {
            let events = self.recorded.get(*phase).into_iter().flat_map(BTreeMap::keys);
            matches!(phase.recipe, Recipe::Action(_))
                && events.into_iter().any(|it| matches!(it, Event::File(..)))
        };
        let actions = BTreeSet::from_iter(self.phases.iter().filter(changes_files).filter_map(Phase::action));
        let actions =
            actions.into_iter().filter(|it| experience.has_taken_effect(it)).map(str::to_owned).collect();
        if let Some(suspect) = self.suspects.first() {
            return Some(Batch { cases: vec![suspect.clone()], actions });
        }
        let mut open = self.open(space);
        open.retain(|(_, case)| case.phase.action().is_none_or(|action| !experience.is_dropped(action)));
        sort_by(&mut open, |(a, _), (b, _)| a.total_cmp(b));
        let (_, first) = open.first()?;
        let owner = |case: &Case| case.phase.needs_own_cluster().then(|| case.phase.clone());
        let possible = open.iter().map(|(_, case)| case).filter(|case| owner(case) == owner(first));
        // One kind of strike for each cluster keeps the causes of violations apart.
        let strike = |case: &Case| case.fault.as_ref().map(|(_, strike)| strike.clone());
        let chosen = possible.clone().find_map(strike);
        let cases = possible.filter(|case| strike(case).is_none() || strike(case) == chosen);
        let most = if first.phase.recipe == Recipe::Join { 1 } else { BATCH_MAX };
        Some(Batch { cases: cases.take(most).cloned().collect(), actions })
    }

    /// Takes the trials of a run that will be made.
    pub(super) fn plan(&mut self, cases: &[(Case, Outcome)]) {
        cases.iter().for_each(|(case, _)| self.tries.entry(case.clone()).or_default().pending += 1);
        self.suspects.retain(|suspect| !matches!(cases, [(case, _)] if case == suspect));
    }

    /// Takes what became of them.
    pub(super) fn observe(&mut self, cases: &[(Case, Outcome)], suspect: Option<&Case>) {
        for (case, outcome) in cases {
            let tries = self.tries.entry(case.clone()).or_default();
            tries.pending = tries.pending.saturating_sub(1);
            match outcome {
                Outcome::Omitted => tries.omitted += 1,
                Outcome::Missed => tries.missed += 1,
                Outcome::Struck => tries.done += 1,
                Outcome::Recorded(events) => {
                    tries.done += 1;
                    let known = self.recorded.entry(case.phase.clone()).or_default();
                    for (event, count) in events {
                        let most = known.entry(event.clone()).or_default();
                        *most = (*count).max(*most);
                    }
                }
            }
        }
        self.suspects.extend(suspect.cloned());
    }

    /// The events of all recordings.
    pub(super) fn events(&self) -> impl Iterator<Item = &Event> {
        self.recorded.values().flat_map(BTreeMap::keys)
    }

    /// The number of events at which a fault was aimed.
    pub(super) fn aimed_at(&self) -> usize {
        let events = self.tries.keys().filter_map(|case| Some(case.fault.as_ref()?.0.event()));
        BTreeSet::from_iter(events).len()
    }

    pub(super) fn swept(&self, space: &Space) -> Swept {
        let mut swept =
            Swept { recipes: self.phases.len(), recorded: self.recorded.len(), ..Swept::default() };
        let mut hits: BTreeMap<(&Phase, &Point), u32> = BTreeMap::new();
        for (case, tries) in self.tries.iter().filter(|(_, tries)| tries.done + tries.missed > 0) {
            let Some((point, _)) = &case.fault else { continue };
            *hits.entry((&case.phase, point)).or_default() += tries.done;
            swept.trials += u64::from(tries.done + tries.missed);
            swept.hits += u64::from(tries.done);
        }
        for (phase, points) in self.points(space) {
            let hits = Vec::from_iter(points.iter().filter_map(|(point, _)| hits.get(&(phase, point))));
            let struck = hits.iter().filter(|hits| ***hits > 0).count();
            let name = phase.to_string();
            swept.phases.push(SweptPhase { name, points: points.len(), struck, missed: hits.len() - struck });
        }
        swept
    }

    /// The phases that show a call or a line that no earlier one does, with their points and the delay of each.
    fn points(&self, space: &Space) -> Vec<(&Phase, Vec<(Point, f64)>)> {
        let mut seen: BTreeSet<&Event> = BTreeSet::new();
        let mut kept = Vec::new();
        for (phase, events) in self.phases.iter().filter_map(|it| Some((it, self.recorded.get(it)?))) {
            let is_call = |event: &Event| matches!(event, Event::File(..));
            let new = Vec::from_iter(events.keys().filter(|event| seen.insert(event)));
            let has_calls = events.keys().any(is_call);
            let of_known = match phase.recipe {
                // Only here does the system depend on what the node has stored before the strike.
                Recipe::Relay => 0.0,
                _ if new.iter().any(|it| is_call(it)) => delay::KNOWN_CALL,
                _ => delay::ORDINARY_PHASE,
            };
            let mut points = Vec::new();
            for (event, count) in events.iter().filter(|(event, _)| strikes(event, space).next().is_some()) {
                let of_call = if new.contains(&event) { 0.0 } else { of_known };
                let of_call = of_call + if is_on_empty_file(event, events) { delay::EMPTY_FILE } else { 0.0 };
                let (count, delay) = match event {
                    Event::File(call, _) if call == WRITE || call == SYNC => {
                        (*count, of_call + delay::FREQUENT_CALL)
                    }
                    Event::File(..) => (*count, of_call),
                    _ if !new.contains(&event) => continue,
                    _ if has_calls => (1, delay::LOG_LINE * (1.0 + jitter(event))),
                    _ => (1, delay::FREQUENT_CALL),
                };
                let point =
                    |nth| Some((Point::at(event, nth)?, delay + delay::LATER_OCCURRENCE * (nth - 1) as f64));
                points.extend((1..=count.min(OCCURRENCES_MAX)).filter_map(point));
            }
            if (!new.is_empty() || phase.recipe == Recipe::Relay) && !points.is_empty() {
                kept.push((phase, points));
            }
        }
        kept
    }

    /// Whether it can fail without a strike. Only without one do the clients of a node that rejoins stay connected.
    fn is_risky(&self, phase: &Phase) -> bool {
        matches!(phase.recipe, Recipe::Outage | Recipe::StaleQuorum(_))
            || phase.is_rejoin() && self.has_rare_calls(phase)
    }

    /// Whether it has a call that its node does not make under load alone.
    fn has_rare_calls(&self, phase: &Phase) -> bool {
        let load = Phase { recipe: Recipe::Load, ..phase.clone() };
        let Some((own, usual)) = self.recorded.get(phase).zip(self.recorded.get(&load)) else { return false };
        own.keys().any(|event| matches!(event, Event::File(..)) && !usual.contains_key(event))
    }

    /// The trials that are still to be made, each with its place in the order.
    fn open(&self, space: &Space) -> Vec<(f64, Case)> {
        let tries = |case: &Case| self.tries.get(case).copied().unwrap_or_default();
        let is_open = |tries: Tries, wanted: u32| {
            tries.pending == 0
                && tries.done < wanted
                && tries.missed < MISSES_MAX
                && tries.omitted < OMISSIONS_MAX
        };
        let recordings =
            Vec::from_iter(self.phases.iter().map(|phase| Case { phase: phase.clone(), fault: None }));
        let is_recording = recordings.iter().any(|case| tries(case).pending > 0 && tries(case).done == 0);
        let mut open = Vec::new();
        for case in recordings {
            let is_risky = self.is_risky(&case.phase);
            if !is_open(tries(&case), if is_risky { RISKY_RECORDINGS } else { RECORDINGS }) {
                continue;
            }
            match tries(&case).done {
                0 => open.push((-1.0, case)),
                done if is_risky => open.push((delay::RISKY_RECORDING * f64::from(done), case)),
                _ if is_recording => {}
                _ => open.push((delay::SECOND_RECORDING, case)),
            }
        }
        for (phase, points) in self.points(space) {
            let mut trials = self.trials(phase, points, space);
            sort_by(&mut trials, |(a, _), (b, _)| a.total_cmp(b));
            let (left, begun): (Vec<_>, Vec<_>) =
                trials.into_iter().partition(|(_, case)| is_open(tries(case), 1));
            let later = |(earlier, (delay, case))| (delay + delay::EARLIER_TRIAL * earlier as f64, case);
            open.extend((begun.len()..).zip(left).map(later));
        }
        open
    }

    /// Whether no earlier phase, and no earlier point of this one, writes the file.
    fn is_first_write(&self, phase: &Phase, point: &Point) -> bool {
        let writes_it =
            |it: &&Phase| self.recorded.get(*it).is_some_and(|all| all.contains_key(&point.event()));
        matches!(&point.event(), Event::File(call, _) if call == WRITE)
            && point.nth() == 1
            && self.phases.iter().find(writes_it) == Some(phase)
    }

    /// This part's trials at the points of a phase, each with its delay.
    fn trials(&self, phase: &Phase, points: Vec<(Point, f64)>, space: &Space) -> Vec<(f64, Case)> {
        let mut trials = Vec::new();
        // A node that does not reach one occurrence is unlikely to reach a later one.
        let mut misses: BTreeMap<Event, u32> = BTreeMap::new();
        let allows_damage = phase.allows_damage(space);
        for (point, delay) in points {
            if self.shard.is_some_and(|shard| !shard.has(digest(&(phase, &point)))) {
                continue;
            }
            let case = |strike| Case { phase: phase.clone(), fault: Some((point.clone(), strike)) };
            let damage = file_damage(space).filter(|_| allows_damage && self.is_first_write(phase, &point));
            let damage = damage.map(|kind| Injection::Damage(kind.name.clone()));
            trials.extend(damage.map(case).map(|case| (jitter(&case), case)));
            let cases = Vec::from_iter(strikes(&point.event(), space).map(case));
            let misses = misses.entry(point.event()).or_default();
            *misses +=
                cases.iter().filter_map(|case| self.tries.get(case)).map(|tries| tries.missed).sum::<u32>();
            for (place, case) in cases.into_iter().enumerate() {
                let later = delay::LATER_STRIKE * place as f64 + delay::MISS * f64::from(*misses);
                trials.push((delay + later + jitter(&case), case));
            }
        }
        trials
    }
}

/// Whether it is a call on a file that these events create and remove, but do not write.
fn is_on_empty_file(event: &Event, events: &BTreeMap<Event, u64>) -> bool {
    let Event::File(_, path) = event else { return false };
    let has = |call: &str| events.contains_key(&Event::File(call.to_owned(), path.clone()));
    has("create") && has("unlink") && !has(WRITE)
}

/// What the faults of a search can do at this event, in the order in which it is tried.
fn strikes(event: &Event, space: &Space) -> impl Iterator<Item = Injection> {
    let mut all = [Injection::Kill, Injection::Error, Injection::PowerLoss];
    if matches!(event, Event::File(call, _) if call == SYNC) {
        // A kill before a sync leaves the same files as one after it.
        all.reverse();
    }
    all.into_iter().filter(move |strike| strike.kind(event, space).is_some())
}
