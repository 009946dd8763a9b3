//! The example of a violation is a proof, and the search for one obeys the time limit.

use std::collections::HashSet;
use std::fs;
use std::path::Path;

use ordeal_checkers::{Budget, JUDGES, MODELS, Options};
use ordeal_core::{EventKind, History, Limits, Operation, Verdict};
use ordeal_simulator::{Events, OBJECTS, Object, ObjectEntry, Parameters, Violation, simulate};

/// The number of histories for each violation of each model.
const HISTORIES: usize = 6;
/// The first six give each shape of history once. The others replace those into which a violation does not fit.
const SEEDS: [u64; 12] = [0, 1, 2, 4, 5, 9, 3, 6, 7, 8, 10, 11];

fn simulated(parameters: &Parameters) -> Option<History> {
    let events = Events::new(parameters.object, simulate(parameters).ok()?).collect();
    Some(History { events, truncated: None })
}

fn only_reads(op: &Operation<'_>) -> bool {
    let mut steps = op.input().as_array().into_iter().flatten();
    ["read", "get", "contains", "peek"].contains(&op.f())
        || (op.f() == "txn" && steps.all(|step| step[0] == "r"))
}

/// Histories in which the simulator has planted each violation of an object.
fn planted(entry: &ObjectEntry) -> Vec<History> {
    let history = |violation: Violation, seed: u64| {
        let parameters = Parameters {
            operations: 60,
            clients: 2 + seed % 3,
            open_per_million: if seed.is_multiple_of(3) { 30_000 } else { 0 },
            values: if seed % 4 == 1 { 4 } else { 0 },
            violation: Some(violation),
            seed,
            ..Parameters::new(entry.object)
        };
        // Some violations seldom fit into a short history.
        let longer = || simulated(&Parameters { operations: 300, clients: 4, gap: 500, ..parameters });
        simulated(&parameters).or_else(longer)
    };
    let mut histories = Vec::new();
    for &violation in entry.violations {
        histories.extend(SEEDS.into_iter().filter_map(|seed| history(violation, seed)).take(HISTORIES));
    }
    histories
}

/// For a model that the simulator lacks: its golden histories, each time with one answer copied over another.
fn mutated(model: &str) -> Vec<History> {
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("golden/linearizable-{model}"));
    let files = ["valid", "invalid"].into_iter().flat_map(|it| fs::read_dir(golden.join(it)).unwrap());
    let mut histories = Vec::new();
    for file in files {
        let history = History::parse(&fs::read_to_string(file.unwrap().path()).unwrap()).unwrap();
        let answers = Vec::from_iter(history.events.iter().filter(|it| it.kind == EventKind::Ok));
        for (from, to) in answers.iter().flat_map(|from| answers.iter().map(move |to| (from, to))) {
            if from.f == to.f {
                let mut changed = history.clone();
                changed.events[to.index as usize].value = from.value.clone();
                histories.push(changed);
            }
        }
    }
    histories
}

#[test]
#[ignore = "long"]
fn an_example_is_invalid_beside_all_writes_of_its_key() {
    for model in MODELS {
        let name = model.about.name;
        let object = OBJECTS.iter().find(|entry| entry.name == name);
        let initial = object.map_or(Options::default().initial, |entry| entry.object.initial());
        let checker = (model.judge)(&Options { initial, ..Options::default() }).unwrap();
        let mut examples = 0;
        for history in object.map_or_else(|| mutated(name), planted) {
            let Some(anomaly) = checker.check(&history).anomalies.into_iter().next() else {
                assert!(object.is_none(), "{name}: a planted violation was not found");
                continue;
            };
            let printed: HashSet<u64> = anomaly.proof.clone().unwrap().into_iter().collect();
            assert!(printed.contains(&anomaly.blamed.unwrap()), "{name}: {anomaly:#?}");
            let mut operations = history.operations().unwrap();
            operations.retain(|op| {
                op.kind() != EventKind::Fail && (printed.contains(&op.index()) || !only_reads(op))
            });
            let kept: HashSet<u64> = operations.iter().flat_map(Operation::events).collect();
            let events = history.events.iter().filter(|event| kept.contains(&event.index)).cloned().collect();
            let verdict = checker.check(&History { events, truncated: None }).verdict;
            assert_eq!(verdict, Verdict::Invalid, "{name}: {anomaly:#?}");
            examples += 1;
        }
        assert!(examples >= HISTORIES, "{name}: {examples}");
    }
}

/// A checker that ignored the limit would differ from one that was built with it.
#[test]
fn every_checker_takes_the_time_limit_of_a_run_like_that_of_its_options() {
    let hard = |object: Object| {
        let parameters = Parameters {
            operations: 3_000,
            clients: 12,
            open_per_million: 50_000,
            values: 3,
            ..Parameters::new(object)
        };
        simulated(&parameters).unwrap()
    };
    let histories = Vec::from_iter(OBJECTS.iter().map(|entry| (entry, hard(entry.object))));
    let mut stopped = 0;
    for judge in MODELS.iter().chain(JUDGES) {
        let Some((entry, history)) = histories.iter().find(|(entry, _)| entry.name == judge.about.name)
        else {
            continue;
        };
        let options = Options { initial: entry.object.initial(), ..Options::default() };
        let built =
            (judge.judge)(&Options { budget: Budget { time_ms: 0, ..Budget::default() }, ..options.clone() });
        let mut limited = (judge.judge)(&options).unwrap();
        limited.limit(&Limits { time_ms: Some(0), ..Limits::default() });
        let verdict = limited.check(history).verdict;
        assert_eq!(verdict, built.unwrap().check(history).verdict, "{}", entry.name);
        assert_ne!(verdict, Verdict::Invalid, "{}", entry.name);
        stopped += usize::from(verdict == Verdict::Unknown);
    }
    assert!(stopped > 0);
}
