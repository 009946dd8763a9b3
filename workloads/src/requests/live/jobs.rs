//! The generator: it takes each key through its requests. A [`BatchSource`] says which keys come next.
//!
//! A key has one request in progress, or the two of its race. Any client at the right node may send the next one.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_core::{
    Ask, Event, EventKind, Generator, Key, Next, Op, Plan, Race, Rng, RunEvent, Turn, URL_TARGET,
};
use ordeal_os::mutex::lock;
use serde_json::{Value, json};

use super::batch::{Action, Batch, BatchSource, Job, Races, leading, reads};
use super::session::{Filling, Session, Shared};
use super::timing::{self, Aim};
use crate::requests::answer::Received;
use crate::requests::exact;
use crate::requests::file::Kind;
use crate::requests::judge::evidence::Placement;
use crate::requests::judge::rest;
use crate::requests::trial::{Exchange, Invocation, Purpose, RequestStep, Role, Sequence, Trial, Trials};

/// A shorter wait would only make a control miss the load of its races.
const NOTICEABLE_WAIT: Duration = Duration::from_millis(200);

/// Which requests of a batch may be in progress together.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Overlap {
    None,
    WithinRace,
    Any,
}

/// How the files share the clients.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Order {
    /// A batch has the keys of one file.
    InTurns,
    /// The races of all files alternate.
    Mixed,
}

/// A file that takes part in a phase.
pub(super) struct Member {
    session: Arc<Session>,
    trials: Arc<Mutex<Trials>>,
    /// Whether the others go on if it fails.
    is_draft: bool,
    /// `None` when it has ended.
    source: Option<Box<dyn BatchSource>>,
    /// How long a key waits after the status 202.
    deferral: Duration,
}

impl Member {
    pub(super) fn new(
        session: Arc<Session>,
        trials: Arc<Mutex<Trials>>,
        is_draft: bool,
        source: Box<dyn BatchSource>,
    ) -> Self {
        Member { session, trials, is_draft, source: Some(source), deferral: Duration::ZERO }
    }

    /// `Ok(None)` after the last one.
    fn next_batch(&mut self) -> Result<Option<Batch>, String> {
        let Some(mut source) = self.source.take() else { return Ok(None) };
        let trials = lock(&self.trials);
        if self.deferral.is_zero() || trials.all.last().is_some_and(Trial::measures_lag) {
            self.deferral = Duration::from_millis(rest::wait_ms(&trials));
        }
        match source.next(&trials) {
            Ok(Some(batch)) => {
                self.source = Some(source);
                Ok(Some(batch))
            }
            Err(why) if self.is_draft => {
                self.session.tell(&format!("left out: {}", why.lines().next().unwrap_or_default()));
                self.session.forgo_login();
                Ok(None)
            }
            ended => ended,
        }
    }

    /// How long a key waits after a write, which may have got the status 202.
    fn wait(&self, is_deferred: bool) -> Duration {
        match self.session.file.settle_ms {
            0 if is_deferred => self.deferral,
            ms => Duration::from_millis(ms),
        }
    }

    fn has_lost_service(&self) -> bool {
        let trials = lock(&self.trials);
        // Until then, it may still be starting.
        let has_answered =
            || trials.of_purpose(Purpose::Replay).flat_map(Trial::exchanges).any(Exchange::is_decided);
        trials.is_silent_for_long() && has_answered()
    }
}

pub(in crate::requests) struct Jobs {
    members: Vec<Member>,
    order: Order,
    shared: Arc<Shared>,
    /// The member that has chosen the current batch.
    current: usize,
    /// Each with its member, as are the races.
    jobs: VecDeque<(usize, Job)>,
    overlap: Overlap,
    races: VecDeque<(usize, Races)>,
    /// The request that each client has in progress.
    open: HashMap<u64, Invocation>,
    /// When the waits after the status 202 end. While there are many, no key begins.
    backlog: Vec<Instant>,
    /// The turn of the write that was given out last, if it is not an ordinary one.
    turn: Option<Turn>,
    places: usize,
    /// Those at which the load has clients.
    used_places: usize,
    /// Whether Ordeal has not started the service, so that nothing heals it.
    is_running_service: bool,
    rng: Rng,
    failure: Option<String>,
}

impl Jobs {
    pub(super) fn new(members: Vec<Member>, order: Order, shared: &Arc<Shared>, plan: &Plan) -> Self {
        Jobs {
            members,
            order,
            shared: Arc::clone(shared),
            current: 0,
            jobs: VecDeque::new(),
            overlap: Overlap::Any,
            races: VecDeque::new(),
            open: HashMap::new(),
            backlog: Vec::new(),
            turn: None,
            places: plan.all_nodes().max(1),
            used_places: plan.all_nodes().min(plan.concurrency).max(1),
            is_running_service: plan.target == URL_TARGET,
            rng: Rng::fork(plan.seed, "requests"),
            failure: None,
        }
    }

    fn begin_batch(&mut self) {
        let turn = |at: usize| Some((self.members[at].source.as_ref()?.turn(), at));
        let mut turns = Vec::from_iter((0..self.members.len()).filter_map(turn));
        if self.order == Order::InTurns {
            turns = Vec::from_iter(turns.into_iter().min());
        }
        for (_, at) in turns {
            match self.members[at].next_batch() {
                Ok(Some(batch)) => self.add(at, batch),
                Ok(None) => {}
                Err(why) => self.failure = Some(why),
            }
        }
    }

    fn add(&mut self, member: usize, batch: Batch) {
        self.current = member;
        self.overlap = match batch {
            Batch::OneAtATime(_) => Overlap::None,
            Batch::LoneRaces(_) => Overlap::WithinRace,
            Batch::AtOnce(_) | Batch::Races(_) => Overlap::Any,
        };
        match batch {
            Batch::OneAtATime(jobs) | Batch::AtOnce(jobs) => {
                self.jobs.extend(jobs.into_iter().map(|job| (member, job)));
            }
            Batch::Races(races) | Batch::LoneRaces(races) => self.races.push_back((member, races)),
        }
    }

    /// Ends the current member if its time is up. The next one waits for the requests in progress.
    fn give_up_if_late(&mut self) {
        let source = self.members.get_mut(self.current).map(|it| &mut it.source);
        if source.and_then(|it| it.take_if(|source| source.is_out_of_time())).is_some() {
            self.races.clear();
            self.jobs.retain(|(_, job)| job.open > 0);
            self.jobs.iter_mut().for_each(|(_, job)| job.actions.clear());
        }
    }

    fn goes_on(&self) -> bool {
        let has_lost_service = self.is_running_service && self.members.iter().any(Member::has_lost_service);
        self.failure.is_none() && !has_lost_service && self.members.iter().any(|it| it.source.is_some())
    }

    /// The members take turns.
    fn next_race(&mut self) -> Option<(usize, (Purpose, Sequence, Aim))> {
        loop {
            let (member, mut races) = self.races.pop_front()?;
            if let Some(race) = races.next() {
                self.races.push_back((member, races));
                return Some((member, race));
            }
        }
    }

    /// Begins the next race of the batch at this place. Returns false if there is none.
    fn begin_race(&mut self, place: usize) -> bool {
        let Some((member, (purpose, mut sequence, aim))) = self.next_race() else { return false };
        let session = &self.members[member].session;
        let racing = sequence.racing();
        self.rng.shuffle(&mut sequence.writes[..racing]);
        if matches!(purpose, Purpose::Control | Purpose::Replay) {
            sequence.writes.dedup();
            let mut job = Job::in_order(session, purpose, &sequence, place);
            // A write that has waited for a lock may store another age or duration.
            if let Aim::Repeat(Placement { time, .. }) = aim
                && let Some(at) =
                    job.actions.iter().position(|it| matches!(it, Action::Send(_, Role::Write, _)))
                && time >= NOTICEABLE_WAIT
            {
                job.actions.insert(at + self.rng.below(2) as usize, Action::Wait(time));
            }
            self.jobs.push_back((member, job.with_pause(aim)));
            return true;
        }
        let Sequence { lead, writes } = sequence;
        let reader = self.rng.below(self.used_places as u64) as usize;
        let mut actions = Vec::from_iter(leading(&lead, place));
        if reader != place {
            // A cache of the other node can only be stale if it has the key.
            actions.extend(reads(session, reader, Role::Aside));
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
        actions.extend(reads(session, reader, Role::Early));
        self.jobs.push_back((member, Job::new(session.fresh_key(), purpose, actions).with_pause(aim)));
        true
    }

    /// The next request of the job at this position; `None` if it has to be left out.
    fn advance(&mut self, at: usize) -> Option<Op> {
        let op = match self.jobs[at].1.actions.pop_front()? {
            Action::Send(_, role, step) => self.op(at, role, step),
            Action::Race(_, steps, aim) => self.prepare_race(at, steps, aim),
            Action::Interrupt(_, step, fault) => self
                .op(at, Role::Write, step)
                .inspect(|op| self.turn = Some(Turn::Interrupted(op.clone(), fault))),
            Action::Wait(_) => None,
        };
        if op.is_none() && self.jobs[at].1.actions.is_empty() {
            self.jobs.remove(at);
        }
        op
    }

    /// Returns a write of the race, because only that is given to [`Generator::arrange`].
    fn prepare_race(&mut self, job: usize, mut steps: [RequestStep; 2], aim: Aim) -> Option<Op> {
        let member = &self.members[self.jobs[job].0];
        let Member { session, trials, .. } = member;
        let is_deferred = steps.iter().any(|it| lock(trials).defers(it.request));
        let offset = timing::arrange(&mut steps, aim, member.wait(is_deferred), &lock(trials), &mut self.rng);
        let [first, second] = steps.map(|step| self.op(job, Role::Write, step));
        let (first, second) = first.zip(second)?;
        let is_read = session.file.requests[steps[0].request].kind == Kind::Read;
        let write = if is_read { second.clone() } else { first.clone() };
        let same_node =
            if let Aim::Repeat(Placement { same_node, .. }) = aim { same_node } else { self.rng.chance(0.5) };
        self.turn = Some(Turn::Race(Race { first, second: Some(second), same_node, offset }));
        Some(write)
    }

    /// `None` if the request needs a value that no answer on its key had.
    fn op(&self, job: usize, role: Role, step: RequestStep) -> Option<Op> {
        let (member, Job { key, purpose, .. }) = &self.jobs[job];
        let session = &self.members[*member].session;
        let file = &session.file;
        let request = &file.requests[step.request];
        let values = session.values(session.login(None).unwrap_or_default(), key);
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
        self.jobs.iter().position(|(_, job)| matches!(key, Some(Key::Text(key)) if *key == job.key))
    }
}

impl Generator for Jobs {
    fn next(&mut self, ask: Ask) -> Next {
        self.turn = None;
        let place = ask.thread % self.places;
        self.give_up_if_late();
        while self.goes_on() {
            let now = Instant::now();
            self.backlog.retain(|end| *end > now);
            let is_behind = self.backlog.len() >= rest::BACKLOG;
            let is_busy = is_behind || !self.open.is_empty();
            if (self.overlap == Overlap::None && is_busy) || !lock(&self.shared.pace).is_due(now) {
                return Next::Pending;
            }
            if let Some(at) = self.jobs.iter_mut().position(|(_, job)| job.place_if_ready(now) == Some(place))
            {
                let Some(op) = self.advance(at) else { continue };
                lock(&self.shared.pace).send(now);
                self.adopt(ask, &op);
                return Next::Op(op);
            }
            if is_behind {
                return Next::Pending;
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
            self.jobs[at].1.open += 1;
        }
    }

    fn observe(&mut self, end: &Event) {
        let Some(process) = end.process.client() else {
            if let Some(RunEvent::Steered(schedule)) = RunEvent::of(end) {
                self.members.iter().for_each(|it| lock(&it.trials).add_schedule(&schedule));
            }
            return;
        };
        let Some(input) = self.open.remove(&process) else { return };
        let Some(member) = self.members.iter().find(|it| it.session.file.find(&end.f).is_some()) else {
            return;
        };
        let Member { session, trials, .. } = member;
        let began = end.key.as_ref().and_then(|key| lock(&session.times).remove(&(key.to_string(), input.n)));
        let time = began.map(|(began, time)| time.unwrap_or_else(|| began.elapsed())).unwrap_or_default();
        let file = &session.file;
        let answer = Received::of(end);
        let status = answer.status;
        lock(&self.shared.pace).observe(status);
        let began_ns = end.time.saturating_sub(time.as_nanos() as u64);
        lock(trials).add(file, &input, (end.index, began_ns), end, answer);
        let Some(at) = self.job_of(end.key.as_ref()) else { return };
        let job = &mut self.jobs[at].1;
        job.open -= 1;
        if file.named(&end.f).is_some_and(|request| request.kind != Kind::Read) {
            let is_deferred = status == Some(202);
            job.ready = job.ready.max(Instant::now() + member.wait(is_deferred));
            if is_deferred && file.settle_ms == 0 {
                self.backlog.push(job.ready);
            }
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
