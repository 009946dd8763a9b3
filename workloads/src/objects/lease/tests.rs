use ordeal_core::{Event, Verdict};
use serde_json::json;

use super::*;
use crate::checking::by_hand::{self, CheckResult, VALID, checked, found, marks, outcomes, verdict_of};
use crate::objects::tests::script::script;

const UNDECIDED: CheckResult = (Verdict::Unknown, vec![]);

/// The verdict on a lease of 1 s that is granted at once and renewed at 0.5 s, and on these operations.
fn after_renewal(operations: &Value, others: Vec<Event>) -> CheckResult {
    let mut all = vec![json!([1, 2, "grant", 1000, 1000]), json!([500, 900, "renew", 1000, true])];
    all.extend(operations.as_array().unwrap().iter().cloned());
    verdict_of(&LIFETIMES, &script(&all.into(), others))
}

#[test]
fn a_lease_lasts_from_the_request_of_its_last_renewal() {
    for (operations, expected) in [
        (json!([[1500, 1501, "observe", null, false]]), VALID),
        (json!([[9000, 9001, "observe", null, true]]), VALID),
        // The answer may describe any moment until it arrived.
        (json!([[1000, 1500, "observe", null, false]]), VALID),
        (json!([[1200, 1300, "renew", 1000, "info"], [1500, 1501, "observe", null, false]]), VALID),
        (json!([[1200, 1300, "observe", null, true], [1500, 1501, "observe", null, false]]), VALID),
        (json!([[0, 3, "observe", null, false]]), VALID),
        (json!([[1200, 1201, "observe", null, false]]), found("expired-early")),
        (json!([[1200, 1201, "renew", 1000, false]]), found("expired-early")),
        (
            json!([[1600, 1900, "renew", 1000, true], [1700, 1701, "observe", null, false]]),
            found("expired-early"),
        ),
        (
            json!([[1600, 1601, "observe", null, false], [1700, 1701, "renew", 1000, true]]),
            found("revived-lease"),
        ),
        (json!([[1600, 1601, "observe", null, true, "b"]]), found("unexpected-lease")),
    ] {
        assert_eq!(after_renewal(&operations, Vec::new()), expected, "{operations}");
    }
}

#[test]
fn a_grant_of_unknown_outcome_may_take_effect_at_any_time() {
    let verdict = |grant: &str| {
        let operations = json!([
            [1, 2, "grant", 1000, grant],
            [3, 4, "observe", null, false],
            [5, 6, "observe", null, true]
        ]);
        verdict_of(&LIFETIMES, &script(&operations, Vec::new()))
    };
    assert_eq!(verdict("info"), VALID);
    assert_eq!(verdict("fail"), found("unexpected-lease"));
}

/// The events of a fault that lasts 100 ms.
fn fault(name: &str, from_ms: u64) -> Vec<Event> {
    by_hand::fault(name, &json!({"nodes": [1]}), from_ms, from_ms + 100)
}

#[test]
fn only_a_clock_that_was_wrong_around_the_last_renewal_excuses_an_early_end() {
    let early = json!([[5000, 5001, "renew", 1000, true], [5500, 5501, "observe", null, false]]);
    for (name, from_ms, expected) in [
        ("clock-step", 3000, found("expired-early")),
        ("clock-step", 4500, UNDECIDED),
        ("clock-step", 5200, UNDECIDED),
        ("clock-step", 5600, found("expired-early")),
        ("pause", 5200, found("expired-early")),
    ] {
        assert_eq!(after_renewal(&early, fault(name, from_ms)), expected, "{name} at {from_ms}");
    }
}

#[test]
fn a_wrong_clock_may_bring_a_lease_back() {
    let back = json!([[1600, 1601, "observe", null, false], [3000, 3001, "observe", null, true]]);
    assert_eq!(after_renewal(&back, fault("clock-step", 2000)), UNDECIDED);
    let all = json!([[1, 2, "grant", 1000, 1000], back[0], back[1]]);
    let summary = checked(&LIFETIMES, &script(&all, fault("clock-step", 2000))).summary;
    assert!(summary.contains("had found it gone. A clock was wrong"), "{summary}");
}

#[test]
fn a_refused_grant_that_took_effect_is_cited() {
    let operations = json!([[1, 2, "grant", 1000, "fail"], [3, 4, "observe", null, true]]);
    let finding = checked(&LIFETIMES, &script(&operations, Vec::new()));
    assert_eq!(marks(&finding), ["its grant was refused"]);
    assert_eq!(finding.anomalies[0].events, [0, 1, 2, 3]);
    assert_eq!(outcomes(&finding, &lifetimes::RULES), ["not tested", "not tested", "broken × 1"]);
}

#[test]
fn only_an_answer_that_could_have_been_wrong_is_a_chance() {
    let grant = json!([1, 2, "grant", 1000, 1000]);
    let observe = |at_ms: u64, exists: bool| json!([at_ms, at_ms + 1, "observe", null, exists]);
    let ended = json!([grant, observe(500, true), observe(1500, false), observe(1600, false)]);
    let renewed = json!([grant, [950, 951, "renew", 1000, true], observe(1500, true)]);
    let refused = json!([
        grant,
        observe(950, true),
        [3, 4, "grant", 1000, "fail", "b"],
        [5, 6, "observe", null, false, "b"]
    ]);
    let in_time = "1 request before a lease may end";
    for (operations, others, expected) in [
        (&ended, Vec::new(), [in_time, "1 request after an expiry", "not tested"]),
        (&ended, fault("clock-step", 100), ["not tested"; 3]),
        (&renewed, Vec::new(), [in_time, "not tested", "not tested"]),
        (&refused, Vec::new(), ["not tested", "not tested", "1 request for a lease that was not granted"]),
    ] {
        let finding = checked(&LIFETIMES, &script(operations, others));
        assert_eq!(outcomes(&finding, &lifetimes::RULES), expected, "{operations}");
    }
}
