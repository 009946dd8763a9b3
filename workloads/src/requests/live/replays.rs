//! What the phases of a run share: the chosen races, and the replays with which they are compared.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use super::batch::{Action, Batch, Job, Races, reads};
use super::session::Session;
use super::timing::Aim;
use crate::requests::judge::rest;
use crate::requests::judge::spec::Specification;
use crate::requests::trial::{Purpose, Role, Sequence, Trials};

/// How many replays of one sequence may fail before it is given up.
pub(super) const SPARE_ATTEMPTS: usize = 3;
/// The pause before requests that have failed are sent again.
pub(super) const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// A replay with jobs waits this much longer before it reads. One that has read too early would spoil the specification.
const JOB_MARGIN: Duration = Duration::from_secs(1);
/// In the load, so many races share one control.
const RACES_PER_CONTROL: usize = 3;

pub(super) struct Preparation {
    pub(super) scenarios: Vec<Sequence>,
    /// The races of the pairs that `--known` accepts.
    pub(super) known: Vec<Sequence>,
    /// The sequences that were replayed before the load.
    pub(super) tours: Vec<Sequence>,
    /// One of them in which a write has an effect.
    pub(super) probe: Sequence,
}

/// Makes the replays of a phase, and counts them.
pub(super) struct Replays {
    pub(super) session: Arc<Session>,
    pub(super) preparation: Arc<OnceLock<Preparation>>,
    pub(super) places: usize,
    pub(super) attempts: BTreeMap<Sequence, usize>,
    /// Until then, a service that fails may only be starting.
    pub(super) patient_until: Instant,
}

impl Replays {
    pub(super) fn attempts(&self, sequence: &Sequence) -> usize {
        self.attempts.get(sequence).copied().unwrap_or(0)
    }

    /// The nodes take turns, so that what differs between them is seen to vary.
    pub(super) fn job(&mut self, sequence: &Sequence, spec: &Specification<'_>) -> (Job, usize) {
        let attempts = self.attempts.entry(sequence.clone()).or_insert(spec.samples(sequence).len());
        let place = *attempts % self.places;
        *attempts += 1;
        let job = Job::in_order(&self.session, Purpose::Replay, sequence, place);
        let margin = if spec.has_measured_lag { JOB_MARGIN } else { Duration::ZERO };
        (job.waiting(margin, |role, _| role == Role::Early), place)
    }

    /// Sends these sequences on enough keys to make a backlog, and reads until their state rests.
    pub(super) fn lag(&self, purpose: Purpose, sequences: &[&Sequence]) -> Batch {
        let job = |sequence: &&Sequence| {
            let mut job = Job::in_order(&self.session, purpose, sequence, 0);
            for pause_ms in rest::PAUSES_MS {
                job.actions.push_back(Action::Wait(Duration::from_millis(pause_ms)));
                job.actions.extend(reads(&self.session, 0, Role::Late));
            }
            job
        };
        let jobs = || sequences.iter().cycle().map(job);
        let at_once = jobs().take(sequences.len().max(rest::BACKLOG));
        let staggered = jobs().take(rest::BACKLOG).zip(1..).map(|(job, at)| job.after(rest::STAGGER * at));
        Batch::OneAtATime(at_once.chain(staggered).collect())
    }

    pub(super) fn batch<'s>(
        &mut self,
        sequences: impl IntoIterator<Item = &'s Sequence>,
        spec: &Specification<'_>,
        pause: Duration,
    ) -> Batch {
        Batch::OneAtATime(
            sequences.into_iter().map(|sequence| self.job(sequence, spec).0.after(pause)).collect(),
        )
    }
}

/// These races as keys of the load, with controls of each among them.
pub(super) fn with_controls(
    races: impl Iterator<Item = Sequence> + Send + 'static,
    aim: Aim,
    trials: &Trials,
) -> Races {
    let mut counts = BTreeMap::new();
    for earlier in trials.timed_races() {
        *counts.entry(earlier.scenario()).or_insert(0) += 1;
    }
    Box::new(races.flat_map(move |race| {
        let count = counts.entry(race.clone()).or_insert(0);
        *count += 1;
        let control = (*count % RACES_PER_CONTROL == 2).then(|| (Purpose::Control, race.clone(), aim));
        [(Purpose::Load, race, aim)].into_iter().chain(control)
    }))
}
