use serde_json::{Value, json};

use super::*;
use crate::{Effects, FaultStep};

fn facts(step: &FaultStep) -> StepFacts {
    StepFacts {
        is_lasting: Effects::of_step(step).is_lasting(),
        restarts: step.fault == "kill",
        action: None,
    }
}

/// A system that needs this long to meet any condition, and on which these kinds of fault fail so many times.
struct System {
    reacts_ms: u64,
    failures: Vec<(&'static str, usize)>,
}

/// The faults as name, start and end, and the end of the load.
fn follow(plan: &Plan, mut system: System) -> (Vec<(String, u64, u64)>, u64) {
    let (mut scheduler, mut now_ms) = (PacedPlan::new(plan, facts, Adaptation::default()), 0);
    let (mut pending, mut faults) = (Vec::<(u64, Observation<'_>)>::new(), Vec::new());
    let reacts_ms = system.reacts_ms;
    let waited = |Wait { condition, until_ms }, from_ms: u64| {
        let met = from_ms + reacts_ms <= until_ms;
        (until_ms.min(from_ms + reacts_ms).max(from_ms), Observation::Waited { condition, met })
    };
    while now_ms < plan.load_limit_ms() {
        let wake_ms = match scheduler.next(now_ms) {
            Decision::EndLoad => return (faults, now_ms),
            Decision::Inject(Order { tag, mut step, until, stays, .. }) => {
                step.for_ms += if stays { plan.load_limit_ms() } else { 0 };
                pending.extend(until.map(|wait| waited(wait, now_ms + step.for_ms)));
                let end_ms = until.map_or(now_ms + step.for_ms, |wait| waited(wait, now_ms + step.for_ms).0);
                let fails = system.failures.iter_mut().find(|(kind, left)| *kind == step.fault && *left > 0);
                let proved = fails.map(|(_, left)| *left -= 1).is_none();
                pending.push((end_ms, Observation::Finished { tag, injected: true, proved, now_ms: end_ms }));
                faults.push((step.fault, now_ms, end_ms));
                continue;
            }
            Decision::Expect(Expectation { condition, until_ms, .. }) => {
                let (end_ms, waited) = waited(Wait { condition, until_ms }, now_ms);
                pending.extend([(end_ms, waited), (end_ms, Observation::Awaited { now_ms: end_ms })]);
                continue;
            }
            Decision::WaitUntil(ms) => ms,
            Decision::Wait => plan.load_limit_ms(),
            other => panic!("only scenarios have {other:?}"),
        };
        assert!(wake_ms > now_ms, "the scheduler spins at {now_ms}");
        now_ms = pending.iter().map(|(at_ms, _)| *at_ms).fold(wake_ms, u64::min);
        pending.extract_if(.., |(at_ms, _)| *at_ms == now_ms).for_each(|(_, seen)| scheduler.observe(seen));
    }
    (faults, plan.load_limit_ms())
}

fn plan(extra_ms: u64) -> Plan {
    let step = |fault: &str, at_ms, args: Value| FaultStep::marked(fault, args, at_ms, 2_000).unwrap();
    let mut plan = Plan {
        faults: vec![
            step("partition", 1_000, json!({ "until": "new-primary" })),
            step("kill", 4_000, json!({ "after": "writes" })),
            step("pause", 5_000, json!({})),
            step("kill", 8_000, json!({ "after": "writes" })),
        ],
        duration_ms: 11_000,
        ..Plan::nothing("register", "simulated")
    };
    plan.settings.extra_ms = Some(extra_ms);
    plan
}

fn starts(faults: &[(String, u64, u64)]) -> Vec<u64> {
    faults.iter().map(|fault| fault.1).collect()
}

/// Follows eight faults, each of which stops all writes until this long after its healing. Returns how many were
/// injected, the share of the load in service, and its duration. `is_sparse`: writes are rare without faults too.
fn serve(in_service: Option<f64>, recovery_ms: u64, is_sparse: bool) -> (usize, f64, u64) {
    let mut plan = Plan { duration_ms: 20_000, ..plan(160_000) };
    plan.faults = (0..8)
        .map(|turn| FaultStep { at_ms: 500 + turn * 2_400, for_ms: 800, ..plan.faults[1].clone() })
        .collect();
    plan.settings.in_service = in_service;
    let mut scheduler = PacedPlan::new(&plan, facts, Adaptation::default());
    let (mut active, mut is_awaited, mut injected) = (None, false, 0);
    let (mut back_ms, mut outage, mut out_ms, mut now_ms) = (0, None, 0, 0);
    while now_ms < plan.load_limit_ms() {
        let is_out = now_ms < back_ms || is_sparse && now_ms % 1_500 != 0;
        if is_out != outage.is_some() {
            let seen = WriteOutage { from_ms: outage.unwrap_or(now_ms), to_ms: outage.map(|_| now_ms) };
            scheduler.observe(Observation::Event(&seen.event()));
            outage = is_out.then_some(now_ms);
        }
        if let Some((tag, _)) = active.take_if(|(_, end_ms)| *end_ms <= now_ms) {
            scheduler.observe(Observation::Finished { tag, injected: true, proved: true, now_ms });
        }
        if !is_out && std::mem::take(&mut is_awaited) {
            scheduler.observe(Observation::Awaited { now_ms });
        }
        match scheduler.next(now_ms) {
            Decision::EndLoad => break,
            Decision::Expect(_) => is_awaited = true,
            Decision::Inject(Order { tag, step, .. }) => {
                active = Some((tag, now_ms + step.for_ms));
                back_ms = now_ms + step.for_ms + recovery_ms;
                injected += 1;
            }
            _ => {}
        }
        out_ms += 100 * u64::from(is_out);
        now_ms += 100;
    }
    (injected, 1.0 - out_ms as f64 / now_ms as f64, now_ms)
}

#[test]
fn a_slow_system_gets_the_same_faults_and_is_in_service_for_most_of_the_load() {
    for recovery_ms in [1_000, 3_000, 7_000] {
        let (without, with) = (serve(None, recovery_ms, false), serve(Some(0.6), recovery_ms, false));
        assert!(without.1 < 0.5 && with.1 > 0.5 && with.0 == 8, "{recovery_ms}: {without:?} {with:?}");
    }
}

#[test]
fn a_very_slow_system_gets_as_many_faults_as_leave_it_in_service() {
    for recovery_ms in (10_000..=44_000).step_by(2_000) {
        let (injected, in_service, _) = serve(Some(0.6), recovery_ms, false);
        assert!(injected >= 2 && in_service >= 0.5, "{recovery_ms}: {injected} {in_service}");
    }
}

#[test]
fn a_fast_system_never_rests_and_one_with_rare_writes_gets_its_faults() {
    assert_eq!(serve(Some(0.6), 100, false), serve(None, 100, false));
    assert_eq!(serve(Some(0.6), 100, true).0, 8);
}

#[test]
fn a_fast_system_gets_the_planned_times() {
    let (faults, end_ms) = follow(&plan(100_000), System { reacts_ms: 0, failures: Vec::new() });
    assert_eq!((starts(&faults), end_ms), (vec![1_000, 4_000, 5_000, 8_000], 11_000));
}

#[test]
fn a_slow_system_delays_later_faults_and_keeps_their_overlap() {
    let (faults, end_ms) = follow(&plan(100_000), System { reacts_ms: 10_000, failures: Vec::new() });
    assert_eq!(faults[0], ("partition".to_owned(), 1_000, 13_000));
    assert_eq!((starts(&faults), end_ms), (vec![1_000, 23_500, 24_500, 37_000], 40_000));
}

#[test]
fn a_dead_system_is_waited_for_once() {
    let (faults, _) = follow(&plan(1_000_000), System { reacts_ms: 1 << 40, failures: Vec::new() });
    assert_eq!(faults[0].2, 3_000 + WAIT_MS);
    assert_eq!(faults[3].1 - faults[2].2, 1_000 + BRIEF_WAIT_MS + REST_MS);
}

#[test]
fn every_kind_gets_its_turn_within_the_limit() {
    for extra_ms in [0, 3_000, 20_000] {
        let (faults, end_ms) = follow(&plan(extra_ms), System { reacts_ms: 30_000, failures: Vec::new() });
        let pause = faults.iter().find(|fault| fault.0 == "pause").unwrap();
        assert!(pause.2 <= end_ms && end_ms == 11_000 + extra_ms, "{extra_ms}: {faults:?}");
    }
}

#[test]
fn a_kind_without_effect_is_tried_again_a_few_times() {
    for (failures, injections) in [(1, 2), (2, 3), (100, 1 + RETRIES)] {
        let system = System { reacts_ms: 0, failures: vec![("pause", failures)] };
        let (faults, _) = follow(&plan(100_000), system);
        let pauses: Vec<_> = faults.iter().filter(|fault| fault.0 == "pause").collect();
        assert_eq!((pauses.len(), &*faults[faults.len() - 1].0), (injections, "kill"), "{faults:?}");
        let is_alone = |retry: &&(String, u64, u64)| {
            faults.iter().all(|other| other == *retry || other.2 <= retry.1 || retry.2 <= other.1)
        };
        assert!(pauses[1..].iter().all(is_alone), "{faults:?}");
    }
}

#[test]
fn a_fault_that_lasts_to_the_end_does_not_hold_up_the_others() {
    let mut plan = plan(100_000);
    plan.faults[2].for_ms = 6_000;
    let (faults, end_ms) = follow(&plan, System { reacts_ms: 0, failures: Vec::new() });
    assert_eq!((starts(&faults), end_ms), (vec![1_000, 4_000, 5_000, 8_000], 11_000));
    assert!(faults[2].2 >= plan.load_limit_ms(), "it would last through any delay");
}

#[test]
fn the_schedule_catches_up_after_a_short_wait() {
    let mut plan = plan(100_000);
    plan.faults[0].marks = crate::Marks::default();
    let (faults, end_ms) = follow(&plan, System { reacts_ms: 1_200, failures: Vec::new() });
    assert_eq!((starts(&faults), end_ms), (vec![1_000, 4_200, 5_000, 8_200], 11_000));
}

#[test]
fn a_failover_is_tried_again_although_its_fault_has_other_turns() {
    let mut plan = plan(100_000);
    plan.faults[3].fault = "partition".to_owned();
    let (faults, _) = follow(&plan, System { reacts_ms: 5_000, failures: vec![("partition", 1)] });
    assert_eq!((&*faults[1].0, faults[1].2 - faults[1].1), ("partition", RETRY_MS + 5_000), "{faults:?}");
}

#[test]
fn random_faults_yield_to_a_later_stage_if_the_load_cannot_be_prolonged() {
    let step =
        |fault: &str, at_ms, for_ms, args: Value| FaultStep::marked(fault, args, at_ms, for_ms).unwrap();
    let random =
        |turn: u64| step("kill", 500 + turn * 3_000, 1_000, json!({ "after": "writes", "stage": "random" }));
    let mut plan = Plan { duration_ms: 48_000, ..plan(0) };
    plan.faults = (0..10).map(random).collect();
    plan.faults.push(step(
        "partition",
        30_000,
        15_000,
        json!({ "after": "ready", "stage": "outage", "long": true }),
    ));
    for (reacts_ms, kills) in [(0, 10..=10), (5_000, 3..=5), (12_000, 1..=3)] {
        let (faults, end_ms) = follow(&plan, System { reacts_ms, failures: Vec::new() });
        let (last, random) = faults.split_last().unwrap();
        assert!(kills.contains(&random.len()), "{reacts_ms}: {faults:?}");
        // The system was given time before each fault, and the long one is whole.
        assert!(random.windows(2).all(|pair| pair[1].1 >= (pair[0].2 + reacts_ms).min(30_000)), "{faults:?}");
        assert!(last.0 == "partition" && (30_000..=33_000).contains(&last.1), "{faults:?}");
        assert_eq!((last.2 - last.1, end_ms), (15_000, 48_000));
    }
}

/// Follows a plan on a node that needs so long to start, and to restart. Returns for each kill whether it was serving.
fn kills_of_slow_node(plan: &Plan, start_ms: u64, restart_ms: u64) -> Vec<bool> {
    let adaptation = Adaptation::of(plan, start_ms, 10, 10);
    let plan = adaptation.apply(plan);
    let mut scheduler = PacedPlan::new(&plan, facts, adaptation);
    let (mut active, mut wait, mut kills) = (Vec::new(), None::<Expectation>, Vec::new());
    let (mut back_ms, mut outage) = (0, None);
    for now_ms in (0..plan.load_limit_ms()).step_by(100) {
        let is_out = now_ms < back_ms;
        if is_out != outage.is_some() {
            let seen = WriteOutage { from_ms: outage.unwrap_or(now_ms), to_ms: outage.map(|_| now_ms) };
            scheduler.observe(Observation::Event(&seen.event()));
            outage = is_out.then_some(now_ms);
        }
        for (tag, _) in active.extract_if(.., |(_, end_ms)| *end_ms <= now_ms) {
            scheduler.observe(Observation::Finished { tag, injected: true, proved: true, now_ms });
        }
        if let Some(Expectation { condition, .. }) = wait.take_if(|it| !is_out || it.until_ms <= now_ms) {
            scheduler.observe(Observation::Waited { condition, met: !is_out });
            scheduler.observe(Observation::Awaited { now_ms });
        }
        match scheduler.next(now_ms) {
            Decision::EndLoad => break,
            Decision::Expect(expectation) => wait = Some(expectation),
            Decision::Inject(Order { tag, step, .. }) => {
                active.push((tag, now_ms + step.for_ms));
                kills.push(!is_out);
                back_ms = now_ms + step.for_ms + restart_ms + 10_000;
            }
            _ => {}
        }
    }
    kills
}

#[test]
fn a_node_that_starts_slowly_is_killed_less_often_and_only_while_it_serves() {
    let kill = |at_ms, marks| FaultStep::marked("kill", marks, at_ms, 500).unwrap();
    let mut plan = Plan { duration_ms: 20_000, ..plan(160_000) };
    plan.faults = (1..7).map(|turn| kill(turn * 2_000, json!({ "stage": RANDOM_STAGE }))).collect();
    for at_ms in [14_000, 16_000, 18_000] {
        let trigger = Some(crate::Trigger::During { f: None, node: None });
        let marks = json!({ "stage": "interrupted-writes", "after": "ready" });
        plan.faults.push(FaultStep { trigger, ..kill(at_ms, marks) });
    }
    plan.settings.in_service = Some(0.6);
    plan.settings.derived = Some(vec![crate::settings::Derived::Duration]);
    assert_eq!(kills_of_slow_node(&plan, 40_000, 40_000), [true; 5]);
    assert_eq!(kills_of_slow_node(&Plan { nodes: 1, ..plan.clone() }, 10_000, 15_000), [true; 7]);

    // The load ends before the node is back.
    plan.settings.extra_ms = None;
    assert_eq!(kills_of_slow_node(&plan, 40_000, 40_000), [true]);
}
