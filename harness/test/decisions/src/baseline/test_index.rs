//! Knows which test makes which call, and finds a call of the whole suite again where fewer tests have run.
//!
//! The numbers of requests and calls differ there, and fixtures that the suite shares make additional requests before the
//! test and after it. So requests and calls are counted outwards from the moment at which the test's own body begins.

use std::collections::BTreeSet;

use ordeal_core::suite::Call;

use super::Baseline;
use super::trace::{Trace, TracedCall};
use crate::observation::Observation;
use crate::observation::test_span::{Selection, TestSpan};

/// The tests and requests of one repetition without faults.
pub(crate) struct TestIndex {
    tests: Vec<TestSpan>,
    requests: Vec<IndexedRequest>,
}

struct IndexedRequest {
    /// Its name by the baseline of the whole suite, so that routes can be compared.
    name: Call,
    began_ms: u64,
    status: Option<u16>,
}

/// The requests on one side of the beginning of a test's body.
#[derive(Clone, Copy)]
enum Side {
    /// Those before this place.
    Fixtures(usize),
    /// Those from this place on.
    Body(usize),
}

impl Side {
    /// The items on this side, the nearest to the beginning of the body first. `place` gives the request of an item.
    fn outwards<T>(self, items: impl DoubleEndedIterator<Item = T>, place: impl Fn(&T) -> usize) -> Vec<T> {
        match self {
            Side::Fixtures(body) => items.rev().filter(|item| place(item) < body).collect(),
            Side::Body(body) => items.filter(|item| place(item) >= body).collect(),
        }
    }
}

impl TestIndex {
    pub(crate) fn new(of_suite: &Baseline, observed: &Observation) -> Self {
        let named = of_suite.named(&observed.requests).into_iter();
        let requests = named.map(|(name, request)| IndexedRequest {
            name,
            began_ms: request.began_ms,
            status: request.status,
        });
        TestIndex { tests: observed.tests.clone(), requests: requests.collect() }
    }

    /// The test that has caused this call. It is unknown where tests run side by side.
    pub(crate) fn test_of(&self, call: &TracedCall) -> Option<&TestSpan> {
        let at_ms = self.requests[call.cause].began_ms;
        let running = self.tests.iter().filter(|test| (test.began_ms..=test.ended_ms).contains(&at_ms));
        let test = running.max_by_key(|test| test.began_ms)?;
        let has_company = self.tests.iter().any(|other| other != test && other.overlaps(test));
        if has_company { None } else { Some(test) }
    }

    /// The time of the tests that this selection leaves out.
    pub(crate) fn ms_outside(&self, selection: &Selection) -> u64 {
        self.tests.iter().filter(|test| !selection.contains(test)).map(TestSpan::took_ms).sum()
    }

    /// The place of the first request from the body of this test on.
    fn body_of(&self, test: &TestSpan) -> usize {
        self.requests.partition_point(|request| request.began_ms < test.body_ms)
    }

    /// The requests of a route on one side. A read that is repeated counts once, because the number of polls varies.
    fn requests_of(&self, route: &str, side: Side) -> Vec<&IndexedRequest> {
        let on_side = side.outwards(self.requests.iter().enumerate(), |(place, _)| *place);
        let mut names = BTreeSet::new();
        let requests = on_side.into_iter().map(|(_, request)| request);
        requests.filter(|request| request.name.route == route && names.insert(&request.name)).collect()
    }

    /// The calls on one side that are like this one, and are counted in this request; without one, in no request.
    fn calls_like<'a>(
        &self,
        like: &TracedCall,
        request: Option<&Call>,
        trace: &'a Trace,
        side: Side,
    ) -> Vec<&'a TracedCall> {
        let mut calls = side.outwards(trace.calls.iter(), |call| call.cause);
        calls.retain(|call| {
            let counted_in = call.point.request.as_ref().map(|_| &self.requests[call.cause].name);
            call.kind() == like.kind() && counted_in == request
        });
        calls
    }
}

/// Finds a call of the whole suite in a selection; `None` if the selection does not make it.
pub(crate) fn translate<'a>(
    call: &TracedCall,
    (suite, suite_trace): (&TestIndex, &Trace),
    (narrow, narrow_trace): (&TestIndex, &'a Trace),
) -> Option<&'a TracedCall> {
    let test = suite.test_of(call)?;
    let same_test = narrow.tests.iter().find(|other| other.name == test.name)?;
    let side = if call.cause < suite.body_of(test) { Side::Fixtures } else { Side::Body };
    let suite_side = side(suite.body_of(test));
    let narrow_side = side(narrow.body_of(same_test));

    let mut suite_request = None;
    let mut narrow_request = None;
    if call.point.request.is_some() {
        let name = &suite.requests[call.cause].name;
        let in_suite = suite.requests_of(&name.route, suite_side);
        let mut pairs = in_suite.into_iter().zip(narrow.requests_of(&name.route, narrow_side));
        let (request, same) = pairs.find(|(request, _)| request.name == *name)?;
        // With another status, the same request takes another path through the code.
        if request.status != same.status {
            return None;
        }
        suite_request = Some(name);
        narrow_request = Some(&same.name);
    }
    let in_suite = suite.calls_like(call, suite_request, suite_trace, suite_side);
    let index = in_suite.iter().position(|other| other.point == call.point)?;
    narrow.calls_like(call, narrow_request, narrow_trace, narrow_side).get(index).copied()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::baseline::recording::Recording;
    use crate::observation::services::Services;
    use crate::testing::ran;

    const USER: &str = "POST /users 200; api>db SET user";

    fn recorded(text: &str) -> Recording {
        Recording::new(&[ran(text), ran(text)], Services::default())
    }

    /// For each call of the suite, its number in the selection: that of its request, or its own in a job.
    fn numbers(suite: &str, alone: &str) -> Vec<Option<u32>> {
        let [suite, alone] = [suite, alone].map(|text| recorded(&text.replace("USER", USER)));
        let number = |call| {
            let same = translate(call, (&suite.tests, &suite.traces[1]), (&alone.tests, &alone.traces[1]))?;
            Some(same.point.request.as_ref().map_or(same.point.nth, |request| request.nth))
        };
        suite.traces[1].calls.iter().map(number).collect()
    }

    #[test]
    fn the_requests_of_shared_fixtures_do_not_shift_those_of_the_test() {
        let suite = "TEST t::a; USER; BODY; USER; USER; TEST t::b; USER; BODY; USER; TEST t::c; USER";
        let alone = "TEST t::b; USER; USER; BODY; USER; USER";
        assert_eq!(numbers(suite, alone), [None, None, None, Some(2), Some(3), None]);
    }

    #[test]
    fn a_job_is_counted_from_its_test() {
        let job = "POST /jobs 202; worker>db SET done";
        let numbers = numbers(
            &format!("TEST t::a; {job}; TEST t::b; {job}; {job}"),
            &format!("TEST t::b; {job}; {job}"),
        );
        assert_eq!(numbers, [None, Some(1), Some(2)]);
    }

    #[test]
    fn a_request_that_goes_another_way_is_not_the_same() {
        assert_eq!(numbers("TEST t::a; USER", "TEST t::a; POST /users 409; api>db SET user"), [None]);
        assert_eq!(numbers("TEST t::a; USER", "TEST t::a; POST /users 200; api>db SET other"), [None]);
    }

    #[test]
    fn a_call_has_no_test_where_tests_run_side_by_side() {
        let mut observed = ran(&format!("TEST t::a; {USER}; TEST t::b; {USER}"));
        observed.tests[1].began_ms = 0;
        let suite = Recording::new(&[observed.clone(), observed], Services::default());
        assert!(suite.traces[1].calls.iter().all(|call| suite.tests.test_of(call).is_none()));
    }
}
