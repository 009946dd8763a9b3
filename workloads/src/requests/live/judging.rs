//! What a run sends after the healing: the reads of all keys, and the evidence that the analysis lacks.
//!
//! Before the load, it races each pair in rounds, and sends the same evidence after each. If faults follow, it then gives
//! each write the faults at its commits.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::batch::{Action, Batch, BatchSource, Job, reads};
use super::commits;
use super::racing::{self, Racing};
use super::replays::{Preparation, RETRY_PAUSE, Replays, SPARE_ATTEMPTS};
use super::timing::Aim;
use crate::requests::file::Kind;
use crate::requests::judge::analysis::Analysis;
use crate::requests::judge::case::{self, READ_ATTEMPTS};
use crate::requests::judge::evidence::{MissingEvidence, Need};
use crate::requests::judge::spec::Specification;
use crate::requests::judge::{rest, words};
use crate::requests::terms::Terms;
use crate::requests::trial::{Exchange, Purpose, Role, Sequence, Trial, Trials};

/// Judging ends after this time plus a multiple of the run's time so far.
const JUDGING_TIME: Duration = Duration::from_secs(60);
const JUDGING_FACTOR: u32 = 4;
/// A batch of races before the load may take this long.
const RACING_TIME: Duration = Duration::from_secs(240);
/// After faults, so many replays in a row must succeed at each node, because a pool may still have stale connections.
const CALM_REPLAYS: usize = 3;
/// A race, or a request that keeps failing, is tried again in so many batches at most.
const TRY_BATCHES_MAX: usize = 32;
/// The pauses before keys are read again, while workers are still changing them.
const REST_PAUSES_MS: [u64; 5] = [1_100, 2_000, 4_000, 8_000, 16_000];
/// Keys with jobs are read when the first race is this old. Most queues have retried a job by then.
const RETRY_TIME: Duration = Duration::from_secs(30);

/// The steps before the faults, and those after the healing, in their order.
#[derive(Clone, Copy)]
enum Stage {
    /// Races each pair, before the load. It goes on to the evidence whenever the number of keys has doubled.
    Races,
    /// Waits until the service works again.
    Recovery,
    /// Sends the writes again that have a request id and an unknown outcome.
    Repeats,
    /// Reads every key, until its state rests.
    Reads,
    /// Repeats the replays from before the load, which shows the values of a process or of a minute.
    Tours,
    /// Sends what the analysis lacks.
    Evidence,
    /// Sends each setup without a fault, which shows its commits.
    Setups,
    /// Goes on to the faults at commits. They come last before the load, because they may leave a lock or a broken pool.
    Commits,
    Done,
}

impl Stage {
    fn in_words(self) -> &'static str {
        match self {
            Stage::Races => "racing",
            Stage::Recovery => "waiting for the service",
            Stage::Repeats | Stage::Reads | Stage::Evidence | Stage::Done => "reading the keys",
            Stage::Tours => "replaying",
            Stage::Setups | Stage::Commits => "faults at commits",
        }
    }
}

pub(super) struct Judging {
    replays: Replays,
    stage: Stage,
    racing: Racing,
    terms: Terms,
    /// `None` before its first turn.
    deadline: Option<Instant>,
    /// Whether each pair has had a few races, and their evidence.
    has_had_first_turn: bool,
    has_probed: bool,
    is_before_load: bool,
    read_attempts: BTreeMap<String, usize>,
    /// The keys that were read last, and how often they have been read again since.
    restless: (BTreeSet<String>, usize),
    /// How often each lack was attended to.
    served: BTreeMap<(u8, Sequence), usize>,
    /// How many keys had raced when the evidence was last sent; `None` unless further rounds follow.
    judged_keys: Option<usize>,
}

impl BatchSource for Judging {
    fn next(&mut self, trials: &Trials) -> Result<Option<Batch>, String> {
        let preparation = Arc::clone(&self.replays.preparation);
        let Some(Preparation { scenarios, known, tours, probe }) = preparation.get() else { return Ok(None) };
        let file = Arc::clone(&self.replays.session.file);
        let spec = Specification::of(&file, trials);
        let terms = self.terms.clone();
        self.deadline.get_or_insert_with(|| deadline(trials));
        self.show(self.stage.in_words().to_owned());
        let batch = match self.stage {
            Stage::Races => Some(self.race(&Analysis::of(&spec, trials, &terms), scenarios)),
            Stage::Recovery => self.recover(trials, &spec, probe),
            Stage::Repeats => {
                self.stage = Stage::Reads;
                Some(Batch::OneAtATime(trials.all.iter().filter_map(|it| repeats(&spec, it)).collect()))
            }
            Stage::Reads => self.read(trials, &spec).or_else(|| {
                self.stage = Stage::Tours;
                // With the records of the load, jobs may take longer.
                let sequences = if spec.has_measured_lag { &[probe][..] } else { &[] };
                Some(self.replays.lag(Purpose::Lag, sequences))
            }),
            Stage::Tours => {
                self.stage = Stage::Evidence;
                self.deadline = Some(deadline(trials));
                Some(self.replays.batch(tours, &spec, Duration::ZERO))
            }
            Stage::Evidence => self.read(trials, &spec).or_else(|| {
                let analysis = Analysis::of(&spec, trials, &terms);
                let is_searching = self.is_before_load && !analysis.has_failed();
                let likeliest = if is_searching { analysis.of_likeliest_pair() } else { None };
                let batch = likeliest.iter().chain([&analysis]).find_map(|it| self.serve(it));
                batch.or_else(|| self.race_again(&analysis, scenarios, known))
            }),
            Stage::Setups => {
                self.stage = Stage::Commits;
                self.deadline = Some(Instant::now() + 2 * commits::TIME);
                Some(commits::setups(&spec))
            }
            Stage::Commits => {
                self.stage = Stage::Done;
                Some(commits::faults(&spec, trials))
            }
            Stage::Done => None,
        };
        Ok(batch.or_else(|| self.interrupt(trials)))
    }

    fn is_out_of_time(&self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    fn turn(&self) -> u8 {
        match self.stage {
            Stage::Setups | Stage::Commits | Stage::Done => 2,
            _ if self.is_before_load => self.has_had_first_turn.into(),
            Stage::Recovery | Stage::Repeats | Stage::Reads => 0,
            Stage::Races | Stage::Tours | Stage::Evidence => 1,
        }
    }
}

impl Judging {
    pub(super) fn new(replays: Replays, terms: Terms) -> Self {
        Judging {
            replays,
            stage: if terms.has_faults { Stage::Recovery } else { Stage::Repeats },
            racing: Racing::new(terms.keys),
            terms,
            deadline: None,
            has_had_first_turn: false,
            has_probed: false,
            is_before_load: false,
            read_attempts: BTreeMap::new(),
            restless: Default::default(),
            served: BTreeMap::new(),
            judged_keys: None,
        }
    }

    /// Races first, and leaves out the steps that look at what the load and its faults have left.
    pub(super) fn without_load(self) -> Self {
        Judging { stage: Stage::Races, is_before_load: true, judged_keys: Some(0), ..self }
    }

    /// The next races before the load, or an empty batch that leads to their evidence.
    fn race(&mut self, analysis: &Analysis<'_>, scenarios: &[Sequence]) -> Batch {
        let keys = analysis.trials.of_purpose(Purpose::Load).count();
        self.show(racing::progress(analysis));
        let ends_turn = self.racing.has_had_first_round() && !self.has_had_first_turn;
        if self.judged_keys.is_some_and(|judged| keys > if ends_turn { judged } else { 2 * judged }) {
            self.judged_keys = Some(keys);
        } else if ends_turn {
            self.has_had_first_turn = true;
            self.deadline = None;
            return Batch::AtOnce(Vec::new());
        } else if let Some(batch) = self.racing.first(analysis, scenarios) {
            self.deadline = Some(Instant::now() + RACING_TIME);
            return batch;
        } else {
            self.judged_keys = None;
        }
        self.stage = Stage::Evidence;
        self.deadline = Some(deadline(analysis.trials));
        Batch::AtOnce(Vec::new())
    }

    /// The races that follow when the evidence for the earlier ones is complete.
    fn race_again(
        &mut self,
        analysis: &Analysis<'_>,
        scenarios: &[Sequence],
        known: &[Sequence],
    ) -> Option<Batch> {
        self.show(racing::progress(analysis));
        if self.judged_keys.is_some() {
            self.stage = Stage::Races;
            return Some(Batch::AtOnce(Vec::new()));
        }
        // Without faults, the load itself adds races.
        let batch = match (self.is_before_load, self.terms.has_faults) {
            (true, false) => None,
            (true, true) => self.racing.top_up(analysis, scenarios),
            (false, _) => {
                self.racing.top_up(analysis, scenarios).or_else(|| self.racing.known(analysis, known))
            }
        };
        if batch.is_none() && self.is_before_load {
            self.replays.session.tell(&racing::outcome(analysis));
        }
        batch
    }

    fn show(&self, activity: String) {
        self.replays.session.show(activity);
    }

    /// When the evidence is complete, begins the faults at commits, or looks at what they have left.
    fn interrupt(&mut self, trials: &Trials) -> Option<Batch> {
        if !self.terms.interrupts_commits || matches!(self.stage, Stage::Recovery | Stage::Done) {
            return None;
        }
        self.deadline = None;
        if self.is_before_load {
            self.stage = Stage::Setups;
            Some(Batch::AtOnce(Vec::new()))
        } else {
            self.stage = Stage::Done;
            self.deadline = Some(Instant::now() + 2 * commits::TIME);
            Some(commits::aftermath(&self.replays.session, trials))
        }
    }

    /// `None` if the service does not recover, because its replays would be no specification.
    fn recover(&mut self, trials: &Trials, spec: &Specification<'_>, probe: &Sequence) -> Option<Batch> {
        let wanted = CALM_REPLAYS * self.replays.places;
        let is_error = |it: &Exchange| it.answer.has_only_errors && !spec.is_usual(it);
        let is_good =
            |it: &&Trial| it.purpose == Purpose::Probe && it.error.is_none() && !it.exchanges().any(is_error);
        let good = trials.all.iter().rev().take(wanted).filter(is_good).count();
        let has_tried = std::mem::replace(&mut self.has_probed, true);
        // A node that stays away is for the check of the recovery to judge.
        let is_late = Instant::now() >= self.replays.patient_until;
        if has_tried && (good == wanted || (is_late && good >= CALM_REPLAYS)) {
            self.stage = Stage::Repeats;
            return Some(Batch::AtOnce(Vec::new()));
        }
        let pause = if has_tried { RETRY_PAUSE } else { Duration::ZERO };
        let Replays { session, places, .. } = &self.replays;
        let job = |at: usize| Job::in_order(session, Purpose::Probe, probe, at % places).after(pause);
        (!has_tried || !is_late).then(|| Batch::OneAtATime((0..wanted).map(job).collect()))
    }

    /// Reads the keys that have not been read since the healing, and after the load all that have got the status 202.
    fn read(&mut self, trials: &Trials, spec: &Specification<'_>) -> Option<Batch> {
        let mut jobs = Vec::new();
        let is_control = |it: &Trial| it.purpose == spec.control_purpose() && !it.early.is_empty();
        let is_compared = |it: &&Trial| is_control(it) || case::is_judged(spec, it);
        let first_ns = trials.of_purpose(Purpose::Load).next().map_or(0, |it| it.began_ns);
        let until_retries =
            RETRY_TIME.saturating_sub(Duration::from_nanos(trials.now_ns.saturating_sub(first_ns)));
        for trial in trials.all.iter().filter(is_compared) {
            // A job may run again long after its key has come to rest.
            let awaits_retry = matches!(self.stage, Stage::Reads)
                && trial.is_deferred()
                && !self.read_attempts.contains_key(&trial.key);
            if !awaits_retry && case::late_reads(spec, trial).is_some() {
                continue;
            }
            if spec.file.settle_ms > 0 || trial.is_deferred() {
                self.restless.0.insert(trial.key.clone());
            }
            let attempts = self.read_attempts.entry(trial.key.clone()).or_default();
            if *attempts <= READ_ATTEMPTS {
                let pause = if awaits_retry { until_retries } else { RETRY_PAUSE * *attempts as u32 };
                *attempts += 1;
                jobs.push(self.read_everywhere(trial, pause));
            }
        }
        if jobs.is_empty() { self.wait_for_rest(trials) } else { Some(Batch::AtOnce(jobs)) }
    }

    /// Reads the keys of a service with workers again, until those have worked off the load.
    fn wait_for_rest(&mut self, trials: &Trials) -> Option<Batch> {
        let (keys, rounds) = std::mem::take(&mut self.restless);
        let all = Vec::from_iter(trials.all.iter().filter(|it| keys.contains(&it.key)));
        if !rest::is_moving(trials, &all) {
            return None;
        }
        let pause = Duration::from_millis(*REST_PAUSES_MS.get(rounds)?);
        self.restless = (keys, rounds + 1);
        Some(Batch::AtOnce(all.into_iter().map(|trial| self.read_everywhere(trial, pause)).collect()))
    }

    fn read_everywhere(&self, trial: &Trial, pause: Duration) -> Job {
        let all = (0..self.replays.places).flat_map(|place| reads(&self.replays.session, place, Role::Late));
        Job::new(trial.key.clone(), trial.purpose, all).after(pause)
    }

    /// Reads a replay again at this age. One that has aged beside other work saves that time, unless it has met faults.
    fn aged(&mut self, sequence: &Sequence, age: Duration, analysis: &Analysis<'_>) -> Job {
        let Analysis { spec, trials, .. } = analysis;
        let replays = spec.samples(sequence).iter().map(|it| it.trial);
        for replay in replays.filter(|it| it.began_ns >= trials.healed_ns() && it.late.is_empty()) {
            // In an older one, more may have expired than in the key with which it is compared.
            if let Some(rest) =
                age.checked_sub(Duration::from_nanos(trials.now_ns.saturating_sub(replay.began_ns)))
            {
                return self.read_everywhere(replay, rest);
            }
        }
        let (mut job, place) = self.replays.job(sequence, spec);
        job.actions.push_back(Action::Wait(age));
        job.actions.extend(reads(&self.replays.session, place, Role::Late));
        job
    }

    /// Attends to the most basic kind of lack that has not been given up. What it shows may remove the others.
    fn serve(&mut self, analysis: &Analysis<'_>) -> Option<Batch> {
        let id = |lack: &MissingEvidence<'_>| (lack.need.rank(), lack.sequence.clone());
        let batches_max = |lack: &MissingEvidence<'_>| match lack.need {
            // After a first violation, the other pairs get their races before a rare one gets all its tries.
            Need::Tries { .. } if self.judged_keys.is_some() && analysis.has_failed() => SPARE_ATTEMPTS + 1,
            Need::Tries { .. } | Need::Later(_) => TRY_BATCHES_MAX,
            _ => SPARE_ATTEMPTS + 1,
        };
        let mut lacks = Vec::from_iter(&analysis.lacks);
        lacks.retain(|lack| self.served.get(&id(lack)).is_none_or(|count| *count < batches_max(lack)));
        let is_slow = |lack: &&MissingEvidence<'_>| self.terms.has_faults && lack.need.is_slow();
        if analysis.has_failed() || self.judged_keys.is_some() || !lacks.iter().all(is_slow) {
            lacks.retain(|lack| !is_slow(lack));
        }
        let rank = lacks.iter().map(|lack| lack.need.rank()).min()?;
        // What a short wait shows may spare a long one.
        let shortest = lacks.iter().filter_map(|it| it.need.age()).min();
        lacks.retain(|it| {
            it.need.rank() == rank && !matches!(it.need, Need::Aged(age) if Some(age / 2) > shortest)
        });
        for served in BTreeSet::from_iter(lacks.iter().map(|lack| id(lack))) {
            *self.served.entry(served).or_default() += 1;
        }
        if let Need::Tries { .. } = lacks[0].need {
            let pairs = BTreeSet::from_iter(lacks.iter().map(|it| it.sequence.pair()));
            let names = words::first_few(pairs.into_iter().map(|it| analysis.spec.file.pair_name(it)));
            self.show(format!("trying again what went wrong: {}", names.unwrap_or_default()));
        } else {
            self.show(Stage::Tours.in_words().to_owned());
        }
        let (mut jobs, mut tries) = (Vec::new(), Vec::new());
        let is_alone = lacks.iter().any(|lack| matches!(lack.need, Need::Tries { is_alone: true, .. }));
        for MissingEvidence { need, sequence } in lacks {
            match *need {
                Need::First | Need::Second => jobs.push(self.replays.job(sequence, analysis.spec).0),
                Need::Later(pause) => {
                    let places = 0..self.replays.places;
                    jobs.extend(places.map(|_| self.replays.job(sequence, analysis.spec).0.after(pause)));
                }
                Need::More(count, delay) => {
                    let mut more = (0..count).map(|_| self.replays.job(sequence, analysis.spec).0);
                    for (role, job) in [Role::Write, Role::Early].into_iter().zip(&mut more) {
                        jobs.push(job.waiting(delay, |own, _| own == role));
                    }
                    jobs.extend(more);
                }
                Need::Aged(age) => jobs.push(self.aged(sequence, age, analysis)),
                Need::Reread(trial, pause) => jobs.push(self.read_everywhere(trial, pause)),
                Need::Tries { races, controls, placement, .. } => {
                    let purposes = [vec![Purpose::Again], vec![analysis.spec.control_purpose(); controls]]
                        .concat()
                        .repeat(races);
                    let aim = Aim::Repeat(placement);
                    tries.extend(purposes.into_iter().map(|purpose| (purpose, sequence.clone(), aim)));
                }
            }
        }
        Some(match tries.len() {
            0 => Batch::OneAtATime(jobs),
            _ if is_alone => Batch::LoneRaces(Box::new(tries.into_iter())),
            _ => Batch::Races(Box::new(tries.into_iter())),
        })
    }
}

fn deadline(trials: &Trials) -> Instant {
    Instant::now() + JUDGING_TIME + Duration::from_nanos(trials.now_ns) * JUDGING_FACTOR
}

fn repeats(spec: &Specification<'_>, trial: &Trial) -> Option<Job> {
    // A later write would come before the repeat, and that is no order of the race.
    let is_last =
        |it: &Exchange| it.step.follows_race() || trial.writes.iter().all(|it| !it.step.follows_race());
    let is_open = |it: &&Exchange| {
        let request = &spec.file.requests[it.step.request];
        request.kind == Kind::Write && request.may_repeat() && !it.is_decided() && is_last(it)
    };
    let steps = BTreeSet::from_iter(trial.writes.iter().filter(is_open).map(|it| it.step));
    let actions = steps.iter().map(|&step| Action::Send(0, Role::Write, step));
    // A key from before the load has had its last reads.
    (case::is_judged(spec, trial) && trial.late.is_empty() && !steps.is_empty())
        .then(|| Job::new(trial.key.clone(), trial.purpose, actions))
}
