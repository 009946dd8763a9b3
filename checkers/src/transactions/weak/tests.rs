use ordeal_core::Rng;
use serde_json::{Value, json};

use super::*;
use crate::transactions::definitions::{Axiom, in_some_order};
use crate::transactions::testing::{expect, random, script};

fn compare(histories: std::ops::Range<u64>, max: u64) -> [(u64, u64); 3] {
    let all = [
        (Isolation::ReadCommitted, Axiom::Monotonic),
        (Isolation::ReadAtomic, Axiom::Atomic),
        (Isolation::Causal, Axiom::Causal),
    ];
    let mut tally = [(0, 0); 3];
    for seed in histories {
        let mut rng = Rng::fork(seed, "weak");
        let history = random(&mut rng, false, max, 3, 4);
        for ((isolation, axiom), tally) in all.into_iter().zip(&mut tally) {
            let finding = WeakIsolation::new(isolation).check(&history);
            crate::testing::assert_has_rules(crate::registry::rules::RULES, &finding);
            let right = in_some_order(&history, axiom, Time::Session, false);
            expect(&finding, right, &history, seed, tally);
        }
    }
    tally
}

#[test]
#[ignore = "long"]
fn agrees_with_the_definitions_on_small_histories() {
    for (valid, invalid) in compare(0..40_000, 6) {
        assert!(valid > 4_000 && invalid > 4_000, "{valid} {invalid}");
    }
}

#[test]
#[ignore = "long"]
fn agrees_with_the_definitions_on_many_small_histories() {
    compare(1_000_000..1_000_000 + ordeal_testing::cases(3_000_000), 7);
}

#[test]
fn each_violation_is_named() {
    let all = [Isolation::ReadCommitted, Isolation::ReadAtomic, Isolation::Causal];
    let checked = |lines: &[(u64, &str, Value)]| {
        all.map(|isolation| {
            let finding = WeakIsolation::new(isolation).check(&script(lines));
            finding.anomalies.first().map_or_else(String::new, |a| a.name.clone())
        })
    };
    let writer = |process, value: u64| (process, "-", json!([["w", 1, value], ["w", 2, value]]));
    let half = [writer(0, 1), writer(1, 2), (2, "-", json!([["r", 1, 1], ["r", 2, 2]]))];
    assert_eq!(checked(&half), ["", "fractured-read", "causality-violation"]);
    let back = [writer(0, 1), writer(1, 2), (2, "-", json!([["r", 1, 1], ["r", 2, 2], ["r", 1, 1]]))];
    assert_eq!(checked(&back)[0], "non-monotonic-read");
    let causal = [
        (0, "-", json!([["w", 1, 1]])),
        (1, "-", json!([["r", 1, 1], ["w", 2, 1]])),
        (2, "-", json!([["r", 2, 1]])),
        (2, "-", json!([["r", 1, null]])),
    ];
    assert_eq!(checked(&causal), ["", "", "causality-violation"]);
    let circle = [(0, "-", json!([["r", 1, 1], ["w", 2, 1]])), (1, "-", json!([["r", 2, 1], ["w", 1, 1]]))];
    assert_eq!(checked(&circle), ["cyclic-dependency"; 3]);
    let skew =
        [(0, "-", json!([["r", 1, null], ["w", 2, 1]])), (1, "-", json!([["r", 2, null], ["w", 1, 1]]))];
    assert_eq!(checked(&skew), ["", "", ""]);
}

#[test]
fn clocks_have_a_budget() {
    let lines: Vec<_> = (0..200).map(|i| (i, "-", json!([["r", 1, null], ["w", i + 2, i]]))).collect();
    let budget = Budget { memory_bytes: 100, ..Budget::default() };
    let options = Options { budget, ..Options::default() };
    let mut lines = lines;
    // The last read is stale: a history that is serial as recorded needs no clocks.
    lines.push((0, "-", json!([["r", 3, 1], ["r", 4, 2], ["r", 5, null]])));
    let finding = WeakIsolation::new(Isolation::Causal).with_options(&options).check(&script(&lines));
    assert_eq!(finding.verdict, Verdict::Unknown);
    assert!(finding.summary.contains("200 sessions"), "{}", finding.summary);
}
