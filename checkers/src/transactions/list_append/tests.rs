use ordeal_core::{Checker, Verdict};
use serde_json::{Value, json};

use super::*;
use crate::transactions::testing::{by_level, concurrent, differential, names, script};

fn checked(lines: &[(u64, &str, Value)]) -> Finding {
    ListAppend::new(Level::Strict).check(&script(lines))
}

fn checker(level: Level) -> Box<dyn Checker> {
    Box::new(ListAppend::new(level))
}

#[test]
#[ignore = "long"]
fn agrees_with_brute_force_on_small_histories() {
    let (valid, invalid, unknown) = differential(0..60_000, true, checker, (6, 3, 4));
    assert!(valid > 12_000 && invalid > 12_000, "{valid} {invalid}");
    assert_eq!(unknown, 0);
}

#[test]
#[ignore = "long"]
fn agrees_with_the_definition_of_every_level() {
    let tally = by_level(0..20_000, true, checker, (5, 3, 3));
    assert!(tally.iter().all(|&(holds, not)| holds > 500 && not > 500), "{tally:?}");
}

#[test]
#[ignore = "long"]
fn agrees_with_brute_force_on_many_small_histories() {
    let (.., unknown) =
        differential(1_000_000..1_000_000 + ordeal_testing::cases(10_000_000), true, checker, (7, 3, 4));
    assert_eq!(unknown, 0);
}

#[test]
fn contradictions_that_need_no_order_are_named() {
    let append = |v: u64| json!([["append", 1, v]]);
    let read = |list: Value| json!([["r", 1, list]]);
    let cases = [
        (
            "incompatible-order",
            vec![
                (0, "-", append(1)),
                (0, "-", append(2)),
                (1, "-", read(json!([1, 2]))),
                (1, "-", read(json!([2]))),
            ],
        ),
        ("duplicate-elements", vec![(0, "-", append(1)), (1, "-", read(json!([1, 1])))]),
        ("unwritten-read", vec![(0, "-", append(1)), (1, "-", read(json!([1, 7])))]),
        ("G1a", vec![(0, "invoke", append(1)), (0, "fail", append(1)), (1, "-", read(json!([1])))]),
        ("internal", vec![(0, "-", json!([["append", 1, 1], ["r", 1, []]]))]),
        ("internal", vec![(0, "-", json!([["r", 1, [1]], ["append", 1, 1]]))]),
        (
            "out-of-order-appends",
            vec![(0, "-", json!([["append", 1, 1], ["append", 1, 2]])), (1, "-", read(json!([2, 1])))],
        ),
        (
            "lost-append",
            vec![(0, "-", json!([["append", 1, 1], ["append", 1, 2]])), (1, "-", read(json!([2])))],
        ),
    ];
    for (name, lines) in cases {
        let finding = checked(&lines);
        assert_eq!(finding.verdict, Verdict::Invalid, "{name}");
        assert_eq!(finding.anomalies[0].name, name, "{finding:#?}");
        assert!(!finding.anomalies[0].events.is_empty());
    }
}

#[test]
fn an_incompatible_order_cites_the_append_that_has_vanished() {
    let append = |v: u64| json!([["append", 1, v]]);
    let read = |v: u64| json!([["r", 1, [v]]]);
    for (outcome, ending) in [("ok", "client 0."), ("info", "client 0, whose outcome is unknown.")] {
        let first = [(0, "invoke", append(1)), (0, outcome, append(1)), (1, "-", read(1))];
        let finding = checked(&[&first[..], &[(2, "-", append(2)), (1, "-", read(2))]].concat());
        let anomaly = &finding.anomalies[0];
        let sentence = format!("`1`, which has vanished, was appended by T0 of {ending}");
        assert!(anomaly.message.ends_with(&sentence) && anomaly.events.contains(&0), "{anomaly:?}");
    }
}

#[test]
fn intermediate_reads_are_violations() {
    let both = json!([["append", 1, 1], ["append", 1, 2]]);
    let cut = checked(&[
        (0, "invoke", both.clone()),
        (1, "-", json!([["r", 1, [1]]])),
        (0, "ok", both),
        (1, "-", json!([["r", 1, [1, 2]]])),
    ]);
    assert_eq!(names(&cut)[0], "G1b");
}

#[test]
fn cycles_are_classified() {
    let mut lines = concurrent(&[
        json!([["append", 1, 1], ["append", 2, 1]]),
        json!([["append", 1, 2], ["append", 2, 2]]),
    ]);
    lines.push((2, "-", json!([["r", 1, [1, 2]], ["r", 2, [2, 1]]])));
    let g0 = checked(&lines);
    assert_eq!(names(&g0), ["G0"]);
    assert_eq!(g0.measurements["levels_kept"], json!([]));
    let g1c = checked(&concurrent(&[
        json!([["append", 1, 1], ["r", 2, [1]]]),
        json!([["append", 2, 1], ["r", 1, [1]]]),
    ]));
    assert_eq!(names(&g1c), ["G1c"]);
    let mut lines =
        concurrent(&[json!([["r", 1, []], ["append", 1, 1]]), json!([["r", 1, []], ["append", 1, 2]])]);
    lines.push((2, "-", json!([["r", 1, [1, 2]]])));
    let lost_update = checked(&lines);
    assert_eq!(names(&lost_update), ["G-single"]);
    assert_eq!(
        lost_update.measurements["levels_kept"],
        json!(["read-uncommitted", "read-committed", "read-atomic", "causal"])
    );
    let write_skew = checked(&concurrent(&[
        json!([["r", 1, []], ["append", 2, 1]]),
        json!([["r", 2, []], ["append", 1, 1]]),
    ]));
    assert_eq!(names(&write_skew), ["G2-item"]);
}

#[test]
fn stale_reads_violate_only_levels_with_a_time_order() {
    let stale = [(0, "-", json!([["append", 5, 3]])), (1, "-", json!([["r", 5, []]]))];
    let finding = checked(&stale);
    assert_eq!(names(&finding), ["G-single-realtime"]);
    assert_eq!(
        finding.anomalies[0].message,
        "G-single-realtime: T0 of client 0 at 0.000 s and T2 of client 1 each had to come before the other, \
         so no order is possible. T0 before T2, for T0 ended before T2 began; T2 before T0, for T2 read key \
         5 as [] without T0's."
    );
    assert_eq!(
        finding.summary,
        "not strict-serializable (2 transactions on 1 key): G-single-realtime; strongest level that holds: \
         strong-session-serializable"
    );
    let weaker = ListAppend::new(Level::StrongSession).check(&script(&stale));
    assert_eq!(weaker.verdict, Verdict::Valid);
    let own = [(0, "-", json!([["append", 5, 3]])), (0, "-", json!([["r", 5, []]]))];
    let finding = ListAppend::new(Level::StrongSession).check(&script(&own));
    assert_eq!(names(&finding), ["G-single-process"]);
}

#[test]
fn the_read_that_shows_the_order_of_appends_is_named() {
    let finding = checked(&[
        (0, "-", json!([["append", 5, 2]])),
        (1, "-", json!([["append", 5, 3]])),
        (2, "-", json!([["r", 5, [3, 2]]])),
    ]);
    assert_eq!(names(&finding), ["G0-realtime"]);
    let message = &finding.anomalies[0].message;
    let why = "T2 before T0, for T0 appended 2 to key 5 after T2's 3, as T4 read [3 2]";
    assert!(message.contains(why), "{message}");
}

#[test]
fn a_very_stale_read_is_explained_by_a_cycle_of_two() {
    let mut lines = vec![];
    for i in 0..100 {
        lines.push((i % 3, "-", json!([["append", 1, i]])));
        lines.push((5, "-", json!([["r", 1, (0..=i).collect::<Vec<_>>()]])));
    }
    lines.push((7, "-", json!([["r", 1, [0, 1, 2]]])));
    let finding = checked(&lines);
    assert_eq!(names(&finding), ["G-single-realtime"]);
    assert_eq!(finding.anomalies[0].cycle.as_ref().unwrap().edges.len(), 2, "{finding:#?}");
}

#[test]
fn transactions_of_unknown_outcome_count_if_they_were_read() {
    let both = json!([["append", 1, 1], ["append", 2, 1]]);
    let open = [(0, "invoke", both.clone()), (0, "info", both)];
    let read = |a: Value, b: Value| (1, "-", json!([["r", 1, a], ["r", 2, b]]));
    let with = |read| checked(&[open[0].clone(), open[1].clone(), read]).verdict;
    assert_eq!(with(read(json!([]), json!([]))), Verdict::Valid);
    assert_eq!(with(read(json!([1]), json!([1]))), Verdict::Valid);
    assert_eq!(with(read(json!([1]), json!([]))), Verdict::Invalid);
}

#[test]
fn an_element_appended_twice_does_not_mask_other_violations() {
    let twice = [
        (0, "-", json!([["append", 1, 1]])),
        (1, "-", json!([["append", 1, 1]])),
        (2, "-", json!([["r", 1, [1]]])),
    ];
    assert_eq!(checked(&twice).verdict, Verdict::Unknown);
    let mut also = twice.to_vec();
    also.push((2, "-", json!([["append", 2, 1]])));
    also.push((2, "-", json!([["r", 2, []]])));
    assert_eq!(checked(&also).verdict, Verdict::Invalid);
    // Elements that nobody read may be appended any number of times.
    let unread = [twice[0].clone(), twice[1].clone(), (2, "-", json!([["r", 2, []]]))];
    assert_eq!(checked(&unread).verdict, Verdict::Valid);
}

#[test]
fn malformed_histories_are_unknown_and_those_without_reads_vacuous() {
    let verdict = |value: Value| checked(&[(0, "-", value)]).verdict;
    for wrong in [
        json!(3),
        json!([3]),
        json!([["append", 1]]),
        json!([["jump", 1, 2]]),
        json!([["w", 1, 2]]),
        json!([["r", 1, "text"]]),
    ] {
        assert_eq!(verdict(wrong.clone()), Verdict::Unknown, "{wrong}");
    }
    assert_eq!(verdict(json!([["append", 1, 1]])), Verdict::Vacuous);
    assert_eq!(checked(&[]).verdict, Verdict::Vacuous);
    assert!(Level::named("eventually").unwrap_err().contains("strict-serializable"));
}

#[test]
fn many_reads_of_undone_appends_neither_hide_nor_cause_a_violation() {
    let append = |key: u64, element: u64| json!(["append", key, element]);
    let read = |key: u64, list: &[u64]| (1, "-", json!([["r", key, list]]));
    let verdict = |later: &[(u64, &'static str, Value)]| {
        let failed = json!([append(0, 1)]);
        let mut lines = vec![(0, "invoke", failed.clone()), read(0, &[1]), (0, "fail", failed)];
        lines.push((0, "-", json!([append(0, 2)])));
        lines.extend(std::iter::repeat_n(read(0, &[2]), 500).chain(later.iter().cloned()));
        ListAppend::new(Level::ReadUncommitted).check(&script(&lines)).verdict
    };
    assert_eq!(verdict(&[]), Verdict::Valid);
    let appends = [(0, "-", json!([append(1, 1)])), (0, "-", json!([append(1, 2)]))];
    assert_eq!(verdict(&[&appends[..], &[read(1, &[1, 2]), read(1, &[2, 1])]].concat()), Verdict::Invalid);
    // The longest list has an append that was undone, so it does not show the order of the others.
    let failed = json!([append(1, 9)]);
    let undone = [
        (0, "invoke", failed.clone()),
        read(1, &[9]),
        (0, "fail", failed),
        appends[0].clone(),
        read(1, &[1]),
    ];
    assert_eq!(verdict(&undone), Verdict::Valid);
    let unordered = [appends[1].clone(), read(1, &[1, 2]), read(1, &[2, 1])];
    assert_eq!(verdict(&[&undone[..], &unordered].concat()), Verdict::Unknown);
    assert_eq!(verdict(&[appends[0].clone(), read(1, &[1]), read(1, &[7])]), Verdict::Unknown);
}
