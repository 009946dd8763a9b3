use super::recording::Recording;
use super::*;
use crate::observation::services::Services;
use crate::testing::{first, ran, requests};
use crate::tests::{failing_payment, observe};

fn learnt(one: &str, other: &str) -> Baseline {
    Recording::new(&[ran(one), ran(other)], Services::default()).baseline
}

/// `#` stands for the number of the repetition.
fn numbered(suite: &str) -> Baseline {
    learnt(&suite.replace('#', "1"), &suite.replace('#', "2"))
}

#[test]
fn the_reads_after_a_request_end_with_the_next_write() {
    let baseline = numbered("PUT /a 200; GET /a 200; GET /b 200; PUT /b 200; GET /c 200; PUT /c 200");
    let reads =
        ["PUT /a", "PUT /b", "PUT /c", "PUT /unknown"].map(|route| baseline.reads_after(&first(route)));
    assert_eq!(reads, [2, 1, 0, 0]);
}

#[test]
fn an_error_is_neither_a_success_nor_an_answer_that_the_request_gets_anyway() {
    let baseline = numbered("PUT /a 200 =ok; PUT /b 409");
    for (route, answer, expected) in [
        ("PUT /a", "200 =ok", false),
        ("PUT /a", "201 =other", false),
        ("PUT /b", "409", false),
        ("PUT /a", "409", true),
        ("PUT /a", "200 =error", true),
        ("PUT /a", "none", true),
    ] {
        let request = &requests(&format!("{route} {answer}"))[0];
        assert_eq!(baseline.is_error(&first(route), request), expected, "{route} {answer}");
    }
}

#[test]
fn an_answer_is_predicted_only_if_it_and_those_of_its_dependents_can_be_read() {
    for (suite, expected) in [
        ("POST /pay 200 =p#; GET /pay/p# 200 =paid", true),
        ("POST /pay 200 =p#; GET /other 200 encoded", true),
        ("POST /pay 200 =p#; GET /pay/p# 200 encoded", false),
        ("POST /pay 200 encoded", false),
    ] {
        assert_eq!(numbered(suite).can_predict_answer(&first("POST /pay")), expected, "{suite}");
    }
}

#[test]
fn among_overlapping_requests_an_answer_is_predicted_only_if_any_of_them_may_get_it() {
    for (suite, expected) in [
        ("POST /pay 200 =ok; POST /pay 200 =ok overlaps", true),
        ("POST /pay 200 =ok; POST /pay 409 overlaps", false),
        ("GET /login 200; POST /pay 200 =ok; POST /pay 409 overlaps", false),
        ("POST /pay 200 =ok; POST /other 409 overlaps", true),
        ("POST /pay 200 =ok; POST /pay 200 =ok overlaps; POST /pay 409", true),
        ("POST /pay 200 =p#; GET /other 200 overlaps; GET /pay/p# 200", false),
        ("POST /pay 200 =p#; GET /events 200 cut overlaps; GET /pay/p# 200", true),
    ] {
        assert_eq!(numbered(suite).can_predict_answer(&first("POST /pay")), expected, "{suite}");
    }
}

#[test]
fn requests_overlap_if_they_do_in_either_repetition() {
    let apart = "POST /pay 200 =ok; POST /pay 409";
    let together = "POST /pay 200 =ok; POST /pay 409 overlaps";
    for (one, other, expected) in [(apart, apart, true), (apart, together, false), (together, apart, false)] {
        assert_eq!(learnt(one, other).can_predict_answer(&first("POST /pay")), expected);
    }
}

#[test]
fn an_answer_is_fresh_if_it_differs_between_the_repetitions() {
    let is_fresh = |suite| numbered(suite).has_fresh_answer(&first("POST /pay"));
    assert_eq!(["POST /pay 200 =p#", "POST /pay 200 =ok"].map(is_fresh), [true, false]);
}

#[test]
fn only_a_longer_list_is_a_surplus() {
    let baseline = numbered("GET /items 200 =[1,2]");
    let has_surplus =
        |list| baseline.has_surplus(&first("GET /items"), &requests(&format!("GET /items 200 ={list}"))[0]);
    assert_eq!(["[1,2,2]", "[1,3]", "[1]"].map(has_surplus), [true, false, false]);
}

#[test]
fn an_answer_is_unusual_only_if_the_stack_has_given_it_after_the_fault() {
    let baseline = numbered(r#"GET /a 200 ={"n":1}; POST /pay 200 =paid"#);
    for (failed, expected) in [
        (r#"GET /a 200 ={"n":1}; POST /pay 200 =void hit"#, Some("200:void")),
        (r#"GET /a 200 ={"n":1}; POST /pay 200 =void hit refused"#, None),
        (r#"GET /a 200 ={"n":2,"late":1} hit; POST /pay 200 =paid"#, Some(r#"200:"late""#)),
        (r#"GET /a 200 ={"n":null} hit; POST /pay 200 =paid"#, Some(r#"200:"n":null"#)),
        (r#"GET /a 200 ={"n":0} hit; POST /pay 200 =paid"#, None),
        (r#"GET /a 200 ={"n":1} hit; POST /pay 200 =null"#, None),
        (r#"GET /a 200 ={"n":2,"late":1}; POST /pay 200 =paid hit"#, None),
    ] {
        let unusual = baseline.unusual_answer(&observe(&failing_payment(), 1, failed));
        assert_eq!(unusual.map(|answer| answer.refusal.unwrap()).as_deref(), expected, "{failed}");
    }
}
