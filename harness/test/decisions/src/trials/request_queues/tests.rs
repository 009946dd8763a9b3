use serde_json::Value;

use super::*;
use crate::testing::ran;
use crate::trials::candidates::TimingWeights;

const WRITES: TimingWeights = &[(Timing::Writes, 1)];

fn queues_for(suite: &str, faults: &[(&str, TimingWeights)]) -> RequestQueues {
    let step = |fault: &str| FaultStep::new(fault, Value::Null, 0, 0);
    let faults = faults
        .iter()
        .map(|&(fault, weights)| {
            (step(fault), Candidate { weights, ..Candidate::new(fault.to_owned(), Impact::Slight) })
        })
        .collect();
    RequestQueues::new(faults, Baseline::of(&ran(suite), &ran(suite)).sites, 1_000, 1)
}

fn places(script: &Script) -> Vec<String> {
    script.faults.iter().map(|fault| fault.placement.to_string().replace('`', "")).collect()
}

#[test]
fn timings_at_writes_reads_and_retries_have_their_requests() {
    let suite = "GET /healthz 200; POST /a 201 key; PUT /b 200; PUT /c 422; GET /a 200; POST /j 202; GET /j 404; GET /j 200";
    for (weights, expected) in [
        (WRITES, &["during 3 requests from POST /a #1", "during POST /j #1"][..]),
        (&[(Timing::Reads, 1)], &["during GET /a #1"]),
        (&[(Timing::After, 1)], &["after POST /a #1", "after PUT /b #1", "after POST /j #1"]),
        (&[(Timing::Retry, 1)], &["between POST /a #1 and its retry"]),
    ] {
        assert_eq!(places(&queues_for(suite, &[("kill", weights)]).next_or_repeat().unwrap()), expected);
    }
}

#[test]
fn a_link_fails_only_at_requests_that_use_both_its_ends() {
    let suite = ran("PUT /a 200; PUT /b 200");
    let mut sites = Baseline::of(&suite, &suite).sites;
    sites[0].uses = [(1, false), (2, true)].into();
    sites[1].uses = [(1, true), (2, true)].into();
    let link =
        Candidate { clients: vec![1], nodes: vec![2], ..Candidate::new(String::new(), Impact::FailsFast) };
    assert_eq!(suitable_sites(&sites, Timing::Writes, &link), [1]);
}

#[test]
fn a_fault_is_injected_inside_what_takes_time() {
    let suite = "PUT /quick 200; PUT /long 200 slow; POST /unsafe 200 slow; POST /j 202; GET /j 200 sleep";
    for (weights, route, within_ms) in
        [(&[(Timing::Inside, 1)], "PUT /long", 2_000), (&[(Timing::InJob, 1)], "POST /j", 510)]
    {
        let faults = queues_for(suite, &[("kill", weights)]).next_or_repeat().unwrap().faults;
        let [PlacedFault { placement: Placement::Inside { call, after_ms }, .. }] = &faults[..] else {
            panic!("{faults:?}")
        };
        assert!(call.route == route && (1..within_ms).contains(after_ms), "{faults:?}");
    }
}

#[test]
fn every_fault_meets_every_request_in_the_order_of_their_weights() {
    let mut queues =
        queues_for("PUT /a 200; PUT /a 200; PUT /b 200", &[("a", WRITES), ("b", &[(Timing::After, 4)])]);
    let mut order = Vec::new();
    for turn in 0..6 {
        assert_eq!(queues.untried().concat(), ["ab", "a", "a", "", "", ""][turn]);
        let mut script = queues.next_or_repeat().unwrap();
        order.push(script.faults[0].step.fault.clone());
        // The budget ends after one request.
        script.faults.truncate(1);
        if let Placement::During { requests, .. } = &mut script.faults[0].placement {
            *requests = 1;
        }
        queues.take_feedback(&Feedback {
            injected: &script.faults,
            has_passed: true,
            held_ms: 3_000,
            cost_ms: 6_000,
            ..Feedback::default()
        });
    }
    assert_eq!(order.concat(), "bbabaa");
    assert_eq!(queues.progress(), (6, 6));
}

#[test]
fn an_inconclusive_repetition_is_tried_again_in_parts_or_without_its_cause() {
    let suite = "POST /a 200; GET /x 200; PUT /b 200; GET /x 200; PUT /c 200; GET /x 200; PUT /d 200";
    for (unanswered, left) in [([].into(), 2), (["POST /a".to_owned()].into(), 3)] {
        let mut queues = queues_for(suite, &[("kill", WRITES)]);
        let script = queues.next_or_repeat().unwrap();
        queues.take_feedback(&Feedback {
            injected: &script.faults,
            unanswered,
            timeout_ms: Some(1_000),
            ..Feedback::default()
        });
        let faults = queues.next_or_repeat().unwrap().faults;
        assert_eq!((faults.len(), faults[0].step.for_ms), (left, 500));
    }
}

#[test]
fn concurrent_writes_are_held_together_and_for_long() {
    let suite = "POST /e 201; POST /s 201; POST /s 409 overlaps; POST /s 409 overlaps; GET /s 200 overlaps";
    let script = queues_for(suite, &[("pause", &[(Timing::Contention, 1)])]).next_or_repeat().unwrap();
    assert_eq!(places(&script), ["during 3 requests from POST /s #1"]);
    assert_eq!(script.faults[0].step.for_ms, HOLD_MS[1]);
}

#[test]
fn each_kind_of_fault_is_owed_one_turn() {
    let mut queues = queues_for("PUT /a 200", &[("kill", WRITES), ("kill", WRITES), ("pause", WRITES)]);
    let owed = std::iter::from_fn(|| Some(queues.next_owed()?.faults.remove(0).step.fault));
    let mut owed = Vec::from_iter(owed.take(3));
    owed.sort();
    assert_eq!(owed, ["kill", "pause"]);
}

#[test]
fn a_fault_can_begin_again_after_a_write_that_is_not_repeated() {
    let script =
        queues_for("POST /a 200; PUT /b 200; PUT /c 200", &[("kill", WRITES)]).next_or_repeat().unwrap();
    assert_eq!(places(&script), ["during 3 requests from POST /a #1", "during 2 requests from PUT /b #1"]);
}

#[test]
fn a_fault_that_is_never_injected_is_given_up() {
    let mut queues = queues_for("PUT /a 200", &[("kill", WRITES)]);
    queues.next_or_repeat().unwrap();
    queues.take_feedback(&Feedback::default());
    assert_eq!(queues.next_or_repeat(), None);
}

#[test]
fn a_store_is_restarted_first_and_only_at_requests_that_use_it() {
    let suite = ran("PUT /a 200 alone; PUT /b 200");
    let step = crate::testing::kill_during("").step;
    let store = Candidate {
        nodes: vec![1],
        restarts_store: true,
        ..Candidate::new("db".to_owned(), Impact::Restarts)
    };
    let faults = vec![(step.clone(), Candidate::new("other".to_owned(), Impact::FailsFast)), (step, store)];
    for seed in 0..10 {
        let mut queues = RequestQueues::new(faults.clone(), Baseline::of(&suite, &suite).sites, 1_000, seed);
        assert_eq!(places(&queues.next_or_repeat().unwrap()), ["after PUT /b #1"]);
    }
}
