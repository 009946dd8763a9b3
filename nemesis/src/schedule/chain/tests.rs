use ordeal_core::{Plan, Trigger};
use serde_json::{Value, json};

use super::*;

fn step(fault: &str, (at_ms, for_ms): (u64, u64), mut args: Value, mut mark: Value) -> FaultStep {
    mark["number"] = json!(1);
    args["scenario"] = mark;
    FaultStep::marked(fault, args, at_ms, for_ms).unwrap()
}

fn chain(faults: Vec<FaultStep>) -> Chain {
    let duration_ms = faults.iter().map(FaultStep::end_ms).max().unwrap() + 1_000;
    Chain::new(
        &Plan { faults, duration_ms, nodes: 3, ..Plan::nothing("register", "memory") },
        Registry::BUILT_IN,
    )
}

impl Chain {
    /// The step that it orders now.
    fn ordered(&mut self, now_ms: u64) -> FaultStep {
        match self.next(now_ms) {
            Decision::Hold(order) => order.step,
            other => panic!("no order: {other:?}"),
        }
    }

    /// Takes the wait that it wants now, and ends it later.
    fn waited(&mut self, now_ms: u64, end_ms: u64, met: bool) -> Expectation {
        let Decision::Expect(expectation) = self.next(now_ms) else { panic!("no wait") };
        assert_eq!(self.next(now_ms), Decision::Wait);
        self.observe(Observation::Waited { condition: expectation.condition, met });
        self.observe(Observation::Awaited { now_ms: end_ms });
        expectation
    }

    fn finished(&mut self, tag: usize, now_ms: u64) {
        self.observe(Observation::Finished { tag, injected: true, proved: true, now_ms });
    }
}

#[test]
fn steps_keep_their_order_and_pauses_however_long_the_system_takes() {
    let mut chain = chain(vec![
        step(
            "pause",
            (100, 400),
            json!({ "nodes": "primary", "until": "new-primary" }),
            json!({ "writes": 700 }),
        ),
        step("kill", (300, 500), json!({ "nodes": [1] }), json!({})),
    ]);
    assert_eq!(chain.next(0), Decision::WaitUntil(100));
    assert_eq!(chain.ordered(100).fault, "pause");
    // It takes a second to find the primary.
    assert_eq!(chain.next(1_000), Decision::WaitUntil(1_000 + WAIT_MS));
    chain.observe(Observation::Begun { tag: 0, nodes: &[2] });
    assert_eq!(chain.next(1_100), Decision::WaitUntil(1_300));
    assert_eq!(chain.ordered(1_300).fault, "kill");
    chain.observe(Observation::Begun { tag: 1, nodes: &[1] });
    assert_eq!(chain.next(1_300), Decision::WaitUntil(1_500));
    assert_eq!(chain.waited(1_500, 9_000, true).hit, [2]);
    assert_eq!(chain.waited(9_000, 12_000, true).writes, 700);
    assert_eq!([chain.next(12_000), chain.next(12_000)], [Decision::Release(0), Decision::Wait]);
    chain.finished(0, 12_000);
    assert_eq!([chain.next(12_000), chain.next(12_300)], [Decision::WaitUntil(12_300), Decision::Release(1)]);
    chain.finished(1, 12_300);
    assert_eq!([chain.next(12_300), chain.next(13_300)], [Decision::WaitUntil(13_300), Decision::EndLoad]);
}

#[test]
fn names_stand_for_the_nodes_that_were_hit() {
    let second = |fault: &str, args: Value, mark: Value| {
        let first = step("kill", (0, 100), json!({ "nodes": "primary" }), json!({ "name": "a" }));
        let mut chain = chain(vec![first, step(fault, (50, 100), args, mark)]);
        chain.ordered(0);
        chain.observe(Observation::Begun { tag: 0, nodes: &[2] });
        chain.next(0);
        chain.ordered(50).marked_args()
    };
    let (same, besides) = (|| json!({ "name": "a" }), || json!({ "name": "b", "besides": ["a"] }));
    assert_eq!(second("slow-disk", json!({ "nodes": "primary" }), same())["nodes"], json!([2]));
    assert_eq!(second("partition", json!({ "shape": "one", "node": 0 }), same())["node"], 2);
    assert_eq!(second("pause", json!({ "nodes": [1] }), besides())["nodes"], json!([1]));
    assert_eq!(second("pause", json!({ "nodes": [1, 2] }), besides())["nodes"], json!([1, 0]));
    assert_eq!(second("partition", json!({ "shape": "one", "node": 2 }), besides())["node"], 0);
    assert_eq!(second("pause", json!({ "nodes": "primary" }), besides())["among"], json!([0, 1]));
}

#[test]
fn a_name_keeps_its_nodes_in_the_next_scenario_only_on_request() {
    for (keeps_nodes, node) in [(true, 2), (false, 0)] {
        let first = step("pause", (0, 100), json!({ "nodes": "primary" }), json!({ "name": "a" }));
        let mut second = step("kill", (50, 100), json!({ "nodes": [0] }), json!({}));
        second.marks = ordeal_core::Marks::of(
            &json!({ "scenario": { "number": 2, "name": "a", "keeps_nodes": keeps_nodes } }),
        );
        let mut chain = chain(vec![first, second]);
        chain.ordered(0);
        chain.observe(Observation::Begun { tag: 0, nodes: &[2] });
        chain.next(0);
        assert_eq!(chain.ordered(50).args["nodes"], json!([node]));
    }
}

#[test]
fn a_step_rests_after_its_writes() {
    let mark = json!({ "writes_before": 15, "rest_ms": 200 });
    let mut chain = chain(vec![step("kill", (0, 100), json!({ "nodes": [0] }), mark)]);
    assert_eq!(chain.waited(0, 300, true).writes, 15);
    assert_eq!(chain.next(300), Decision::WaitUntil(500));
    assert_eq!(chain.ordered(500).fault, "kill");
}

#[test]
fn a_step_whose_event_does_not_come_is_withdrawn_after_its_cause_has_ended() {
    let mut armed = step("kill", (0, 100), json!({ "nodes": "that-node" }), json!({ "wait_ms": 2_000 }));
    armed.trigger = Some(Trigger::Primary { node: None });
    let mut chain = chain(vec![armed, step("pause", (50, 500), json!({ "nodes": [0] }), json!({}))]);
    chain.ordered(0);
    chain.ordered(50);
    chain.observe(Observation::Begun { tag: 1, nodes: &[0] });
    chain.next(50);
    assert_eq!(chain.next(550), Decision::Release(1));
    chain.finished(1, 550);
    assert_eq!([chain.next(550), chain.next(2_550)], [Decision::WaitUntil(2_550), Decision::Release(0)]);
}

#[test]
fn no_scenario_begins_on_a_system_that_is_not_healthy_or_after_its_time() {
    let scenario = || {
        chain(vec![step(
            "kill",
            (0, 100),
            json!({ "nodes": [0], "after": "ready" }),
            json!({ "latest_ms": 500 }),
        )])
    };
    let mut unhealthy = scenario();
    assert!(unhealthy.waited(0, 300, false).needs_all_nodes);
    assert_eq!(unhealthy.next(300), Decision::EndLoad);
    assert_eq!(scenario().next(501), Decision::EndLoad);
    let mut healthy = scenario();
    healthy.waited(0, 900, true);
    assert_eq!(healthy.ordered(900).fault, "kill");
}

/// A strike that waits for writes, and its epilogue. The strike is armed, and its wait has begun.
fn trial(fault: &str) -> Chain {
    let strike = json!({ "armed": true, "part": "strike", "writes": 9, "linger_ms": 1_000 });
    let mut chain = chain(vec![
        step(fault, (0, 10), json!({ "nodes": [0], "until": "writes" }), strike),
        step("kill", (20, 10), json!({ "nodes": [0] }), json!({ "part": "epilogue" })),
    ]);
    chain.ordered(0);
    chain.observe(Observation::Begun { tag: 0, nodes: &[0] });
    assert!(matches!(chain.next(10), Decision::Expect(Expectation { writes: 9, .. })));
    chain
}

#[test]
fn a_strike_that_reaches_its_point_ends_its_waits_and_gets_its_epilogue() {
    for fault in ["crash-point", "disk-error"] {
        let mut chain = trial(fault);
        chain.observe(Observation::Proved { tag: 0 });
        assert_eq!([chain.next(10), chain.next(10)], [Decision::Abandon, Decision::Wait]);
        chain.observe(Observation::Waited { condition: Condition::Writes, met: false });
        chain.observe(Observation::Awaited { now_ms: 10 });
        if fault == "disk-error" {
            assert_eq!(chain.waited(10, 10, true).writes, AFTERMATH_WRITES);
        }
        assert_eq!(chain.next(10), Decision::Release(0));
        chain.finished(0, 10);
        assert_eq!(chain.ordered(20).fault, "kill");
    }
}

#[test]
fn a_strike_that_misses_has_no_epilogue() {
    let mut chain = trial("crash-point");
    chain.observe(Observation::Waited { condition: Condition::Writes, met: true });
    chain.observe(Observation::Awaited { now_ms: 10 });
    assert_eq!([chain.next(10), chain.next(1_010)], [Decision::WaitUntil(1_010), Decision::Release(0)]);
    chain.observe(Observation::Finished { tag: 0, injected: true, proved: false, now_ms: 1_010 });
    let is_pause = |decision: &Decision| matches!(decision, Decision::WaitUntil(_));
    assert_eq!(
        (1_010..9_000).map(|now_ms| chain.next(now_ms)).find(|it| !is_pause(it)),
        Some(Decision::EndLoad)
    );
    assert_eq!(chain.steps[1].progress, Progress::LeftOut);
}

/// Follows a plan whose strike hits in so many passages, each of which takes a second. Returns the ordered faults, and
/// whether the copies were compared before each passage.
fn passages(hits: usize, repeat_ms: u64) -> (Vec<String>, Vec<bool>) {
    let strike = json!({ "step": 2, "part": "strike", "name": "a", "repeat_ms": repeat_ms });
    let mut chain = chain(vec![
        step(
            "pause",
            (0, 30),
            json!({ "nodes": "primary", "after": "ready" }),
            json!({ "step": 1, "name": "a" }),
        ),
        step("crash-point", (10, 10), json!({ "nodes": "primary" }), strike),
        step("kill", (40, 10), json!({ "nodes": [0] }), json!({ "step": 3, "part": "epilogue" })),
    ]);
    let mut faults = Vec::new();
    let mut compared = Vec::new();
    let mut now_ms = 0;
    for _ in 0..1_000 {
        match chain.next(now_ms) {
            Decision::Expect(expectation) => {
                compared.push(expectation.compares);
                chain.observe(Observation::Waited { condition: expectation.condition, met: true });
                chain.observe(Observation::Awaited { now_ms });
            }
            Decision::Hold(Order { tag, step, .. }) => {
                // Each passage looks for the primary anew.
                assert!(tag != 0 || step.args["nodes"] == "primary", "{step:?}");
                chain.observe(Observation::Begun { tag, nodes: &[1] });
                if tag == 1 && compared.len() <= hits {
                    chain.observe(Observation::Proved { tag });
                    now_ms += 1_000;
                }
                faults.push(step.fault);
            }
            Decision::Release(tag) => chain.finished(tag, now_ms),
            Decision::WaitUntil(due_ms) => now_ms = due_ms,
            Decision::EndLoad => return (faults, compared),
            other => panic!("{other:?}"),
        }
    }
    panic!("the load did not end");
}

#[test]
fn a_passage_is_repeated_until_its_strike_misses_or_its_time_is_over() {
    for (hits, repeat_ms, expected, has_epilogue) in
        [(0, 9_000, 1, false), (2, 9_000, 3, true), (9, 1_500, 2, true), (9, 0, 1, true)]
    {
        let (faults, compared) = passages(hits, repeat_ms);
        let mut due = ["pause", "crash-point"].repeat(expected);
        if has_epilogue {
            due.push("kill");
        }
        assert_eq!(faults, due);
        assert!(compared[1..].iter().all(|compares| *compares));
    }
}
