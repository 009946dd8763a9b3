//! The analysis of simulated histories of a counter, in which any request may be lost.

use std::time::Duration;

use ordeal_core::{Event, EventKind, Key, Process, Rng};
use serde_json::{Value, json};

use super::analysis::Analysis;
use super::doubt::Doubt;
use super::evidence::Need;
use super::excuses::Excused;
use super::pairs::Pairs;
use super::spec::Specification;
use super::words;
use crate::requests::answer::Received;
use crate::requests::file::{RequestFile, objects};
use crate::requests::terms::Terms;
use crate::requests::trial::{Invocation, Purpose, RequestStep, Role, Sequence, Trials};

const FILE: &str = "### add\nPOST /{{key}}/{{n}}\n### get\nGET /{{key}}\n";
const ADD: usize = 0;
const GET: usize = 1;

struct Counter {
    file: RequestFile,
    trials: Trials,
    rng: Rng,
    loses_updates: bool,
    /// Whether each `add` fails.
    is_broken: bool,
    /// The time before the first read of the next key.
    stall: Duration,
    /// What the reads show as the date.
    day: u32,
    now_ns: u64,
}

fn adds(ns: &[u32]) -> Sequence {
    Sequence { lead: Vec::new(), writes: ns.iter().map(|&n| RequestStep { request: ADD, n }).collect() }
}

pub(super) fn read(text: &str) -> RequestFile {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("api.http"), text).unwrap();
    objects::read(&[folder.path().join("api.http")]).unwrap().remove(0)
}

impl Counter {
    fn new(seed: u64) -> Self {
        let mut counter = Counter {
            file: read(FILE),
            trials: Trials::default(),
            rng: Rng::new(seed),
            loses_updates: false,
            is_broken: false,
            stall: Duration::ZERO,
            day: 0,
            now_ns: 0,
        };
        for ns in [&[][..], &[], &[10]] {
            counter.send(Purpose::Replay, &adds(ns));
        }
        counter
    }

    fn record(
        &mut self,
        key: &str,
        purpose: Purpose,
        role: Role,
        step: RequestStep,
        outcome: Result<Value, &str>,
    ) {
        self.now_ns += 1_000_000;
        let is_unknown = outcome.as_ref().is_err_and(|error| !error.starts_with("not sent"));
        let end = Event {
            index: self.now_ns,
            time: self.now_ns,
            process: Process::Client(0),
            kind: if outcome.is_ok() {
                EventKind::Ok
            } else if is_unknown {
                EventKind::Info
            } else {
                EventKind::Fail
            },
            f: self.file.requests[step.request].name.clone().into(),
            value: json!({ "status": 200, "body": outcome.clone().unwrap_or_default() }),
            key: Some(Key::Text(key.to_owned())),
            node: None,
            error: outcome.err().map(str::to_owned),
        };
        let input = Invocation { n: step.n, role, purpose, ..Invocation::default() };
        self.trials.add(
            &self.file,
            &input,
            (end.index - 1, end.time - 1_500_000.min(end.time)),
            &end,
            Received::of(&end),
        );
    }

    fn send(&mut self, purpose: Purpose, sequence: &Sequence) {
        let key = format!("k{:012x}", self.trials.all.len());
        let mut writes = sequence.writes.clone();
        let is_race = matches!(purpose, Purpose::Load | Purpose::Again);
        if purpose != Purpose::Replay {
            self.rng.shuffle(&mut writes[..sequence.racing()]);
        }
        let mut total = 0;
        for (at, &step) in writes.iter().enumerate() {
            let errors = ["not sent: refused", "no answer: closed", "HTTP 503", "HTTP 500", "HTTP 409"];
            let error = errors.get(self.rng.below(15) as usize).filter(|_| purpose == Purpose::Load);
            if self.is_broken && step.request == ADD {
                self.record(&key, purpose, Role::Write, step, Err("HTTP 500"));
                continue;
            }
            let is_applied = error.is_none_or(|it| errors[1..4].contains(it) && self.rng.chance(0.5));
            if is_applied && step.request == ADD {
                total = step.n + if is_race && self.loses_updates && at == 1 { 0 } else { total };
            }
            let answer = if step.request == GET { json!({ "total": total }) } else { json!({}) };
            self.record(&key, purpose, Role::Write, step, error.map_or(Ok(answer), |it| Err(it)));
        }
        let stall = std::mem::take(&mut self.stall);
        self.now_ns += stall.as_nanos() as u64;
        for role in [Role::Early, Role::Late] {
            let is_old = role == Role::Late || stall.as_secs() > 0;
            let answer = json!({ "total": total, "id": self.rng.next_u64(), "old": is_old, "day": self.day });
            self.record(&key, purpose, role, RequestStep { request: GET, n: 0 }, Ok(answer));
            self.now_ns += 2_000_000_000;
        }
    }

    /// Sends what the analysis lacks. Returns whether there was anything.
    fn serve(&mut self, terms: &Terms) -> bool {
        let spec = Specification::of(&self.file, &self.trials);
        let mut keys = Vec::new();
        for lack in Analysis::of(&spec, &self.trials, terms).lacks {
            let purposes = match lack.need {
                Need::Tries { races, .. } => [Purpose::Again, Purpose::Control].repeat(races),
                Need::More(_, delay) => {
                    self.stall = delay;
                    vec![Purpose::Replay; 2]
                }
                _ => vec![Purpose::Replay; 2],
            };
            keys.extend(purposes.into_iter().map(|purpose| (purpose, lack.sequence.clone())));
        }
        keys.iter().for_each(|(purpose, sequence)| self.send(*purpose, sequence));
        !keys.is_empty()
    }
}

#[test]
fn lost_requests_neither_hide_a_lost_update_nor_look_like_one() {
    let step = |request, n| RequestStep { request, n };
    let races = [
        vec![step(ADD, 10), step(ADD, 20)],
        vec![step(ADD, 10), step(GET, 20)],
        vec![step(ADD, 10), step(ADD, 20), RequestStep::after_race(ADD)],
    ];
    for seed in 0..8 {
        let loses_updates = seed % 2 == 1;
        let mut counter = Counter { loses_updates, ..Counter::new(seed) };
        for writes in races.iter().cycle().take(120) {
            counter.send(Purpose::Load, &Sequence { lead: Vec::new(), writes: writes.clone() });
        }
        let terms = Terms { has_faults: true, ..Terms::default() };
        (0..20).take_while(|_| counter.serve(&terms)).count();
        let spec = Specification::of(&counter.file, &counter.trials);
        let analysis = Analysis::of(&spec, &counter.trials, &terms);
        let conclusion = analysis.conclude(&[(0, u64::MAX)]);
        let explanations =
            Vec::from_iter(conclusion.violations.iter().map(|it| words::comparison(&spec, it.example)));
        assert_eq!(!explanations.is_empty(), loses_updates, "seed {seed}: {explanations:?}");
        let doubt = Doubt::first(&analysis, &conclusion.unconfirmed, &Pairs::of(&analysis, &[], &[]));
        assert!(
            loses_updates || doubt.is_none(),
            "seed {seed}: {:?}",
            doubt.map(|it| it.describe(&analysis))
        );
    }
}

#[test]
fn a_request_whose_status_varies_does_not_hide_the_race_of_another() {
    let file = read(&format!("{FILE}### rename\nPUT /{{{{key}}}}\n"));
    let mut counter = Counter { file, loses_updates: true, ..Counter::new(0) };
    (0..20).for_each(|_| counter.send(Purpose::Load, &adds(&[10, 20])));
    for (key, outcome) in [("ka", Ok(json!({}))), ("kb", Err("HTTP 409"))] {
        counter.record(key, Purpose::Replay, Role::Write, RequestStep { request: 2, n: 10 }, outcome);
        counter.record(
            key,
            Purpose::Replay,
            Role::Early,
            RequestStep { request: GET, n: 0 },
            Ok(json!({ "total": 0 })),
        );
    }
    let terms = Terms::default();
    (0..20).take_while(|_| counter.serve(&terms)).count();
    let spec = Specification::of(&counter.file, &counter.trials);
    assert!(!spec.unstable.is_empty() && Analysis::of(&spec, &counter.trials, &terms).has_failed());
}

#[test]
fn a_field_that_depends_on_the_age_of_a_slow_control_is_no_disturbance() {
    let mut counter = Counter::new(0);
    for (purpose, n) in [(Purpose::Replay, 20), (Purpose::Control, 10)] {
        counter.stall = Duration::from_secs(2);
        counter.send(purpose, &adds(&[n]));
    }
    assert!(Specification::of(&counter.file, &counter.trials).disturbance.is_some());
    counter.serve(&Terms::default());
    let spec = Specification::of(&counter.file, &counter.trials);
    assert!(spec.disturbance.is_none());
    assert_eq!(words::not_compared(&spec), ["in `get`, $.id, $.old"]);
}

#[test]
fn a_field_that_depends_on_the_age_of_a_slow_race_is_learnt_from_a_replay_as_slow() {
    let mut counter = Counter { stall: Duration::from_secs(2), ..Counter::new(0) };
    counter.send(Purpose::Load, &adds(&[10, 20]));
    let terms = Terms::default();
    assert!((0..100).any(|_| !counter.serve(&terms)));
    let spec = Specification::of(&counter.file, &counter.trials);
    assert!(Analysis::of(&spec, &counter.trials, &terms).conclude(&[]).unconfirmed.is_empty());
}

#[test]
fn a_race_is_not_blamed_for_what_has_changed_since_its_replays() {
    let mut counter = Counter::new(0);
    for ns in [&[20][..], &[10, 20], &[20, 10]] {
        counter.send(Purpose::Replay, &adds(ns));
    }
    counter.day = 1;
    counter.send(Purpose::Load, &adds(&[10, 20]));
    let terms = Terms::default();
    let spec = Specification::of(&counter.file, &counter.trials);
    let lacks = Analysis::of(&spec, &counter.trials, &terms).lacks;
    assert!(matches!(lacks.iter().min_by_key(|it| it.need.rank()).unwrap().need, Need::Second));
    counter.serve(&terms);
    let spec = Specification::of(&counter.file, &counter.trials);
    assert!(Analysis::of(&spec, &counter.trials, &terms).suspects.is_empty());
}

#[test]
fn a_request_that_a_fault_has_broken_is_no_race() {
    let race = Sequence { writes: RequestStep::racing([ADD, GET]).collect(), ..Sequence::default() };
    let terms = Terms { has_faults: true, patience: Duration::from_secs(10), ..Terms::default() };
    for recovers in [false, true] {
        let mut counter = Counter::new(0);
        (0..3).for_each(|_| counter.send(Purpose::Load, &race));
        (0..3).for_each(|_| _ = counter.serve(&terms));
        (0..300).for_each(|_| counter.send(Purpose::Control, &race));
        counter.is_broken = true;
        (0..3).for_each(|_| counter.send(Purpose::Load, &race));
        counter.send(Purpose::Probe, &adds(&[]));
        counter.send(Purpose::Replay, &adds(&[10]));
        (0..3).for_each(|_| _ = counter.serve(&terms));
        counter.is_broken = !recovers;
        counter.send(Purpose::Replay, &adds(&[10]));
        let spec = Specification::of(&counter.file, &counter.trials);
        let analysis = Analysis::of(&spec, &counter.trials, &terms);
        assert!(counter.trials.of_purpose(Purpose::Again).any(|it| it.failure.is_some()));
        assert!(!analysis.has_failed());
        assert_eq!(
            analysis.breakdown.map(|it| it.lack(terms.patience).is_none()),
            (!recovers).then_some(true)
        );
    }
}

#[test]
fn an_error_with_the_status_200_during_a_fault_is_no_violation() {
    let mut counter = Counter::new(0);
    let error = json!({ "data": null, "errors": ["no database"] });
    let keys = [
        (Purpose::Replay, [json!({}), json!({})], 11),
        (Purpose::Load, [error.clone(), json!({})], 10),
        (Purpose::Load, [json!({}), error], 11),
    ];
    let mut send = |key: &str, purpose, answers: &[Value], total: u32| {
        for (answer, (role, n)) in answers.iter().zip([(Role::Lead, 1), (Role::Write, 10)]) {
            counter.record(key, purpose, role, RequestStep { request: ADD, n }, Ok(answer.clone()));
        }
        for role in [Role::Early, Role::Late] {
            let answer = json!({ "total": total, "id": 0, "old": role == Role::Late });
            counter.record(key, purpose, role, RequestStep { request: GET, n: 0 }, Ok(answer));
        }
    };
    send("lead", Purpose::Replay, &[json!({})], 1);
    for (at, (purpose, answers, total)) in keys.iter().enumerate() {
        send(&format!("key-{at}"), *purpose, answers, *total);
    }
    let terms = Terms { has_faults: true, ..Terms::default() };
    let spec = Specification::of(&counter.file, &counter.trials);
    let analysis = Analysis::of(&spec, &counter.trials, &terms);
    let conclusion = analysis.conclude(&[(0, u64::MAX)]);
    assert!(conclusion.unconfirmed.is_empty() && analysis.unreplayed.is_empty());
    assert!(conclusion.excused.keys().eq([&Excused::ErrorInFault]));
    assert_eq!(analysis.conclude(&[]).unconfirmed.len(), 1);
}

#[test]
fn a_value_that_flickers_is_no_late_effect() {
    let wait_ms = |took: [&str; 6]| {
        let mut counter = Counter::new(1);
        for (at, took) in took.into_iter().enumerate() {
            let role = if at == 0 { Role::Early } else { Role::Late };
            let answer = json!({ "total": at.min(1), "took": took });
            counter.record("k", Purpose::Proof, role, RequestStep { request: GET, n: 0 }, Ok(answer));
            counter.now_ns += 99_000_000;
        }
        super::rest::wait_ms(&counter.trials)
    };
    assert_eq!(wait_ms(["0ms", "0ms", "0ms", "6ms", "0ms", "0ms"]), 200);
    assert_eq!(wait_ms(["0ms", "0ms", "0ms", "6ms", "6ms", "6ms"]), 600);
    assert_eq!(wait_ms(["up", "up", "up", "down", "up", "up"]), 800);
}
