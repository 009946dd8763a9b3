//! Unusual designs, some correct and some broken. No correct one is accused, and no broken one passes.

use ordeal_core::suite::{Call, CallFault};

use super::*;
use crate::testing::kill_during;

/// Tries a harmless restart, and then a fault of the store during the first request, or at its call `api>db SET a`.
fn tried(usual: &str, with_fault: (i32, &str), is_at_call: bool) -> TestRun {
    let route = Vec::from_iter(usual.split(' ').take(2)).join(" ");
    let call = Call { route: route.clone(), nth: 1 };
    let restart = PlacedFault { placement: Placement::After { call: call.clone() }, ..kill_during("") };
    let mut fault = kill_during(&route);
    if is_at_call {
        let [caller, callee, label] = ["api", "db", "SET a"].map(str::to_owned);
        let point = Box::new(Point { request: Some(call), caller, callee, label, nth: 1 });
        fault.placement = Placement::AtCall { point, fault: CallFault::Fail };
    }
    let faults = [plan_steps(&[restart], 0), plan_steps(std::slice::from_ref(&fault), 1)].concat();
    run_plan(&Plan { faults, ..plan(Some(4_000)) }, api_and_store(), |script, _| {
        if script.faults.iter().any(|it| it.placement == fault.placement) { with_fault } else { (0, usual) }
    })
}

#[track_caller]
fn assert_verdict(usual: &str, with_fault: (i32, &str), expected: Verdict) {
    for is_at_call in [false, true] {
        let TestRun { verdict, finding, .. } = tried(usual, with_fault, is_at_call);
        assert_eq!(verdict, expected, "{with_fault:?} {is_at_call}: {}", finding.summary);
    }
}

/// Both kinds of fault must lead to the question, with these words.
#[track_caller]
fn assert_asks(usual: &str, with_fault: &str, words: &[&str]) {
    for is_at_call in [false, true] {
        let TestRun { verdict, finding, .. } = tried(usual, (1, with_fault), is_at_call);
        assert_eq!((verdict, finding.anomalies.len()), (Verdict::Unknown, 0), "{with_fault} {is_at_call}");
        assert_eq!(finding.measurements["unusual_answers"].as_array().unwrap().len(), 1, "{finding:?}");
        for words in words {
            assert!(finding.summary.contains(words), "{}", finding.summary);
        }
    }
}

const ORDER: &str = r#"POST /orders 200 ={"state":"paid"}; api>db SET a; GET /spent 200 =10"#;

fn order(body: &str, spent: u32) -> String {
    format!("POST /orders 200 ={body} hit; api>db SET a fails; GET /spent 200 ={spent} unchanged forever")
}

#[test]
fn a_saga_and_a_shop_that_keeps_the_money_get_the_same_question_whatever_they_say() {
    for word in ["failed", "void", "pending"] {
        let body = format!(r#"{{"state":"{word}"}}"#);
        let both = format!(r#"got 200 `{body}` instead of 200 `{{"state":"paid"}}`"#);
        let flag = format!(r#"`--refusal '200:"state":"{word}"'`"#);
        for spent in [0, 10] {
            assert_asks(ORDER, &order(&body, spent), &[&both, &flag]);
        }
    }
}

#[test]
fn a_write_whose_answer_only_has_a_new_field_gets_the_question() {
    assert_asks(ORDER, &order(r#"{"state":"paid","later":true}"#, 0), &[r#"`--refusal '200:"later"'`"#]);
}

#[test]
fn missing_or_doubled_work_after_the_usual_answer_is_a_violation() {
    for spent in [0, 20] {
        assert_verdict(ORDER, (1, &order(r#"{"state":"paid"}"#, spent)), Verdict::Invalid);
    }
    let lost =
        r#"POST /orders 200 ={"state":"paid"} hit; api>db SET a fails; GET /spent 404 unchanged forever"#;
    assert_verdict(ORDER, (1, lost), Verdict::Invalid);
}

#[test]
fn a_batch_with_a_status_for_each_item_gets_the_question() {
    let batch =
        |code: u32, flags: &str| format!(r#"POST /bulk 207 ={{"items":[{{"code":{code}}}]}} {flags}"#);
    let usual = batch(201, "; api>db SET a");
    let refused = batch(503, "hit unchanged; api>db SET a fails");
    assert_asks(&usual, &refused, &[r#"`--refusal '207:"code":503'`"#]);
}

#[test]
fn a_wrong_read_is_a_violation_only_with_the_recorded_status_and_no_new_field() {
    let usual = r#"GET /items 200 ={"all":[1]}; api>db SET a"#;
    let read = |answer: &str| format!("GET /items {answer} hit unchanged forever; api>db SET a fails");
    assert_verdict(usual, (1, &read(r#"200 ={"all":[]}"#)), Verdict::Invalid);
    assert_asks(usual, &read(r#"200 ={"all":[],"partial":true}"#), &[r#"`--refusal '200:"partial"'`"#]);
    assert_asks(usual, &read("401"), &["got 401 without a body instead of 200", "`--refusal '401'`"]);
}

#[test]
fn a_gate_that_admits_whoever_it_cannot_check_gets_the_question() {
    let admitted = "GET /reports 200 =secret hit unchanged forever; api>db SET a fails";
    assert_asks("GET /reports 403; api>db SET a", admitted, &["got 200 `secret` instead of 403"]);
}

#[test]
fn a_later_read_that_reports_a_failure_is_only_excused_by_the_user() {
    let suite = |call: &str, answer: &str| format!("POST /jobs 202 {call}; GET /job 200 ={answer}");
    let usual = suite("; api>db SET a", r#"{"state":"done"}"#);
    let failed = |answer: &str| suite("hit; api>db SET a fails", &format!("{answer} unchanged forever"));
    assert_verdict(&usual, (1, &failed(r#"{"state":"cancelled"}"#)), Verdict::Invalid);
    assert_asks(&usual, &failed(r#"{"state":"cancelled","why":1}"#), &[r#"`--refusal '200:"why"'`"#]);
    assert_verdict(&usual, (1, &failed(r#"{"state":"cancelled","why":1} named"#)), Verdict::Valid);
}

#[test]
fn an_unusual_answer_is_not_learnt_from_a_test_that_tolerates_it() {
    let mut faults = 0;
    let tested = run(Vec::new(), |script, _| {
        faults += script.faults.len();
        match (script.faults.len(), faults) {
            (0, _) => (0, ORDER.to_owned()),
            (new, all) if new == all => (0, order(r#"{"state":"void"}"#, 0)),
            _ => (1, order(r#"{"state":"void"}"#, 10)),
        }
    });
    assert_eq!((tested.verdict, tested.finding.anomalies.len()), (Verdict::Unknown, 0));
    assert!(tested.finding.summary.contains("--refusal"), "{}", tested.finding.summary);
}

#[test]
fn a_quorum_and_a_lease_are_valid() {
    let usual = "PUT /blue 200; api>db SET a; GET /colours 200 =blue";
    assert_verdict(
        usual,
        (0, "PUT /blue 200 hit; api>db SET a fails; GET /colours 200 =blue"),
        Verdict::Valid,
    );
    assert_verdict(usual, (1, "PUT /blue 409 twice; api>db SET a fails"), Verdict::Valid);
}

#[test]
fn a_move_that_deletes_before_it_writes_is_half_applied() {
    let suite = |call: &str, page: &str| format!("POST /pay 200 =ok {call}; GET /page 200 ={page}");
    let lost = suite("refused; api>db SET a fails", "null unchanged");
    let tested = tried(&suite("; api>db SET a", "text"), (1, &lost), true);
    assert_eq!((tested.verdict, &*tested.finding.anomalies[0].name), (Verdict::Invalid, "half-applied"));
}

#[test]
fn a_pool_that_loses_a_slot_to_each_error_is_said_to_be_broken_by_several_faults() {
    let faults = [0, 1].map(|at_ms| plan_steps(&[kill_during("PUT /a")], at_ms)).concat();
    let tested = run(faults, |_, history| if history.faults > 1 { DOWN } else { PASSES });
    let summary = tested.finding.summary;
    assert_eq!(tested.verdict, Verdict::Unknown);
    assert!(
        summary.starts_with("several faults together") && summary.contains("after 2 faults"),
        "{summary}"
    );
}
