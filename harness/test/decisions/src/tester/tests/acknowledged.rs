//! A payment whose second write fails, although the suite is left with no error.

use ordeal_core::suite::CallFault;

use super::*;

const USUAL: &str = "POST /pay 200 =ok; api>db SET b; GET /sum 200 =5";
/// The service makes the write again, so none is missing.
const RETRIED: &str = "api>db SET b fails; api>db SET b";

/// Tries the fault this many times.
fn tried(times: usize, completes_ms: Option<u64>, with_fault: impl Fn(&Script) -> String) -> TestRun {
    let faults = plan_steps(&vec![failing_payment().faults.remove(0); times], 0);
    run_plan(&Plan { faults, ..plan(completes_ms) }, api_and_store(), |script, _| {
        if script.faults.is_empty() { (0, USUAL.to_owned()) } else { (1, with_fault(script)) }
    })
}

#[test]
fn an_answer_gets_the_whole_wait_only_if_outstanding_work_can_explain_it() {
    for (payment, rest, expected_ms) in [
        ("200 =ok", "GET /sum 200 =7", &[10_000][..]),
        // The test polls.
        ("200 =ok", "GET /sum 200 =7; GET /sum 200 =7", &[6_000, 20_000]),
        // What a write has done that was refused during the fault may be undone later.
        ("409 waiting", "", &[10_000, 6_000, 20_000]),
        ("409", "", &[10_000]),
        ("200 =void waiting", "", &[10_000]),
    ] {
        let tested = tried(1, None, |_| format!("POST /pay {payment} overdue; {RETRIED}; {rest}"));
        assert_eq!(tested.waits_ms(), expected_ms, "{payment}; {rest}");
        // The repetition with the short wait is not on the fresh stack.
        let recurred = if expected_ms.contains(&6_000) { 2 } else { 3 };
        assert_eq!(tested.results, [Examination::WrongAnswer { recurred }], "{payment}; {rest}");
    }
}

#[test]
fn a_wrong_fallback_gets_no_wait() {
    let fault = fault_at(Some("GET /sum"), "api>db GET sum", CallFault::Fail);
    let tested = run(plan_steps(&[fault], 0), |script, _| match script.faults[..] {
        [] => (0, "GET /sum 200 =5; api>db GET sum"),
        _ => (1, "GET /sum 200 =0 waiting; api>db GET sum fails"),
    });
    assert_eq!((tested.waits_ms(), tested.verdict), (vec![], Verdict::Invalid));
}

#[test]
fn a_timeout_of_the_tests_leaves_a_wrong_answer_open_unless_the_wait_was_over() {
    for (flag, expected) in [("", Verdict::Unknown), ("overdue", Verdict::Invalid)] {
        let tested = tried(1, None, |script| {
            let timeout = if script.wait.is_some() { "FAILED sum - TimeoutError" } else { "" };
            format!("POST /pay 200 =ok {flag}; {RETRIED}; GET /sum 200 =7; {timeout}")
        });
        assert_eq!(tested.verdict, expected, "{}", tested.finding.summary);
    }
}

#[test]
fn a_write_counts_as_acknowledged_if_a_safe_retry_has_succeeded() {
    let names = |payment: &str| {
        let sent = format!("POST /pay {payment} refused; api>db SET b fails; GET /sum 200 =0 unchanged");
        let anomalies = tried(1, Some(2_000), |_| sent.clone()).finding.anomalies;
        Vec::from_iter(anomalies.iter().map(|anomaly| anomaly.name.to_string())).join(" ")
    };
    assert_eq!(["200 =ok key", "200 =ok", "503 key"].map(names), ["never-completed", "half-applied", ""]);
}

#[test]
fn an_unreadable_failure_gets_the_whole_wait_and_a_fresh_stack_only_once_for_each_route() {
    for (completes_ms, expected_ms) in [(20_000, &[6_000, 20_000, 6_000][..]), (2_000, &[2_000, 2_000])] {
        let sent = "POST /pay 200 encoded overdue; api>db SET b fails; GET /sum 200 =7";
        let tested = tried(2, Some(completes_ms), |_| sent.to_owned());
        assert_eq!(tested.waits_ms(), expected_ms);
        assert_eq!(tested.purposes.iter().filter(|purpose| **purpose == Purpose::Control).count(), 1);
        assert_eq!(tested.finding.measurements["account"]["trials"]["open"], 2);
    }
}
