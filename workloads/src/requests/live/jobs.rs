//! The generator: it takes each key through its requests. A [`BatchSource`] says which keys come next.
//!
//! A key has one request in progress, or the two of its race. Any client at the right node may send the next one.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_core::{
    Ask, Event, EventKind, Generator, Interruption, Key, Next, Op, Plan, Race, Rng, Turn, URL_TARGET,
};
use ordeal_os::mutex::lock;
use serde_json::{Value, json};

use super::session::{Filling, Session};
use super::timing::{self, Aim};
use crate::requests::answer::Received;
use crate::requests::exact;
use crate::requests::file::Kind;
use crate::requests::judge::evidence::Placement;
use crate::requests::judge::rest;
use crate::requests::trial::{Exchange, Invocation, Purpose, RequestStep, Role, Sequence, Trial, Trials};

/// How long some keys rest between two writes. That is enough for most servers to restart.
const REST: Duration = Duration::from_secs(5);
/// A shorter wait would only make a control miss the load of its races.
const NOTICEABLE_WAIT: Duration = Duration::from_millis(200);

/// What a key does next. A number is the place of a node.
#[derive(Clone, Copy)]
pub(super) enum Action {
    Send(usize, Role, RequestStep),
    Race(usize, [RequestStep; 2], Aim),
    Interrupt(usize, RequestStep, Interruption),
    Wait(Duration),
}

/// The rest of what is done with one key.
pub(super) struct Job {
    key: String,
    purpose: Purpose,
    pub(super) actions: VecDeque<Action>,
    /// The number of its requests in progress.
    open: usize,
    ready: Instant,
}

impl Job {
    pub(super) fn new(key: String, purpose: Purpose, actions: impl IntoIterator<Item = Action>) -> Self {
        Job { key, purpose, actions: actions.into_iter().collect(), open: 0, ready: Instant::now() }
    }

    /// Sends a sequence on a fresh key, one request after the other, and all to one node.
    pub(super) fn in_order(session: &Session, purpose: Purpose, sequence: &Sequence, place: usize) -> Self {
        let lead = leading(&sequence.lead, place);
        let writes = sequence.writes.iter().map(|&step| Action::Send(place, Role::Write, step));
        // A second read shows what changes with each one, such as a count of views.
        let rounds = if sequence.writes.is_empty() { 2 } else { 1 };
        let reads = (0..rounds).flat_map(|_| reads(session, place, Role::Early));
        Job::new(session.fresh_key(), purpose, lead.chain(writes).chain(reads))
    }

    pub(super) fn after(mut self, pause: Duration) -> Self {
        self.actions.push_front(Action::Wait(pause));
        self
    }

    /// Waits before the first request of this kind.
    pub(super) fn waiting(mut self, time: Duration, is_meant: impl Fn(Role, RequestStep) -> bool) -> Self {
        let is_next = |it: &Action| matches!(*it, Action::Send(_, role, step) if is_meant(role, step));
        if let Some(at) = self.actions.iter().position(is_next) {
            self.actions.insert(at, Action::Wait(time));
        }
        self
    }

    fn with_pause(self, aim: Aim) -> Self {
        let Aim::Repeat(Placement { pause, .. }) = aim else { return self };
        self.waiting(pause, |_, step| step.follows_race())
    }

    /// Begins the waits that are due. Returns the place of its next request, if that can be sent now.
    fn place_if_ready(&mut self, now: Instant) -> Option<usize> {
        while self.open == 0 && self.ready <= now {
            match *self.actions.front()? {
                Action::Send(place, ..) | Action::Race(place, ..) | Action::Interrupt(place, ..) => {
                    return Some(place);
                }
                Action::Wait(time) => self.ready = now + time,
            }
            self.actions.pop_front();
        }
        None
    }
}

pub(super) fn leading(lead: &[RequestStep], place: usize) -> impl Iterator<Item = Action> {
    lead.iter().flat_map(move |&step| {
        let rest = step.follows_rest().then_some(Action::Wait(REST));
        rest.into_iter().chain([Action::Send(place, Role::Lead, step)])
    })
}

/// All reads of a key at one node.
pub(super) fn reads(session: &Session, place: usize, role: Role) -> impl Iterator<Item = Action> {
    session.reads().iter().map(move |&request| Action::Send(place, role, RequestStep { request, n: 0 }))
}

/// Keys that are worked on together.
pub(super) enum Batch {
    /// Only one request of all these is in progress at any time.
    OneAtATime(Vec<Job>),
    AtOnce(Vec<Job>),
    /// Each of these begins on a fresh key, as soon as a client has nothing else to do.
    Races(Races),
    /// Each of these begins when the one before it is done.
    LoneRaces(Races),
}

/// Which requests of a batch may be in progress together.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Overlap {
    None,
    WithinRace,
    Any,
}

/// Races and controls.
pub(super) type Races = Box<dyn Iterator<Item = (Purpose, Sequence, Aim)> + Send>;

/// Chooses each batch when the one before it is done.
pub(super) trait BatchSource: Send {
    /// `Ok(None)` after the last one.
    fn next(&mut self, trials: &Trials) -> Result<Option<Batch>, String>;

    /// Whether the rest of the current batch is given up too.
    fn is_out_of_time(&self) -> bool {
        false
    }
}

pub(in crate::requests) struct Jobs {
    session: Arc<Session>,
    trials: Arc<Mutex<Trials>>,
    /// `None` when it has ended.
    source: Option<Box<dyn BatchSource>>,
    jobs: VecDeque<Job>,
    overlap: Overlap,
    races: Option<Races>,
    /// The request that each client has in progress.
    open: HashMap<u64, Invocation>,
    /// The turn of the write that was given out last, if it is not an ordinary one.
    turn: Option<Turn>,
    /// How long a key waits after the status 202.
    deferral: Duration,
    places: usize,
    /// Those at which the load has clients.
    used_places: usize,
    /// Whether Ordeal has not started the service, so that nothing heals it.
    is_running_service: bool,
    rng: Rng,
    failure: Option<String>,
}

impl Jobs {
    pub(super) fn new(
        session: &Arc<Session>,
        trials: &Arc<Mutex<Trials>>,
        plan: &Plan,
        source: Box<dyn BatchSource>,
    ) -> Self {
        Jobs {
            session: Arc::clone(session),
            trials: Arc::clone(trials),
            source: Some(source),
            jobs: VecDeque::new(),
            overlap: Overlap::Any,
            races: None,
            open: HashMap::new(),
            turn: None,
            deferral: Duration::ZERO,
            places: plan.all_nodes().max(1),
            used_places: plan.all_nodes().min(plan.concurrency).max(1),
            is_running_service: plan.target == URL_TARGET,
            rng: Rng::fork(plan.seed, "requests"),
            failure: None,
        }
    }

    fn begin_batch(&mut self) {
        let batch = self.source.as_mut().map_or(Ok(None), |source| source.next(&lock(&self.trials)));
        self.deferral = Duration::from_millis(rest::wait_ms(&lock(&self.trials)));
        self.overlap = match batch {
            Ok(Some(Batch::OneAtATime(_))) => Overlap::None,
            Ok(Some(Batch::LoneRaces(_))) => Overlap::WithinRace,
            _ => Overlap::Any,
        };
        match batch {
            Ok(Some(Batch::OneAtATime(jobs) | Batch::AtOnce(jobs))) => self.jobs = jobs.into(),
            Ok(Some(Batch::Races(races) | Batch::LoneRaces(races))) => self.races = Some(races),
            Ok(None) => self.source = None,
            Err(why) => {
                self.source = None;
                self.failure = Some(why);
            }
        }
    }

    fn has_lost_service(&self) -> bool {
        let trials = lock(&self.trials);
        // Until then, it may still be starting.
        let has_answered =
            || trials.of_purpose(Purpose::Replay).flat_map(Trial::exchanges).any(Exchange::is_decided);
        self.is_running_service && trials.is_silent_for_long() && has_answered()
    }

    /// Begins the next race of the batch at this place. Returns false if there is none.
    fn begin_race(&mut self, place: usize) -> bool {
        let Some((purpose, mut sequence, aim)) = self.races.as_mut().and_then(Iterator::next) else {
            self.races = None;
            return false;
        };
        let racing = sequence.racing();
        self.rng.shuffle(&mut sequence.writes[..racing]);
        if matches!(purpose, Purpose::Control | Purpose::Replay) {
            sequence.writes.dedup();
            let mut job = Job::in_order(&self.session, purpose, &sequence, place);
            // A write that has waited for a lock may store another age or duration.
            if let Aim::Repeat(Placement { time, .. }) = aim
                && let Some(at) =
                    job.actions.iter().position(|it| matches!(it, Action::Send(_, Role::Write, _)))
                && time >= NOTICEABLE_WAIT
            {
                job.actions.insert(at + self.rng.below(2) as usize, Action::Wait(time));
            }
            self.jobs.push_back(job.with_pause(aim));
            return true;
        }
        let Sequence { lead, writes } = sequence;
        let reader = self.rng.below(self.used_places as u64) as usize;
        let mut actions = Vec::from_iter(leading(&lead, place));
        if reader != place {
            // A cache of the other node can only be stale if it has the key.
            actions.extend(reads(&self.session, reader, Role::Aside));
        }
        let mut alone = &writes[..];
        if let ([first, second, later @ ..], 2) = (alone, racing) {
            actions.push(Action::Race(place, [*first, *second], aim));
            alone = later;
        }
        actions.extend(alone.iter().map(|&step| match aim {
            Aim::Interrupt(fault) => Action::Interrupt(place, step, fault),
            _ => Action::Send(place, Role::Write, step),
        }));
        actions.extend(reads(&self.session, reader, Role::Early));
        self.jobs.push_back(Job::new(self.session.fresh_key(), purpose, actions).with_pause(aim));
        true
    }

    /// The next request of the job at this position; `None` if it has to be left out.
    fn advance(&mut self, at: usize) -> Option<Op> {
        let op = match self.jobs[at].actions.pop_front()? {
            Action::Send(_, role, step) => self.op(at, role, step),
            Action::Race(_, steps, aim) => self.prepare_race(at, steps, aim),
            Action::Interrupt(_, step, fault) => self
                .op(at, Role::Write, step)
                .inspect(|op| self.turn = Some(Turn::Interrupted(op.clone(), fault))),
            Action::Wait(_) => None,
        };
        if op.is_none() && self.jobs[at].actions.is_empty() {
            self.jobs.remove(at);
        }
        op
    }

    /// Returns a write of the race, because only that is given to [`Generator::arrange`].
    fn prepare_race(&mut self, job: usize, mut steps: [RequestStep; 2], aim: Aim) -> Option<Op> {
        let settle = Duration::from_millis(self.session.file.settle_ms);
        let offset = timing::arrange(&mut steps, aim, settle, &lock(&self.trials), &mut self.rng);
        let [first, second] = steps.map(|step| self.op(job, Role::Write, step));
        let (first, second) = first.zip(second)?;
        let is_read = self.session.file.requests[steps[0].request].kind == Kind::Read;
        let write = if is_read { second.clone() } else { first.clone() };
        let same_node =
            if let Aim::Repeat(Placement { same_node, .. }) = aim { same_node } else { self.rng.chance(0.5) };
        self.turn = Some(Turn::Race(Race { first, second: Some(second), same_node, offset }));
        Some(write)
    }

    /// `None` if the request needs a value that no answer on its key had.
    fn op(&mut self, job: usize, role: Role, step: RequestStep) -> Option<Op> {
        let Job { key, purpose, .. } = &self.jobs[job];
        let file = &self.session.file;
        let request = &file.requests[step.request];
        let values = self.session.values(self.session.login(None).unwrap_or_default(), key);
        let filling = Filling { file, request, key, n: step.n, values: &values, is_stranger: false };
        // The client logs in when it needs to.
        let is_of_key = |name: &str| file.named(name).is_some_and(|it| it.kind != Kind::Once);
        if request.parts().any(|part| filling.part(part).is_err_and(|it| is_of_key(&it.request))) {
            return None;
        }
        let body = filling.shown(&request.body);
        let input = Invocation {
            request: format!("{} {}", request.method, filling.shown(&request.url)),
            body: exact::parse(&body).filter(exact::is_plain).unwrap_or(if body.is_empty() {
                Value::Null
            } else {
                body.into()
            }),
            n: step.n,
            role,
            purpose: *purpose,
        };
        Some(Op { f: request.name.clone().into(), key: Some(Key::Text(key.clone())), value: json!(input) })
    }

    fn job_of(&self, key: Option<&Key>) -> Option<usize> {
        self.jobs.iter().position(|job| matches!(key, Some(Key::Text(key)) if *key == job.key))
    }
}

impl Generator for Jobs {
    fn next(&mut self, ask: Ask) -> Next {
        self.turn = None;
        let place = ask.thread % self.places;
        while self.source.as_ref().is_some_and(|source| !source.is_out_of_time()) && !self.has_lost_service()
        {
            let now = Instant::now();
            if (self.overlap == Overlap::None && !self.open.is_empty())
                || !lock(&self.session.pace).is_due(now)
            {
                return Next::Pending;
            }
            if let Some(at) = self.jobs.iter_mut().position(|job| job.place_if_ready(now) == Some(place)) {
                let Some(op) = self.advance(at) else { continue };
                lock(&self.session.pace).send(now);
                self.adopt(ask, &op);
                return Next::Op(op);
            }
            if (self.overlap == Overlap::Any || self.jobs.is_empty()) && self.begin_race(place) {
                continue;
            }
            if !self.jobs.is_empty() {
                return Next::Pending;
            }
            self.begin_batch();
        }
        Next::Exhausted
    }

    fn arrange(&mut self, _ask: Ask, _write: &Op) -> Option<Vec<Turn>> {
        Some(vec![self.turn.take()?])
    }

    fn adopt(&mut self, ask: Ask, op: &Op) {
        let input = serde::Deserialize::deserialize(&op.value).unwrap_or_default();
        // The first client of a race comes here twice.
        if self.open.insert(ask.process, input).is_none()
            && let Some(at) = self.job_of(op.key.as_ref())
        {
            self.jobs[at].open += 1;
        }
    }

    fn observe(&mut self, end: &Event) {
        let Some(process) = end.process.client() else { return lock(&self.trials).add_schedule(end) };
        let Some(input) = self.open.remove(&process) else { return };
        let began =
            end.key.as_ref().and_then(|key| lock(&self.session.times).remove(&(key.to_string(), input.n)));
        let time = began.map(|(began, time)| time.unwrap_or_else(|| began.elapsed())).unwrap_or_default();
        let file = &self.session.file;
        let answer = Received::of(end);
        let status = answer.status;
        lock(&self.session.pace).observe(status);
        let began_ns = end.time.saturating_sub(time.as_nanos() as u64);
        lock(&self.trials).add(file, &input, (end.index, began_ns), end, answer);
        let Some(at) = self.job_of(end.key.as_ref()) else { return };
        let job = &mut self.jobs[at];
        job.open -= 1;
        if file.named(&end.f).is_some_and(|request| request.kind != Kind::Read) {
            let is_deferred = status == Some(202) && file.settle_ms == 0;
            let wait = if is_deferred { self.deferral } else { Duration::from_millis(file.settle_ms) };
            job.ready = job.ready.max(Instant::now() + wait);
        }
        // A write without an answer may still arrive, so its key rests until the healing.
        let may_arrive = end.kind == EventKind::Info && job.purpose != Purpose::Replay;
        if may_arrive || (input.role == Role::Lead && end.kind != EventKind::Ok) {
            job.actions.clear();
        }
        if job.open == 0 && job.actions.is_empty() {
            self.jobs.remove(at);
        }
    }

    fn failure(&self) -> Option<String> {
        self.failure.clone()
    }
}
