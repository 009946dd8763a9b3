mod acknowledged;
mod at_call;
mod damaged;
mod designs;
mod guards;
mod half_applied;
mod harmless;
mod listing;
mod narrow;
mod polled;
mod probe;
mod reconnect;
mod recovery;
mod redelivery;
mod simulated;
mod unusable;
mod waits;

use ordeal_core::suite::{CallResult, Examination, Placement, Point, Purpose, Repetition, SuiteEvent};
use ordeal_core::{Event, Finding, Remark, Rng, Verdict};
use serde_json::json;

use self::simulated::{Simulated, StackHistory, finish, recorded, recorded_on};
use super::*;
use crate::testing::{first, ran};
use crate::tests::{failing_payment, fault_at};
use crate::{PlacedFault, Script, Services, Wait};

const PASSES: (i32, &str) = (0, "PUT /a 200; GET /a 200 =1");
const WRONG: (i32, &str) = (1, "PUT /a 200; GET /a 200 =0");
const DOWN: (i32, &str) = (1, "PUT /a 503");

struct TestRun {
    verdict: Verdict,
    finding: Finding,
    steps: Vec<FaultStep>,
    purposes: Vec<Purpose>,
    /// The ids of the faults that were tried at calls.
    call_trials: Vec<u64>,
    call_results: Vec<CallResult>,
    repetitions: Vec<Repetition>,
    results: Vec<Examination>,
    scripts: Vec<Script>,
}

impl TestRun {
    /// How long the repetitions have waited that had a wait.
    fn waits_ms(&self) -> Vec<u64> {
        self.scripts.iter().filter_map(|script| Some(script.wait?.1)).collect()
    }

    fn accuses(&self) -> bool {
        self.results
            .iter()
            .any(|it| matches!(it, Examination::WrongAnswer { .. } | Examination::NoRecovery { .. }))
    }
}

fn run<T: AsRef<str>>(
    faults: Vec<FaultStep>,
    answer: impl FnMut(&Script, &StackHistory) -> (i32, T),
) -> TestRun {
    let fault_kinds = if faults.is_empty() { vec!["kill".to_owned()] } else { Vec::new() };
    run_with_kinds(fault_kinds, faults, answer)
}

fn run_with_kinds<T: AsRef<str>>(
    fault_kinds: Vec<String>,
    faults: Vec<FaultStep>,
    answer: impl FnMut(&Script, &StackHistory) -> (i32, T),
) -> TestRun {
    run_plan(&Plan { fault_kinds, faults, ..plan(None) }, api_and_store(), answer)
}

/// A plan without faults, and with this time of `--completes-within`.
fn plan(completes_ms: Option<u64>) -> Plan {
    let mut plan = Plan { duration_ms: 60_000, ready_timeout_ms: 30_000, ..Plan::nothing("suite", "") };
    plan.settings.suite_completes_ms = completes_ms;
    plan
}

fn api_and_store() -> Services {
    Services {
        nodes: vec![(0, vec![80]), (1, vec![])],
        connections: [(0, 1)].into(),
        stopping_kinds: vec!["kill".to_owned()],
        ..Services::default()
    }
}

fn run_plan<T: AsRef<str>>(
    plan: &Plan,
    services: Services,
    answer: impl FnMut(&Script, &StackHistory) -> (i32, T),
) -> TestRun {
    let mut stack = Simulated::new(services, answer);
    let steps = finish(test_stack(&mut stack, plan, &FaultShare::ALL));
    let finding = crate::verdict::finding(plan, &stack.events);
    assert!(!json!(finding).to_string().contains("the history lacks"), "{finding:?}");
    let mut tested = TestRun {
        verdict: finding.verdict,
        finding,
        steps,
        purposes: Vec::new(),
        call_trials: Vec::new(),
        call_results: Vec::new(),
        repetitions: Vec::new(),
        results: Vec::new(),
        scripts: stack.scripts,
    };
    for event in stack.events.iter().filter_map(SuiteEvent::of) {
        match event {
            SuiteEvent::Repetition(repetition) => {
                tested.purposes.push(repetition.purpose);
                tested.repetitions.push(repetition);
            }
            SuiteEvent::Examined { result, .. } => tested.results.push(result),
            SuiteEvent::CallTried { trial, result, .. } => {
                tested.call_trials.push(trial);
                tested.call_results.push(result);
            }
            _ => {}
        }
    }
    tested
}

fn restarts_the_store(script: &Script) -> bool {
    script
        .faults
        .iter()
        .any(|it| it.step.fault == "kill(n2)" && matches!(it.placement, Placement::After { .. }))
}

#[test]
fn a_correct_stack_is_tried_until_the_time_ends_and_once_more_after_healing() {
    let TestRun { purposes, results, .. } = run(Vec::new(), |_, _| PASSES);
    assert_eq!(purposes, [&[Purpose::Baseline; 2][..], &[Purpose::Faults; 58], &[Purpose::Healed]].concat());
    assert_eq!(results, []);
}

#[test]
fn no_fault_is_tried_unless_the_suite_passes_twice_and_sends_requests() {
    for second in [WRONG, (0, "")] {
        let tested = run(Vec::new(), |_, history| if history.repetitions == 2 { second } else { PASSES });
        assert_eq!(tested.purposes.len(), 2);
    }
    assert_eq!(run(Vec::new(), |_, _| DOWN).purposes.len(), 1);
}

#[test]
fn a_wrong_answer_is_confirmed_and_its_steps_repeat_it() {
    let loses_data =
        |script: &Script, _: &StackHistory| if restarts_the_store(script) { WRONG } else { PASSES };
    let found = run(Vec::new(), loses_data);
    assert_eq!(found.results, [Examination::WrongAnswer { recurred: 3 }]);
    assert_eq!(found.purposes[4..10], [Purpose::Control, Purpose::Recurrence].repeat(3));
    assert!(
        found.purposes[10..].contains(&Purpose::Faults) && found.purposes.len() < 20,
        "the other faults get one turn"
    );
    let again = run(found.steps.clone(), loses_data);
    assert_eq!((again.results, again.steps), (found.results, found.steps));
}

#[test]
fn a_wrong_answer_that_spoils_the_stack_is_confirmed_on_several() {
    let mut is_spoilt = false;
    let found = run(Vec::new(), |script, history| {
        is_spoilt = (is_spoilt && history.repetitions > 1) || restarts_the_store(script);
        if is_spoilt { WRONG } else { PASSES }
    });
    assert_eq!(found.results, [Examination::WrongAnswer { recurred: 3 }]);
}

#[test]
fn a_stack_that_makes_progress_is_not_accused() {
    let slow =
        run(Vec::new(), |_, history| if history.faults > 0 { (1, "PUT /a 503 =replaying") } else { PASSES });
    assert!(!slow.accuses() && matches!(slow.results[0], Examination::StillRecovering { .. }));
}

#[test]
fn a_stack_that_never_recovers_is_a_violation_and_a_slow_one_is_not() {
    let broken = run(Vec::new(), |_, history| if history.faults > 0 { DOWN } else { PASSES });
    assert!(matches!(broken.results[..], [Examination::NoRecovery { .. }, ..]));
    let mut down = 0_u32;
    let slow = run(Vec::new(), |script, _| {
        down = if script.faults.is_empty() { down.saturating_sub(1) } else { 5 };
        if down > 0 { DOWN } else { PASSES }
    });
    assert_eq!(slow.results, []);
}

#[test]
fn a_healed_stack_has_the_promised_time_to_catch_up() {
    for (recovery_ms, completes_ms, answer, is_accused) in [
        (None, None, WRONG, true),
        (Some(15_000), None, WRONG, true),
        (Some(90_000), None, WRONG, false),
        (None, Some(90_000), WRONG, false),
        (Some(15_000), Some(90_000), DOWN, true),
    ] {
        let mut plan = Plan { fault_kinds: vec!["kill".to_owned()], ..plan(completes_ms) };
        plan.settings.recovery_ms = recovery_ms;
        let mut since_fault = 0;
        let tested = run_plan(&plan, api_and_store(), |_, history| {
            since_fault = if history.faults > 0 { since_fault + 1 } else { 0 };
            // With the pauses between them, these repetitions take about 50 s.
            if (2..=13).contains(&since_fault) { answer } else { PASSES }
        });
        assert_eq!(tested.accuses(), is_accused, "{recovery_ms:?} {completes_ms:?}: {:?}", tested.results);
    }
}

#[test]
fn what_an_interrupted_test_leaves_behind_is_no_violation() {
    let mut has_leftovers = false;
    let tested = run(Vec::new(), |script, history| {
        let is_cut_short = script.faults.iter().any(|it| matches!(it.placement, Placement::During { .. }));
        has_leftovers = (has_leftovers && history.repetitions > 1) || is_cut_short;
        [PASSES, WRONG, DOWN][usize::from(has_leftovers) + usize::from(is_cut_short)]
    });
    assert!(!tested.accuses() && matches!(tested.results[0], Examination::Unexplained { .. }));
}

#[test]
fn a_failure_that_the_delay_alone_causes_is_no_violation() {
    let tested = run(Vec::new(), |script, _| {
        let is_delayed = restarts_the_store(script) || !script.side_effects.is_empty();
        if is_delayed { (1, "PUT /a 200 slow; GET /a 401") } else { PASSES }
    });
    assert!(!tested.accuses() && tested.results.contains(&Examination::AlsoWithout));
}

#[test]
fn a_suite_that_fails_from_some_repetition_on_is_no_violation() {
    for limit in 2..8 {
        let tested = run(Vec::new(), |_, history| if history.repetitions > limit { WRONG } else { PASSES });
        assert!(!tested.accuses(), "{limit}: {:?}", tested.results);
    }
}

#[test]
#[ignore = "long"]
fn a_flaky_suite_is_rarely_accused() {
    for (chance, most) in [(0.05, 0), (0.2, 2), (0.5, 2)] {
        let accuses = |seed: &u64| {
            let mut rng = Rng::new(*seed);
            run(Vec::new(), |_, _| if rng.chance(chance) { WRONG } else { PASSES }).accuses()
        };
        let accused = (0..200).filter(accuses).count();
        assert!(accused <= most, "{accused} of 200 at {chance}");
    }
}

#[test]
fn leftovers_of_the_trial_itself_are_no_violation() {
    let mut since_fault = 0;
    let tested = run(Vec::new(), |_, history| {
        since_fault = if history.faults > 0 { since_fault + 1 } else { 0 };
        [PASSES, (1, "PUT /a 200; GET /a 500"), WRONG][since_fault.min(2)]
    });
    assert!(!tested.accuses() && !tested.results.is_empty(), "{:?}", tested.results);
}

#[test]
fn a_suite_that_skips_its_tests_does_not_show_a_recovery() {
    let tested = run(Vec::new(), |_, history| if history.faults > 0 { (0, "") } else { PASSES });
    assert!(!tested.accuses() && matches!(tested.results[0], Examination::Unexplained { .. }));
}

#[test]
fn errors_during_a_fault_cost_no_repetition_and_hide_no_lasting_failure() {
    const DURING_FAULT: (i32, &str) = (1, "PUT /a 503 hit");
    let TestRun { purposes, .. } =
        run(Vec::new(), |script, _| if script.faults.is_empty() { PASSES } else { DURING_FAULT });
    assert_eq!((&purposes[2..4], purposes.last()), (&[Purpose::Faults; 2][..], Some(&Purpose::Healed)));

    let mut is_broken = false;
    let broken = run(Vec::new(), |script, history| {
        is_broken =
            (is_broken && history.faults > 0) || script.faults.iter().any(|it| it.step.fault == "kill(n2)");
        if script.faults.is_empty() { [PASSES, DOWN][usize::from(is_broken)] } else { DURING_FAULT }
    });
    assert!(broken.accuses() && broken.steps[0].fault == "kill(n2)", "{:?}", broken.results);
}

#[test]
#[ignore = "long"]
fn unrelated_tests_fixtures_and_streams_do_not_change_a_verdict() {
    // Each as it is without faults, and with them.
    const ANYWHERE: [[&str; 2]; 7] = [
        ["GET /about 200 =us alone"; 2],
        ["POST /invalid 422 =no alone"; 2],
        ["GET /events 200 cut alone"; 2],
        ["GET /feed 200 cut open alone", "GET /feed 200 cut alone"],
        ["GET /socket 101 alone; TCP", "GET /socket 101 alone; TCP dropped"],
        ["TCP", "TCP dropped"],
        ["TCP"; 2],
    ];
    const TEARDOWNS: [[&str; 2]; 3] = [["TCP"; 2], ["TCP", "TCP cut"], ["TCP", "TCP slow"]];
    // What the suite gets after a restart of the store.
    for (after_restart, expected) in [
        (PASSES, Verdict::Valid),
        ((1, "PUT /a 400 hit"), Verdict::Valid),
        ((1, "PUT /a 500 twice forever"), Verdict::Valid),
        ((1, r#"PUT /a 200; GET /a 200 ={"errors":[1]}"#), Verdict::Valid),
        ((1, "PUT /a 200; GET /a 500 forever"), Verdict::Invalid),
        ((1, "PUT /a 200; GET /a 404"), Verdict::Invalid),
        (WRONG, Verdict::Invalid),
    ] {
        for seed in 0..50 {
            let mut rng = Rng::new(seed);
            let mut others = ANYWHERE.to_vec();
            rng.shuffle(&mut others);
            others.retain(|_| seed > 0 && rng.chance(0.5));
            let place = rng.next_u64() as usize % (others.len() + 1);
            others.extend(TEARDOWNS.get(rng.next_u64() as usize % 5));
            let tested = run(Vec::new(), |script, _| {
                let is_restarted = restarts_the_store(script);
                let (code, own) = if is_restarted { after_restart } else { PASSES };
                let mut lines = Vec::from_iter(others.iter().map(|it| it[usize::from(is_restarted)]));
                lines.insert(place, own);
                (code, lines.join(";"))
            });
            // A broken connection may fail a test that does not care about the value, so that is not proved wrong.
            let has_broken_connection = others.iter().any(|it| it[1] != it[0] && it[0].contains("TCP"));
            let expected =
                if after_restart == WRONG && has_broken_connection { Verdict::Unknown } else { expected };
            assert_eq!(tested.verdict, expected, "seed {seed}: {after_restart:?} at {place} of {others:?}");
        }
    }
}

#[test]
fn a_failure_that_recurs_where_answers_are_hidden_is_undecided() {
    let tested = run(Vec::new(), |script, _| (restarts_the_store(script).into(), "PUT /a 200; TCP"));
    assert_eq!(tested.results, [Examination::Unproven]);
    assert_eq!(tested.verdict, Verdict::Unknown);
}

#[test]
fn a_failure_that_a_crash_explains_is_not_examined() {
    let tested = run(Vec::new(), |script, _| {
        if restarts_the_store(script) { (1, "PUT /a 200; TCP crash") } else { (0, "PUT /a 200; TCP") }
    });
    assert_eq!((tested.results, tested.verdict), (vec![], Verdict::Valid));
}

#[test]
fn faults_that_meet_no_traffic_prove_nothing() {
    assert_eq!(run(Vec::new(), |_, _| (0, "PUT /a 200 alone")).verdict, Verdict::Unknown);
}

#[test]
fn a_fault_that_cannot_be_built_is_listed_as_left_out() {
    let tested = run_with_kinds(vec!["kill".to_owned(), "wipe".to_owned()], Vec::new(), |_, _| PASSES);
    let left_out = tested.finding.remarks[&Remark::LeftOut].join("\n");
    assert!(left_out.contains("wipe(n2) (cannot be injected: it has no disk)"), "{left_out}");
    assert_eq!(tested.verdict, Verdict::Valid);
}

#[test]
fn a_store_is_restarted_without_time_and_without_a_write_over_http() {
    let reads_only = (0, "TCP; GET /a 200 =1");
    let kills = Plan { fault_kinds: vec!["kill".to_owned()], duration_ms: 1, ..plan(None) };
    for suite in [PASSES, reads_only] {
        let tested = run_plan(&kills, api_and_store(), |_, _| suite);
        assert_eq!(tested.finding.measurements["account"]["stores"]["held"], 1, "{suite:?}");
    }
    let dead_consumer = run_plan(&kills, api_and_store(), |_, history| {
        if history.faults > 0 { (1, "TCP; GET /a 200 =0") } else { reads_only }
    });
    assert_eq!(dead_consumer.verdict, Verdict::Invalid);
}

#[test]
fn a_store_that_was_never_restarted_leaves_the_run_undecided() {
    let tested = run(Vec::new(), |script, _| {
        let kills_store = script.faults.iter().any(|fault| fault.step.fault == "kill(n2)");
        if kills_store { (0, "PUT /a 200 missed; GET /a 200 =1") } else { PASSES }
    });
    assert_eq!(tested.verdict, Verdict::Unknown);
    assert!(tested.finding.summary.starts_with("kill(n2) was never injected"), "{}", tested.finding.summary);
}
