//! What the sweep has recorded and tried so far.

use std::collections::{BTreeMap, BTreeSet};

use ordeal_core::Rng;
use serde::Serialize;

use super::batch::share_an_epilogue;
use super::phase::Phase;
use super::point::Point;
use super::recording::{Recording, Trace};
use super::trial::{Trial, TrialOutcome};
use crate::Shard;
use crate::explore::events::Event;
use crate::explore::system::Space;

/// How often a trial was put into a run, by outcome.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Attempts {
    /// Its run has not ended yet.
    pub(super) pending: u32,
    /// Its run ended before its turn.
    pub(super) omitted: u32,
    /// The node did not reach its point.
    pub(super) missed: u32,
    /// Its phase was recorded, or its fault hit the point.
    pub(super) done: u32,
}

/// The state of the sweep of one search, or of one part of it.
#[derive(Debug)]
pub(in crate::search::explore) struct Sweep {
    /// All phases, the ordinary ones first.
    pub(super) phases: Vec<Phase>,
    shard: Option<Shard>,
    pub(super) recordings: BTreeMap<Phase, Recording>,
    pub(super) attempts: BTreeMap<Trial, Attempts>,
    /// The trials that may have caused a new violation, and have not been repeated alone yet.
    pub(super) suspects: Vec<Trial>,
    /// Whether the latest run only records.
    pub(super) has_just_recorded: bool,
}

impl Sweep {
    pub(in crate::search::explore) fn new(space: &Space, shard: Option<Shard>) -> Self {
        Sweep {
            phases: Phase::all(space),
            shard,
            recordings: BTreeMap::new(),
            attempts: BTreeMap::new(),
            suspects: Vec::new(),
            has_just_recorded: false,
        }
    }

    /// Notes that a run with these trials will be made.
    pub(in crate::search::explore) fn begin_run(&mut self, trials: &[(Trial, TrialOutcome)]) {
        for (trial, _) in trials {
            self.attempts.entry(trial.clone()).or_default().pending += 1;
        }
        if !trials.is_empty() {
            self.has_just_recorded = trials.iter().all(|(trial, _)| trial.fault.is_none());
        }
        if let [(alone, _)] = trials {
            self.suspects.retain(|suspect| suspect != alone);
        }
    }

    /// Notes what became of the trials of a run.
    pub(in crate::search::explore) fn end_run(
        &mut self,
        trials: &[(Trial, TrialOutcome)],
        suspect: Option<&Trial>,
    ) {
        for (trial, outcome) in trials {
            let attempts = self.attempts.entry(trial.clone()).or_default();
            attempts.pending = attempts.pending.saturating_sub(1);
            match outcome {
                TrialOutcome::Omitted => attempts.omitted += 1,
                TrialOutcome::Missed => attempts.missed += 1,
                TrialOutcome::Hit => attempts.done += 1,
                TrialOutcome::Recorded(events) => {
                    attempts.done += 1;
                    self.add_recording(&trial.phase, &Trace::unordered(events));
                }
                TrialOutcome::Traced(trace) => {
                    attempts.done += 1;
                    self.add_recording(&trial.phase, trace);
                }
            }
        }
        if let Some(suspect) = suspect {
            // If it has missed its point, the epilogue after it has shown what an earlier trial did.
            let until_it = trials.iter().rev().skip_while(|(trial, _)| trial != suspect);
            let mut series = until_it.take_while(|(trial, _)| share_an_epilogue(trial, suspect));
            let last_hit = series.find(|(_, outcome)| *outcome == TrialOutcome::Hit);
            self.suspects.push(last_hit.map_or(suspect, |(trial, _)| trial).clone());
        }
    }

    fn add_recording(&mut self, phase: &Phase, trace: &Trace) {
        self.recordings.entry(phase.clone()).or_default().add(trace);
    }

    /// The points at which a kill, an error or a power loss was tried, each with the number of hits.
    pub(super) fn hits_at_tried_points(&self) -> BTreeMap<(&Phase, &Point), u32> {
        let mut hits = BTreeMap::new();
        for (trial, attempts) in &self.attempts {
            if let Some((point, _)) = &trial.fault
                && trial.strikes_its_point()
                && attempts.done + attempts.missed > 0
            {
                *hits.entry((&trial.phase, point)).or_default() += attempts.done;
            }
        }
        hits
    }

    /// Whether the trials for this class, call or overlap belong to this part of the search.
    pub(super) fn is_of_shard(&self, value: &impl Serialize) -> bool {
        self.shard.is_none_or(|shard| shard.has(digest(value)))
    }

    pub(super) fn attempts_of(&self, trial: &Trial) -> Attempts {
        self.attempts.get(trial).copied().unwrap_or_default()
    }

    /// The phases that have been recorded, the ordinary ones first.
    pub(super) fn recorded_phases(&self) -> impl Iterator<Item = (&Phase, &Recording)> {
        self.phases.iter().filter_map(|phase| Some((phase, self.recordings.get(phase)?)))
    }

    /// The events of all recordings.
    pub(in crate::search::explore) fn events(&self) -> impl Iterator<Item = &Event> {
        self.recordings.values().flat_map(Recording::events)
    }

    /// The number of events at which a fault was aimed.
    pub(in crate::search::explore) fn events_aimed_at(&self) -> usize {
        let faults = self.attempts.keys().filter_map(|trial| trial.fault.as_ref());
        faults.map(|(point, _)| point.event()).collect::<BTreeSet<Event>>().len()
    }
}

/// A hash that is the same for this value in every process.
pub(super) fn digest(value: &impl Serialize) -> u64 {
    Rng::fork(0, &serde_json::json!(value).to_string()).next_u64()
}
