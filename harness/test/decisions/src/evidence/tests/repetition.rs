use ordeal_core::Settings;
use ordeal_core::suite::{Examination, Reconnection};

use super::*;
use crate::evidence::promises::is_violation;

const USUAL: &str = "POST /pay 200 =ok; GET /sum 200 =5";
const WRONG: &str = "POST /pay 200 =ok; GET /sum 200 =7";

fn plain() -> Script {
    Script::without_faults(Purpose::Healed)
}

fn faulty() -> Script {
    Script::new(Purpose::Faults, &[kill_during("POST /pay")])
}

fn result(usual: &str, script: &Script, exit_code: i32, sent: &str) -> RepetitionResult {
    compared(&mut recording(usual), script, observe(script, exit_code, sent))
}

#[test]
fn a_repetition_is_not_judged_without_its_faults_or_its_service() {
    for (flag, has_lost_service, expected) in [
        ("", false, None),
        ("missed", false, Some(InconclusiveReason::NoFault)),
        ("", true, Some(InconclusiveReason::ServiceExited)),
    ] {
        let observed = Observation { has_lost_service, ..observe(&faulty(), 1, &format!("{WRONG} {flag}")) };
        let failed = compared(&mut recording(USUAL), &faulty(), observed);
        assert_eq!(failed.cause.is_some(), expected.is_none(), "{expected:?}");
        assert_eq!(failed.record.inconclusive, expected);
    }
}

#[test]
fn the_answers_of_a_pass_are_learnt_unless_a_write_has_got_an_error() {
    for (flag, expected) in [("", true), ("refused", false)] {
        let mut recording = recording(USUAL);
        let passed = compared(&mut recording, &faulty(), observe(&faulty(), 0, &format!("{WRONG} {flag}")));
        assert_eq!(recording.baseline.allows(&first("GET /sum"), &passed.observed.requests[1]), expected);
    }
}

#[test]
fn only_a_pass_without_faults_and_retries_can_refute_a_prediction() {
    let suite = |user: u32, receipt: u32| format!("POST /users 201 ={user}; POST /pay 200 ={receipt}");
    for (script, flag, expected) in [(plain(), "", "1"), (plain(), "twice", "7"), (faulty(), "", "7")] {
        // The two counters are in step at first.
        let mut recording = Recording::new(&[ran(&suite(1, 1)), ran(&suite(2, 2))], Services::default());
        compared(&mut recording, &script, observe(&script, 0, &format!("{} {flag}", suite(3, 4))));
        let (_, reply) = recording.baseline.predict_answer(&ran(&suite(7, 0)).requests).unwrap();
        assert_eq!(reply.body.as_deref(), Some(expected), "{:?} {flag}", script.purpose);
    }
}

#[test]
fn a_suite_has_skipped_its_tests_if_it_sends_less_than_half_of_its_requests() {
    let usual = format!("{USUAL}; {USUAL}");
    let has_passed = |sent| result(&usual, &plain(), 0, sent).has_passed();
    assert_eq!([USUAL, "POST /pay 200 =ok"].map(has_passed), [true, false]);
}

#[test]
fn a_failure_without_faults_says_nothing_if_requests_were_left_out() {
    for (script, requests_left_out, expected) in
        [(plain(), 1, Some(InconclusiveReason::TooManyRequests)), (plain(), 0, None), (faulty(), 1, None)]
    {
        let observed = Observation { requests_left_out, ..observe(&script, 1, WRONG) };
        assert_eq!(compared(&mut recording(USUAL), &script, observed).record.inconclusive, expected);
    }
}

#[test]
fn without_answers_a_fault_has_met_the_traffic_if_it_hit_a_connection() {
    for (script, sent, expected) in
        [(faulty(), "TCP hit", Some(1)), (faulty(), "TCP", Some(0)), (plain(), "TCP", None)]
    {
        assert_eq!(result("TCP", &script, 0, sent).record.met, expected, "{sent}");
    }
}

#[test]
fn without_answers_a_failed_connection_excuses_a_failure_and_does_not_spoil_a_pass() {
    for (exit_code, sent, expected) in [
        (1, "TCP; TCP cut", Some(InconclusiveReason::Connection { port: 5432 })),
        (1, "TCP; TCP", None),
        (0, "TCP; TCP cut", None),
    ] {
        assert_eq!(result("TCP; TCP", &plain(), exit_code, sent).record.inconclusive, expected, "{sent}");
    }
}

#[test]
fn an_answer_that_may_be_late_is_a_difference_only_after_a_wait() {
    let waiting = failing_payment().with_wait(Wait::AtReads, 1_000);
    for (script, last, expected) in [
        (&failing_payment(), "200 =7", None),
        (&waiting, "200 =7", Some("7")),
        (&failing_payment(), "200 =7 unsettled", Some("7")),
    ] {
        let failed = result(USUAL, script, 1, &format!("{WRONG}; GET /sum {last}"));
        assert_eq!(failed.record.difference.map(|it| it.got.text).as_deref(), expected, "{last}");
    }
}

#[test]
fn a_failure_is_unreadable_if_it_is_neither_proved_nor_known_to_precede_a_disruption() {
    let is_unreadable = |rest| result(USUAL, &faulty(), 1, rest).has_unreadable_failure();
    let with_connection = format!("{USUAL}; TCP");
    let before_disruption = format!("{WRONG}; TCP cut");
    assert_eq!([&with_connection, WRONG, &before_disruption].map(is_unreadable), [true, false, false]);
}

#[test]
fn a_limit_of_time_needs_a_promise_and_an_unusual_answer_leaves_only_a_missing_recovery() {
    let promised =
        Settings { suite_completes_ms: Some(1), suite_reconnects: Some(true), ..Settings::default() };
    let mut usual = result(USUAL, &faulty(), 1, WRONG).record;
    usual.reconnection = Some(Reconnection::Never);
    let unusual = result(USUAL, &faulty(), 1, "POST /pay 200 =void hit").record;
    for (examination, expected) in [
        (Examination::NoRecovery { last: 4 }, [true, true, true]),
        (Examination::WrongAnswer { recurred: 3 }, [true, true, false]),
        (Examination::HalfApplied { resent: 4, answered: 5 }, [false, true, false]),
        (Examination::NeverCompleted { last: 4 }, [false, true, false]),
        (Examination::Stuck { recurred: 3 }, [false, true, false]),
        (Examination::Unproven, [false, false, false]),
    ] {
        let cases = [(&Settings::default(), &usual), (&promised, &usual), (&promised, &unusual)];
        let found = cases.map(|(settings, trial)| is_violation(settings, trial, examination));
        assert_eq!(found, expected, "{examination:?}");
    }
}
