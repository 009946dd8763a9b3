//! A simulated suite of six tests in three files, each of which makes a payment of two writes.

mod selections;

use ordeal_core::suite::{Call, CallFault};

use super::*;
use crate::testing::kill_during;
use crate::trials::call_queue::trial_id;

const TESTS: [&str; 6] = ["a::1", "a::2", "b::1", "b::2", "c::1", "c::2"];
/// What a test does: without faults; with the fault, if the stack copes and if it does not; and if data is missing.
const PAYS: &str = "POST /pay 200 =ok; api>db SET a; api>db SET b; GET /sum 200 =5";
const COPES: &str = "POST /pay 200 =ok; api>db SET a; api>db SET b fails; api>db SET b; GET /sum 200 =5";
const HALF_APPLIES: &str =
    "POST /pay 200 =ok refused; api>db SET a; api>db SET b fails; GET /sum 200 =7 unchanged";
const LACKS_DATA: &str = "POST /pay 404";

/// A failure of the second write of this payment in the suite.
fn fault(nth: u32) -> PlacedFault {
    let [caller, callee, label] = ["api", "db", "SET b"].map(str::to_owned);
    let request = Some(Call { route: "POST /pay".to_owned(), nth });
    let point = Box::new(Point { request, caller, callee, label, nth: 1 });
    PlacedFault { placement: Placement::AtCall { point, fault: CallFault::Fail }, ..kill_during("") }
}

/// One execution of a test.
struct Execution<'a> {
    test: &'a str,
    /// The selection, or `all`.
    scope: &'a str,
    is_hit: bool,
    /// The tests that have run on this stack.
    earlier: &'a [&'a str],
}

/// Tries these payments of the suite. Also returns what each repetition has run, with `!` if it had a fault.
fn tried(payments: &[u32], behaviour: impl FnMut(&Execution<'_>) -> &'static str) -> (TestRun, Vec<String>) {
    let faults = Vec::from_iter(payments.iter().copied().map(fault));
    let mut scopes = Vec::new();
    let plan = Plan { faults: plan_steps(&faults, 0), ..plan(Some(20_000)) };
    let tested = run_plan(&plan, api_and_store(), suite(behaviour, &mut scopes));
    (tested, scopes)
}

/// The answers of a stack on which each test has this behaviour.
fn suite(
    mut behaviour: impl FnMut(&Execution<'_>) -> &'static str,
    scopes: &mut Vec<String>,
) -> impl FnMut(&Script, &StackHistory) -> (i32, String) {
    let mut earlier = Vec::new();
    move |script, history| {
        if history.repetitions == 1 {
            earlier.clear();
        }
        let scope = script.selection.as_ref().map_or("all".to_owned(), ToString::to_string);
        let hit = script.at_call().and_then(|(point, _)| Some(point.request.as_ref()?.nth));
        let mut lines = Vec::new();
        let mut has_failed = false;
        for (nth, test) in
            (1..).zip(TESTS.into_iter().filter(|test| scope == "all" || test.starts_with(&scope)))
        {
            let is_hit = hit == Some(nth);
            let sent = behaviour(&Execution { test, scope: &scope, is_hit, earlier: &earlier });
            has_failed |= ![PAYS, COPES].contains(&sent);
            lines.push(format!("TEST {test}; {sent}"));
            earlier.push(test);
        }
        scopes.push(if hit.is_some() { format!("{scope}!") } else { scope });
        (has_failed.into(), lines.join(";"))
    }
}

fn correct(execution: &Execution<'_>) -> &'static str {
    if execution.is_hit { COPES } else { PAYS }
}

fn broken(execution: &Execution<'_>) -> &'static str {
    if execution.is_hit { HALF_APPLIES } else { PAYS }
}

#[test]
fn a_test_is_recorded_once_and_whatever_follows_another_passes_first() {
    let (tested, scopes) = tried(&[4, 4, 1, 4], correct);
    let expected = "all all b::2 b::2 b::2! b::2! a::1 a::1 a::1! b::2 b::2! all all! all! all! all! all";
    assert_eq!((scopes.join(" ").as_str(), tested.verdict), (expected, Verdict::Valid));
    assert_eq!(tested.call_trials[..4], [4, 4, 1, 4].map(|nth| trial_id(&fault(nth))));
    assert_eq!(tested.steps[0].args, plan_steps(&[fault(4)], 0)[0].args);
}

#[test]
fn a_violation_is_examined_with_its_test_and_saved_by_its_point_in_the_suite() {
    let (tested, scopes) = tried(&[4], broken);
    assert_eq!((tested.verdict, tested.steps), (Verdict::Invalid, plan_steps(&[fault(4)], 0)));
    assert!(scopes[2..scopes.len() - 1].iter().all(|scope| scope.starts_with("b::2")), "{scopes:?}");
    assert!(tested.finding.anomalies[0].message.contains("Only `b::2` was run."));
}

#[test]
fn a_plan_repeats_a_failure_that_only_the_whole_suite_shows() {
    let (tested, _) =
        tried(
            &[4],
            |execution| if execution.scope == "all" { broken(execution) } else { correct(execution) },
        );
    assert_eq!((tested.verdict, tested.steps), (Verdict::Invalid, plan_steps(&[fault(4)], 0)));
}

#[test]
fn a_test_that_fails_alone_gives_way_to_its_file_and_that_to_the_suite() {
    for (needed, expected) in [("b::1", "b::2 b b b! all all! all"), ("a::2", "b::2 b all all! all")] {
        let (tested, scopes) = tried(&[4], |execution| {
            let is_prepared = execution.scope == "all" || needed.starts_with(execution.scope);
            if execution.test == "b::2" && !is_prepared { LACKS_DATA } else { correct(execution) }
        });
        assert_eq!((scopes[2..].join(" ").as_str(), tested.verdict), (expected, Verdict::Valid));
    }
}

#[test]
fn a_test_that_needs_the_suites_data_gets_that_on_a_fresh_stack() {
    let (tested, _) = tried(&[4], |execution| {
        if execution.test == "b::2" && !execution.earlier.contains(&"a::1") {
            LACKS_DATA
        } else {
            broken(execution)
        }
    });
    assert!(matches!(tested.results[..], [Examination::HalfApplied { .. }]), "{:?}", tested.results);
    assert!(tested.finding.anomalies[0].message.contains("Only `b::2` was run."));
}

#[test]
fn what_a_test_leaves_behind_when_it_runs_alone_is_not_blamed_on_a_fault() {
    let mut is_spoilt = false;
    let (tested, scopes) = tried(&[4, 1, 4], |execution| {
        is_spoilt = (is_spoilt && !execution.earlier.is_empty()) || execution.scope == "b::2";
        if is_spoilt && execution.test == "a::1" { "POST /pay 500" } else { correct(execution) }
    });
    assert_eq!((tested.results, tested.verdict), (vec![], Verdict::Valid));
    assert_eq!(scopes.iter().filter(|scope| *scope == "b::2!").count(), 1, "selections are given up");
}

/// After a fault in `b::2`, the test `c::2` fails on that stack.
fn breaking_another_test() -> impl FnMut(&Execution<'_>) -> &'static str {
    let mut is_broken = false;
    move |execution| {
        is_broken =
            (is_broken && !execution.earlier.is_empty()) || (execution.is_hit && execution.test == "b::2");
        if is_broken && execution.test == "c::2" { "POST /pay 503" } else { correct(execution) }
    }
}

#[test]
fn a_fault_that_breaks_another_test_for_good_is_found() {
    let (tested, _) = tried(&[4, 1], breaking_another_test());
    assert!(matches!(tested.results[..], [Examination::NoRecovery { .. }, ..]), "{:?}", tested.results);
    assert_eq!(tested.steps, plan_steps(&[fault(4)], 0));
}

#[test]
fn the_suite_stays_whole_if_it_is_short_or_only_a_later_test_looks() {
    let write = "POST /pay 200 =ok; api>db SET a; api>db SET b";
    for suite in
        [format!("TEST a::1; {PAYS}"), format!("TEST a::1; {write}; TEST b::1; GET /sum 200; TEST b::2")]
    {
        run(plan_steps(&[fault(1)], 0), |script, _| {
            assert!(script.faults.is_empty() || script.selection.is_none());
            let selected =
                if script.selection.is_some() { suite.split("; TEST").next().unwrap() } else { &suite };
            (0, selected.to_owned())
        });
    }
}
