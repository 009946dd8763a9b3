//! What has happened on each key, as the history records it. One operation is one request.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use ordeal_core::{ErrorKind, Event, EventKind, Interruption, RaceRequests, Schedule, Share};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::answer::{NAME_FROM, Received, random_names};
use super::exact;
use super::file::{Kind, RequestFile};

/// So many random names of an answer are followed.
const NAMES_MAX: usize = 32;
/// A service is gone if one request gets no answer so often in a row.
const SILENT_ATTEMPTS: usize = 4;
const SILENT_NS: u64 = 3_000_000_000;

/// A request of the file, by its position, with the value of `{{n}}`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RequestStep {
    pub(super) request: usize,
    pub(super) n: u32,
}

impl RequestStep {
    /// The `{{n}}` of a read before which a key rests, so that faults come between its writes. Its replays rest too.
    const RESTED_N: u32 = 99;
    /// That of the two requests of a race. The writes before it count from 1.
    pub(super) const RACE_NS: [u32; 2] = [10, 20];
    const AFTER_RACE_N: u32 = 30;

    /// The first two of these requests, as those of a race.
    pub(super) fn racing(requests: impl IntoIterator<Item = usize>) -> impl Iterator<Item = Self> {
        requests.into_iter().zip(RequestStep::RACE_NS).map(|(request, n)| RequestStep { request, n })
    }

    pub(super) fn after_race(request: usize) -> Self {
        RequestStep { request, n: RequestStep::AFTER_RACE_N }
    }

    pub(super) fn follows_race(self) -> bool {
        self.n == RequestStep::AFTER_RACE_N
    }

    pub(super) fn after_rest(read: usize) -> Self {
        RequestStep { request: read, n: RequestStep::RESTED_N }
    }

    pub(super) fn follows_rest(self) -> bool {
        self.n == RequestStep::RESTED_N
    }
}

/// What is sent on a fresh key before it is read.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sequence {
    /// The setup, earlier writes, and the reads from which requests take values.
    pub(super) lead: Vec<RequestStep>,
    /// The requests of a race, of which one may be a read, and those that follow it.
    pub(super) writes: Vec<RequestStep>,
}

impl Sequence {
    /// How many of its writes come before those that follow the race.
    pub(super) fn racing(&self) -> usize {
        self.writes.iter().take_while(|step| !step.follows_race()).count()
    }

    /// Whether its race is one request that is sent twice, with one id.
    pub(super) fn is_repeat(&self) -> bool {
        matches!(self.writes[..], [first, second, ..] if first == second)
    }

    /// The form in which verdicts and plans store it.
    pub(super) fn named(&self, file: &RequestFile) -> RaceRequests {
        let named = |step: &RequestStep| (file.requests[step.request].name.clone(), step.n);
        RaceRequests {
            lead: self.lead.iter().map(named).collect(),
            writes: self.writes.iter().map(named).collect(),
        }
    }

    /// `None` if the file no longer has one of the requests.
    pub(super) fn of_names(file: &RequestFile, RaceRequests { lead, writes }: &RaceRequests) -> Option<Self> {
        let steps = |names: &[(String, u32)]| -> Option<Vec<RequestStep>> {
            names.iter().map(|(name, n)| Some(RequestStep { request: file.find(name)?, n: *n })).collect()
        };
        Some(Sequence { lead: steps(lead)?, writes: steps(writes)? })
    }

    /// The positions of the two requests of its race in the file, or twice that of its only one.
    pub(super) fn pair(&self) -> [usize; 2] {
        let requests = || self.writes[..self.racing()].iter().map(|step| step.request);
        [requests().min().unwrap_or(0), requests().max().unwrap_or(0)]
    }
}

/// How a race is steered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Hold {
    /// The request that is sent first.
    pub(super) first: RequestStep,
    /// The number of its calls to the store before it is held; `None`: those before its first change.
    pub(super) call: Option<usize>,
}

/// What a key is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Purpose {
    #[default]
    Load,
    /// Its requests are sent one at a time while no others are, so it is part of the specification.
    Replay,
    /// Its requests are sent one at a time beside races, so it shows what varies under their load.
    Control,
    /// It shows whether a race goes wrong again.
    Again,
    /// It shows whether a race that `--known` accepts still goes wrong.
    Known,
    /// It shows whether the requests stay within their key, or how late their effects come.
    Proof,
    /// It shows whether the service works again after faults.
    Probe,
    /// It shows how long jobs take after the load.
    Lag,
    /// It ends with a setup that meets a fault at a commit, or shows what that setup leaves without one.
    Creation,
}

impl Purpose {
    pub(super) fn is_race(self) -> bool {
        matches!(self, Purpose::Load | Purpose::Again | Purpose::Known)
    }
}

/// The place of a request among those of its key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Role {
    Lead,
    Write,
    /// A read directly after the writes.
    Early,
    /// A read after the healing, or of a replay that has aged.
    Late,
    /// A write after all reads, which shows whether the key still accepts any.
    Last,
    /// A read without the cookies and headers of its key.
    Stranger,
    /// It is not compared.
    #[default]
    Aside,
}

/// The input of an operation.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Invocation {
    /// Method and URL. This and the body are for people; the client fills in the request itself.
    pub(super) request: String,
    #[serde(skip_serializing_if = "Value::is_null")]
    pub(super) body: Value,
    pub(super) n: u32,
    pub(super) role: Role,
    pub(super) purpose: Purpose,
}

/// A request that was sent, and its answer.
#[derive(Debug)]
pub(super) struct Exchange {
    pub(super) step: RequestStep,
    pub(super) answer: Received,
    pub(super) is_timeout: bool,
    pub(super) node: String,
    /// The indices of its invocation and its completion.
    pub(super) events: [u64; 2],
    pub(super) began_ns: u64,
    pub(super) ended_ns: u64,
}

impl Exchange {
    pub(super) fn status(&self) -> Option<u16> {
        self.answer.status
    }

    pub(super) fn is_success(&self) -> bool {
        self.status().is_some_and(|status| status < 400)
    }

    /// Whether the service has decided the request, and was not only busy or broken.
    pub(super) fn is_decided(&self) -> bool {
        self.status().is_some_and(is_decision)
    }

    /// Whether the answer says that the request was not executed.
    pub(super) fn is_refusal(&self) -> bool {
        self.answer.has_only_errors || self.status().is_some_and(|it| (400..500).contains(&it) && it != 408)
    }

    /// Whether the service may turn any request away like this.
    pub(super) fn is_busy(&self) -> bool {
        matches!(self.status(), Some(408 | 409 | 423 | 425 | 429 | 503))
    }

    /// Whether it follows a race, and was refused as it would be by a lock that the race has left.
    pub(super) fn is_blocked(&self) -> bool {
        self.step.follows_race() && matches!(self.status(), Some(409 | 423))
    }
}

pub(super) fn is_decision(status: u16) -> bool {
    status < 500 && !matches!(status, 408 | 429)
}

/// Whether a request has ended in an error of the service, or without any answer.
pub(super) fn is_failure(status: Option<u16>) -> bool {
    status.is_none_or(|status| status >= 500 && status != 503)
}

/// The requests of one key.
#[derive(Debug, Default)]
pub(super) struct Trial {
    pub(super) key: String,
    pub(super) purpose: Purpose,
    pub(super) lead: Vec<Exchange>,
    /// With their repeats, in the order of their ends.
    pub(super) writes: Vec<Exchange>,
    pub(super) early: Vec<Exchange>,
    pub(super) late: Vec<Exchange>,
    pub(super) last: Option<Exchange>,
    /// When its first request had ended.
    pub(super) began_ns: u64,
    /// When its last request before the late reads had ended.
    pub(super) busy_until_ns: u64,
    /// Whether requests of other keys came between its own.
    pub(super) is_interleaved: bool,
    /// The random names that only it has. One from its lead is replaced by its origin, so that it cannot pass for a new one.
    pub(super) names: Vec<(String, Option<String>)>,
    /// The position of the first request that [failed](is_failure).
    pub(super) failure: Option<usize>,
    /// The position and the error of the first request that did not succeed.
    pub(super) error: Option<(usize, String)>,
    /// Its method and URL.
    pub(super) failed_request: String,
    /// Whether a request could not be sent.
    pub(super) has_gap: bool,
    /// `None` unless its race was steered, or its write was to be interrupted.
    pub(super) schedule: Option<Schedule>,
}

impl Trial {
    /// How its race was meant to be steered.
    pub(super) fn hold(&self) -> Option<Hold> {
        let call = self.schedule.as_ref().filter(|_| self.scenario().racing() == 2)?.call;
        Some(Hold { first: self.writes.iter().min_by_key(|it| it.began_ns)?.step, call })
    }

    /// The fault that its write has met at a commit, and that write.
    pub(super) fn interruption(&self) -> Option<(Interruption, &Exchange)> {
        Some((self.schedule.as_ref()?.fault?, self.writes.first()?))
    }

    pub(super) fn was_held(&self) -> bool {
        self.schedule.as_ref().is_some_and(|it| it.held_ms.is_some())
    }

    /// Its lead with these writes.
    pub(super) fn sequence(&self, writes: impl IntoIterator<Item = RequestStep>) -> Sequence {
        Sequence { lead: self.lead.iter().map(|it| it.step).collect(), writes: writes.into_iter().collect() }
    }

    /// What was sent before its reads.
    pub(super) fn sent(&self) -> Sequence {
        self.sequence(self.writes.iter().map(|it| it.step))
    }

    /// The race that was sent, without repeats after it.
    pub(super) fn scenario(&self) -> Sequence {
        let steps = self.writes.iter().map(|it| it.step);
        let mut scenario = self.sequence(steps.clone().filter(|step| !step.follows_race()).take(2));
        scenario.writes.sort_unstable_by_key(|step| step.n);
        scenario.writes.extend(steps.filter(|step| step.follows_race()));
        if scenario.racing() < scenario.writes.len() {
            scenario.writes.dedup();
        }
        scenario
    }

    /// The random names in an answer that are from no other key, and not from the lead.
    pub(super) fn new_names<'a>(&'a self, exchange: &'a Exchange) -> impl Iterator<Item = &'a str> {
        self.names.iter().map(|(name, _)| &**name).filter(|name| exchange.answer.body.as_str().contains(name))
    }

    /// Whether a read directly after the writes has a new name from this answer.
    pub(super) fn shows_name_from(&self, write: &Exchange) -> bool {
        self.new_names(write)
            .any(|name| self.early.iter().any(|read| read.answer.body.as_str().contains(name)))
    }

    /// Whether both answers have one new name.
    pub(super) fn shares_name(&self, [one, other]: [&Exchange; 2]) -> bool {
        self.new_names(one).any(|name| other.answer.body.as_str().contains(name))
    }

    fn forget_name(&mut self, name: &str) {
        if self.names.extract_if(.., |(own, _)| own == name).count() > 0 {
            let all =
                self.lead.iter_mut().chain(&mut self.writes).chain(&mut self.early).chain(&mut self.late);
            all.for_each(|it| it.answer.rename(&self.names));
        }
    }

    /// Its requests before the late reads.
    pub(super) fn exchanges(&self) -> impl Iterator<Item = &Exchange> {
        self.lead.iter().chain(&self.writes).chain(&self.early)
    }

    /// Whether its whole setup has succeeded.
    pub(super) fn is_set_up(&self, file: &RequestFile) -> bool {
        let has_succeeded = |setup| self.exchanges().any(|it| it.step.request == setup && it.is_success());
        file.of_kind(Kind::Setup).into_iter().all(has_succeeded)
    }

    /// Whether a request was only accepted for later.
    pub(super) fn is_deferred(&self) -> bool {
        self.deferred_requests().next().is_some()
    }

    pub(super) fn measures_lag(&self) -> bool {
        matches!(self.purpose, Purpose::Proof | Purpose::Lag) && !self.late.is_empty()
    }

    /// Those that have got the status 202.
    pub(super) fn deferred_requests(&self) -> impl Iterator<Item = usize> {
        self.lead.iter().chain(&self.writes).filter(|it| it.status() == Some(202)).map(|it| it.step.request)
    }

    pub(super) fn has_rested(&self) -> bool {
        self.lead.iter().any(|it| it.step.follows_rest())
    }

    /// How old the service may have thought the key in this request. It may create it long before its first answer.
    pub(super) fn age_max(&self, exchange: &Exchange) -> Duration {
        let began_ns = self.exchanges().map(|it| it.began_ns).min().unwrap_or(self.began_ns);
        Duration::from_nanos(exchange.ended_ns.saturating_sub(began_ns))
    }

    /// How old the key was at the end of this request.
    pub(super) fn age_ns(&self, exchange: &Exchange) -> u64 {
        exchange.ended_ns.saturating_sub(self.began_ns)
    }
}

/// All keys, in the order of their first requests.
#[derive(Debug, Default)]
pub(super) struct Trials {
    pub(super) all: Vec<Trial>,
    positions: HashMap<String, usize>,
    /// By the hash of each random name, the position of the key that has first had it.
    names: HashMap<u64, usize>,
    /// That of the key of the last request.
    last_position: usize,
    /// How long each request has recently taken outside races.
    latencies_ns: BTreeMap<usize, u64>,
    deferring: BTreeSet<usize>,
    /// The reads and setups that have had no answer since some time.
    silences: BTreeMap<usize, Silence>,
    /// How many requests of the load there were, and how many of them found no server.
    pub(super) unsent: Share,
    /// When the last request ended.
    pub(super) now_ns: u64,
}

/// A request that has had no answer, however often it was sent.
#[derive(Debug)]
pub(super) struct Silence {
    pub(super) request: usize,
    pub(super) attempts: usize,
    pub(super) error: String,
    since_ns: u64,
}

impl Trials {
    pub(super) fn latency_ns(&self, request: usize) -> u64 {
        self.latencies_ns.get(&request).copied().unwrap_or(0)
    }

    /// Whether this request has ever got the status 202.
    pub(super) fn defers(&self, request: usize) -> bool {
        self.deferring.contains(&request)
    }

    pub(super) fn of_purpose(&self, purpose: Purpose) -> impl Iterator<Item = &Trial> {
        self.all.iter().filter(move |it| it.purpose == purpose)
    }

    /// The keys of the load that were not steered.
    pub(super) fn timed_races(&self) -> impl Iterator<Item = &Trial> {
        self.of_purpose(Purpose::Load).filter(|it| it.schedule.is_none())
    }

    /// When the first request after the healing has ended; 0 if there was no healing.
    pub(super) fn healed_ns(&self) -> u64 {
        self.of_purpose(Purpose::Probe).next().map_or(0, |it| it.began_ns)
    }

    /// The keys of the load whose late reads did not come before the faults.
    pub(super) fn read_after_faults(&self) -> impl Iterator<Item = &Trial> {
        let healed_ns = self.healed_ns();
        self.of_purpose(Purpose::Load)
            .filter(move |it| it.late.last().is_some_and(|it| it.ended_ns >= healed_ns))
    }

    /// A request that shows that the service is gone or hangs.
    pub(super) fn silence(&self) -> Option<&Silence> {
        self.silences.values().filter(|it| it.attempts >= SILENT_ATTEMPTS).min_by_key(|it| it.since_ns)
    }

    /// Whether that has lasted longer than a quick restart takes.
    pub(super) fn is_silent_for_long(&self) -> bool {
        self.silence().is_some_and(|it| self.now_ns >= it.since_ns + SILENT_NS)
    }

    /// Notes the random names in an answer. One that two keys have is a constant, or the name of a server.
    fn note_names(&mut self, at: usize, answer: &Received, origin: Option<&str>) {
        for name in random_names(answer.original.as_str()).take(NAMES_MAX) {
            match self.names.entry(exact::hash_of(&name)) {
                Entry::Vacant(new) => {
                    self.all[*new.insert(at)].names.push((name.to_owned(), origin.map(str::to_owned)));
                }
                Entry::Occupied(first) if *first.get() != at => self.all[*first.get()].forget_name(name),
                Entry::Occupied(_) => {}
            }
        }
    }

    /// Adds the schedule of a race that has ended, if its key is one of these.
    pub(super) fn add_schedule(&mut self, schedule: &Schedule) {
        if let Some(&at) = self.positions.get(&schedule.key) {
            self.all[at].schedule = Some(schedule.clone());
        }
    }

    /// Adds an operation, with the index and the time of its invocation.
    pub(super) fn add(
        &mut self,
        file: &RequestFile,
        input: &Invocation,
        (invocation, began_ns): (u64, u64),
        end: &Event,
        mut answer: Received,
    ) {
        let (Some(request), Some(key), false) = (file.find(&end.f), &end.key, input.role == Role::Aside)
        else {
            return;
        };
        self.now_ns = self.now_ns.max(end.time);
        if input.purpose == Purpose::Load {
            self.unsent.runs += 1;
            self.unsent.hits += u32::from(end.error_kind() == ErrorKind::NotSent);
        }
        let status = answer.status;
        if status == Some(202) && file.requests[request].kind != Kind::Read {
            self.deferring.insert(request);
        }
        match &end.error {
            // Writes can hang because they race, but the service is gone if they cannot even be sent.
            Some(error)
                if status.is_none()
                    && (input.role != Role::Write || end.error_kind() == ErrorKind::NotSent) =>
            {
                let first = Silence { request, attempts: 0, error: error.clone(), since_ns: end.time };
                self.silences.entry(request).or_insert(first).attempts += 1;
            }
            _ => _ = self.silences.remove(&request),
        }
        let at = *self.positions.entry(key.to_string()).or_insert_with_key(|key| {
            self.all.push(Trial {
                key: key.clone(),
                purpose: input.purpose,
                began_ns: end.time,
                ..Trial::default()
            });
            self.all.len() - 1
        });
        if !matches!(input.role, Role::Late | Role::Last) {
            let last = std::mem::replace(&mut self.last_position, at);
            if last != at && self.all[at].busy_until_ns > 0 {
                self.all[last].is_interleaved = true;
                self.all[at].is_interleaved = true;
            }
            self.all[at].busy_until_ns = end.time;
        }
        let is_racing = input.role == Role::Write && input.purpose.is_race();
        if end.kind == EventKind::Ok && !is_racing {
            let own_ns = end.time.saturating_sub(began_ns);
            let latency_ns = self.latencies_ns.entry(request).or_insert(own_ns);
            *latency_ns = (3 * *latency_ns + own_ns) / 4;
        }
        if matches!(input.role, Role::Lead | Role::Write) {
            let number = if input.n > 0 { format!(" {}", input.n) } else { String::new() };
            self.note_names(
                at,
                &answer,
                (input.role == Role::Lead).then(|| format!("{NAME_FROM}{}{number}}}", end.f)).as_deref(),
            );
        }
        let trial = &mut self.all[at];
        if let Some(error) = &end.error {
            if trial.error.is_none() {
                trial.error = Some((request, error.clone()));
                trial.failed_request.clone_from(&input.request);
            }
            if end.error_kind() == ErrorKind::NotSent || end.error_kind().is_client_error() {
                trial.has_gap = true;
                return;
            }
            if is_failure(status) {
                trial.failure.get_or_insert(request);
            }
        }
        answer.rename(&trial.names);
        let exchange = Exchange {
            step: RequestStep { request, n: input.n },
            answer,
            is_timeout: end.error_kind() == ErrorKind::Timeout,
            node: end.node.as_deref().unwrap_or_default().to_owned(),
            events: [invocation, end.index],
            began_ns,
            ended_ns: end.time,
        };
        match input.role {
            Role::Lead if end.kind == EventKind::Ok => trial.lead.push(exchange),
            // The key has ended with it, so it is judged like a write of a race.
            Role::Lead if file.requests[request].kind == Kind::Write => trial.writes.push(exchange),
            Role::Write => trial.writes.push(exchange),
            Role::Early | Role::Stranger => trial.early.push(exchange),
            Role::Late => trial.late.push(exchange),
            Role::Last => trial.last = Some(exchange),
            Role::Lead | Role::Aside => {}
        }
    }
}
