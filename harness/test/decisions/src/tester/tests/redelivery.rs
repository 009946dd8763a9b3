//! A simulated job that adds to a sum, and does so again if it is delivered twice.

use ordeal_core::suite::CallFault;

use super::*;
use crate::testing::kill_during;

const JOB: &str = "worker>db SET sum; worker>queue ACK job";
const INTERRUPTED_JOB: &str = "worker>db SET sum lost";

fn lost_response() -> PlacedFault {
    let [caller, callee, label] = ["worker", "db", "SET sum"].map(str::to_owned);
    let point = Box::new(Point { request: None, caller, callee, label, nth: 1 });
    PlacedFault { placement: Placement::AtCall { point, fault: CallFault::LoseResponse }, ..kill_during("") }
}

fn suite(calls: &str, sum: u32) -> (i32, String) {
    ((sum != 5).into(), format!("POST /pay 200 =ok; {calls}; GET /sum 200 ={sum}"))
}

#[test]
fn a_job_that_an_earlier_fault_has_left_is_not_taken_for_the_redelivery() {
    let steps = [plan_steps(&[kill_during("POST /pay")], 0), plan_steps(&[lost_response()], 1)].concat();
    let mut has_old_job = false;
    let tested = run(steps, |script, history| {
        has_old_job &= history.repetitions > 1;
        match (script.at_call(), script.wait) {
            (None, _) => {
                has_old_job |= !script.faults.is_empty();
                suite(JOB, 5)
            }
            (Some(_), None) => suite(INTERRUPTED_JOB, 5),
            (Some(_), Some(_)) => {
                let sum = if has_old_job { 5 } else { 10 };
                suite(&format!("{INTERRUPTED_JOB}; {JOB}"), sum)
            }
        }
    });
    assert!(matches!(tested.results[..], [Examination::WrongAnswer { .. }]), "{:?}", tested.purposes);
}

#[test]
fn an_older_job_that_comes_during_the_trial_does_not_shorten_the_wait() {
    let with_further_job = format!("{INTERRUPTED_JOB}; {JOB}");
    let tested = run(plan_steps(&[lost_response()], 0), |script, _| match (script.at_call(), script.wait) {
        (None, _) => suite(JOB, 5),
        (Some(_), None) => suite(&with_further_job, 5),
        (Some(_), Some((_, ..8_000))) => suite(&format!("{INTERRUPTED_JOB} quiet unchanged"), 5),
        (Some(_), Some(_)) => suite(&with_further_job, 10),
    });
    assert!(matches!(tested.results[..], [Examination::WrongAnswer { .. }]), "{:?}", tested.purposes);
}

#[test]
fn no_unfinished_job_counts_as_held_if_the_tests_cannot_wait_for_it() {
    let plan = Plan { faults: plan_steps(&[lost_response(), lost_response()], 0), ..plan(None) };
    let mut stack = Simulated::new(api_and_store(), |script: &Script, _: &StackHistory| {
        match (script.at_call(), script.wait) {
            (None, _) => suite(JOB, 5),
            (Some(_), None) => suite(INTERRUPTED_JOB, 5),
            (Some(_), Some(_)) => {
                (1, format!("POST /pay 200 =ok; {INTERRUPTED_JOB}; GET /sum - slow; FAILED TimeoutError"))
            }
        }
    });
    finish(test_stack(&mut stack, &plan, &FaultShare::ALL));
    let tried = stack.events.iter().filter(|event| event.f == "call-tried");
    let results = Vec::from_iter(tried.map(|event| event.value["result"]["is"].clone()));
    assert_eq!(results, ["not-judged", "not-judged"]);
    assert_eq!(stack.scripts.iter().filter(|script| script.wait.is_some()).count(), 1);
}

#[test]
fn no_job_is_awaited_again_once_the_stack_has_done_nothing_for_a_whole_wait() {
    for (flags, expected) in [("quiet unchanged", 1), ("unchanged", 2), ("quiet", 2)] {
        let mut waits = 0;
        run(plan_steps(&[lost_response(), lost_response()], 0), |script, _| {
            waits += u32::from(script.wait.is_some());
            if script.faults.is_empty() {
                suite(JOB, 5)
            } else {
                suite(&format!("{INTERRUPTED_JOB} {flags}"), 5)
            }
        });
        assert_eq!(waits, expected, "{flags}");
    }
}

#[test]
fn a_job_that_was_done_twice_during_the_trial_needs_only_a_short_wait() {
    let twice = format!("{INTERRUPTED_JOB}; {JOB}");
    let tested = run(plan_steps(&[lost_response()], 0), |script, _| {
        suite(if script.faults.is_empty() { JOB } else { &twice }, 5)
    });
    assert_eq!((tested.waits_ms(), tested.call_results), (vec![3_000], vec![CallResult::Passed]));
}

/// The trial passes with an unfinished job. The closure gets the number of the repetition that waits for it.
fn awaited(with_wait: impl Fn(u32) -> (i32, String)) -> TestRun {
    let mut waits = 0;
    run(plan_steps(&[lost_response()], 0), |script, _| match (script.at_call(), script.wait) {
        (None, _) => suite(JOB, 5),
        (Some(_), None) => suite(INTERRUPTED_JOB, 5),
        (Some(_), Some(_)) => {
            waits += 1;
            with_wait(waits)
        }
    })
}

#[test]
fn a_harmful_redelivery_may_stay_away_once_and_must_then_recur_once_more() {
    for (harmless, expected) in [
        (&[][..], Examination::WrongAnswer { recurred: 3 }),
        (&[2], Examination::WrongAnswer { recurred: 4 }),
    ] {
        let sum = |nth| if harmless.contains(&nth) { 5 } else { 10 };
        let tested = awaited(|nth| suite(&format!("{INTERRUPTED_JOB}; {JOB}"), sum(nth)));
        assert_eq!(tested.results, [expected], "{harmless:?}");
    }
}

#[test]
fn a_held_test_shows_a_harmful_redelivery_only_by_a_wrong_answer_after_the_job() {
    let unfinished = suite(INTERRUPTED_JOB, 10);
    let right_answer = (1, suite(&format!("{INTERRUPTED_JOB}; {JOB}"), 5).1);
    for failure in [unfinished, right_answer] {
        let tested = awaited(|_| failure.clone());
        assert_eq!(tested.results, [], "{failure:?}");
        assert!(matches!(tested.call_results[..], [CallResult::NotJudged { is_open: false, .. }]));
    }
}

#[test]
fn an_unfinished_job_counts_as_a_backlog_until_the_whole_wait_is_over() {
    for (since_ms, expected_ms) in [(1_000, 1_000), (9_999, 9_999), (10_000, 0), (11_000, 0)] {
        let mut tester = recorded(plan(Some(10_000)), |script, _| {
            suite(if script.faults.is_empty() { JOB } else { INTERRUPTED_JOB }, 5)
        });
        let script = Script::new(Purpose::Faults, &[lost_response()]);
        finish(tester.repeat_at_call(script.clone()));
        tester.stack.now_ms += since_ms - tester.stack.repetition_ms;
        finish(tester.repeat_at_call(script));
        let backlogs_ms = Vec::from_iter(tester.stack.scripts.iter().map(|script| script.backlog_ms));
        assert_eq!(backlogs_ms, [0, expected_ms]);
    }
}

#[test]
fn a_call_in_a_job_is_aimed_at_only_after_the_jobs_of_the_last_repetition() {
    let trailing = crate::ServiceCall { began_ms: 700, ..ran("worker>db SET late").calls.remove(0) };
    let in_job = Script::new(Purpose::Faults, &[lost_response()]);
    for (script, expected_ms) in [(in_job, vec![1_400]), (failing_payment(), vec![])] {
        let services = Services { idle_calls: vec![trailing.clone()], ..api_and_store() };
        let mut tester = recorded_on(plan(None), services, |_, _| suite(JOB, 5));
        finish(tester.repeat_at_call(script));
        assert_eq!(tester.stack.sleeps_ms, expected_ms);
    }
}
