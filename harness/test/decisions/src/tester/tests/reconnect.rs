//! A simulated application in the tests' process.

use super::*;

const RECONNECTS: (i32, &str) = (1, "TCP hit cut; TCP; TCP; TCP; FAILED a\n2 failed in 0.1s");
const ENDS: (i32, &str) = (1, "TCP hit cut; FAILED a\nFAILED b\n2 failed in 0.1s");
const ENDS_REPORTED: (i32, &str) = (1, "TEST a::1; TCP hit cut; FAILED");
const STUCK: (i32, &str) = (1, "TEST a::1; TCP hit cut; FAILED; TEST a::2; FAILED");

/// `with_fault`: what the suite does with a fault, by the number of those so far.
fn tried(is_promised: bool, with_fault: impl Fn(u32) -> (i32, &'static str)) -> TestRun {
    let mut plan = Plan { fault_kinds: vec!["kill".to_owned()], duration_ms: 12_000, ..plan(None) };
    plan.settings.suite_reconnects = Some(is_promised);
    let mut faults = 0;
    run_plan(&plan, api_and_store(), |script, _| {
        if script.faults.is_empty() {
            return (0, "TCP; TCP; TCP; TCP");
        }
        faults += 1;
        with_fault(faults)
    })
}

#[test]
fn a_process_that_reconnects_is_not_accused_of_what_its_runner_prints() {
    let tested = tried(true, |_| RECONNECTS);
    assert_eq!((tested.results, tested.verdict), (vec![], Verdict::Valid));
}

#[test]
fn an_unreported_failure_that_recurs_is_undecided_although_another_trial_has_held() {
    let tested = tried(true, |faults| if faults > 1 { ENDS } else { RECONNECTS });
    assert_eq!((tested.results, tested.verdict), (vec![Examination::Unproven], Verdict::Unknown));
    assert!(tested.finding.summary.contains("never reconnected"), "{}", tested.finding.summary);
}

#[test]
fn an_unreported_failure_that_does_not_recur_at_each_moment_is_only_listed() {
    for last in 2..=4 {
        let tested = tried(true, |faults| if (2..=last).contains(&faults) { ENDS } else { RECONNECTS });
        assert_eq!((tested.results, tested.verdict), (vec![Examination::NotRecurring], Verdict::Valid));
    }
}

#[test]
fn a_stuck_process_is_a_violation_only_with_the_promise_and_at_each_moment() {
    let stuck_until = |last: u32, then| move |faults| if faults <= last { STUCK } else { then };
    for (is_promised, last, then, result, verdict) in [
        (true, 4, RECONNECTS, Examination::Stuck { recurred: 3 }, Verdict::Invalid),
        (false, 2, RECONNECTS, Examination::Stuck { recurred: 1 }, Verdict::Unknown),
        (true, 3, RECONNECTS, Examination::Unproven, Verdict::Unknown),
        (true, 1, RECONNECTS, Examination::NotRecurring, Verdict::Valid),
        // After another moment, no test may be left. After the same one, that is another failure.
        (true, 2, ENDS_REPORTED, Examination::Stuck { recurred: 3 }, Verdict::Invalid),
        (true, 1, ENDS_REPORTED, Examination::NotRecurring, Verdict::Unknown),
    ] {
        let tested = tried(is_promised, stuck_until(last, then));
        assert_eq!((tested.results, tested.verdict), (vec![result], verdict), "{last} {then:?}");
    }
}

#[test]
fn each_seed_repeats_a_failure_at_other_moments() {
    let usual = ["TCP"; 30].join("; ");
    for failure in [STUCK, ENDS] {
        let moments = |seed| {
            let mut plan = Plan { seed, ..plan(None) };
            plan.settings.suite_reconnects = Some(true);
            let mut tester =
                recorded(plan, |script, _| if script.faults.is_empty() { (0, &*usual) } else { failure });
            let fault = crate::testing::kill_during(&crate::turns_at(5432));
            finish(tester.try_service_fault(Script::new(Purpose::Faults, &[fault])));
            let faults = tester.stack.scripts.iter().flat_map(|script| &script.faults);
            Vec::from_iter(faults.map(|fault| fault.placement.to_string()))
        };
        let by_seed = std::collections::BTreeSet::from_iter((0..5).map(moments));
        assert_eq!(by_seed.len(), 5, "{by_seed:?}");
    }
}
