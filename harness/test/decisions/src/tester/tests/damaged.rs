//! Damages the histories of violations. That may leave a run undecided, but never makes it valid.

use ordeal_core::suite::{Call, CallFault};
use serde_json::Value;

use super::*;
use crate::testing::kill_during;
use crate::verdict::finding;

const SEEDS: u64 = 10;

struct Stored {
    plan: Plan,
    events: Vec<Value>,
}

impl Stored {
    /// The suite's events in a run of an earlier release. It has a `wrong-answer` at a call, and two trials that pass.
    fn released() -> Self {
        let events = include_str!("released.jsonl").lines().map(|line| serde_json::from_str(line).unwrap());
        Stored { plan: kills(None), events: events.collect() }
    }

    fn simulated<T: AsRef<str>>(plan: Plan, answer: impl FnMut(&Script, &StackHistory) -> (i32, T)) -> Self {
        let mut stack = Simulated::new(api_and_store(), answer);
        finish(test_stack(&mut stack, &plan, &FaultShare::ALL));
        Stored { plan, events: stack.events.iter().map(|event| json!(event)).collect() }
    }

    fn finding_after(&self, damage: impl FnOnce(&mut Vec<Value>)) -> Finding {
        let mut events = self.events.clone();
        damage(&mut events);
        // A line that is no event any more is lost.
        let events = events.into_iter().filter_map(|event| serde_json::from_value::<Event>(event).ok());
        finding(&self.plan, &Vec::from_iter(events))
    }

    fn position(&self, is_wanted: impl Fn(&Value) -> bool) -> usize {
        self.events.iter().position(is_wanted).unwrap()
    }
}

fn kills(completes_ms: Option<u64>) -> Plan {
    Plan { fault_kinds: vec!["kill".to_owned()], duration_ms: 12_000, ..plan(completes_ms) }
}

/// A fault at `SET a` does no harm. With one at `SET b`, the payment has this flag and these further calls.
fn at_call(flag: &str, calls: &str) -> Stored {
    let failing = |label: &str| {
        let request = Some(Call { route: "POST /pay".to_owned(), nth: 1 });
        let [caller, callee, label] = ["api", "db", label].map(str::to_owned);
        let point = Box::new(Point { request, caller, callee, label, nth: 1 });
        PlacedFault { placement: Placement::AtCall { point, fault: CallFault::Fail }, ..kill_during("") }
    };
    let faults = [plan_steps(&[failing("SET a")], 0), plan_steps(&[failing("SET b")], 1)].concat();
    Stored::simulated(Plan { faults, ..plan(Some(20_000)) }, |script, _| {
        if script.at_call().is_some_and(|(point, _)| point.label == "SET b") {
            let payment = format!("POST /pay 200 =ok {flag}; api>db SET a; api>db SET b fails; {calls}");
            (1, format!("{payment}; GET /sum 200 =7 unchanged"))
        } else {
            (0, "POST /pay 200 =ok; api>db SET a; api>db SET b; GET /sum 200 =5".to_owned())
        }
    })
}

/// The suite fails with the fault of the second trial, also whenever that is repeated.
fn at_service(plan: Plan, usual: &'static str, with_fault: &'static str) -> Stored {
    let mut trials = 0;
    Stored::simulated(plan, |script, _| {
        trials += u32::from(script.purpose == Purpose::Faults);
        if trials == 2 && !script.faults.is_empty() { (1, with_fault) } else { (0, usual) }
    })
}

fn stuck() -> Stored {
    let mut plan = kills(None);
    plan.settings.suite_reconnects = Some(true);
    let mut trials = 0;
    Stored::simulated(plan, |script, _| {
        trials += u32::from(script.purpose == Purpose::Faults);
        match (script.faults.is_empty(), trials) {
            (true, _) => (0, "TCP; TCP; TCP; TCP"),
            (false, 2) => (1, "TEST a::1; TCP hit cut; FAILED; TEST a::2; FAILED"),
            (false, _) => (0, "TCP hit cut; TCP; TCP; TCP"),
        }
    })
}

fn stays_down() -> Stored {
    let mut trials = 0;
    let mut is_down = false;
    Stored::simulated(kills(None), |script, history| {
        trials += u32::from(script.purpose == Purpose::Faults);
        is_down = (is_down && history.faults > 0) || (trials == 2 && !script.faults.is_empty());
        if is_down { DOWN } else { PASSES }
    })
}

/// One of each kind. Each has a single violation beside trials that hold, so it is valid if the violation is overlooked.
fn violations() -> Vec<Stored> {
    let polled = "PUT /a 200; GET /a 200 =5; GET /a 200 =15";
    let never_seen = "PUT /a 200; GET /a 200 =5; GET /a 200 =5; GET /a 200 =5 forever";
    let all = [
        ("wrong-answer", Stored::released()),
        ("wrong-answer", at_service(kills(None), PASSES.1, WRONG.1)),
        ("wrong-answer", at_call("", "api>db SET a; api>db SET b")),
        ("half-applied", at_call("refused", "")),
        ("never-completed", at_call("", "")),
        ("never-completed", at_service(kills(Some(2_000)), polled, never_seen)),
        ("no-recovery", stays_down()),
        ("no-recovery", stuck()),
    ];
    for (name, stored) in &all {
        let found = stored.finding_after(|_| {});
        assert_eq!(Vec::from_iter(found.anomalies.iter().map(|it| &it.name)), [name], "{found:?}");
        assert_eq!(found.verdict, Verdict::Invalid);
        assert_ne!(found.measurements["account"]["trials"]["held"], 0, "{found:?}");
        assert!(found.run.undecided.is_none(), "{found:?}");
    }
    all.into_iter().map(|(_, stored)| stored).collect()
}

/// The JSON pointers to all fields and elements, at any depth.
fn fields(value: &Value) -> Vec<String> {
    let children: Vec<(String, &Value)> = match value {
        Value::Object(object) => object.iter().map(|(name, child)| (name.clone(), child)).collect(),
        Value::Array(list) => list.iter().enumerate().map(|(at, child)| (at.to_string(), child)).collect(),
        _ => Vec::new(),
    };
    let mut pointers = Vec::new();
    for (name, child) in children {
        pointers.push(format!("/{name}"));
        pointers.extend(fields(child).iter().map(|inner| format!("/{name}{inner}")));
    }
    pointers
}

fn remove(event: &mut Value, pointer: &str) {
    let (parent, name) = pointer.rsplit_once('/').unwrap();
    match event.pointer_mut(parent).unwrap() {
        Value::Array(list) => list.remove(name.parse().unwrap()),
        object => object.as_object_mut().unwrap().remove(name).unwrap(),
    };
}

fn garbage(rng: &mut Rng) -> Value {
    let number = json!(rng.below(20));
    let others =
        [json!(null), json!(true), json!(-1), json!(u32::MAX), json!("new-kind"), json!([]), json!({})];
    if rng.chance(0.4) { number } else { rng.pick(&others).clone() }
}

/// Removes this field of an event, and then garbles it instead.
fn assert_not_valid_after_damage(stored: &Stored, at: usize, field: &str, rng: &mut Rng) {
    let event = &stored.events[at];
    let found = stored.finding_after(|events| remove(&mut events[at], field));
    assert_ne!(found.verdict, Verdict::Valid, "without {field} of {event}");
    let garbage = garbage(rng);
    let found = stored.finding_after(|events| *events[at].pointer_mut(field).unwrap() = garbage.clone());
    assert_ne!(found.verdict, Verdict::Valid, "{garbage} at {field} of {event}");
}

#[test]
fn a_violation_without_any_one_event_is_not_valid() {
    for stored in violations() {
        for (at, event) in stored.events.iter().enumerate() {
            let found = stored.finding_after(|events| drop(events.remove(at)));
            assert_ne!(found.verdict, Verdict::Valid, "without {event}");
        }
    }
}

#[test]
fn a_violation_with_a_damaged_field_is_not_valid() {
    for stored in violations() {
        let examined = stored.position(|event| event["f"] == "examined");
        for seed in 0..SEEDS {
            let mut rng = Rng::new(seed);
            // Most events do not matter to the violation, so its result is damaged with each seed.
            for at in [examined, rng.below(stored.events.len() as u64) as usize] {
                let field = rng.pick(&fields(&stored.events[at])).clone();
                assert_not_valid_after_damage(&stored, at, &field, &mut rng);
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn that_holds_for_each_field_of_each_event() {
    let mut rng = Rng::new(0);
    for stored in violations() {
        for (at, event) in stored.events.iter().enumerate() {
            for field in fields(event) {
                assert_not_valid_after_damage(&stored, at, &field, &mut rng);
            }
        }
    }
}

#[test]
fn a_last_recurrence_without_a_fault_leaves_the_run_undecided() {
    let stored = Stored::released();
    let at = stored.position(|event| event["f"] == "repetition" && event["value"]["number"] == 12);
    let found = stored.finding_after(|events| remove(&mut events[at], "/value/faults"));
    assert_eq!((found.verdict, found.anomalies.len()), (Verdict::Unknown, 0));
    assert!(found.summary.starts_with("the history lacks a part of what came of repetition 4."), "{found:?}");
}

#[test]
fn an_examination_with_an_unknown_result_leaves_the_run_undecided() {
    let stored = Stored::released();
    let at = stored.position(|event| event["f"] == "examined");
    let found = stored.finding_after(|events| events[at]["value"]["result"]["is"] = json!("new-kind"));
    assert_eq!(found.verdict, Verdict::Unknown);
    assert!(found.summary.starts_with("event 52 of the history cannot be read."), "{found:?}");
}

#[test]
fn an_unreadable_event_does_not_withdraw_a_violation_that_has_all_its_evidence() {
    let stored = Stored::released();
    let at = stored.position(|event| event["f"] == "calls");
    let found = stored.finding_after(|events| remove(&mut events[at], "/value/trials"));
    assert_eq!(found.verdict, Verdict::Invalid);
    assert!(found.run.undecided.as_ref().unwrap().contains("event 10"), "{found:?}");
}
