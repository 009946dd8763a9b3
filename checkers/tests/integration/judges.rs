//! Checkers other than linearizability, on histories of simulated objects: correct objects cause no false positives,
//! planted violations are found, and no input makes a checker panic.

mod replicas;

use std::borrow::Cow;
use std::collections::VecDeque;

use ordeal_checkers::wording::first_sentence;
use ordeal_checkers::{
    Convergence, CounterBounds, JUDGES, LockExclusivity, LogPrefix, MODELS, Options, RULES, SetDurability,
    SetFull, Staleness, TotalQueue, UniqueIds, judge_named,
};
use ordeal_core::{Checker, Event, EventKind, Finding, HarnessEvent, History, Key, Phase, Rng, Verdict};
use serde_json::{Value, json};

use crate::brute_force::by_time;
use crate::histories::event;
use crate::rules::assert_has_rules;
use crate::transactions_corpora::{jepsen, maps};

/// The number of histories of each kind.
const HISTORIES: u64 = 8_000;

/// An operation of a simulated client.
#[derive(Clone, Debug)]
struct DrawnOperation {
    process: u64,
    node: Option<&'static str>,
    f: &'static str,
    input: Value,
    begin: u64,
    /// When it takes effect.
    effect: u64,
    end: u64,
    kind: EventKind,
    output: Value,
}

impl DrawnOperation {
    /// A successful operation without values, which takes effect when it begins.
    fn new(process: u64, f: &'static str, begin: u64, end: u64) -> DrawnOperation {
        let kind = EventKind::Ok;
        DrawnOperation {
            process,
            node: None,
            f,
            input: Value::Null,
            begin,
            effect: begin,
            end,
            kind,
            output: Value::Null,
        }
    }

    fn is(&self, f: &str) -> bool {
        self.f == f && self.kind == EventKind::Ok
    }
}

/// Clients that each run one operation at a time, in order of effect. With probability `p_info` the outcome of an
/// operation stays unknown; its client continues as another process.
fn steps(rng: &mut Rng, n: usize, p_info: f64) -> Vec<DrawnOperation> {
    let clients = rng.between(1, 5);
    let mut steps = Vec::with_capacity(n);
    let mut free: Vec<(u64, u64)> = (0..clients).map(|p| (p, rng.between(1, 10))).collect();
    let mut next_process = clients;
    for _ in 0..n {
        let at = rng.below(clients) as usize;
        let (process, from) = free[at];
        let begin = from + rng.between(1, 6);
        let end = begin + rng.between(1, 12);
        let info = rng.chance(p_info);
        let effect = rng.between(begin, if info { end + 20 } else { end });
        free[at] = (process, end);
        if info {
            free[at].0 = next_process;
            next_process += 1;
        }
        let kind = if info { EventKind::Info } else { EventKind::Ok };
        steps.push(DrawnOperation { effect, kind, ..DrawnOperation::new(process, "", begin, end) });
    }
    steps.sort_by_key(|s| (s.effect, s.begin));
    steps
}

/// The time after the last operation.
fn after(steps: &[DrawnOperation]) -> u64 {
    steps.iter().map(|s| s.end.max(s.effect)).max().unwrap_or(0) + 5
}

/// The history that clients record, with the time at which the final reads begin.
fn history(steps: &[DrawnOperation], final_reads: Option<u64>) -> History {
    let mut events: Vec<Event> = Vec::new();
    for step in steps {
        let result = if step.kind == EventKind::Ok { &step.output } else { &step.input };
        for (time, kind, value) in
            [(step.begin, EventKind::Invoke, &step.input), (step.end, step.kind, result)]
        {
            let event = event(time * 1000, step.process, kind, step.f, value.clone());
            events.push(Event { key: Some(Key::Int(1)), node: step.node.map(Cow::Borrowed), ..event });
        }
    }
    events.extend(final_reads.map(|time| HarnessEvent::Phase(Phase::FinalReads).at(time * 1000)));
    by_time(events)
}

/// The names of the anomalies, after checking the rule and the first sentence of each.
fn names(finding: &Finding) -> Vec<&str> {
    assert_has_rules(RULES, finding);
    for anomaly in &finding.anomalies {
        first_sentence(anomaly).unwrap_or_else(|why| panic!("{}: {why}", anomaly.name));
    }
    finding.anomalies.iter().map(|a| a.name.as_str()).collect()
}

/// Checks histories of a correct object, each also with a violation where `plant` can plant one. At least a twentieth
/// must be valid, and at least as many must have a violation.
fn trial(
    checker: &dyn Checker,
    draw: impl Fn(&mut Rng) -> Vec<DrawnOperation>,
    fault: &str,
    plant: impl Fn(&mut Vec<DrawnOperation>) -> Option<()>,
) {
    let (mut valid, mut planted) = (0, 0);
    for seed in 0..HISTORIES {
        let mut steps = draw(&mut Rng::fork(seed, fault));
        let finding = checker.check(&history(&steps, None));
        assert_ne!(finding.verdict, Verdict::Invalid, "seed {seed}: {finding:#?}\n{steps:#?}");
        valid += u64::from(finding.verdict == Verdict::Valid);
        if plant(&mut steps).is_some() {
            planted += 1;
            let finding = checker.check(&history(&steps, None));
            assert_eq!(finding.verdict, Verdict::Invalid, "seed {seed}: {finding:#?}\n{steps:#?}");
            assert!(names(&finding).contains(&fault), "seed {seed}: {finding:#?}\n{steps:#?}");
        }
    }
    assert!(valid > HISTORIES / 20 && planted > HISTORIES / 20, "{fault}: {valid} valid, {planted} planted");
}

/// A set: additions and reads of all elements. Some additions fail.
fn set(rng: &mut Rng) -> Vec<DrawnOperation> {
    let n = rng.between(4, 20) as usize;
    let mut steps = steps(rng, n, 0.1);
    let mut there: Vec<u64> = Vec::new();
    for (i, step) in (0..).zip(&mut steps) {
        if rng.chance(0.5) {
            (step.f, step.input) = ("add", json!(i));
            match step.kind {
                EventKind::Info if rng.chance(0.5) => {}
                EventKind::Ok if rng.chance(0.1) => step.kind = EventKind::Fail,
                _ => there.push(i),
            }
        } else {
            step.f = "read";
            rng.shuffle(&mut there);
            step.output = json!(there);
        }
    }
    steps
}

/// An acknowledged element of a set, and the position of a read that began after that.
fn added_and_read(steps: &[DrawnOperation]) -> Option<(Value, usize)> {
    let reads = || (0..steps.len()).rev().filter(|&r| steps[r].is("read"));
    let added = |r: usize| steps.iter().find(|a| a.is("add") && a.end < steps[r].begin);
    reads().find_map(|r| Some((added(r)?.input.clone(), r)))
}

fn remove(output: &mut Value, element: &Value) {
    output.as_array_mut().unwrap().retain(|e| e != element);
}

#[test]
#[ignore = "long"]
fn sets_over_time() {
    let checker = SetFull::default().linearizable(true);
    trial(&checker, set, "lost-element", |steps| {
        let (element, read) = added_and_read(steps)?;
        let from = steps[read].begin;
        let later = steps.iter_mut().filter(|s| s.is("read") && s.end >= from);
        later.for_each(|s| remove(&mut s.output, &element));
        Some(())
    });
    trial(&checker, set, "stale-element", |steps| {
        let (element, last) = added_and_read(steps)?;
        let added = steps.iter().find(|s| s.input == element).unwrap().end;
        let limit = steps[last].begin;
        let between = steps.iter_mut().find(|s| s.is("read") && s.begin > added && s.end < limit)?;
        remove(&mut between.output, &element);
        Some(())
    });
    trial(&checker, set, "duplicate-element", |steps| {
        let read = steps.iter_mut().find(|s| s.is("read") && s.output[0].is_u64())?;
        let again = read.output[0].clone();
        read.output.as_array_mut().unwrap().push(again);
        Some(())
    });
    trial(&checker, set, "unexpected-element", |steps| {
        let read = steps.iter_mut().find(|s| s.is("read"))?;
        read.output.as_array_mut().unwrap().push(json!("never"));
        Some(())
    });
}

#[test]
#[ignore = "long"]
fn the_last_read_of_a_set() {
    let checker = SetDurability::new("add", "read").last_read();
    trial(&checker, set, "lost-element", |steps| {
        let last = (0..steps.len()).filter(|&r| steps[r].is("read")).max_by_key(|&r| steps[r].begin)?;
        let begin = steps[last].begin;
        let add = steps.iter().find(|s| s.is("add") && s.end < begin)?;
        let element = add.input.clone();
        let finals = steps.iter_mut().filter(|s| s.is("read") && s.begin == begin);
        finals.for_each(|s| remove(&mut s.output, &element));
        Some(())
    });
}

/// The elements are one field of the answer.
#[test]
fn a_set_in_a_field_of_the_answer() {
    let plain = SetDurability::new("add", "read").last_read();
    let checker = plain.clone().in_field("elements");
    for seed in 0..100 {
        let mut steps = set(&mut Rng::fork(seed, "field"));
        if let Some((element, read)) = added_and_read(&steps).filter(|_| seed % 2 == 0) {
            remove(&mut steps[read].output, &element);
        }
        let expected = plain.check(&history(&steps, None));
        for step in steps.iter_mut().filter(|s| s.f == "read") {
            step.output = json!({ "elements": step.output, "version": seed });
        }
        let found = checker.check(&history(&steps, None));
        assert_eq!((found.verdict, names(&found)), (expected.verdict, names(&expected)), "seed {seed}");
    }
}

/// A queue that a separate client drains at the end.
fn queue(rng: &mut Rng) -> Vec<DrawnOperation> {
    let n = rng.between(4, 20) as usize;
    let p_info = if rng.chance(0.5) { 0.0 } else { 0.1 };
    let mut steps = steps(rng, n, p_info);
    let mut there: VecDeque<u64> = VecDeque::new();
    for (i, step) in (0..).zip(&mut steps) {
        if rng.chance(0.6) {
            (step.f, step.input) = ("enqueue", json!(i));
            if step.kind == EventKind::Ok || rng.chance(0.5) {
                there.push_back(i);
            }
        } else {
            step.f = "dequeue";
            if step.kind == EventKind::Ok || rng.chance(0.5) {
                step.output = there.pop_front().map_or(Value::Null, |v| json!(v));
            }
        }
    }
    let mut now = after(&steps);
    let at_once = rng.chance(0.3);
    loop {
        let (f, output) = match (at_once, there.pop_front()) {
            (true, first) => ("drain", json!(first.into_iter().chain(there.drain(..)).collect::<Vec<_>>())),
            (false, first) => ("dequeue", first.map_or(Value::Null, |v| json!(v))),
        };
        let last = at_once || output.is_null();
        steps.push(DrawnOperation { output, ..DrawnOperation::new(1000, f, now, now + 1) });
        now += 2;
        if last {
            return steps;
        }
    }
}

#[test]
#[ignore = "long"]
fn queues() {
    let checker = TotalQueue::default().exactly_once(true);
    let taken = |steps: &[DrawnOperation]| {
        let acknowledged = |v: &Value| steps.iter().any(|s| s.is("enqueue") && s.input == *v);
        (0..steps.len()).find(|&i| steps[i].is("dequeue") && acknowledged(&steps[i].output))
    };
    trial(&checker, queue, "lost-value", |steps| {
        let open = steps.iter().any(|s| s.f == "dequeue" && s.kind == EventKind::Info);
        let at = taken(steps).filter(|_| !open)?;
        steps[at].output = Value::Null;
        Some(())
    });
    trial(&checker, queue, "duplicate-value", |steps| {
        let at = taken(steps)?;
        let (value, end) = (steps[at].output.clone(), steps[at].end);
        let empty = steps.iter_mut().find(|s| s.is("dequeue") && s.output.is_null() && s.begin > end)?;
        empty.output = value;
        Some(())
    });
    trial(&checker, queue, "unexpected-value", |steps| {
        let at = taken(steps)?;
        steps[at].output = json!("never");
        Some(())
    });
}

/// A counter with positive and negative additions.
fn counter(rng: &mut Rng) -> Vec<DrawnOperation> {
    let n = rng.between(4, 20) as usize;
    let mut steps = steps(rng, n, 0.1);
    let mut sum = 0;
    for step in &mut steps {
        if rng.chance(0.6) {
            let amount = rng.between(0, 10) as i64 - 4;
            (step.f, step.input) = ("add", json!(amount));
            if step.kind == EventKind::Ok || rng.chance(0.5) {
                sum += amount;
            }
        } else {
            (step.f, step.output) = ("read", json!(sum));
        }
    }
    steps
}

#[test]
#[ignore = "long"]
fn counters() {
    let checker = CounterBounds::default();
    for (fault, by) in [("read-too-high", 1000), ("read-too-low", -1000)] {
        trial(&checker, counter, fault, |steps| {
            let adds = steps.iter().any(|s| s.is("add"));
            let read = steps.iter_mut().filter(|_| adds).find(|s| s.is("read"))?;
            read.output = json!(read.output.as_i64().unwrap() + by);
            Some(())
        });
    }
}

#[test]
#[ignore = "long"]
fn identifiers() {
    let draw = |rng: &mut Rng| {
        let n = rng.between(4, 20) as usize;
        let mut steps = steps(rng, n, 0.1);
        for (i, step) in (0..).zip(&mut steps) {
            (step.f, step.output) = ("generate", json!(1000 - i));
        }
        steps
    };
    trial(&UniqueIds::default(), draw, "duplicate-identifier", |steps| {
        let given: Vec<usize> = (0..steps.len()).filter(|&i| steps[i].is("generate")).collect();
        let [first, .., last] = given[..] else {
            return None;
        };
        steps[last].output = steps[first].output.clone();
        Some(())
    });
}

/// A lock with fencing tokens, held by one client after another.
fn lock(rng: &mut Rng) -> Vec<DrawnOperation> {
    let clients = rng.between(2, 5);
    let mut free: Vec<(u64, u64)> = (0..clients).map(|p| (p, 1)).collect();
    let (mut next_process, mut now, mut steps) = (clients, 10_u64, Vec::new());
    for token in 0..rng.between(2, 8) {
        let at = rng.below(clients) as usize;
        let (process, from) = free[at];
        let begin = rng.between(from.max(now.saturating_sub(8)), from.max(now));
        let taken = now.max(begin) + rng.between(0, 3);
        let end = taken + rng.between(0, 3);
        steps.push(DrawnOperation {
            effect: taken,
            output: json!(token),
            ..DrawnOperation::new(process, "acquire", begin, end)
        });
        let begin = end + rng.between(1, 8);
        let effect = begin + rng.between(0, 4);
        let end = effect + rng.between(0, 4);
        let info = rng.chance(0.1);
        let kind = if info { EventKind::Info } else { EventKind::Ok };
        steps.push(DrawnOperation {
            input: json!(token),
            effect,
            kind,
            ..DrawnOperation::new(process, "release", begin, end)
        });
        free[at] = (if info { next_process } else { process }, end + 1);
        next_process += u64::from(info);
        now = effect;
    }
    steps
}

#[test]
#[ignore = "long"]
fn locks() {
    let checker = LockExclusivity::default();
    trial(&checker, lock, "two-holders", |steps| {
        let wide = |i: &usize| steps[*i].is("acquire") && steps[*i].end + 3 < steps[*i + 1].begin;
        let at = (0..steps.len()).find(wide)?;
        let mut rival = steps[at].clone();
        (rival.process, rival.begin, rival.end) = (1000, steps[at].end + 1, steps[at].end + 2);
        rival.output = Value::Null;
        steps.push(rival);
        Some(())
    });
    trial(&checker, lock, "token-not-growing", |steps| {
        let acquired: Vec<usize> = (0..steps.len()).filter(|&i| steps[i].is("acquire")).collect();
        let apart = acquired.windows(2).find(|pair| steps[pair[0]].end < steps[pair[1]].begin);
        let [first, then] = apart.map(|pair| [pair[0], pair[1]])?;
        let token = std::mem::take(&mut steps[first].output);
        steps[first].output = std::mem::replace(&mut steps[then].output, token);
        Some(())
    });
}

#[test]
fn a_lease_ends_a_holding() {
    let checker = |lease_ms| LockExclusivity::default().lease_ms(lease_ms);
    // In microseconds: the second holder acquires the lock 50 ms after the first one began to.
    let history = history(
        &[DrawnOperation::new(0, "acquire", 0, 1_000), DrawnOperation::new(1, "acquire", 49_000, 50_000)],
        None,
    );
    assert_eq!(checker(None).check(&history).verdict, Verdict::Invalid);
    assert_eq!(checker(Some(51)).check(&history).verdict, Verdict::Invalid);
    assert_eq!(checker(Some(50)).check(&history).verdict, Verdict::Valid);
}

const NODES: [&str; 3] = ["n1", "n2", "n3"];

/// Any value, with a preference for awkward ones.
fn any_value(rng: &mut Rng, depth: u32) -> Value {
    match rng.below(if depth == 0 { 10 } else { 13 }) {
        0 => Value::Null,
        1 => json!(rng.chance(0.5)),
        2 => json!(i64::MAX),
        3 => json!(i64::MIN),
        4 => json!(u64::MAX),
        5 => json!(1e300),
        6 => json!("7"),
        7 => json!(-1),
        8 | 9 => json!(rng.below(4)),
        10 => json!({ "a": any_value(rng, depth - 1) }),
        _ => (0..rng.below(4)).map(|_| any_value(rng, depth - 1)).collect(),
    }
}

#[test]
#[ignore = "long"]
fn no_input_makes_a_checker_panic() {
    const FUNCTIONS: [&str; 15] = [
        "add", "read", "enqueue", "dequeue", "drain", "generate", "acquire", "release", "append", "write",
        "cas", "read", "add", "read", "other",
    ];
    let checkers: Vec<Box<dyn Checker>> = JUDGES
        .iter()
        .flat_map(|entry| {
            let strict = Options {
                strict: true,
                max_versions: Some(0),
                max_ms: Some(u64::MAX),
                lease_ms: Some(u64::MAX),
                initial: Some(json!(i64::MIN)),
                ..Options::default()
            };
            [&Options::default(), &strict].map(|options| (entry.judge)(options).unwrap())
        })
        .collect();
    for seed in 0..HISTORIES {
        let mut rng = Rng::fork(seed, "any");
        let n = rng.between(0, 12) as usize;
        let mut steps = steps(&mut rng, n, 0.2);
        for step in &mut steps {
            step.f = rng.pick::<&str>(&FUNCTIONS);
            step.node = rng.chance(0.8).then(|| *rng.pick(&NODES));
            (step.input, step.output) = (any_value(&mut rng, 2), any_value(&mut rng, 2));
            if rng.chance(0.1) {
                step.kind = EventKind::Fail;
            }
        }
        let mut history = history(&steps, Some(rng.below(30)));
        if rng.chance(0.1) {
            history.events.iter_mut().for_each(|e| e.time = 0);
        }
        if rng.chance(0.1) {
            history.events.iter_mut().for_each(|e| e.index = u64::MAX);
        }
        let checker = &checkers[seed as usize % checkers.len()];
        let finding = checker.check(&history);
        assert_eq!(
            finding.verdict == Verdict::Invalid,
            !finding.anomalies.is_empty(),
            "seed {seed}: {finding:#?}"
        );
        assert!(finding.anomalies.iter().all(|a| !a.events.is_empty()), "seed {seed}: {finding:#?}");
        names(&finding);
    }
}

#[test]
fn checkers_and_models_have_unique_names() {
    let names: Vec<&str> =
        MODELS.iter().chain(JUDGES).flat_map(|j| [&[j.about.name], j.aliases].concat()).collect();
    for (i, name) in names.iter().enumerate() {
        assert!(!names[..i].contains(name), "{name}");
    }
}

#[test]
#[ignore = "long"]
fn jepsens_own_histories() {
    let folder = ordeal_testing::corpora().join("elle-cli");
    let expected = [
        ("set-full", "set_full.edn", Verdict::Invalid),
        ("set-final", "set.edn", Verdict::Valid),
        ("set-full", "set.edn", Verdict::Valid),
        // It has no read, so nothing is tested.
        ("counter-bounds", "counter.edn", Verdict::Vacuous),
    ];
    for (checker, file, verdict) in expected {
        let maps = maps(&folder.join("jepsen").join(file));
        let mut history = jepsen(&maps);
        for (event, map) in history.events.iter_mut().zip(&maps) {
            event.time = map["time"].as_u64().unwrap();
            event.index = map["index"].as_u64().unwrap();
        }
        let checker = (judge_named(checker).unwrap().judge)(&Options::default()).unwrap();
        let finding = checker.check(&history);
        assert_eq!(finding.verdict, verdict, "{file}: {finding:#?}");
    }
    let text = std::fs::read_to_string(folder.join("knossos/mutex/bad/etcd.json")).unwrap();
    let events: Vec<Value> = serde_json::from_str(&text).unwrap();
    let lines = events.into_iter().map(|mut e| {
        e.as_object_mut().unwrap().remove("error");
        e.to_string() + "\n"
    });
    let history = History::parse(&lines.collect::<String>()).unwrap();
    let finding = LockExclusivity::default().check(&history);
    assert_eq!(names(&finding).first(), Some(&"two-holders"), "{finding:#?}");
}
