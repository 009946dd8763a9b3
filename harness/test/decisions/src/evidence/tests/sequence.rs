use ordeal_core::suite::{Arrow, Sequence};

use super::*;
use crate::evidence::sequence::around_fault;

fn diagram(usual: &str, failed: &Observation) -> Sequence {
    around_fault(&recording(usual), failed).unwrap()
}

/// Each label with its count, and with `✓` for a commit, `←` for a delivery or `✗` for the fault.
fn drawn(arrows: &[Arrow]) -> String {
    let draw = |arrow: &Arrow| {
        let signs = [(arrow.is_committed, " ✓"), (arrow.is_delivery, " ←"), (arrow.fault.is_some(), " ✗")];
        let signs = String::from_iter(signs.iter().filter(|(is_set, _)| *is_set).map(|(_, sign)| *sign));
        format!("{} ×{}{signs}", arrow.label, arrow.times)
    };
    Vec::from_iter(arrows.iter().map(draw)).join(", ")
}

#[test]
fn a_diagram_has_the_calls_of_its_own_request_and_joins_equal_ones() {
    let suite = "PUT /x 200; api>db SET x; POST /pay 200; api>db GET a; api>db SET a; api>db SET a; api>db SET a; \
                 api>db turn; api>db SET b";
    let found = diagram(suite, &ran(&format!("{suite} fails; PUT /y 200; api>db SET y")));
    assert_eq!(drawn(&found.calls), "GET a ×1, SET a ×3 ✓, turn ×1, SET b ×1 ✗");
    assert_eq!((&*found.route, &*found.service, found.job), ("POST /pay", "api", vec![]));
}

#[test]
fn only_the_later_commits_of_that_request_are_shown_as_missing() {
    let usual =
        "POST /pay 200; api>db SET a; api>db SET b; api>db GET c; api>db SET c; PUT /y 200; api>db SET y";
    assert_eq!(
        drawn(&diagram(usual, &ran("POST /pay 200; api>db SET b fails")).calls),
        "SET b ×1 ✗, SET c ×0"
    );
}

#[test]
fn the_calls_of_a_resend_are_left_out() {
    for (attempts, sent_ms, expected) in [
        (1, 0, "SET a ×1 ✓, SET b ×1 ✗, DEL a ×1 ✓, SET a ×1 ✓"),
        (2, 40, "SET a ×1 ✓, SET b ×1 ✗, DEL a ×1 ✓"),
        // The write was sent again within the millisecond of the fault.
        (2, 20, "SET a ×1 ✓, SET b ×1 ✗"),
    ] {
        let mut failed = ran("POST /pay 200; api>db SET a; api>db SET b fails; api>db DEL a; api>db SET a");
        for (call, began_ms) in failed.calls.iter_mut().zip([10, 20, 30, 40]) {
            call.began_ms = began_ms;
        }
        failed.requests[0].attempts = attempts;
        failed.requests[0].sent_ms = sent_ms;
        assert_eq!(drawn(&diagram("POST /pay 200; api>db SET a; api>db SET b", &failed).calls), expected);
    }
}

#[test]
fn a_job_is_shown_with_its_later_attempts_beside_the_request_that_has_begun_it() {
    let job = "worker>queue POP job; worker>db SET b";
    let suite = |jobs: &str| {
        format!("PUT /x 200; api>db SET x; {job}; POST /pay 200; api>db SET a; {jobs}; PUT /y 200; {job}")
    };
    let found = diagram(&suite(job), &ran(&suite(&format!("{job} fails; {job}"))));
    assert_eq!(drawn(&found.calls), "SET a ×1 ✓");
    assert_eq!(drawn(&found.job), "POP job (delivery) ×1 ←, SET b ×1 ✗, POP job (delivery) ×1 ←, SET b ×1 ✓");
}

#[test]
fn where_requests_overlap_the_calls_of_all_of_them_are_shown() {
    let suite = |flag: &str| {
        let earlier = "PUT /x 200; api>db SET x; PUT /a 200; api>db SET a";
        let mut observed = ran(&format!("{earlier}; PUT /b 200; api>db SET b {flag}; worker>db SET job"));
        observed.requests[1].ended_ms = observed.requests[2].ended_ms;
        observed
    };
    let recording = Recording::new(&[suite(""), suite("")], services());
    assert_eq!(drawn(&around_fault(&recording, &suite("fails")).unwrap().calls), "SET a ×1 ✓, SET b ×1 ✗");
}
