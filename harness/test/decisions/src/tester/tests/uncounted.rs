//! A simulated application in the tests' process, whose runner prints no total.

use super::*;

/// `fails`: whether the suite fails with a fault, by the number of those so far.
fn tried(fails: impl Fn(u32) -> bool) -> TestRun {
    let mut faults = 0;
    run(Vec::new(), |script, _| {
        if script.faults.is_empty() {
            return (0, "TCP; TCP; TCP; TCP");
        }
        faults += 1;
        (fails(faults).into(), "TCP hit cut; TCP; TCP; TCP")
    })
}

#[test]
fn an_uncounted_failure_that_recurs_is_undecided_although_another_trial_has_passed() {
    let tested = tried(|faults| faults > 1);
    assert_eq!((tested.results, tested.verdict), (vec![Examination::Unproven], Verdict::Unknown));
    assert!(tested.finding.summary.contains("how many tests have failed"), "{}", tested.finding.summary);
}

#[test]
fn an_uncounted_failure_that_does_not_recur_is_only_listed() {
    let tested = tried(|faults| faults == 2);
    assert_eq!((tested.results, tested.verdict), (vec![Examination::NotRecurring], Verdict::Valid));
}
