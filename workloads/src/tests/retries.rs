//! Retries in the loads, and how checkers see them.

use ordeal_core::{
    Ask, Endless, Event, EventKind, Generator, History, Key, Next, Op, Process, Turn, Verdict,
};
use serde_json::{Value, json};

use super::recording::Recording;
use super::{ask, build, ok, plan};
use crate::checking::by_hand::{Line, event, history};
use crate::load::retries::Retries;

/// A load of writes with the values 1, 2, …
fn writes(retries: Retries) -> Box<dyn Generator> {
    let mut value = 0;
    retries.around(
        &ordeal_core::Plan::nothing("patients", ""),
        Endless(move || {
            value += 1;
            Op::new("write", Key::Int(0), json!(value))
        }),
    )
}

/// Runs one operation every 100 ms, at two nodes in turn; `outcome` takes the step.
/// Returns the steps that sent `value`.
fn steps_with(
    load: &mut dyn Generator,
    value: u64,
    steps: usize,
    outcome: impl Fn(usize) -> EventKind,
) -> Vec<usize> {
    let sends_it = |step: &usize| {
        let node = step % 2;
        let Next::Op(op) = load.next(ask(node)) else { panic!("the load ended") };
        let time = *step as u64 * 100_000_000;
        let name = Some(format!("n{}", node + 1).into());
        load.observe(&Event { kind: outcome(*step), time, node: name, ..ok(node, &op, Value::Null) });
        op.value == value
    };
    (0..steps).filter(sends_it).collect()
}

#[test]
fn an_unknown_request_is_retried_until_it_is_acknowledged_or_a_bound_is_reached() {
    let attempts = |retries, down_until: usize| {
        steps_with(&mut *writes(retries), 1, 1_000, |step| match step {
            0 => EventKind::Info,
            _ if step < down_until => EventKind::Fail,
            _ => EventKind::Ok,
        })
    };
    let same_node = Retries::at_same_node(&["write"]);
    let healed = attempts(same_node, 100);
    assert_eq!(healed.iter().filter(|step| **step >= 100).count(), 1, "{healed:?}");
    assert!(healed.iter().all(|step| step % 2 == 0), "{healed:?}");
    assert!(attempts(Retries::at_any_node(&["write"]), 100).iter().any(|step| step % 2 == 1));
    assert_eq!(attempts(same_node, usize::MAX).len(), 17);
    assert_eq!(attempts(Retries { later_per_key_max: Some(2), ..same_node }, 100), [0, 2]);
    assert_eq!(attempts(Retries::at_any_node(&["other"]), 100), [0]);
}

/// The operation that a client gets.
fn next(load: &mut dyn Generator, thread: usize) -> Op {
    let Next::Op(op) = load.next(ask(thread)) else { panic!("the load ended") };
    op
}

fn ended(thread: usize, op: &Op, kind: EventKind) -> Event {
    Event { kind, node: Some("n1".into()), ..ok(thread, op, Value::Null) }
}

#[test]
fn some_requests_are_sent_twice_at_once() {
    let doubles = |retries| {
        let mut load = writes(retries);
        let double = |_| {
            let op = next(&mut *load, 0);
            let turns = load.arrange(ask(0), &op)?;
            let [Turn::Race(race)] = &turns[..] else { panic!("{turns:?}") };
            assert!(race.first == op && race.second == Some(op));
            Some(race.same_node)
        };
        Vec::from_iter((0..1_000).filter_map(double))
    };
    let anywhere = doubles(Retries::at_any_node(&["write"]));
    assert!((30..90).contains(&anywhere.len()) && anywhere.contains(&true) && anywhere.contains(&false));
    assert_eq!(doubles(Retries::at_same_node(&["write"])), vec![true; anywhere.len()]);
    assert!(doubles(Retries::at_any_node(&["other"])).is_empty());
}

#[test]
fn the_second_of_two_attempts_is_retried_too() {
    let mut load = writes(Retries::at_any_node(&["write"]));
    let op = next(&mut *load, 0);
    load.adopt(ask(0), &op);
    load.adopt(ask(1), &op);
    load.observe(&ended(0, &op, EventKind::Fail));
    load.observe(&ended(1, &op, EventKind::Info));
    assert_eq!(next(&mut *load, 0), op);
}

#[test]
fn recent_requests_are_retried_first_and_the_rest_after_the_load() {
    let mut load = writes(Retries::at_any_node(&["write"]));
    assert!(load.last_retries().is_none());
    assert_eq!(steps_with(&mut *load, 8, 8, |_| EventKind::Ok), [7]);
    let unknown = [0, 1, 2].map(|thread| next(&mut *load, thread));
    for (thread, op) in unknown.iter().enumerate() {
        load.observe(&ended(thread, op, EventKind::Info));
    }
    load.observe(&event(0, "info", "node-started", &json!({ "node": "n2" })));
    assert_eq!(next(&mut *load, 0), unknown[2]);
    load.observe(&ended(0, &unknown[2], EventKind::Fail));
    let mut last = load.last_retries().unwrap();
    assert_eq!([0; 3].map(|thread| next(&mut *last, thread).value), [11, 10, 9]);
    assert_eq!(last.next(ask(0)), Next::Exhausted, "an acknowledged request could restore a lost write");
}

/// The history with another attempt of each of these functions' requests, which begins a moment earlier. It gets the same
/// response at the same time, or this error after so many nanoseconds.
fn with_second_attempts(valid: &History, functions: &[&str], refusal: Option<(&str, u64)>) -> History {
    let mut events = valid.events.clone();
    for op in valid.operations().unwrap().iter().filter(|op| functions.contains(&op.f())) {
        let process = Process::Client(1_000 + op.index());
        let invoke = Event { process: process.clone(), time: op.invoke.time - 2, ..op.invoke.clone() };
        events.push(match refusal {
            None => Event { process, ..op.complete.unwrap().clone() },
            Some((why, ns)) => Event {
                kind: EventKind::Fail,
                error: Some(why.to_owned()),
                time: invoke.time + ns,
                ..invoke.clone()
            },
        });
        events.push(invoke);
    }
    history(&[], events)
}

#[tokio::test]
async fn a_correct_service_may_answer_or_refuse_either_of_two_attempts() {
    let requests: [(&str, &[&str]); 10] = [
        ("patients", &["append-entry", "write-summary"]),
        ("claims", &["put-policy", "add-document", "submit", "confirm", "adjust"]),
        ("iot", &["reading", "reset"]),
        ("stocks", &["update"]),
        ("inventory", &["move", "count"]),
        ("scores", &["goal"]),
        ("accounts", &["transfer"]),
        ("orders", &["send"]),
        ("telecom", &["put"]),
        ("trades", &["submit", "settle"]),
    ];
    let mut accused = Vec::new();
    for (name, functions) in requests {
        let recording = Recording::of(name);
        let valid = recording.replay("").await;
        let mut core = recording.plan.clone();
        core.promise.insert("pattern".into(), "false".into());
        let mut checkers = build(name).checkers(&recording.plan);
        // Some checkers of a business core cannot read the operations of the whole contract.
        let of_core = crate::variant_of(&core).unwrap().checkers(&core);
        checkers
            .extend(of_core.into_iter().filter(|checker| checker.check(&valid).verdict == Verdict::Valid));
        for refusal in [None, Some(("HTTP 409 in progress", 3)), Some(("HTTP 503 busy", 1))] {
            let doubled = with_second_attempts(&valid, functions, refusal);
            assert!(doubled.events.len() > valid.events.len(), "{name}");
            let findings = checkers.iter().map(|checker| checker.check(&doubled));
            for finding in findings.filter(|finding| finding.verdict != Verdict::Valid) {
                let first = finding.anomalies.first().map(|anomaly| &anomaly.message);
                accused
                    .push(format!("{name}, {refusal:?}: {}: {} {first:?}", finding.checker, finding.summary));
            }
        }
    }
    assert!(accused.is_empty(), "{accused:#?}");
}

#[test]
fn acknowledged_requests_are_repeated_after_a_restart() {
    let mut load = writes(Retries::at_same_node(&["write"]));
    assert_eq!(steps_with(&mut *load, 8, 12, |_| EventKind::Ok), [7]);
    load.observe(&event(0, "info", "node-started", &json!({ "node": "n2" })));
    let reader = Ask { node: 1, ..ask(3) };
    assert!(matches!(load.next(reader), Next::Op(op) if op.value != 8), "it has not written before");
    assert_eq!(steps_with(&mut *load, 8, 12, |_| EventKind::Ok), [1]);
}

#[test]
fn acknowledged_requests_are_repeated_when_a_clock_jumps() {
    let cases = [
        ("info", "inject", "clock-wrong", vec![1]),
        ("info", "heal", "clock-wrong", vec![1]),
        ("invoke", "inject", "clock-wrong", vec![]),
        ("info", "inject", "slowed", vec![]),
    ];
    for (kind, f, effect, repeated) in cases {
        let mut load = writes(Retries::at_same_node(&["write"]));
        assert_eq!(steps_with(&mut *load, 8, 12, |_| EventKind::Ok), [7]);
        let fault = json!({"fault": "any", "args": {}, "proved": true, "effects": {effect: ["n2"]}});
        load.observe(&event(0, kind, f, &fault));
        assert_eq!(steps_with(&mut *load, 8, 12, |_| EventKind::Ok), repeated, "{kind} {f} {effect}");
    }
}

#[test]
fn an_unanswered_write_is_only_sent_again_with_idempotency_keys() {
    let mut plan = plan("accounts", 1);
    assert!(build("accounts").properties(&plan).must_answer_again("transfer"));
    plan.promise.insert("idempotency-keys".into(), "false".into());
    assert!(!build("accounts").properties(&plan).must_answer_again("transfer"));
}

#[test]
fn all_attempts_of_a_request_have_one_effect() {
    // Writes with their outcomes, and reads, one after another.
    let cases: [(&[(&str, u64)], Verdict); 6] = [
        (&[("ok", 1), ("ok", 2), ("ok", 1), ("read", 2)], Verdict::Valid),
        (&[("ok", 1), ("ok", 2), ("ok", 1), ("read", 1)], Verdict::Invalid),
        (&[("info", 1), ("fail", 1), ("ok", 2), ("read", 1)], Verdict::Valid),
        (&[("info", 1), ("ok", 2), ("ok", 1), ("read", 2)], Verdict::Valid),
        (&[("ok", 2), ("info", 1), ("ok", 1), ("read", 2)], Verdict::Invalid),
        (&[("info", 1), ("read", 1), ("ok", 2), ("ok", 1), ("read", 1)], Verdict::Invalid),
    ];
    // The register checker of `patients` streams, that of `stocks` does not.
    for (workload, write, read) in
        [("patients", "write-summary", "read-summary"), ("stocks", "update", "read")]
    {
        for (steps, expected) in cases {
            let value = |n: u64| if workload == "stocks" { json!([7, n]) } else { json!(format!("s{n}")) };
            let line = |(&(kind, n), turn): (&(&str, u64), u64)| match kind {
                "read" => Line::new(10 * turn, read, Value::Null, value(n)).on("k"),
                _ => Line::new(10 * turn, write, value(n), value(n)).on("k").ended(kind),
            };
            let lines: Vec<Line> = steps.iter().zip(0..).map(line).collect();
            let register = &build(workload).checkers(&plan(workload, 1))[1];
            assert_eq!(register.check(&history(&lines, vec![])).verdict, expected, "{workload}: {steps:?}");
        }
    }
}
