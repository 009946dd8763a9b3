//! Simulated histories get the expected verdict: for every object, and every violation that can be planted in it.

use ordeal_checkers::{Budget, Options, RULES, judge_named};
use ordeal_core::rules::CheckerRules;
use ordeal_core::{Checker, History, Verdict};
use ordeal_simulator::{Events, OBJECTS, Object, ObjectEntry, Parameters, SimulatorError, simulate};

/// The number of histories of each kind.
const SEEDS: u64 = 6;

/// Sizes and shapes that vary with the seed.
fn parameters(object: Object, seed: u64) -> Parameters {
    Parameters {
        operations: 300,
        clients: 3 + seed % 3,
        keys: 1 + seed % 2,
        gap: 500,
        open_per_million: if seed.is_multiple_of(3) { 10_000 } else { 0 },
        fail_per_million: if seed % 3 == 1 { 20_000 } else { 0 },
        values: if seed == 5 { 4 } else { 0 },
        seed,
        ..Parameters::new(object)
    }
}

/// All objects, each with its checker.
fn objects_with_checkers() -> Vec<(&'static ObjectEntry, Box<dyn Checker>)> {
    let mut found = Vec::new();
    // This test does not need cores.
    let options = Options { budget: Budget { shrink_ms: 100, ..Budget::default() }, ..Options::default() };
    for entry in OBJECTS {
        let checker = judge_named(entry.name).unwrap_or_else(|| panic!("{} has no checker", entry.name));
        let initial = entry.object.initial();
        found.push((entry, (checker.judge)(&Options { initial, ..options.clone() }).unwrap()));
    }
    found
}

#[test]
fn valid_histories_are_valid() {
    for (entry, checker) in objects_with_checkers() {
        for seed in 0..SEEDS {
            let operations = simulate(&parameters(entry.object, seed)).unwrap();
            let events = Events::new(entry.object, operations).collect();
            let finding = checker.check(&History { events, truncated: None });
            assert_eq!(finding.verdict, Verdict::Valid, "{} {seed}: {finding:#?}", entry.name);
            let mut main = CheckerRules::find(RULES, &finding.checker).unwrap().applied_main(&finding);
            assert!(main.any(|rule| rule.chances(&finding) > Some(0)), "{} {seed}: {finding:#?}", entry.name);
        }
    }
}

#[test]
#[ignore = "long"]
fn planted_violations_are_found() {
    for (entry, checker) in objects_with_checkers() {
        for &violation in entry.violations {
            let name = format!("{} {}", entry.name, violation.entry().name);
            let mut planted = 0;
            for seed in 0..SEEDS {
                let parameters = Parameters { violation: Some(violation), ..parameters(entry.object, seed) };
                let operations = match simulate(&parameters) {
                    Ok(operations) => operations,
                    Err(SimulatorError::NotPlaced(_)) => continue,
                    Err(e) => panic!("{name} {seed}: {e}"),
                };
                let what = operations.planted().unwrap().what.clone();
                let events = Events::new(entry.object, operations).collect();
                let finding = checker.check(&History { events, truncated: None });
                assert_eq!(finding.verdict, Verdict::Invalid, "{name} {seed}: {what}\n{finding:#?}");
                assert!(!finding.anomalies.is_empty(), "{name} {seed}");
                planted += 1;
            }
            assert!(planted >= SEEDS / 2, "{name}: planted only {planted} times");
        }
    }
}
