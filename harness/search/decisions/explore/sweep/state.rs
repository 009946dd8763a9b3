//! What the sweep has recorded and tried so far.

use std::collections::{BTreeMap, BTreeSet};

use super::phase::Phase;
use super::trial::{Trial, TrialOutcome};
use crate::Shard;
use crate::explore::events::Event;
use crate::explore::system::Space;

/// For each event, the most occurrences that one recording of a phase has had.
pub(super) type Recording = BTreeMap<Event, u64>;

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
    pub(super) shard: Option<Shard>,
    pub(super) recordings: BTreeMap<Phase, Recording>,
    pub(super) attempts: BTreeMap<Trial, Attempts>,
    /// The trials that may have caused a new violation, and have not been repeated alone yet.
    pub(super) suspects: Vec<Trial>,
}

impl Sweep {
    pub(in crate::search::explore) fn new(space: &Space, shard: Option<Shard>) -> Self {
        Sweep {
            phases: Phase::all(space),
            shard,
            recordings: BTreeMap::new(),
            attempts: BTreeMap::new(),
            suspects: Vec::new(),
        }
    }

    /// Notes that a run with these trials will be made.
    pub(in crate::search::explore) fn begin_run(&mut self, trials: &[(Trial, TrialOutcome)]) {
        for (trial, _) in trials {
            self.attempts.entry(trial.clone()).or_default().pending += 1;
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
                    self.add_recording(&trial.phase, events);
                }
            }
        }
        if let Some(suspect) = suspect {
            self.suspects.push(suspect.clone());
        }
    }

    fn add_recording(&mut self, phase: &Phase, events: &[(Event, u64)]) {
        let recording = self.recordings.entry(phase.clone()).or_default();
        for (event, count) in events {
            let most = recording.entry(event.clone()).or_default();
            *most = (*count).max(*most);
        }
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
        self.recordings.values().flat_map(Recording::keys)
    }

    /// The number of events at which a fault was aimed.
    pub(in crate::search::explore) fn events_aimed_at(&self) -> usize {
        let faults = self.attempts.keys().filter_map(|trial| trial.fault.as_ref());
        faults.map(|(point, _)| point.event()).collect::<BTreeSet<Event>>().len()
    }
}
