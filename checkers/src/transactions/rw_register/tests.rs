use ordeal_core::{Checker, EventKind, History, Key, Rng, Verdict};
use serde_json::{Value, json};

use super::*;
use crate::testing::record;
use crate::transactions::definitions::keeps_to;
use crate::transactions::testing::{
    by_level, concurrent, differential, expect, names, random, raw_of, script, untimed,
};

fn checker(level: Level) -> Box<dyn Checker> {
    Box::new(RwRegister::new(level))
}

fn checked(lines: &[(u64, &str, Value)]) -> Finding {
    RwRegister::new(Level::Strict).check(&script(lines))
}

#[test]
#[ignore = "long"]
fn agrees_with_brute_force_on_small_histories() {
    for (shape, histories) in [((6, 3, 4), 30_000), ((6, 2, 2), 20_000), ((6, 1, 2), 20_000)] {
        let (valid, invalid, unknown) = differential(0..histories, false, checker, shape);
        assert!(valid > histories / 8 && invalid > histories / 8, "{valid} {invalid}");
        assert_eq!(unknown, 0);
    }
}

#[test]
#[ignore = "long"]
fn agrees_with_the_definition_of_every_level() {
    let tally = by_level(0..20_000, false, checker, (5, 3, 3));
    assert!(tally.iter().all(|&(holds, not)| holds > 500 && not > 500), "{tally:?}");
}

#[test]
#[ignore = "long"]
fn without_real_time_every_level_agrees_with_its_definition() {
    let mut tally = (0, 0);
    for seed in 0..20_000 {
        let mut rng = Rng::fork(seed, "untimed");
        let history = random(&mut rng, false, 5, 3, 3);
        let level = rng.pick(&Level::ALL[1..]).without_real_time();
        let finding = RwRegister::new(level).check_levels(&untimed(&history, &mut rng));
        expect(&finding, keeps_to(&history, level), &history, seed, &mut tally);
    }
    assert!(tally.0 > 2_000 && tally.1 > 2_000, "{tally:?}");
}

#[test]
#[ignore = "long"]
fn no_level_depends_on_those_that_were_checked_before() {
    for seed in 0..10_000 {
        let mut rng = Rng::fork(seed, "one case");
        let history = random(&mut rng, false, 5, 3, 3);
        let raw = raw_of(&history);
        let mut case = Case::new(&raw, None, Budget::default());
        for _ in 0..6 {
            let level = *rng.pick(&Level::ALL[1..]);
            let holds = matches!(case.check_level(level), LevelResult::Holds);
            assert_eq!(holds, keeps_to(&history, level), "seed {seed} {level:?}");
        }
    }
}

#[test]
#[ignore = "long"]
fn a_long_history_gets_only_the_stronger_levels_that_cost_nothing() {
    let txns = STRONGER_LEVELS_TXNS_MAX as u64 + 1;
    let [serial, concurrent] =
        [1, 5].map(|clients| raw_of(&script(&long(&mut Rng::new(1), txns, clients, 30))));
    for (raw, level, end) in [
        (&serial, Level::ReadAtomic, "strongest level that holds: strict-serializable"),
        (&concurrent, Level::Serializable, "strongest level that holds: strict-serializable"),
        (&concurrent, Level::ReadAtomic, "need a check of their own"),
    ] {
        let finding = RwRegister::new(level).check_levels(raw);
        assert!(finding.verdict == Verdict::Valid && finding.summary.ends_with(end), "{finding:?}");
    }
}

#[test]
#[ignore = "long"]
fn agrees_with_brute_force_on_many_small_histories() {
    for shape in [(7, 3, 4), (8, 2, 2)] {
        let (.., unknown) =
            differential(1_000_000..1_000_000 + ordeal_testing::cases(5_000_000), false, checker, shape);
        assert_eq!(unknown, 0);
    }
}

#[test]
fn contradictions_that_need_no_order_are_named() {
    let write = |v: u64| json!([["w", 1, v]]);
    let read = |v: Value| json!([["r", 1, v]]);
    let cases = [
        ("unwritten-read", vec![(0, "-", read(json!(7)))]),
        ("G1a", vec![(0, "invoke", write(1)), (0, "fail", write(1)), (1, "-", read(json!(1)))]),
        ("G1b", vec![(0, "-", json!([["w", 1, 1], ["w", 1, 2]])), (1, "-", read(json!(1)))]),
        ("internal", vec![(0, "-", json!([["w", 1, 1], ["r", 1, null]]))]),
        ("internal", vec![(0, "-", json!([["r", 1, 1], ["w", 1, 1]]))]),
        ("internal", vec![(0, "-", write(1)), (1, "-", json!([["r", 1, null], ["r", 1, 1]]))]),
    ];
    for (name, lines) in cases {
        let finding = checked(&lines);
        assert_eq!(names(&finding), [name], "{finding:#?}");
        assert!(!finding.anomalies[0].events.is_empty());
    }
}

#[test]
fn cycles_are_classified() {
    let stale = [(0, "-", json!([["w", 1, 1]])), (1, "-", json!([["r", 1, null]]))];
    let finding = checked(&stale);
    assert_eq!(names(&finding), ["G-single-realtime"]);
    assert_eq!(RwRegister::new(Level::StrongSession).check(&script(&stale)).verdict, Verdict::Valid);
    let lost_update =
        checked(&concurrent(&[json!([["r", 1, null], ["w", 1, 1]]), json!([["r", 1, null], ["w", 1, 2]])]));
    assert_eq!(names(&lost_update), ["G2-item"], "each read what the other overwrote");
    let skew =
        checked(&concurrent(&[json!([["r", 1, null], ["w", 2, 1]]), json!([["r", 2, null], ["w", 1, 1]])]));
    assert_eq!(names(&skew), ["G2-item"]);
    let g1c = checked(&concurrent(&[json!([["w", 1, 1], ["r", 2, 1]]), json!([["w", 2, 1], ["r", 1, 1]])]));
    assert_eq!(names(&g1c), ["G1c"]);
}

#[test]
fn learned_constraints_are_explained() {
    // T4 read T0's value although T2, which wrote the same key, came before: so T2 must precede T0.
    let finding = RwRegister::new(Level::StrongSession).check(&script(&[
        (0, "-", json!([["w", 1, 1]])),
        (0, "-", json!([["w", 1, 2]])),
        (0, "-", json!([["r", 1, 1]])),
    ]));
    assert_eq!(names(&finding), ["G0-process"]);
    assert!(finding.anomalies[0].message.headline().contains("given the reads of T4"), "{finding:?}");
    let message = &finding.anomalies[0].message;
    assert!(message.contains("T2 before T0, for both wrote key 1, T4 read 1 of T0's"), "{message}");
    assert!(message.contains("T2 before T4: same process"), "{message}");
    assert_eq!(finding.anomalies[0].events, [0, 1, 2, 3, 4, 5]);
}

#[test]
fn every_choice_is_tried_before_giving_up() {
    // Two pairs of blind writes, with readers that require different orders of both and contradict one another.
    let txns = [
        json!([["w", 1, 1]]),
        json!([["w", 1, 2]]),
        json!([["w", 2, 1]]),
        json!([["w", 2, 2]]),
        json!([["r", 1, 1], ["r", 2, 2]]),
        json!([["r", 1, 2], ["r", 2, 1]]),
        json!([["r", 1, 1], ["r", 2, 1]]),
        json!([["r", 1, 2], ["r", 2, 2]]),
    ];
    assert_eq!(checked(&concurrent(&txns)).verdict, Verdict::Invalid);
    assert_eq!(checked(&concurrent(&txns[..5])).verdict, Verdict::Valid);
}

#[test]
fn a_value_written_twice_does_not_mask_other_violations() {
    let twice =
        [(0, "-", json!([["w", 1, 1]])), (1, "-", json!([["w", 1, 1]])), (2, "-", json!([["r", 1, 1]]))];
    assert_eq!(checked(&twice).verdict, Verdict::Unknown);
    let mut also = twice.to_vec();
    also.push((2, "-", json!([["w", 2, 1]])));
    also.push((2, "-", json!([["r", 2, null]])));
    assert_eq!(checked(&also).verdict, Verdict::Invalid);
    let unread = [twice[0].clone(), twice[1].clone(), (2, "-", json!([["r", 2, null]]))];
    assert_eq!(checked(&unread).verdict, Verdict::Valid);
    let initial = [(0, "-", json!([["w", 1, null]])), (2, "-", json!([["r", 1, null]]))];
    assert_eq!(checked(&initial).verdict, Verdict::Unknown);
}

#[test]
fn sequential_consistency_is_checked_across_registers() {
    let plain = |lines: &[(u64, &'static str, i64, Value)]| {
        let mut history = History::default();
        for (process, f, _, value) in lines {
            let input = if *f == "read" { Value::Null } else { value.clone() };
            record(&mut history, *process, EventKind::Invoke, f, input);
            record(&mut history, *process, EventKind::Ok, f, value.clone());
        }
        (0..).zip(&mut history.events).for_each(|(at, event)| event.key = Some(Key::Int(lines[at / 2].2)));
        RwRegister::sequential().check(&history)
    };
    // Stale, but in order.
    let stale = plain(&[(0, "write", 1, json!(1)), (1, "read", 1, json!(null)), (1, "read", 1, json!(1))]);
    assert_eq!(stale.verdict, Verdict::Valid, "{stale:#?}");
    // Each register alone is correct: both processes missed the other's write.
    let dekker = plain(&[
        (0, "write", 1, json!(1)),
        (0, "read", 2, json!(null)),
        (1, "write", 2, json!(1)),
        (1, "read", 1, json!(null)),
    ]);
    assert_eq!((dekker.verdict, names(&dekker)), (Verdict::Invalid, vec!["G-nonadjacent-process"]));
    let cas = plain(&[(0, "write", 1, json!(1)), (1, "cas", 1, json!([1, 2])), (0, "read", 1, json!(2))]);
    assert_eq!(cas.verdict, Verdict::Valid, "{cas:#?}");
}

/// Many transactions executed serially, each recorded with an interval around its instant.
fn long(rng: &mut Rng, txns: u64, clients: u64, keys: u64) -> Vec<(u64, &'static str, Value)> {
    let mut state = vec![Value::Null; keys as usize];
    let (mut lines, mut running) = (Vec::new(), Vec::new());
    for i in 0..txns {
        let steps: Vec<Value> = (0..rng.between(1, 3))
            .map(|step| {
                let key = rng.below(keys);
                if rng.chance(0.5) {
                    json!(["r", key, state[key as usize]])
                } else {
                    state[key as usize] = json!(4 * i + step);
                    json!(["w", key, 4 * i + step])
                }
            })
            .collect();
        lines.push((i, "invoke", json!(steps)));
        running.push((i, steps));
        while running.len() as u64 >= clients || (i + 1 == txns && !running.is_empty()) {
            let (process, steps) = running.swap_remove(rng.below(running.len() as u64) as usize);
            lines.push((process, "ok", json!(steps)));
        }
    }
    lines
}

#[test]
#[ignore = "long"]
fn long_histories_are_decided() {
    for seed in 0..20 {
        let mut rng = Rng::new(seed);
        let keys = rng.between(2, 30);
        let lines = long(&mut rng, 2_000, 20, keys);
        for level in Level::ALL {
            let finding = RwRegister::new(level).check(&script(&lines));
            assert_eq!(finding.verdict, Verdict::Valid, "seed {seed} {level:?} {:?}", finding.measurements);
        }
    }
}

#[test]
fn without_time_the_verdict_is_unknown() {
    let budget = Budget { time_ms: 0, ..Budget::default() };
    let options = Options { budget, ..Options::default() };
    let lines = long(&mut Rng::new(1), 10_000, 20, 10);
    let finding = RwRegister::new(Level::Strict).with_options(&options).check(&script(&lines));
    assert_eq!(finding.verdict, Verdict::Unknown);
    assert!(finding.summary.contains("out of budget after"), "{}", finding.summary);
}
