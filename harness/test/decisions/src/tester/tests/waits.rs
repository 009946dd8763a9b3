//! The steps in which a fault at a call is repeated with a wait.

use ordeal_core::suite::OnError;

use super::simulated::now;
use super::*;
use crate::evidence::not_judged::NotJudged;
use crate::tester::waits::{CallFailure, EarlyEnd};

const USUAL: &str = "POST /pay 200 =ok; api>db SET b; GET /sum 200 =5; GET /log 200 =paid";
const WRONG_SUM: &str = "GET /sum 200 =7; GET /log 200 =paid";
const WRONG_LOG: &str = "GET /sum 200 =5; GET /log 200 =empty";
const SHORT_MS: u64 = 6_000;
const WHOLE_MS: u64 = 20_000;

/// A tester whose trial has just failed. With the fault, the suite reads `at_once`, or else `with_wait`.
fn after_trial<'a>(
    usual: &'a str,
    at_once: &'a str,
    with_wait: &'a str,
) -> (Tester<'a, Simulated<'a>>, CallFailure) {
    let mut tester = recorded(plan(Some(WHOLE_MS)), move |script, _| {
        if script.faults.is_empty() {
            return (0, usual.to_owned());
        }
        let reads = if script.wait.is_some() { with_wait } else { at_once };
        (1, format!("POST /pay 200 =ok; api>db SET b fails; {reads}"))
    });
    let trial = finish(tester.repeat_at_call(failing_payment()));
    let Ok(failure) = tester.analyse(trial.recurrence(), trial) else { panic!("it can be judged") };
    tester.stack.events.clear();
    (tester, failure)
}

#[test]
fn a_failure_stands_after_a_timeout_of_the_tests_only_if_ordeal_has_seen_that_waiting_does_not_help() {
    const BOTH_WRONG: &str = "GET /sum 200 =7; GET /log 200 =empty";
    for (at_once, with_wait, wait_ms, stands) in [
        (WRONG_SUM, "GET /sum 200 =7 unsettled quiet", WHOLE_MS, true),
        (WRONG_SUM, "GET /sum 200 =7 unsettled same", WHOLE_MS, true),
        (WRONG_SUM, "GET /sum 200 =8 unsettled", WHOLE_MS, false),
        (BOTH_WRONG, "GET /sum 200 =7 unsettled same", WHOLE_MS, false),
        (WRONG_LOG, "GET /sum 200 =7 unsettled same", WHOLE_MS, false),
        // After a short wait in which the stack is idle, the whole one decides.
        (WRONG_SUM, "GET /sum none quiet", SHORT_MS, true),
        (WRONG_SUM, "GET /sum none quiet", WHOLE_MS, false),
        (WRONG_SUM, "GET /sum none", SHORT_MS, false),
    ] {
        let timed_out = format!("{with_wait} overdue; FAILED sum - TimeoutError");
        let (mut tester, failure) = after_trial(USUAL, at_once, &timed_out);
        match now(tester.expect_failure_despite_wait(&failure, wait_ms)) {
            Ok(_) => assert!(stands, "{at_once}, then {with_wait} for {wait_ms} ms"),
            Err(EarlyEnd::NotJudged(NotJudged::SuiteGaveUp)) if !stands => {}
            Err(_) => panic!("{at_once}, then {with_wait} for {wait_ms} ms"),
        }
    }
}

#[test]
fn an_answer_that_becomes_right_clears_only_a_failure_at_that_request() {
    for (at_once, expected) in [(WRONG_SUM, true), (WRONG_LOG, false)] {
        let (mut tester, failure) =
            after_trial(USUAL, at_once, "GET /sum 200 =5 settled; FAILED TimeoutError");
        let ended = now(tester.expect_failure_despite_wait(&failure, WHOLE_MS));
        assert_eq!(matches!(ended, Err(EarlyEnd::Passed)), expected, "{at_once}");
    }
}

#[test]
fn a_wait_at_reads_is_enough_unless_it_may_have_gone_into_the_wrong_read() {
    let unordered = format!("{USUAL} overlaps");
    for (usual, with_wait, expected) in [
        (USUAL, WRONG_LOG, Wait::AtReads),
        (&unordered, WRONG_SUM, Wait::AtReads),
        (&unordered, WRONG_LOG, Wait::UntilWork),
    ] {
        let with_wait = format!("{with_wait} overdue");
        let (mut tester, failure) = after_trial(usual, WRONG_SUM, &with_wait);
        let waited = now(tester.expect_failure_despite_wait(&failure, SHORT_MS)).ok().unwrap();
        assert_eq!(waited.script.wait, Some((expected, SHORT_MS)), "{usual}, then {with_wait}");
    }
}

#[test]
fn the_stack_is_checked_before_the_whole_wait_and_before_a_short_one_only_if_it_is_fragile() {
    for (wait_ms, is_fragile, expected) in [
        (SHORT_MS, false, "Recurrence"),
        (SHORT_MS, true, "Healed Recurrence"),
        (WHOLE_MS, false, "Healed Recurrence"),
    ] {
        let (mut tester, failure) = after_trial(USUAL, WRONG_SUM, "GET /sum 200 =7 overdue");
        if is_fragile {
            tester.health.note_lasting_failure();
        }
        assert!(now(tester.expect_failure_despite_wait(&failure, wait_ms)).is_ok());
        assert_eq!(tester.stack.take_purposes(), expected, "{wait_ms} {is_fragile}");
    }
}

#[test]
fn the_short_wait_is_half_again_as_long_as_the_stack_has_needed_to_settle() {
    for (waited_ms, flag, expected_ms) in
        [(1_000, "", SHORT_MS), (8_000, "", 12_000), (8_000, "overdue", SHORT_MS), (18_000, "", WHOLE_MS)]
    {
        let with_wait = format!("{WRONG_SUM} {flag}");
        let (mut tester, failure) = after_trial(USUAL, WRONG_SUM, &with_wait);
        assert!(now(tester.expect_failure(&failure.script.with_wait(Wait::UntilWork, waited_ms))).is_ok());
        assert_eq!(tester.short_wait_ms(), expected_ms, "{waited_ms} {flag}");
    }
}

#[test]
fn both_hypotheses_take_turns_on_a_fresh_stack_and_more_often_if_the_suite_is_flaky() {
    for (flaky_signs, rounds) in [(0, 1), (2, 3)] {
        let (mut tester, resent) = after_trial(USUAL, WRONG_SUM, "");
        for _ in 0..flaky_signs {
            tester.recurrences.note_flakiness();
        }
        let answered = Script { on_error: OnError::UsualAnswer, ..resent.script.clone() };
        let failures = [resent.to_repeat(), (&answered, &resent.result)];
        let control = Script::without_faults(Purpose::Control);
        assert!(now(tester.expect_recurrence_on_fresh_stack(&failures, control)).is_ok());
        let recurrences = tester.stack.scripts.iter().filter(|script| script.purpose == Purpose::Recurrence);
        let hypotheses = Vec::from_iter(recurrences.map(|script| script.on_error));
        assert_eq!(hypotheses, [OnError::Resend, OnError::UsualAnswer].repeat(rounds));
    }
}
