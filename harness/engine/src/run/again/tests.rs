use ordeal_core::{
    Event, FaultReport, Finding, HarnessEvent, History, InjectionId, Judgement, Phase, RunEvent,
};
use serde_json::{Value, json};

use super::*;
use crate::files::outcome::Starts;

const MS: u64 = 1_000_000;

fn step(fault: &str, args: Value, at_ms: u64, for_ms: u64) -> FaultStep {
    FaultStep::marked(fault, args, at_ms, for_ms).unwrap()
}

/// A join, a failover by a pause, a partition with a kill during it, and a long pause.
fn earlier() -> Plan {
    let faults = vec![
        step("join", json!({ "stage": "availability", "after": "ready" }), 5_000, 1_000),
        step(
            "pause",
            json!({ "nodes": "primary", "stage": "failover", "after": "ready", "until": "new-primary" }),
            10_000,
            1_000,
        ),
        step(
            "partition",
            json!({ "shape": "one", "node": 0, "stage": "random", "after": "writes" }),
            20_000,
            2_000,
        ),
        step("kill", json!({ "nodes": [1], "stage": "random" }), 21_000, 2_000),
        step("pause", json!({ "nodes": "all", "stage": "hang", "after": "ready" }), 30_000, 15_000),
    ];
    Plan { faults, nodes: 3, joining: 1, duration_ms: 50_000, ..Plan::nothing("register", "memory") }
}

/// The plan of `--again` for a run that kept its times, with a burst at 3 s, and whose violation cites these times.
fn again(earlier: &Plan, cited_ms: &[u64]) -> (Plan, Tries) {
    let phase = |phase, ms| HarnessEvent::Phase(phase).at(ms * MS);
    let burst = RunEvent::Burst { node: "n1".to_owned(), clients: 8 }.at(3_000 * MS);
    let mut events = vec![
        phase(Phase::WarmUp, 0),
        burst,
        phase(Phase::Load, 4_000),
        phase(Phase::Heal, earlier.duration_ms),
    ];
    for (id, step) in (1..).zip(&earlier.faults) {
        let fault = step.fault.clone();
        let report = FaultReport { fault: fault.clone(), proved: true, ..FaultReport::default() };
        let course = [
            (HarnessEvent::Inject { fault: fault.clone(), args: step.marked_args() }, step.at_ms),
            (HarnessEvent::Injected(report.clone()), step.at_ms),
            (HarnessEvent::Heal { fault }, step.end_ms()),
            (HarnessEvent::Healed(report), step.end_ms()),
        ];
        let effects = Registry::BUILT_IN.effects(step);
        events.extend(course.map(|(event, ms)| event.of_injection(ms * MS, InjectionId::new(id), &effects)));
    }
    events.extend(cited_ms.iter().map(|ms| Event::of_harness(ms * MS, "cited".into(), Value::Null)));
    events.sort_by_key(|event| event.time);
    (0..).zip(&mut events).for_each(|(index, event)| event.index = index);
    let cited = events.iter().filter(|event| event.f == "cited").map(|event| event.index);
    let anomaly = Anomaly::new("wrong", "It is wrong.", cited.collect());
    let finding = Finding { anomalies: vec![anomaly.clone()], ..Finding::new("test", Verdict::Invalid, "") };
    let history = History { events, truncated: None };
    let course = Course::of(earlier, Judgement::of(vec![finding]), history, Starts::default());
    let plan = plan(earlier, &course, &[Violation { anomaly: &anomaly, is_of_probe: false }], LOAD_MS);
    let tries = plan.settings.tries.clone().unwrap();
    (plan, tries)
}

fn kinds(plan: &Plan, count: usize) -> Vec<&str> {
    plan.faults.iter().take(count).map(|step| step.fault.as_str()).collect()
}

#[test]
fn a_rare_race_needs_more_tries() {
    let of = |hits, runs| tries(Share { hits, runs });
    assert_eq!([of(6, 6), of(2, 36), of(0, 0)], [Some(TRIES_MIN), Some(194), None]);
}

#[test]
fn the_steps_that_belong_with_a_suspect_are_repeated_after_the_lasting_changes() {
    let (plan, tries) = again(&earlier(), &[22_500]);
    assert_eq!(kinds(&plan, 5), ["join", "partition", "kill", "partition", "kill"]);
    assert_eq!((tries.steps, tries.needed, tries.once, plan.faults.len()), (2, 20, None, 1 + 2 * 24));
    let [partition, kill] = [&plan.faults[3], &plan.faults[4]];
    assert_eq!((partition.marks.after, kill.at_ms - partition.at_ms), (Some(Condition::Ready), 1_000));
    assert_eq!((kill.marks.of_try, &kill.marks.leader_among[..]), (Some([2, 2]), &[1, 0, 2][..]));
    assert_eq!(plan.faults[2].marks.leader_among, [0; 0]);
}

#[test]
fn only_the_last_try_gives_the_nodes_their_earlier_uptime() {
    let (plan, _) = again(&earlier(), &[22_500]);
    let kills = Vec::from_iter(plan.faults.iter().filter(|step| step.fault == "kill"));
    let uptimes_ms = Vec::from_iter(kills.windows(2).map(|pair| pair[1].at_ms - pair[0].end_ms()));
    let (last_ms, others) = uptimes_ms.split_last().unwrap();
    assert!(*last_ms >= 21_000 && others.iter().all(|ms| *ms < 5_000), "{uptimes_ms:?}");
}

#[test]
fn a_long_fault_ends_soon_after_the_time_of_the_violation() {
    let (plan, tries) = again(&earlier(), &[32_000]);
    assert_eq!((tries.steps, plan.faults[1].for_ms), (1, 2_000 + MARGIN_MS));
}

#[test]
fn a_fault_that_had_just_ended_is_tried_with_the_one_that_gets_the_blame() {
    let mut earlier = earlier();
    earlier.faults[4].at_ms = 24_000;
    let (plan, tries) = again(&earlier, &[25_000]);
    assert_eq!((kinds(&plan, 4), tries.steps), (vec!["join", "partition", "kill", "pause"], 3));
}

#[test]
fn the_last_fault_is_tried_if_none_was_near() {
    let (plan, tries) = again(&earlier(), &[19_000]);
    assert_eq!((kinds(&plan, 3), tries.load_ms), (vec!["join", "pause", "pause"], TAIL_MS_MAX));
}

#[test]
fn a_violation_before_the_faults_gets_the_load_or_the_burst_that_it_needed() {
    let (plan, tries) = again(&earlier(), &[2_000]);
    assert_eq!((plan.faults.len(), plan.joining, plan.duration_ms), (0, 0, 24 * 2_000));
    assert!(!tries.has_burst && again(&earlier(), &[3_500]).1.has_burst);
}

#[test]
fn what_only_the_end_shows_gets_all_steps_and_a_join_comes_once() {
    for cited_ms in [&[][..], &[51_000]] {
        let (plan, tries) = again(&earlier(), cited_ms);
        assert_eq!(kinds(&plan, 6), ["join", "pause", "partition", "kill", "pause", "pause"]);
        assert_eq!(tries.once.as_deref(), Some("`join`"));
    }
}

#[test]
fn earlier_tries_give_a_rate_to_exclude() {
    let (first, _) = again(&earlier(), &[22_500]);
    let tenth = first.faults.iter().find(|step| step.marks.of_try == Some([10, 2])).unwrap();
    let (_, second) = again(&first, &[tenth.at_ms + 100]);
    assert_eq!((second.steps, Some(second.needed)), (2, tries(Share { hits: 1, runs: 10 })));
    assert!(second.needed > 100);
}
