//! What a run sends before its load, in it, and after the healing.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};

use ordeal_core::{ErrorKind, Plan, Rng, URL_TARGET};
use ordeal_os::mutex::lock;

use super::jobs::{Action, Batch, BatchSource, Job, Jobs, reads};
use super::proof::{self, Proof};
use super::session::{Session, lacking};
use super::tour;
use crate::requests::file::{Kind, Request};
use crate::requests::judge::analysis::{Analysis, MissingEvidence, Need, TRIES_MAX, has_faults};
use crate::requests::judge::case::{self, READ_ATTEMPTS};
use crate::requests::judge::spec::Specification;
use crate::requests::judge::words;
use crate::requests::trial::{Exchange, Purpose, RequestStep, Role, Sequence, Trial, Trials};

/// How many replays of one sequence may fail before it is given up.
const SPARE_ATTEMPTS: usize = 3;
/// The pause before requests that have failed are sent again.
const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// After faults, so many replays in a row must succeed at each node, because a pool may still have stale connections.
const CALM_REPLAYS: usize = 3;
/// A race is tried again this often in one batch, in so many batches at most.
const TRIES_PER_BATCH: usize = 6;
const TRY_BATCHES_MAX: usize = 2 * TRIES_MAX / TRIES_PER_BATCH;
/// After the healing, requests end after this time plus a multiple of the run's time so far.
const JUDGING_TIME: Duration = Duration::from_secs(60);
const JUDGING_FACTOR: u32 = 4;

/// What the phases of a run hand on to each other.
pub(in crate::requests) struct Run {
    pub(in crate::requests) session: Arc<Session>,
    pub(in crate::requests) trials: Arc<Mutex<Trials>>,
    preparation: Arc<OnceLock<Preparation>>,
}

struct Preparation {
    scenarios: Vec<Sequence>,
    /// The sequences that were replayed before the load.
    tours: Vec<Sequence>,
    /// One of them in which a write has an effect.
    probe: Sequence,
}

impl Run {
    pub(in crate::requests) fn new(session: Session) -> Self {
        Run { session: Arc::new(session), trials: Arc::default(), preparation: Arc::default() }
    }

    /// The requests before the load. The pairs that are `known` will not race.
    pub(in crate::requests) fn learning(&self, plan: &Plan, known: Vec<[usize; 2]>) -> Jobs {
        let rng = Rng::fork(plan.seed, "scenarios");
        self.jobs(
            plan,
            Learning {
                replays: self.replays(plan),
                proof_attempts: 0,
                known,
                has_faults: has_faults(plan),
                rng,
            },
        )
    }

    pub(in crate::requests) fn load(&self, plan: &Plan) -> Jobs {
        // A service that Ordeal did not start keeps the records.
        let keys = if plan.target == URL_TARGET { plan.keys as usize } else { usize::MAX };
        self.jobs(plan, Load { preparation: Arc::clone(&self.preparation), keys })
    }

    pub(in crate::requests) fn judging(&self, plan: &Plan) -> Jobs {
        let so_far = Duration::from_nanos(lock(&self.trials).now_ns);
        let has_faults = has_faults(plan);
        let judging = Judging {
            replays: self.replays(plan),
            stage: if has_faults { Stage::Recovery } else { Stage::Repeats },
            has_faults,
            deadline: Instant::now() + JUDGING_TIME + so_far * JUDGING_FACTOR,
            read_attempts: BTreeMap::new(),
            served: BTreeMap::new(),
        };
        self.jobs(plan, judging)
    }

    /// A write that a fresh key accepts, unless a service that Ordeal did not start is gone.
    pub(in crate::requests) fn first_write(&self, plan: &Plan) -> Option<RequestStep> {
        if plan.target == URL_TARGET && lock(&self.trials).silence().is_some() {
            return None;
        }
        let Sequence { lead, writes } = &self.preparation.get()?.probe;
        let file = &self.session.file;
        let is_of_login = |source: usize| file.requests[source].kind == Kind::Once;
        lead.iter().chain(writes).next().copied().filter(|it| {
            file.requests[it.request].kind != Kind::Read
                && file.sources(it.request).into_iter().all(is_of_login)
        })
    }

    fn jobs(&self, plan: &Plan, source: impl BatchSource + 'static) -> Jobs {
        Jobs::new(&self.session, &self.trials, plan, Box::new(source))
    }

    fn replays(&self, plan: &Plan) -> Replays {
        let is_running = plan.target == URL_TARGET;
        let patience = Duration::from_millis(if is_running { 0 } else { plan.ready_timeout_ms });
        Replays {
            session: Arc::clone(&self.session),
            preparation: Arc::clone(&self.preparation),
            places: plan.all_nodes().max(1),
            attempts: BTreeMap::new(),
            patient_until: Instant::now() + patience,
        }
    }
}

/// Makes the replays of a phase, and counts them.
struct Replays {
    session: Arc<Session>,
    preparation: Arc<OnceLock<Preparation>>,
    places: usize,
    attempts: BTreeMap<Sequence, usize>,
    /// Until then, a service that fails may only be starting.
    patient_until: Instant,
}

impl Replays {
    fn attempts(&self, sequence: &Sequence) -> usize {
        self.attempts.get(sequence).copied().unwrap_or(0)
    }

    /// The nodes take turns, so that what differs between them is seen to vary.
    fn job(&mut self, sequence: &Sequence, spec: &Specification<'_>) -> (Job, usize) {
        let attempts = self.attempts.entry(sequence.clone()).or_insert(spec.samples(sequence).len());
        let place = *attempts % self.places;
        *attempts += 1;
        (Job::replay(&self.session, sequence, place), place)
    }

    fn batch<'s>(
        &mut self,
        sequences: impl IntoIterator<Item = &'s Sequence>,
        spec: &Specification<'_>,
        pause: Duration,
    ) -> Batch {
        let mut jobs = Vec::from_iter(sequences.into_iter().map(|sequence| self.job(sequence, spec).0));
        jobs.iter_mut().for_each(|job| job.actions.push_front(Action::Wait(pause)));
        Batch::OneAtATime(jobs)
    }
}

struct Learning {
    replays: Replays,
    proof_attempts: usize,
    known: Vec<[usize; 2]>,
    has_faults: bool,
    rng: Rng,
}

impl Learning {
    /// Sets up two keys, and proves with them that the writes are safe. Returns the next batch for that, if any.
    fn prove(&mut self, trials: &Trials) -> Result<Option<Batch>, String> {
        let session = &self.replays.session;
        let file = &session.file;
        let unsent = [(); 2].map(|()| Trial { key: session.fresh_key(), ..Trial::default() });
        // A key for which there is nothing to send is set up already.
        let mut ready =
            Vec::from_iter(unsent.iter().take(usize::from(proof::job(session, &[], &[]).actions.is_empty())));
        ready.extend(trials.all.iter().filter(|it| it.is_set_up(file) && !it.has_gap));
        let implicit = ready.first().map(|first| proof::implicit_reads(session, first)).unwrap_or_default();
        let mut job = proof::job(session, &implicit, &[]);
        if job.actions.is_empty() {
            ready.push(&unsent[1]);
        }
        if let [first, second, ..] = ready[..] {
            let proof = Proof { session, trials: [first, second] };
            let mut reads = proof.reads()?;
            let open = Vec::from_iter(implicit.into_iter().filter(|read| !reads.contains(read)));
            if open.is_empty() || ready.len() > 2 {
                let after_writes = Proof { session, trials: [first, ready[ready.len() - 1]] };
                reads.extend(open.into_iter().filter(|&read| after_writes.depends_on_key(read)));
                reads.sort_unstable();
                session.reads.get_or_init(|| reads);
                return Ok(None);
            }
            job = proof::job(session, &open, &file.of_kind(Kind::Write));
        }
        if self.proof_attempts > ready.len() {
            self.give_up(trials.all.last().unwrap_or(&unsent[0]), self.proof_attempts - ready.len())?;
            job.actions.push_front(Action::Wait(RETRY_PAUSE));
        }
        self.proof_attempts += 1;
        Ok(Some(Batch::OneAtATime(vec![job])))
    }

    /// The error if a fresh key has failed so often, and will go on failing.
    fn give_up(&self, last: &Trial, attempts: usize) -> Result<(), String> {
        let session = &self.replays.session;
        let file = &session.file;
        let is_lasting = last.error.as_ref().is_none_or(|(_, error)| {
            let error = ErrorKind::of(error);
            error.is_client_error() || error.status().is_some_and(|it| it.0 < 500)
        });
        if attempts < SPARE_ATTEMPTS || (!is_lasting && Instant::now() < self.replays.patient_until) {
            return Ok(());
        }
        let Some((at, error)) = &last.error else {
            let values = session.values(session.login(None).unwrap_or_default(), &last.key);
            let mut references =
                file.requests.iter().filter(|it| it.kind != Kind::Write).flat_map(Request::references);
            let why = references.find(|it| !values.taken.contains_key(it)).map(lacking);
            return Err(format!(
                "{}: {}{}",
                file.name,
                why.unwrap_or("no read succeeds".to_owned()),
                file.host_hint()
            ));
        };
        let Request { name, line, .. } = &file.requests[*at];
        let mut message = format!(
            "{}:{line}: `{name}` fails on a fresh key: {error}. It was {}",
            file.name, last.failed_request
        );
        if error.to_lowercase().contains("host") {
            message += ". If the service expects another host, add `# @header Host: NAME`";
        }
        Err(message + &file.host_hint())
    }
}

impl BatchSource for Learning {
    fn next(&mut self, trials: &Trials) -> Result<Option<Batch>, String> {
        if self.replays.session.reads.get().is_none()
            && let Some(batch) = self.prove(trials)?
        {
            return Ok(Some(batch));
        }
        let file = Arc::clone(&self.replays.session.file);
        let spec = Specification::of(&file, trials);
        let setup = tour::sequence(&file, &[], &[]);
        if spec.samples(&setup).is_empty() {
            let attempts = self.replays.attempts(&setup);
            self.give_up(trials.all.last().unwrap_or(&Trial::default()), attempts)?;
            let pause = if attempts > 0 { RETRY_PAUSE } else { Duration::ZERO };
            return Ok(Some(self.replays.batch([&setup], &spec, pause)));
        }
        let wants = |it: &Sequence, count| {
            spec.samples(it).len() < count && self.replays.attempts(it) < count + SPARE_ATTEMPTS - 1
        };
        let prefixes = match tour::prefixes(&spec, &wants) {
            Ok(prefixes) => prefixes,
            Err(lacking) => return Ok(Some(self.replays.batch(&lacking, &spec, Duration::ZERO))),
        };
        let tours =
            Vec::from_iter(self.replays.attempts.keys().filter(|it| !spec.samples(it).is_empty()).cloned());
        let Some(probe) =
            tours.iter().filter(|it| spec.has_effect(it)).min_by_key(|it| it.lead.len()).cloned()
        else {
            let answers = words::tour(&spec).join("\n");
            return Err(format!(
                "{}: no write changes what the reads return, so nothing can be tested{}:\n{answers}",
                file.name,
                file.host_hint()
            ));
        };
        let rests = if self.has_faults {
            tour::with_rests(&file, &prefixes, self.replays.session.reads())
        } else {
            Vec::new()
        };
        let scenarios = tour::scenarios(&file, &prefixes, &self.known, rests, &mut self.rng);
        self.replays.preparation.get_or_init(|| Preparation { scenarios, tours, probe });
        Ok(None)
    }
}

struct Load {
    preparation: Arc<OnceLock<Preparation>>,
    /// How many more may race.
    keys: usize,
}

impl BatchSource for Load {
    fn next(&mut self, _trials: &Trials) -> Result<Option<Batch>, String> {
        let Some(preparation) = self.preparation.get().filter(|_| self.keys > 0) else { return Ok(None) };
        let races = preparation.scenarios.clone().into_iter().cycle().take(std::mem::take(&mut self.keys));
        Ok(Some(Batch::Races(Purpose::Load, Box::new(races.map(|race| (race, None))))))
    }
}

/// The steps after the healing, in their order.
#[derive(Clone, Copy)]
enum Stage {
    /// Waits until the service works again.
    Recovery,
    /// Sends the writes again that have a request id and an unknown outcome.
    Repeats,
    /// Repeats the replays from before the load, which shows the values of a process or of a minute.
    Tours,
    /// Reads every key, and sends what the analysis lacks.
    Evidence,
}

struct Judging {
    replays: Replays,
    stage: Stage,
    has_faults: bool,
    deadline: Instant,
    read_attempts: BTreeMap<String, usize>,
    /// How often each lack was attended to.
    served: BTreeMap<(u8, Sequence), usize>,
}

impl BatchSource for Judging {
    fn next(&mut self, trials: &Trials) -> Result<Option<Batch>, String> {
        let preparation = Arc::clone(&self.replays.preparation);
        let Some(Preparation { tours, probe, .. }) = preparation.get() else { return Ok(None) };
        let file = Arc::clone(&self.replays.session.file);
        let spec = Specification::of(&file, trials);
        Ok(match self.stage {
            Stage::Recovery => self.recover(trials, &spec, probe),
            Stage::Repeats => {
                self.stage = Stage::Tours;
                Some(Batch::OneAtATime(trials.all.iter().filter_map(|it| repeats(&spec, it)).collect()))
            }
            Stage::Tours => {
                self.stage = Stage::Evidence;
                Some(self.replays.batch(tours, &spec, Duration::ZERO))
            }
            Stage::Evidence => {
                self.read(trials, &spec).or_else(|| self.serve(&Analysis::of(&spec, trials, self.has_faults)))
            }
        })
    }

    fn is_out_of_time(&self) -> bool {
        Instant::now() >= self.deadline
    }
}

impl Judging {
    /// `None` if the service does not recover, because its replays would be no specification.
    fn recover(&mut self, trials: &Trials, spec: &Specification<'_>, probe: &Sequence) -> Option<Batch> {
        let wanted = CALM_REPLAYS * self.replays.places;
        let is_good = |it: &&Trial| it.purpose == Purpose::Replay && it.error.is_none();
        let good = trials.all.iter().rev().take(wanted).filter(is_good).count();
        let has_tried = self.replays.attempts(probe) > 0;
        // A node that stays away is for the check of the recovery to judge.
        let is_late = Instant::now() >= self.replays.patient_until;
        if has_tried && (good == wanted || (is_late && good >= CALM_REPLAYS)) {
            self.stage = Stage::Repeats;
            return Some(Batch::AtOnce(Vec::new()));
        }
        let pause = if has_tried { RETRY_PAUSE } else { Duration::ZERO };
        (!has_tried || !is_late).then(|| self.replays.batch(vec![probe; wanted], spec, pause))
    }

    /// Reads the keys that have not been read since the healing.
    fn read(&mut self, trials: &Trials, spec: &Specification<'_>) -> Option<Batch> {
        let mut jobs = Vec::new();
        for trial in
            trials.all.iter().filter(|it| case::is_judged(spec, it) && case::late_reads(spec, it).is_none())
        {
            let attempts = self.read_attempts.entry(trial.key.clone()).or_default();
            if *attempts <= READ_ATTEMPTS {
                let pause = RETRY_PAUSE * *attempts as u32;
                *attempts += 1;
                jobs.push(self.read_everywhere(trial, pause));
            }
        }
        (!jobs.is_empty()).then_some(Batch::AtOnce(jobs))
    }

    fn read_everywhere(&self, trial: &Trial, pause: Duration) -> Job {
        let all = (0..self.replays.places).flat_map(|place| reads(&self.replays.session, place, Role::Late));
        Job::new(trial.key.clone(), trial.purpose, [Action::Wait(pause)].into_iter().chain(all))
    }

    /// Attends to the most basic kind of lack that has not been given up. What it shows may remove the others.
    fn serve(&mut self, analysis: &Analysis<'_>) -> Option<Batch> {
        let id = |lack: &MissingEvidence<'_>| (lack.need.rank(), lack.sequence.clone());
        let batches_max = |lack: &MissingEvidence<'_>| {
            if matches!(lack.need, Need::Tries { .. }) { TRY_BATCHES_MAX } else { SPARE_ATTEMPTS + 1 }
        };
        let mut lacks = Vec::from_iter(&analysis.lacks);
        lacks.retain(|lack| self.served.get(&id(lack)).is_none_or(|count| *count < batches_max(lack)));
        let is_slow = |lack: &&MissingEvidence<'_>| self.has_faults && lack.need.is_slow();
        if analysis.has_confirmed_race() || !lacks.iter().all(is_slow) {
            lacks.retain(|lack| !is_slow(lack));
        }
        let rank = lacks.iter().map(|lack| lack.need.rank()).min()?;
        // What a short wait shows may spare a long one.
        let shortest =
            lacks.iter().filter_map(|it| if let Need::Aged(age) = it.need { Some(age) } else { None }).min();
        lacks.retain(|it| {
            it.need.rank() == rank && !matches!(it.need, Need::Aged(age) if Some(age / 2) > shortest)
        });
        for served in BTreeSet::from_iter(lacks.iter().map(|lack| id(lack))) {
            *self.served.entry(served).or_default() += 1;
        }
        let (mut jobs, mut races) = (Vec::new(), Vec::new());
        let is_alone = lacks.iter().any(|lack| matches!(lack.need, Need::Tries { is_alone: true, .. }));
        for MissingEvidence { need, sequence } in lacks {
            match *need {
                Need::First | Need::Second => jobs.push(self.replays.job(sequence, analysis.spec).0),
                Need::More(count) => {
                    jobs.extend((0..count).map(|_| self.replays.job(sequence, analysis.spec).0));
                }
                Need::Aged(age) => {
                    let (mut job, place) = self.replays.job(sequence, analysis.spec);
                    job.actions.push_back(Action::Wait(age));
                    job.actions.extend(reads(&self.replays.session, place, Role::Late));
                    jobs.push(job);
                }
                Need::Reread(trial, pause) => jobs.push(self.read_everywhere(trial, pause)),
                Need::Tries { same_node, .. } => races.push((sequence.clone(), Some(same_node))),
            }
        }
        let tries = TRIES_PER_BATCH * races.len();
        let races = Box::new(races.into_iter().cycle().take(tries));
        Some(match tries {
            0 => Batch::OneAtATime(jobs),
            _ if is_alone => Batch::LoneRaces(races),
            _ => Batch::Races(Purpose::Again, races),
        })
    }
}

fn repeats(spec: &Specification<'_>, trial: &Trial) -> Option<Job> {
    let is_open = |it: &&Exchange| spec.file.requests[it.step.request].may_repeat() && !it.is_decided();
    let steps = BTreeSet::from_iter(trial.writes.iter().filter(is_open).map(|it| it.step));
    let actions = steps.iter().map(|&step| Action::Send(0, Role::Write, step));
    (case::is_judged(spec, trial) && !steps.is_empty())
        .then(|| Job::new(trial.key.clone(), trial.purpose, actions))
}
