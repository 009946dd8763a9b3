use ordeal_core::{FaultReport, HarnessEvent, Verdict};
use serde_json::json;

use super::*;
use crate::by_hand::{CheckResult, VALID, found, verdict_of};
use crate::objects::tests::script::script;

/// The verdict on a lease of 1 s that is granted at once and renewed at 0.5 s, and on these operations.
fn after_renewal(operations: &Value, others: Vec<Value>) -> CheckResult {
    let mut all = vec![json!([1, 2, "grant", 1000, 1000]), json!([500, 900, "renew", 1000, true])];
    all.extend(operations.as_array().unwrap().iter().cloned());
    verdict_of(&Lifetimes, &script(&all.into(), others))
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
        verdict_of(&Lifetimes, &script(&operations, Vec::new()))
    };
    assert_eq!(verdict("info"), VALID);
    assert_eq!(verdict("fail"), found("unexpected-lease"));
}

#[test]
fn only_a_wrong_clock_during_its_life_excuses_an_early_end() {
    let verdict = |fault: &str, from_ms: u64| {
        let installed = json!({"nodes": [1]});
        let report =
            FaultReport { fault: fault.to_owned(), installed, proved: true, ..FaultReport::default() };
        let inject = HarnessEvent::Inject { fault: fault.to_owned(), args: Value::Null };
        let events =
            [inject, HarnessEvent::Injected(report)].map(|event| json!(event.at(from_ms * 1_000_000)));
        after_renewal(&json!([[1200, 1201, "observe", null, false]]), events.into()).0
    };
    assert_eq!(verdict("clock-step", 1000), Verdict::Vacuous);
    assert_eq!(verdict("clock-step", 1300), Verdict::Invalid);
    assert_eq!(verdict("pause", 1000), Verdict::Invalid);
}
