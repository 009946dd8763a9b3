use ordeal_core::{Event, Finding, History, Remark, Verdict};
use serde_json::{Value, json};

use super::*;
use crate::checking::by_hand::{
    self, CheckResult, Line, VALID, checked, event, found, marks, outcomes, verdict_of,
};
use crate::objects::tests::script::{FINAL_MS, script, settled};

/// These operations, between a job that is finished at once and a final read of the empty queue.
fn history(operations: &Value, others: Vec<Event>) -> History {
    let mut all =
        vec![json!([1, 2, "put", 1, 1]), json!([3, 4, "take", null, 1]), json!([5, 6, "ack", 1, true])];
    all.extend(operations.as_array().unwrap().iter().cloned());
    all.push(json!([FINAL_MS + 8, FINAL_MS + 9, "take", null, null]));
    script(&all.into(), others)
}

fn verdict(operations: &Value, repeats: Repeats, others: Vec<Event>) -> CheckResult {
    verdict_of(&completion_checker(repeats, None), &history(operations, others))
}

fn finding(operations: &Value) -> Finding {
    checked(&completion_checker(Repeats::Never, None), &history(operations, settled()))
}

#[test]
fn a_job_is_delivered_until_it_is_acknowledged() {
    let (put, unknown_put) = (json!([10, 11, "put", 2, 2]), json!([10, 11, "put", 2, "info"]));
    let (take, again) = (json!([12, 13, "take", null, 2]), json!([16, 17, "take", null, 2]));
    let ack = |answer: Value| json!([14, 15, "ack", 2, answer]);
    for (operations, expected) in [
        (json!([unknown_put]), VALID),
        (json!([put, take, again, [18, 19, "ack", 2, true]]), VALID),
        (json!([put, take, ack(json!("info"))]), VALID),
        (json!([put, take, ack(json!("info")), again]), VALID),
        (json!([put, take, [14, 18, "ack", 2, true], again]), VALID),
        (json!([unknown_put, take, ack(json!(true)), again]), VALID),
        (json!([put]), found("lost-job")),
        (json!([put, [12, 13, "take", null, "info"]]), found("lost-job")),
        (json!([unknown_put, take]), found("job-not-redelivered")),
        (json!([put, take, ack(json!(false))]), found("job-not-redelivered")),
        (json!([put, take, ack(json!("fail"))]), found("job-not-redelivered")),
        (json!([put, take, ack(json!(true)), again]), found("finished-job-delivered")),
        (json!([[10, 11, "put", 2, "fail"], take, ack(json!(true))]), found("unexpected-job")),
    ] {
        assert_eq!(verdict(&operations, Repeats::Never, settled()), expected, "{operations}");
    }
}

#[test]
fn advisory_acknowledgements_allow_another_delivery() {
    assert_eq!(verdict(&json!([[7, 8, "take", null, 1]]), Repeats::AnyTime, settled()), VALID);
}

#[test]
fn a_job_is_not_lost_while_its_queue_may_still_deliver() {
    let put = json!([10, 11, "put", 2, 2]);
    assert_eq!(verdict(&json!([put]), Repeats::AnyTime, Vec::new()).0, Verdict::Unknown, "nobody has waited");
    for at_ms in [FINAL_MS - 1_000, FINAL_MS + 1] {
        let operations = json!([put, [at_ms, at_ms + 1, "take", null, 1]]);
        assert_eq!(verdict(&operations, Repeats::AnyTime, settled()).0, Verdict::Unknown, "{at_ms}");
    }
}

#[test]
fn a_refused_request_that_took_effect_is_cited() {
    let take = json!([12, 13, "take", null, 2]);
    let stored = finding(&json!([[10, 11, "put", 2, "fail"], take, [14, 15, "ack", 2, true]]));
    assert_eq!(marks(&stored), ["its put was refused"]);
    assert_eq!(stored.anomalies[0].events, [7, 8, 9, 10]);
    let invented = finding(&json!([take, [14, 15, "ack", 2, true]]));
    assert_eq!(marks(&invented), ["nobody had put it here"]);
    let removed = finding(&json!([[10, 11, "put", 2, 2], take, [14, 15, "ack", 2, false]]));
    assert!(removed.anomalies[0].message.contains("its `ack` was refused"), "{removed:?}");
    assert_eq!(removed.anomalies[0].events[..4], [9, 10, 11, 12]);
}

#[test]
fn only_an_abandoned_job_tests_redelivery() {
    let rules = &completion::RULES;
    let at_once = ["1 stored job", "not tested", "1 delivered job", "1 job finished before a `take`"];
    assert_eq!(outcomes(&finding(&json!([])), rules), at_once);
    let take = |ms: u64| json!([ms, ms + 1, "take", null, 2]);
    let twice = json!([[10, 11, "put", 2, 2], take(12), take(14), [16, 17, "ack", 2, true]]);
    assert_eq!(outcomes(&finding(&twice), rules)[1], "1 abandoned job");
}

#[test]
fn a_standstill_is_told_from_lost_jobs() {
    let standstill = |operations: Value| finding(&operations).remarks.remove(&Remark::Standstill);
    let put = |job: u64| json!([10 * job, 10 * job + 1, "put", job, job]);
    let phrase = "nothing was delivered in the last 40 s, while 3 jobs waited";
    assert_eq!(standstill(json!([put(2), put(3), put(4)])), Some(vec![phrase.to_owned()]));
    assert_eq!(standstill(json!([])), None);
    assert_eq!(standstill(json!([put(2)])), None, "the last job is lost");
    let later = json!([put(2), put(3), put(4), put(5), [60, 61, "take", null, 5], [62, 63, "ack", 5, true]]);
    assert_eq!(standstill(later), None, "a later job is delivered");
}

#[test]
fn a_finished_job_is_only_a_chance_if_its_queue_is_asked_again() {
    let operations = json!([[1, 2, "put", 1, 1], [3, 4, "take", null, 1], [5, 6, "ack", 1, true]]);
    let finding = checked(&completion_checker(Repeats::Never, None), &script(&operations, Vec::new()));
    assert_eq!(outcomes(&finding, &completion::RULES)[3], "not tested");
}

#[test]
fn a_lost_job_may_hide_one_that_was_not_delivered_again() {
    let take = |ms: u64| json!([ms, ms + 1, "take", null, 2]);
    let lost =
        json!([[10, 11, "put", 2, 2], take(12), take(14), [16, 17, "ack", 2, true], [18, 19, "put", 3, 3]]);
    let expected = ["broken × 1", "not tested", "2 delivered jobs", "not tested"];
    assert_eq!(outcomes(&finding(&lost), &completion::RULES), expected);
}

#[test]
fn a_held_job_goes_to_no_other_client_without_a_cause() {
    let check = |again_ms: u64, faults: Vec<Event>| {
        let line = |ms, f, input, output, client| Line::new(ms, f, input, output).on("a").by(client);
        let lines = [
            // No hold ends because an operation is slow or refused, or another client's has failed.
            line(12, "put", json!(2), Value::Null, 3).ended("info"),
            line(30, "put", json!(3), Value::Null, 0).refused(429),
            line(10, "put", json!(1), json!(1), 2).until(600),
            line(20, "take", Value::Null, json!(1), 0),
            line(again_ms, "take", Value::Null, json!(1), 1),
            line(900, "ack", json!(1), json!(true), 1),
            line(FINAL_MS + 1, "take", Value::Null, Value::Null, 0),
            line(FINAL_MS + 1, "take", Value::Null, Value::Null, 1),
        ];
        let obligations = vec![event(0, "info", "obligations", &json!(["faults"]))];
        let history = by_hand::history(&lines, [obligations, faults, settled()].concat());
        verdict_of(&completion_checker(Repeats::Never, Some(500)), &history)
    };
    assert_eq!(check(21, Vec::new()), found("held-job-delivered"));
    assert_eq!(check(514, Vec::new()), found("held-job-delivered"));
    assert_eq!(check(515, Vec::new()), VALID);
    assert_eq!(check(300, by_hand::fault("kill", &json!({"nodes": ["n1"]}), 100, 200)), VALID);
}

#[test]
fn a_hold_does_not_begin_before_its_job_was_put() {
    let line = |ms, f, input, output, client| Line::new(ms, f, input, output).on("a").by(client);
    let lines = [
        line(10, "take", Value::Null, json!(1), 0).until(410),
        line(400, "put", json!(1), json!(1), 1),
        line(600, "take", Value::Null, json!(1), 1),
        line(610, "ack", json!(1), json!(true), 1),
        line(FINAL_MS + 1, "take", Value::Null, Value::Null, 0),
        line(FINAL_MS + 1, "take", Value::Null, Value::Null, 1),
    ];
    let obligations = vec![event(0, "info", "obligations", &json!(["faults"]))];
    let history = by_hand::history(&lines, [obligations, settled()].concat());
    let checker = completion_checker(Repeats::Never, Some(500));
    assert_eq!(verdict_of(&checker, &history), found("held-job-delivered"));
}

#[test]
fn a_client_that_has_ended_holds_no_job() {
    let check = |last_ms: u64| {
        let line = |ms, f, input, output, client| Line::new(ms, f, input, output).on("a").by(client);
        let lines = [
            line(10, "put", json!(1), json!(1), 0),
            line(20, "take", Value::Null, json!(1), 0),
            line(last_ms, "take", Value::Null, Value::Null, 0),
            line(8_000, "take", Value::Null, json!(1), 1),
            line(8_010, "ack", json!(1), json!(true), 1),
            line(FINAL_MS + 1, "take", Value::Null, Value::Null, 1),
        ];
        let obligations = vec![event(0, "info", "obligations", &json!(["faults"]))];
        let history = by_hand::history(&lines, [obligations, settled()].concat());
        verdict_of(&completion_checker(Repeats::Never, Some(30_000)), &history)
    };
    assert_eq!(check(7_000), VALID);
    assert_eq!(check(8_100), found("held-job-delivered"));
}
