//! A payment that gets an error, in a suite that fails whenever Ordeal substitutes an answer.

use super::*;

/// `flags` returns those of the payment with the fault. The usual answer has a new id each time if it `is_fresh`.
fn result(is_fresh: bool, flags: impl Fn(&Script) -> &'static str) -> CallResult {
    let plan = Plan { faults: plan_steps(&failing_payment().faults, 0), ..plan(Some(20_000)) };
    let mut id = 0;
    let mut tested = run_plan(&plan, api_and_store(), |script, _| {
        id += u32::from(is_fresh);
        let payment = format!("POST /pay 200 =p{id}");
        if !script.faults.is_empty() {
            (1, format!("{payment} {} overdue; api>db SET b fails; GET /sum 200 =7", flags(script)))
        } else if script.substituted.is_some() {
            (1, format!("{payment}; api>db SET b; GET /sum 200 =7"))
        } else {
            (0, format!("{payment}; api>db SET b; GET /sum 200 =5"))
        }
    });
    tested.call_results.remove(0)
}

#[test]
fn a_failure_that_the_substituted_answer_alone_causes_is_only_listed() {
    let CallResult::NotJudged { why, is_open, .. } = result(false, |_| "refused") else { panic!() };
    assert!(why.contains("also fail without the fault") && !is_open, "{why}");
}

#[test]
fn if_the_tests_need_a_fresh_id_the_calls_can_clear_the_stack_but_not_convict_it() {
    for (at_once, after_wait, is_cleared) in [
        ("refused", "refused", true),
        ("refused partial", "refused", true),
        ("refused partial", "refused partial", false),
        // The write has got no error this time, so its calls say nothing.
        ("refused partial", "", false),
    ] {
        let found = result(true, |script| match script.wait {
            Some((Wait::UntilWork, _)) => after_wait,
            _ => at_once,
        });
        match found {
            CallResult::Passed => assert!(is_cleared, "{at_once}, then {after_wait}"),
            CallResult::NotJudged { why, is_open: true, .. } if why.contains("need a value") => {
                assert!(!is_cleared, "{at_once}, then {after_wait}");
            }
            other => panic!("{at_once}, then {after_wait}: {other:?}"),
        }
    }
}
