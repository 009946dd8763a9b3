//! The example of a violation is a proof, and the search for one obeys the time limit.

use std::collections::HashSet;

use ordeal_checkers::{Budget, JUDGES, MODELS, Options, judge_named};
use ordeal_core::{EventKind, History, Limits, Operation, Verdict};
use ordeal_simulator::{Events, OBJECTS, Object, Parameters, simulate};

/// The number of histories for each violation of each model.
const SEEDS: u64 = 12;

fn simulated(parameters: &Parameters) -> Option<History> {
    let events = Events::new(parameters.object, simulate(parameters).ok()?).collect();
    Some(History { events, truncated: None })
}

fn only_reads(op: &Operation<'_>) -> bool {
    let mut steps = op.input().as_array().into_iter().flatten();
    ["read", "get", "contains", "peek"].contains(&op.f())
        || (op.f() == "txn" && steps.all(|step| step[0] == "r"))
}

#[test]
fn an_example_is_invalid_beside_all_writes_of_its_key() {
    let mut models = 0;
    for entry in OBJECTS.iter().filter(|entry| MODELS.iter().any(|model| model.about.name == entry.name)) {
        let budget = Budget { shrink_ms: 60_000, ..Budget::default() };
        let options = Options { initial: entry.object.initial(), budget, ..Options::default() };
        let checker = (judge_named(entry.name).unwrap().judge)(&options).unwrap();
        let mut examples = 0;
        for (&violation, seed) in
            entry.violations.iter().flat_map(|it| (0..SEEDS).map(move |seed| (it, seed)))
        {
            let parameters = Parameters {
                operations: 60,
                clients: 2 + seed % 3,
                open_per_million: if seed % 3 == 0 { 30_000 } else { 0 },
                values: if seed % 4 == 1 { 4 } else { 0 },
                violation: Some(violation),
                seed,
                ..Parameters::new(entry.object)
            };
            // Some violations seldom fit into a short history.
            let longer = || simulated(&Parameters { operations: 300, clients: 4, gap: 500, ..parameters });
            let Some(history) = simulated(&parameters).or_else(longer) else { continue };
            let anomaly = checker.check(&history).anomalies.remove(0);
            let printed: HashSet<u64> = serde_json::from_value(anomaly.details["example"].clone()).unwrap();
            assert!(printed.contains(&anomaly.blamed().unwrap()), "{} {seed}: {anomaly:#?}", entry.name);
            let mut operations = history.operations().unwrap();
            operations.retain(|op| {
                op.kind() != EventKind::Fail && (printed.contains(&op.index()) || !only_reads(op))
            });
            let kept: HashSet<u64> = operations.iter().flat_map(Operation::events).collect();
            let events = history.events.iter().filter(|event| kept.contains(&event.index)).cloned().collect();
            let verdict = checker.check(&History { events, truncated: None }).verdict;
            assert_eq!(verdict, Verdict::Invalid, "{} {violation:?} {seed}: {anomaly:#?}", entry.name);
            examples += 1;
        }
        assert!(examples >= SEEDS / 2, "{}: {examples}", entry.name);
        models += 1;
    }
    assert_eq!(models, MODELS.len());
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
