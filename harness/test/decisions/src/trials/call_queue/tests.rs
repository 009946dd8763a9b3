use super::*;
use crate::observation::services::Services;
use crate::testing::{kill_during, ran};

const IDLE: &str = "worker>db GET jobs; worker>db GET jobs slow";

/// The failures and lost responses for a suite in which `NAME` varies.
fn queue(suite: &str, share: &FaultShare) -> CallQueue {
    let repetitions = ["anna", "bert"].map(|name| ran(&suite.replace("NAME", name)));
    let mut baseline = Baseline::of(&repetitions[0], &repetitions[1]);
    baseline.learn_calls(&repetitions, &Services { idle_calls: ran(IDLE).calls, ..Services::default() });
    let traces = repetitions.each_ref().map(|observed| Trace::of(&baseline, observed));
    let steps =
        |_: &Point, fault| if fault <= CallFault::Fail { vec![kill_during("").step] } else { Vec::new() };
    CallQueue::new(&baseline, &traces, share, 1, steps).0
}

fn listed(suite: &str, share: &FaultShare) -> Vec<PlacedFault> {
    queue(suite, share).0.into_iter().map(|trial| trial.fault).collect()
}

fn words(suite: &str) -> Vec<String> {
    listed(suite, &FaultShare::ALL).iter().map(|it| it.placement.to_string().replace('`', "")).collect()
}

#[test]
fn what_commits_twice_comes_first_and_labels_have_no_names() {
    let all = words("PUT /a 200; api>db SET a; POST /b 200; api>users POST /NAME/pay; api>db SET NAME:cart");
    let first = [
        "a lost response to api → users: POST /*/pay in POST /b #1",
        "a failure of api → db: SET *:cart in POST /b #1",
        "a lost response to api → db: SET *:cart in POST /b #1",
    ];
    assert_eq!(all[..3], first);
    assert_eq!(all.len(), 6);
}

#[test]
fn a_poll_counts_only_if_it_finds_work() {
    let polls = "worker>db GET jobs; worker>db GET jobs rows; worker>db GET jobs";
    let all = words(&format!("POST /b 202; {polls}; GET /health 200; api>db GET ping"));
    assert_eq!(all, ["a lost response to worker → db: GET jobs (delivery)"]);
}

#[test]
fn parts_and_continuations_try_each_fault_once() {
    let suite = "POST /b 200; api>db SET a; api>db SET b; ".repeat(10);
    let trials = |share| Vec::from_iter(listed(&suite, &share).iter().map(trial_id));
    let mut all = trials(FaultShare::ALL);
    let mut tried = all[..7].to_vec();
    let earlier = BTreeSet::from_iter(tried.clone());
    for part in 1..=3 {
        let own = trials(FaultShare { part, parts: 3, tried: earlier.clone() });
        assert!(!own.is_empty());
        tried.extend(own);
    }
    all.sort_unstable();
    tried.sort_unstable();
    assert_eq!(tried, all);
}

#[test]
fn trials_in_one_test_stay_together_but_each_class_comes_first() {
    let suite =
        "POST /a 200; api>db SET a; api>db SET b; POST /b 200; api>db SET a; api>db SET b; ".repeat(2);
    let mut queue = queue(&suite, &FaultShare::ALL);
    let mut requests = Vec::new();
    while let Some(fault) = queue.next(u64::MAX) {
        let request = fault.placement.at_call().unwrap().0.request.clone();
        queue.bring_forward(|point| point.request == request);
        requests.push(request.unwrap());
    }
    let runs = Vec::from_iter(requests.chunk_by(|a, b| a == b));
    assert_eq!(Vec::from_iter(runs.iter().map(|run| run.len())), [4; 4]);
    assert_ne!(runs[0][0].route, runs[1][0].route);
}

#[test]
fn a_later_trial_of_a_class_is_taken_from_the_test_that_has_just_run() {
    let mut queue =
        queue(&"PUT /a 200; api>db GET a; GET /a 200; api>db GET a; ".repeat(20), &FaultShare::ALL);
    let mut tests = Vec::new();
    while let Some(fault) = queue.next(u64::MAX) {
        let test_of = |point: &Point| point.request.as_ref().unwrap().nth;
        let test = test_of(fault.placement.at_call().unwrap().0);
        queue.bring_forward(|point| test_of(point) == test);
        tests.push(test);
    }
    assert_eq!(tests.len(), 40);
    tests.dedup();
    assert!(tests.len() <= 22, "only the first of each class may be apart from its test: {tests:?}");
}
