use ordeal_core::{Event, Verdict};
use serde_json::{Value, json};

use super::*;
use crate::checking::by_hand::{
    CheckResult, Line, VALID, checked, found, history, marks, outcomes, verdict_of,
};
use crate::objects::tests::script::{FINAL_MS, script, settled};

/// The verdict on a put of 7 at revision 2, a deletion at 4, a put of 8 at 5, and these operations.
fn after_three_changes(operations: &Value, others: Vec<Event>) -> CheckResult {
    let mut all =
        vec![json!([1, 2, "put", 7, 2]), json!([3, 4, "delete", null, 4]), json!([5, 6, "put", 8, 5])];
    all.extend(operations.as_array().unwrap().iter().cloned());
    verdict_of(&DELIVERIES, &script(&all.into(), others))
}

fn watching(from: u64, answer: &Value) -> CheckResult {
    after_three_changes(&json!([[10, 11, "watch", from, answer]]), Vec::new())
}

#[test]
fn a_subscription_delivers_every_change_once_and_in_order() {
    for (from, answer, expected) in [
        (1, json!([[2, 7], [4, null], [5, 8]]), VALID),
        (3, json!([[4, null]]), VALID),
        (4, json!([[5, 8]]), found("missed-change")),
        (1, json!([[2, 7], [5, 8]]), found("missed-change")),
        (5, json!([[4, null], [5, 8]]), found("premature-change")),
        (4, json!([[4, null], [5, 8], [4, null]]), found("replayed-change")),
        (1000, json!([[5, 8]]), found("premature-change")),
        (4, json!([[5, 8], [4, null]]), found("reordered-change")),
        (4, json!([[4, 8]]), found("conflicting-changes")),
        (6, json!([[6, 8]]), found("duplicate-change")),
        (6, json!([[6, 9]]), found("unexpected-change")),
        (6, json!([[6, null]]), found("unexpected-change")),
    ] {
        assert_eq!(watching(from, &answer), expected, "from {from}: {answer}");
    }
}

#[test]
fn a_history_without_deliveries_proves_nothing() {
    assert_eq!(watching(1, &json!([])).0, Verdict::Vacuous);
    assert_eq!(watching(1, &json!({"compacted": 5})).0, Verdict::Vacuous);
    assert_eq!(watching(1, &json!([2, 7])).0, Verdict::Unknown);
}

#[test]
fn compaction_excuses_only_the_changes_before_its_revision() {
    for (resumed, expected) in
        [(json!([[4, null], [5, 8]]), VALID), (json!([[5, 8]]), found("missed-change"))]
    {
        let calls = json!([[10, 11, "watch", 1, {"compacted": 4}], [12, 13, "watch", 4, resumed]]);
        assert_eq!(after_three_changes(&calls, Vec::new()), expected);
    }
}

#[test]
fn a_write_of_unknown_outcome_explains_one_change_which_all_must_then_deliver() {
    let verdict = |put: &str, answers: [Value; 2]| {
        let [first, second] = answers.map(|answer| json!([10, 11, "watch", 6, answer]));
        after_three_changes(
            &json!([[7, 8, "put", 9, put], [7, 8, "delete", null, "info"], first, second]),
            Vec::new(),
        )
    };
    let both = || json!([[6, 9], [7, null]]);
    assert_eq!(verdict("info", [both(), both()]), VALID);
    assert_eq!(verdict("info", [json!([[7, null]]), json!([])]), VALID);
    assert_eq!(verdict("info", [both(), json!([[7, null]])]), found("missed-change"));
    assert_eq!(verdict("info", [both(), json!([[6, 9], [7, null], [8, null]])]), found("unexpected-change"));
    assert_eq!(verdict("fail", [both(), both()]), found("unexpected-change"));
}

#[test]
fn the_last_change_is_delivered_in_some_round_after_the_healing() {
    let verdict = |earlier: Value, others| {
        let calls = json!([
            [FINAL_MS - 9, FINAL_MS - 8, "watch", 5, earlier],
            [FINAL_MS + 1, FINAL_MS + 2, "watch", 1, [[2, 7]]],
            [FINAL_MS + 3, FINAL_MS + 4, "watch", 5, []]
        ]);
        after_three_changes(&calls, others)
    };
    assert_eq!(verdict(json!([[5, 8]]), settled()), VALID);
    assert_eq!(verdict(json!({"compacted": 6}), settled()), VALID);
    assert_eq!(verdict(json!([]), settled()), found("undelivered-change"));
    assert_eq!(verdict(json!([]), Vec::new()), VALID, "the run is still going on");
    let silent = json!([[10, 11, "watch", 5, [[5, 8]]], [FINAL_MS + 1, FINAL_MS + 2, "watch", 5, []]]);
    assert_eq!(after_three_changes(&silent, settled()).0, Verdict::Unknown, "the client may not wait");
    let behind = json!([[FINAL_MS + 1, FINAL_MS + 2, "watch", 1, [[2, 7]]]]);
    assert_eq!(
        after_three_changes(&behind, settled()).0,
        Verdict::Unknown,
        "nobody has asked for the change"
    );
}

#[test]
fn revisions_increase_in_real_time() {
    for (second, per_key, expected) in [
        (json!([3, 4, "put", 8, 6]), false, VALID),
        (json!([1, 4, "put", 8, 4]), false, VALID),
        (json!([3, 4, "put", 8, 5]), false, found("revision-went-back")),
        (json!([3, 4, "put", 8, 4, "b"]), false, found("revision-went-back")),
        (json!([3, 4, "put", 8, 4, "b"]), true, VALID),
        (json!([3, 4, "put", 8, 4]), true, found("revision-went-back")),
    ] {
        let history = script(&json!([[1, 2, "delete", null, 5], second]), Vec::new());
        assert_eq!(verdict_of(&revisions_checker(per_key), &history), expected, "{second}");
    }
}

#[test]
fn a_subscription_from_the_future_owes_the_changes_from_its_start_on() {
    for (answer, expected) in [
        (json!([[20, 9], [21, 10]]), VALID),
        (json!([[21, 10]]), found("missed-change")),
        (json!([[5, 8], [20, 9]]), found("premature-change")),
    ] {
        let calls = json!([
            [10, 11, "watch", 15, []],
            [12, 13, "put", 9, 20],
            [14, 15, "put", 10, 21],
            [16, 17, "watch", 15, answer]
        ]);
        assert_eq!(after_three_changes(&calls, Vec::new()), expected);
    }
}

#[test]
fn a_subscription_that_goes_back_replays_a_change() {
    let watch = |at_ms, from: u64| Line::new(at_ms, "watch", json!(from), json!([[2, 7]])).on("a").by(1);
    let lines = [Line::new(1, "put", json!(7), json!(2)).on("a"), watch(10, 1), watch(20, 3)];
    assert_eq!(verdict_of(&DELIVERIES, &history(&lines, Vec::new())), found("replayed-change"));
}

#[test]
fn a_refused_put_that_was_delivered_is_cited() {
    let operations =
        json!([[1, 2, "put", 7, "fail"], [3, 4, "put", 8, "fail"], [5, 6, "watch", 1, [[2, 7]]]]);
    let finding = checked(&DELIVERIES, &script(&operations, Vec::new()));
    assert_eq!(marks(&finding), ["revision 2 needs a refused write"]);
    assert_eq!(finding.anomalies[0].events, [0, 1, 4, 5]);
    let untested = outcomes(&finding, &deliveries::RULES).into_iter().filter(|it| it == "not tested");
    assert_eq!(untested.count(), 7, "the violation may hide any other");
}

#[test]
fn gaps_order_and_starts_are_only_tested_by_several_changes() {
    let outcomes = |from: u64, answer: Value| {
        let operations = json!([[1, 2, "put", 7, 2], [3, 4, "put", 8, 5], [10, 11, "watch", from, answer]]);
        outcomes(&checked(&DELIVERIES, &script(&operations, Vec::new())), &deliveries::RULES)
    };
    let all = outcomes(1, json!([[2, 7], [5, 8]]));
    let gap = "1 delivered change with a successor";
    assert_eq!(all[..5], [gap, "2 delivered changes", "1 change after another", "not tested", "not tested"]);
    assert_eq!(all[5..], ["2 delivered changes"; 3]);
    let start = "1 subscription that began after a change";
    assert_eq!(outcomes(5, json!([[5, 8]]))[..4], ["not tested", "1 delivered change", "not tested", start]);
}

#[test]
fn only_changes_in_sequence_test_the_revisions() {
    for (from_ms, expected) in [(5, "1 change after another"), (2, "not tested")] {
        let history = script(&json!([[1, 4, "put", 7, 2], [from_ms, 6, "put", 8, 5]]), Vec::new());
        assert_eq!(outcomes(&checked(&revisions_checker(false), &history), &revisions::RULES), [expected]);
    }
}
