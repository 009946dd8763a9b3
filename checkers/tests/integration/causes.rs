//! The first sentence of a violation names its cause.

#![allow(clippy::print_stdout, reason = "the long test is also a measurement")]

use ordeal_checkers::wording::first_sentence;
use ordeal_checkers::{Budget, Level, Options, judge_named};
use ordeal_core::{Anomaly, Event, EventKind, History};
use ordeal_simulator::{Events, OBJECTS, ObjectEntry, Parameters, Violation, simulate};
use serde_json::{Value, json};

/// Explanations end when their effort is spent, so that the tests do not depend on the machine's speed.
const AMPLE_MS: u64 = 60_000;

fn options(shrink_ms: u64) -> Options {
    Options { budget: Budget { shrink_ms, ..Budget::default() }, ..Options::default() }
}

fn first_anomaly(model: &str, options: &Options, events: Vec<Event>) -> Option<Anomaly> {
    let checker = (judge_named(model).unwrap().judge)(options).unwrap();
    let anomaly = checker.check(&History { events, truncated: None }).anomalies.into_iter().next()?;
    first_sentence(&anomaly).unwrap();
    Some(anomaly)
}

/// Whether the first sentence names the operation with this invocation.
fn names(anomaly: &Anomaly, invoke: &Event) -> bool {
    let client = invoke.process.client().unwrap();
    let sentence = anomaly.message.headline().to_owned() + " ";
    if sentence.contains(&format!("T{} of client {client}", invoke.index)) {
        return true;
    }
    let pieces = Vec::from_iter(sentence.split('`'));
    let is_by_client =
        |after: &str| [' ', ','].iter().any(|end| after.starts_with(&format!(" by client {client}{end}")));
    let mut quotations =
        pieces.windows(2).filter(|pair| is_by_client(pair[1])).map(|pair| pair[0].trim_end_matches('…'));
    if anomaly.blamed == Some(invoke.index) {
        return quotations.next().is_some();
    }
    let details = anomaly.stored_details();
    let lists = [&details["core"]["operations"], &details["legal_with"]];
    let listed = lists.into_iter().filter_map(Value::as_array).flatten();
    let datum = listed.chain([&details["cannot_be_placed"]]).find(|op| op["invoked"] == invoke.index);
    datum.and_then(|op| op["op"].as_str()).is_some_and(|words| {
        quotations.any(|quoted| words.starts_with(quoted))
            || sentence.contains(&format!("client {client} had shown"))
    })
}

/// The headlines of this many simulated histories that name no falsified operation.
fn misses(
    entry: &ObjectEntry,
    violation: Violation,
    histories: usize,
    operations: u64,
    shrink_ms: u64,
) -> Vec<String> {
    let object = entry.object;
    let options = Options { initial: object.initial(), ..options(shrink_ms) };
    let simulated = |seed: u64| {
        let parameters = Parameters {
            operations,
            clients: 3 + seed % 4,
            open_per_million: if seed.is_multiple_of(3) { 10_000 } else { 0 },
            fail_per_million: if seed % 3 == 1 { 20_000 } else { 0 },
            violation: Some(violation),
            seed,
            ..Parameters::new(object)
        };
        Some((simulate(&parameters).ok()?, parameters))
    };
    let all = Vec::from_iter((0..10_000).filter_map(simulated).take(histories));
    assert_eq!(all.len(), histories, "{}: {violation:?} fits too rarely", entry.name);
    let miss = |(history, parameters): (ordeal_simulator::History, Parameters)| {
        let seed = parameters.seed;
        let planted = history.planted().unwrap().clone();
        let history = Vec::from_iter(history);
        let valid = simulate(&Parameters { violation: None, ..parameters }).unwrap();
        let mut falsified = history.iter().zip(valid).filter(|(op, valid)| *op != valid);
        let events = Vec::from_iter(Events::new(object, history.clone()));
        let anomaly = first_anomaly(entry.name, &options, events.clone()).unwrap();
        let invocations = Vec::from_iter(events.iter().filter(|event| event.kind == EventKind::Invoke));
        let is_named = falsified.any(|(op, _)| names(&anomaly, invocations[op.number as usize]));
        (!is_named).then(|| format!("seed {seed}: {}; but: {}", planted.what, anomaly.message.headline()))
    };
    all.into_iter().filter_map(miss).collect()
}

fn planted() -> impl Iterator<Item = (&'static ObjectEntry, Violation)> {
    OBJECTS.iter().flat_map(|entry| entry.violations.iter().map(move |&violation| (entry, violation)))
}

#[test]
#[ignore = "long"]
fn headlines_name_the_falsified_operation() {
    // In longer histories, the search for a small core takes most of the time.
    const HISTORIES: usize = 3;
    let missed = Vec::from_iter(
        planted().flat_map(|(entry, violation)| misses(entry, violation, HISTORIES, 12, AMPLE_MS)),
    );
    assert!(missed.len() * 50 <= planted().count() * HISTORIES, "{missed:#?}");
}

/// `ORDEAL_MODELS=queue,stack` selects models.
#[test]
#[ignore = "takes minutes"]
fn headlines_miss_the_falsified_operation_in_at_most_five_seeds() {
    let only = std::env::var("ORDEAL_MODELS").ok();
    // Twelve seeds give each combination of clients and outcomes.
    let seeds = ordeal_testing::cases(100).max(12);
    let mut most = 0;
    for (entry, violation) in planted()
        .filter(|(entry, _)| only.as_ref().is_none_or(|only| only.split(',').any(|name| name == entry.name)))
    {
        let missed = misses(entry, violation, seeds, 200, 400);
        println!("{} {}: {} of {seeds} missed", entry.name, violation.entry().name, missed.len());
        missed.iter().take(5).for_each(|miss| println!("    {miss}"));
        most = most.max(missed.len());
    }
    assert!(most <= 5 && most * 4 <= seeds);
}

/// Operations such as `add 1; failed add 2; read 3`, one after another. Client n ends at n + 1 seconds.
fn events(script: &str) -> Vec<Event> {
    let mut events = Vec::new();
    for (client, op) in (0_u64..).zip(script.split("; ")) {
        let (end, op) = op.strip_prefix("failed ").map_or(("ok", op), |op| ("fail", op));
        let (f, value) = op.split_once(' ').unwrap();
        let value: Value = serde_json::from_str(value).unwrap();
        for (index, kind) in (2 * client..).zip(["invoke", end]) {
            let value = if (f, kind) == ("append", "ok") { &Value::Null } else { &value };
            let value = if (f, kind) == ("write", "invoke") { value.get(1).unwrap_or(value) } else { value };
            let time = (index + 1) * 500_000_000;
            let event = json!({"index": index, "time": time, "process": client, "type": kind, "f": f, "value": value});
            events.push(serde_json::from_value(event).unwrap());
        }
    }
    events
}

fn explained(model: &str, script: &str) -> Anomaly {
    first_anomaly(model, &options(AMPLE_MS), events(script)).unwrap()
}

#[test]
fn the_earliest_contradiction_is_shown() {
    let anomaly =
        explained("register", "write 1; read 1; read null; write 2; read 2; read null; read 2; read null");
    assert_eq!(anomaly.blamed, Some(4), "{}", anomaly.message);
    assert!(anomaly.events.iter().all(|&index| index <= 5), "{}", anomaly.message);
}

#[test]
fn nil_is_the_initial_value_of_a_counter() {
    assert_eq!(explained("counter", "read null; add 1; read 1; read null").blamed, Some(6));
}

#[test]
fn a_lost_write_is_shown_by_the_read_that_misses_it() {
    let anomaly = explained("versioned-register", "write [1,17]; write [2,18]; read [1,17]; read [1,17]");
    assert_eq!(anomaly.blamed, Some(4), "{}", anomaly.message);
}

#[test]
fn the_story_that_makes_a_history_legal_is_told() {
    for (model, script, story, changes) in [
        (
            "counter",
            "add 1; add 6; read 8; add 3; read 11",
            "`add 1` by client 0 at 1.000 s had taken effect twice",
            1,
        ),
        (
            "counter",
            "add 1; add 6; read 8; add 3; read 14",
            "`add 1` by client 0 at 1.000 s had taken effect twice",
            2,
        ),
        (
            "counter",
            "add 1; add 6; read 6; read 6",
            "`add 1` by client 0 at 1.000 s had never taken effect",
            1,
        ),
        (
            "counter",
            "failed add 2; add 6; read 8",
            "the failed `add 2` by client 0 at 1.000 s had taken effect",
            1,
        ),
        (
            "register",
            "write 1; failed write 2; read 2",
            "the failed `write 2` by client 1 at 2.000 s had taken effect",
            1,
        ),
        (
            "list",
            "append 1; append 2; read [1,2,1]",
            "`append 1` by client 0 at 1.000 s had taken effect twice",
            1,
        ),
        (
            "queue",
            "enqueue 1; enqueue 2; dequeue 2; dequeue null",
            "`enqueue 1` by client 0 at 1.000 s had never taken effect",
            1,
        ),
    ] {
        let anomaly = explained(model, script);
        assert!(anomaly.message.headline().ends_with(story), "{script}: {}", anomaly.message);
        assert_eq!(anomaly.stored_details()["legal_with"].as_array().unwrap().len(), changes, "{script}");
    }
}

#[test]
fn a_stale_read_is_called_stale_and_gets_no_guess() {
    for (model, script, mark) in [
        ("register", "write 1; write 2; read 1; read 1", "stale: 2 was due"),
        ("counter", "add 1; add 6; read 1", "stale: 7 was due"),
        ("list", "append 1; append 2; read [1]", "stale: lacks 2"),
    ] {
        let anomaly = explained(model, script);
        assert_eq!(anomaly.mark.as_deref(), Some(mark), "{script}");
        assert!(!anomaly.message.headline().contains("as if"), "{}", anomaly.message);
    }
}

#[test]
fn a_failed_write_that_explains_an_answer_is_cited_beside_other_violations() {
    let anomaly = explained("counter", "add 1; failed add 20; read 21; read 1000");
    assert!(
        anomaly.events.contains(&2) && anomaly.message.headline().contains("failed `add 20`"),
        "{anomaly:?}"
    );
}

#[test]
fn a_story_that_explains_only_the_beginning_is_not_told() {
    let anomaly = explained("counter", "add 1; add 6; read 8; read 1000");
    assert_eq!(anomaly.blamed, Some(4));
    assert!(!anomaly.message.contains(" if "), "{}", anomaly.message);
}

#[test]
fn an_anomaly_has_its_textbook_name_at_every_level_that_excludes_it() {
    for (name, weakest, txns) in [
        ("lost update", Level::SnapshotIsolation, "wx1; rx1 wx2; rx1 wx3"),
        ("lost update", Level::SnapshotIsolation, "rx0 wx1; rx0 wx2"),
        ("read skew", Level::SnapshotIsolation, "wx1 wy1; rx0 ry1"),
        ("read skew", Level::SnapshotIsolation, "wx1 wy1; rx1 ry1 wx2 wy2; rx1 ry2"),
        ("long fork", Level::SnapshotIsolation, "wx1; wy1; rx1 ry0; rx0 ry1"),
        ("write skew", Level::Serializable, "wx1 wy1; rx1 ry1 wx2; rx1 ry1 wy2"),
        ("non-repeatable read", Level::ReadAtomic, "wx1; rx0 rx1"),
    ] {
        for model in ["rw-register", "list-append"] {
            let step = |step: &str| {
                let (key, n) = (&step[1..2], step[2..].parse::<u64>().unwrap());
                match (&step[..1], model) {
                    ("w", "list-append") => json!(["append", key, n]),
                    (f, "list-append") => json!([f, key, Vec::from_iter(1..=n)]),
                    (f, _) => json!([f, key, (n > 0).then_some(n)]),
                }
            };
            let script = Vec::from_iter(
                txns.split("; ").map(|txn| format!("txn {}", Value::from_iter(txn.split(' ').map(step)))),
            );
            // All transactions overlap, so that real time shows no other anomaly.
            let mut overlapping = events(&script.join("; "));
            overlapping.sort_by_key(|event| event.kind != EventKind::Invoke);
            (0..).zip(&mut overlapping).for_each(|(index, event)| (event.index, event.time) = (index, index));
            for level in Level::ALL.into_iter().filter(|&level| level >= weakest) {
                let anomaly =
                    first_anomaly(model, &Options { level, ..Options::default() }, overlapping.clone())
                        .unwrap();
                assert!(
                    anomaly.message.headline().contains(name),
                    "{model}, {level:?}, {txns}: {}",
                    anomaly.message
                );
            }
        }
    }
}

#[test]
fn a_stale_read_of_a_transaction_is_not_blamed_on_the_writers() {
    let anomaly = explained("rw-register", "write 1; write 2; read 1");
    assert!(
        anomaly
            .message
            .headline()
            .starts_with("G-single-realtime (stale read): T2 of client 1 at 2.000 s and T4"),
        "{}",
        anomaly.message
    );
}

#[test]
fn one_stale_read_is_not_explained_by_a_repeated_write() {
    let anomaly = explained("register", "write 1; cas [1,2]; write 1; read 2; write 3");
    assert!(anomaly.message.headline().contains("although `write 1` by client 2"), "{}", anomaly.message);
}
