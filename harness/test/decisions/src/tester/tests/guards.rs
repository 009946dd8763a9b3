//! The conditions that end an examination, or make it demand more.

use ordeal_core::suite::{Call, CallFault};

use super::*;
use crate::testing::kill_during;

const USUAL: &str = "POST /pay 200 =ok; api>db SET a; api>db SET b; api>db SET c; GET /sum 200 =5";

fn at_second_write(fault: CallFault) -> PlacedFault {
    let request = Some(Call { route: "POST /pay".to_owned(), nth: 1 });
    let [caller, callee, label] = ["api", "db", "SET b"].map(str::to_owned);
    let point = Box::new(Point { request, caller, callee, label, nth: 1 });
    let mut placed = PlacedFault { placement: Placement::AtCall { point, fault }, ..kill_during("") };
    placed.step.for_ms = 35_000;
    placed
}

/// The second write of the payment fails, and this follows.
fn failed(rest: &str) -> (i32, String) {
    (1, format!("POST /pay 200 =ok; api>db SET a; api>db SET b fails; {rest}"))
}

fn tried(
    fault: CallFault,
    completes_ms: Option<u64>,
    mut with_fault: impl FnMut(&Script) -> (i32, String),
) -> TestRun {
    let plan = Plan { faults: plan_steps(&[at_second_write(fault)], 0), ..plan(completes_ms) };
    let services = Services { names: vec!["api".to_owned(), "db".to_owned()], ..api_and_store() };
    run_plan(&plan, services, |script, _| {
        if script.faults.is_empty() { (0, USUAL.to_owned()) } else { with_fault(script) }
    })
}

/// The result of a failed write, with a promised time.
fn result(with_fault: impl FnMut(&Script) -> (i32, String)) -> CallResult {
    tried(CallFault::Fail, Some(20_000), with_fault).call_results.remove(0)
}

#[track_caller]
fn assert_not_judged(result: &CallResult, words: &str, expected_open: bool) {
    let CallResult::NotJudged { why, is_open, .. } = result else { panic!("{result:?}") };
    assert!(why.contains(words) && *is_open == expected_open, "{result:?}");
}

#[test]
fn a_call_has_failed_only_if_its_failure_is_a_violation() {
    let lost = |_: &Script| failed("GET /sum 200 =0 unchanged");
    assert_eq!(result(lost), CallResult::Failed);
    assert_not_judged(&tried(CallFault::Fail, None, lost).call_results[0], "only `--completes-within`", true);
    let void = |_: &Script| (1, "POST /pay 200 =void hit unchanged; api>db SET b fails".to_owned());
    assert_not_judged(&result(void), "honest refusal", true);
}

#[test]
fn a_test_that_times_out_during_a_wait_clears_the_stack_only_if_the_answer_became_right_in_time() {
    let with_wait = |flags: &'static str| {
        result(move |script| match script.wait {
            None => failed("GET /sum 200 =0"),
            Some(_) => failed(&format!("GET /sum 200 =5 {flags}; FAILED TimeoutError")),
        })
    };
    assert_eq!(with_wait("settled"), CallResult::Passed);
    assert_not_judged(&with_wait(""), "timed out while Ordeal waited", true);
    assert_not_judged(&with_wait("settled overdue"), "timed out while Ordeal waited", true);
}

#[test]
fn a_failure_that_is_another_on_a_fresh_stack_is_not_confirmed() {
    let mut has_waited = false;
    let found = result(|script| {
        let test = if has_waited && script.wait.is_none() { "other" } else { "sum" };
        has_waited |= script.wait.is_some();
        failed(&format!("GET /sum 200 =0 unchanged; FAILED {test}"))
    });
    assert_not_judged(&found, "did not recur", false);
}

#[test]
fn a_failure_that_no_wait_has_outlasted_is_not_confirmed() {
    assert_not_judged(&result(|_| failed("GET /sum 200 =0")), "did not recur", false);
}

#[test]
fn an_answer_that_is_missing_during_the_fault_is_only_listed() {
    for (answer, words) in [("503 hit", "got the error 503"), ("none hit", "got no answer")] {
        assert_not_judged(&result(|_| failed(&format!("GET /sum {answer}"))), words, false);
    }
}

#[test]
fn a_long_hold_shows_a_missing_timeout_only_if_the_suite_has_waited_for_all_of_it() {
    let held = |flag: &'static str| {
        let answer = |_: &Script| (0, format!("{USUAL} {flag}"));
        tried(CallFault::Silence, None, answer).call_results.remove(0)
    };
    assert_eq!(held("hangs"), CallResult::NoTimeout { waited_ms: 35_000 });
    assert_eq!(held("leaves"), CallResult::TimedOut);
    assert_not_judged(&held(""), "gave up before the call timed out", false);
}

#[test]
fn only_a_failure_has_a_diagram_which_shows_each_missing_write_once() {
    let labels = |trial: &Repetition| {
        let arrows = trial.sequence.iter().flat_map(|sequence| &sequence.calls);
        Vec::from_iter(arrows.map(|arrow| format!("{} ×{}", arrow.label, arrow.times)))
    };
    let lost = tried(CallFault::Fail, None, |_| failed("GET /sum 200 =0 unchanged"));
    assert_eq!(labels(&lost.repetitions[2]), ["SET a ×1", "SET b ×1", "SET c ×0"]);
    let passed = tried(CallFault::Fail, None, |_| (0, failed("GET /sum 200 =5").1));
    assert_eq!(passed.repetitions[2].sequence, None);
}

/// Examines a wrong answer after a restart. The closures get the number of the control or of the recurrence.
fn examined(
    control: impl Fn(u32) -> (i32, &'static str),
    recurrence: impl Fn(u32) -> (i32, &'static str),
) -> Examination {
    let call = Call { route: "PUT /a".to_owned(), nth: 1 };
    let restart = PlacedFault { placement: Placement::After { call }, ..kill_during("") };
    let mut controls = 0;
    let mut recurrences = 0;
    let tested = run(plan_steps(&[restart], 0), |script, _| match script.purpose {
        Purpose::Faults => (1, "PUT /a 200; GET /a 200 =0; FAILED sum"),
        Purpose::Control => {
            controls += 1;
            control(controls)
        }
        Purpose::Recurrence => {
            recurrences += 1;
            recurrence(recurrences)
        }
        _ => PASSES,
    });
    tested.results[0]
}

#[test]
fn a_control_that_fails_by_chance_raises_the_number_of_recurrences_unless_an_error_explains_it() {
    let with_second = |second| examined(|nth| if nth == 2 { second } else { PASSES }, |_| WRONG);
    assert_eq!(with_second(PASSES), Examination::WrongAnswer { recurred: 3 });
    assert_eq!(with_second(DOWN), Examination::WrongAnswer { recurred: 3 });
    assert_eq!(with_second(WRONG), Examination::WrongAnswer { recurred: 5 });
}

#[test]
fn a_wrong_answer_must_recur_in_the_same_test_and_mostly_with_proof() {
    const OTHER_TEST: (i32, &str) = (1, "PUT /a 200; GET /a 200 =0; FAILED other");
    const UNPROVED: (i32, &str) = (1, "PUT /a 200; GET /a 200 =0; TCP cut");
    for (recurrences, expected) in [
        (&[PASSES, WRONG, WRONG, WRONG, WRONG][..], Examination::WrongAnswer { recurred: 4 }),
        (&[WRONG, UNPROVED, WRONG], Examination::WrongAnswer { recurred: 3 }),
        (&[WRONG, UNPROVED, UNPROVED], Examination::Unproven),
        (&[PASSES, WRONG, UNPROVED, WRONG, UNPROVED], Examination::Unproven),
        (&[WRONG, PASSES, PASSES], Examination::Unproven),
        (&[PASSES, PASSES], Examination::NotRecurring),
        (&[OTHER_TEST, DOWN], Examination::NotRecurring),
    ] {
        let recurrence = |nth: u32| recurrences.get(nth as usize - 1).copied().unwrap_or(PASSES);
        assert_eq!(examined(|_| PASSES, recurrence), expected, "{recurrences:?}");
    }
}

#[test]
fn a_control_that_fails_clears_the_way_only_with_the_right_answer_and_other_tests() {
    for (control, expected) in [
        ("PUT /a 200; GET /a 200 =1; FAILED other", Examination::WrongAnswer { recurred: 3 }),
        ("PUT /a 200; GET /a 200 =0; FAILED other", Examination::Unproven),
        ("PUT /a 200; GET /a 200 =0; FAILED sum", Examination::AlsoWithout),
        ("PUT /a 200; GET /a 200 =1; FAILED sum", Examination::AlsoWithout),
        // It names no test, so it may have failed in the same one.
        ("PUT /a 200; GET /a 200 =1", Examination::Unproven),
    ] {
        let recurrence = |_| (1, "PUT /a 200; GET /a 200 =0; FAILED sum");
        assert_eq!(examined(|_| (1, control), recurrence), expected, "{control}");
    }
}

#[test]
fn three_proofs_in_five_recurrences_are_most_of_them() {
    let flaky = |nth| if nth == 2 { WRONG } else { PASSES };
    let recurrence = |nth| if nth > 3 { (1, "PUT /a 200; GET /a 200 =0; TCP cut") } else { WRONG };
    assert_eq!(examined(flaky, recurrence), Examination::WrongAnswer { recurred: 5 });
}

#[test]
fn each_sign_of_flakiness_demands_one_more_recurrence_up_to_eight() {
    let mut needed = attempts::RecurrencesNeeded::default();
    let after_each = [(); 7].map(|()| {
        needed.note_flakiness();
        needed.get()
    });
    assert_eq!(after_each, [4, 5, 6, 7, 8, 8, 8]);
}

#[test]
fn a_held_call_has_timed_out_if_the_stack_has_answered_the_request_that_waited_for_it() {
    let held = |flags: &'static str| {
        let answer = |_: &Script| (0, USUAL.replace("=ok", flags));
        tried(CallFault::Silence, None, answer).call_results.remove(0)
    };
    assert_eq!(held("=ok waiting was:504"), CallResult::TimedOut);
    assert_not_judged(&held("=ok waiting"), "gave up before the call timed out", false);
}

#[test]
fn a_call_that_is_not_made_has_not_held() {
    assert_eq!(result(|_| (0, format!("{USUAL} missed"))), CallResult::NotReached);
}

#[test]
fn a_failure_at_a_call_whose_recurrences_prove_nothing_is_an_open_question() {
    let found = result(|script| {
        let connection =
            if script.purpose == Purpose::Faults || script.wait.is_some() { "" } else { "TCP cut" };
        failed(&format!("api>db SET b; api>db SET c; GET /sum 200 =7; {connection}"))
    });
    assert_not_judged(&found, "its cause is not proved", true);
}

#[test]
fn a_failure_has_an_earlier_cause_only_if_it_is_of_the_same_kind_in_the_same_place() {
    let no_recovery = Examination::NoRecovery { last: 9 };
    let wrong_answer = Examination::WrongAnswer { recurred: 3 };
    let kill = |node: &str| {
        let mut fault = kill_during("");
        fault.step.args = json!({ "node": node });
        fault
    };
    let mut found = findings::Findings::default();
    for (repetition, examination, node, subject) in
        [(3, wrong_answer, "api", Some("POST /pay")), (7, no_recovery, "db", None)]
    {
        let faults = vec![kill(node)];
        let subject = subject.map(str::to_owned);
        found.add_confirmed(findings::ConfirmedFailure {
            repetition,
            examination,
            faults,
            subject,
            is_unusual: false,
        });
    }
    assert_eq!(
        ["db", "api", "cache"].map(|node| found.no_recovery_after(&kill(node))),
        [Some(7), None, None]
    );
    assert_eq!(
        [3, 7, 8].map(|number| found.examination_of(number)),
        [Some(wrong_answer), Some(no_recovery), None]
    );
    for (subject, kind, is_unusual, expected) in [
        ("POST /pay", Examination::WrongAnswer { recurred: 0 }, false, Some(3)),
        ("POST /refund", wrong_answer, false, None),
        ("POST /pay", wrong_answer, true, None),
        ("POST /pay", Examination::Unproven, false, None),
    ] {
        assert_eq!(found.earlier_failure_of(subject, kind, is_unusual), expected, "{subject} {kind:?}");
    }
}

#[test]
fn a_control_excuses_only_the_same_failure_of_the_same_test() {
    let verdict = |with_fault: &'static str, delayed: &'static str| {
        let tested = run(Vec::new(), |script, _| match script.purpose {
            _ if restarts_the_store(script) => (1, format!("PUT /a 200 slow; GET /a 200 =0; {with_fault}")),
            Purpose::Control => (1, format!("PUT /a 200 slow; GET /a 200 =1; {delayed}")),
            _ => (0, PASSES.1.to_owned()),
        });
        tested.verdict
    };
    let late = "FAILED test_time - 2.1 s";
    assert_eq!(verdict("FAILED test_time - 2.7 s", late), Verdict::Valid);
    assert_eq!(verdict("FAILED test_time - 2.7 s; FAILED test_sum - 0 != 1", late), Verdict::Invalid);
    assert_eq!(verdict("FAILED test_time - the sum is wrong", late), Verdict::Unknown);
}

#[test]
fn a_refusal_that_resembles_an_expected_one_is_probed_for_its_usual_answer() {
    let mut goals = Vec::new();
    let tested = run(Vec::new(), |script, _| {
        goals.extend(script.probe.as_ref().map(|probe| probe.goal));
        if restarts_the_store(script) {
            (1, "PUT /a 200; POST /buy 400 =unknown forever")
        } else {
            (0, "PUT /a 200; POST /buy 400 =sold")
        }
    });
    assert_eq!((tested.verdict, goals), (Verdict::Invalid, vec![crate::ProbeGoal::UsualAnswer]));
}

#[test]
fn a_control_has_only_the_delays_of_the_faults_that_are_repeated() {
    let restart_after = |route: &str| {
        let call = Call { route: route.to_owned(), nth: 1 };
        PlacedFault { placement: Placement::After { call }, ..kill_during("") }
    };
    let mut delayed = Vec::new();
    let tested = run(plan_steps(&["PUT /a", "PUT /b"].map(restart_after), 0), |script, _| {
        delayed.extend(script.side_effects.keys().map(|call| call.route.clone()));
        match script.faults.len() {
            0 => (0, "PUT /a 200; GET /a 200 =1; PUT /b 200"),
            1 => (1, "PUT /a 200 slow hit; GET /a 200 =0; PUT /b 200"),
            _ => (1, "PUT /a 200 slow hit; GET /a 200 =0; PUT /b 503 slow hit"),
        }
    });
    assert_eq!((tested.verdict, delayed), (Verdict::Invalid, vec!["PUT /a".to_owned(); 3]));
}
