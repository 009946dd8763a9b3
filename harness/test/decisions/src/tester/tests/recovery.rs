//! When a healed stack is checked, and how long it may fail.

use std::time::Duration;

use ordeal_core::TimeLimit;

use super::*;
use crate::tester::recovery::Recovery;
use crate::testing::kill_during;

const DURING_FAULT: (i32, &str) = (1, "PUT /a 503 hit");

fn kill() -> Script {
    Script::new(Purpose::Faults, &[kill_during("PUT /a")])
}

/// How a stack ends that always has this answer, and after how long.
fn awaited(completes_ms: Option<u64>, answer: (i32, &str)) -> (Recovery, u64) {
    let mut tester =
        recorded(plan(completes_ms), |_, history| if history.repetitions > 2 { answer } else { PASSES });
    let began_ms = tester.stack.now_ms;
    let recovery = finish(tester.await_recovery());
    (recovery, tester.stack.now_ms - began_ms)
}

#[test]
fn a_healed_stack_may_be_wrong_for_ten_seconds_or_as_promised_and_down_for_the_time_of_a_start() {
    // The pauses grow by a quarter, so repetitions end after 1, 3, 5, 7.25, 10.062, 13.577, … and 30.328 s.
    for (completes_ms, answer, expected_ms) in [
        (None, WRONG, 10_062),
        (Some(10_062), WRONG, 10_062),
        (Some(10_063), WRONG, 13_577),
        (None, DOWN, 30_328),
    ] {
        let (recovery, waited_ms) = awaited(completes_ms, answer);
        assert!(matches!(recovery, Recovery::Broken(_)));
        assert_eq!(waited_ms, expected_ms, "{completes_ms:?} {answer:?}");
    }
}

#[test]
fn a_stack_that_makes_progress_gets_a_multiple_of_that_time() {
    let (recovery, waited_ms) = awaited(None, (1, "PUT /a 503 =replaying"));
    let bound_ms = TimeLimit::chosen(Duration::from_secs(30)).bound().as_millis() as u64;
    assert!(matches!(recovery, Recovery::Progressing { .. }));
    assert!((bound_ms..2 * bound_ms).contains(&waited_ms), "{waited_ms}");
}

#[test]
fn a_wrong_answer_just_before_a_recovery_is_a_sign_of_flakiness_and_an_error_is_not() {
    for (answer, expected) in [(WRONG, 4), (DOWN, 3)] {
        let mut tester =
            recorded(plan(None), |_, history| if history.repetitions == 3 { answer } else { PASSES });
        assert!(matches!(finish(tester.await_recovery()), Recovery::Recovered));
        assert_eq!(tester.recurrences.get(), expected, "{answer:?}");
    }
}

#[test]
fn lasting_wrong_answers_are_blamed_on_a_fault_only_if_no_failed_test_can_have_left_them() {
    let before_suite = PlacedFault { placement: Placement::BeforeSuite, ..kill_during("") };
    let at_call = failing_payment().faults.remove(0);
    for (fault, trial, expected) in [
        (&before_suite, WRONG, true),
        (&before_suite, PASSES, false),
        (&before_suite, (1, "PUT /a 404 missed"), false),
        (&at_call, PASSES, true),
        (&at_call, WRONG, false),
        (&at_call, DOWN, true),
        (&at_call, (1, "PUT /a 503; TCP"), false),
    ] {
        let mut tester =
            recorded(plan(None), |script, history| match (script.faults.len(), history.faults) {
                (0, 0) => PASSES,
                (0, _) => WRONG,
                _ => trial,
            });
        let last = finish(tester.confirm_no_recovery(std::slice::from_ref(fault)));
        assert_eq!(last.is_some(), expected, "{} {trial:?}", fault.placement);
    }
}

#[test]
fn a_failed_check_is_examined_unless_a_test_that_failed_at_a_call_can_explain_it() {
    for (script, trial, healed, expected) in [
        (kill(), WRONG, PASSES, "Healed"),
        (failing_payment(), WRONG, WRONG, "Healed Fresh"),
        (failing_payment(), WRONG, DOWN, "Healed Healed"),
        (failing_payment(), PASSES, WRONG, "Healed Healed"),
        (kill(), WRONG, WRONG, "Healed Healed"),
    ] {
        let mut tester = recorded(plan(None), |_, history| match history.repetitions {
            3 => trial,
            4 => WRONG,
            5 => healed,
            _ => PASSES,
        });
        let suspect = finish(tester.repeat(script));
        tester.health.check_later(&suspect);
        finish(tester.repeat(Script::without_faults(Purpose::Control)));
        tester.stack.events.clear();
        finish(tester.ensure_working_stack());
        assert_eq!(tester.stack.take_purposes(), expected, "{trial:?} {healed:?}");
    }
}

#[test]
fn a_fresh_stack_needs_no_check() {
    let mut tester = recorded(plan(None), |script, _| if script.faults.is_empty() { PASSES } else { DOWN });
    finish(tester.repeat(kill()));
    finish(tester.renew());
    finish(tester.ensure_working_stack());
    assert_eq!(tester.stack.take_purposes(), "Faults Fresh");
}

#[test]
fn the_check_is_put_off_for_four_expected_failures_unless_a_failure_has_lasted() {
    for (is_fragile, expected) in [
        (false, "Faults Faults Faults Faults Faults Healed".to_owned()),
        (true, ["Faults Healed"; 5].join(" ")),
    ] {
        let mut tester =
            recorded(plan(None), |script, _| if script.faults.is_empty() { PASSES } else { DURING_FAULT });
        if is_fragile {
            tester.health.note_lasting_failure();
        }
        for _ in 0..5 {
            finish(tester.try_service_fault(kill()));
        }
        assert_eq!(tester.stack.take_purposes(), expected);
    }
}

#[test]
fn retries_take_at_most_a_third_of_the_time_for_a_start() {
    for (ready_timeout_ms, expected_ms) in [(9_000, 3_000), (60_000, 10_000)] {
        let mut tester = recorded(Plan { ready_timeout_ms, ..plan(None) }, |_, _| PASSES);
        finish(tester.repeat(kill()));
        assert_eq!(tester.stack.scripts[0].retry_ms, expected_ms);
    }
}

#[test]
fn only_a_suite_whose_answers_are_hidden_gets_the_time_for_a_recovery_within_a_repetition() {
    for (suite, expected_ms) in [((0, "TCP"), Some(30_000)), (PASSES, None)] {
        let mut tester = recorded(plan(None), |_, _| suite);
        finish(tester.repeat(kill()));
        assert_eq!(tester.stack.scripts[0].recovery_ms, expected_ms);
    }
}

#[test]
fn each_fresh_stack_gets_the_setup() {
    for (suite_setup, expected) in [(None, "Fresh"), (Some("./migrate".to_owned()), "Fresh Setup")] {
        let mut plan = plan(None);
        plan.settings.suite_setup = suite_setup;
        let mut tester = recorded(plan, |_, _| PASSES);
        finish(tester.renew());
        assert_eq!(tester.stack.take_purposes(), expected);
    }
}
