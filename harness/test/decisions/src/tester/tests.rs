mod at_call;

use std::pin::pin;
use std::task::{Context, Poll, Waker};

use ordeal_core::internal::suite::Placement;
use ordeal_core::{Rng, Verdict};
use serde_json::json;

use super::*;
use crate::testing::ran;
use crate::{Injection, Probed};

const PASSES: (i32, &str) = (0, "PUT /a 200; GET /a 200 =1");
const WRONG: (i32, &str) = (1, "PUT /a 200; GET /a 200 =0");
const DOWN: (i32, &str) = (1, "PUT /a 503");

/// What a simulated stack has been through since it was fresh.
#[derive(Default)]
struct Life {
    repetitions: u32,
    faults: u32,
}

struct Simulated<F> {
    answer: F,
    life: Life,
    now_ms: u64,
    /// Whether its last answer says so.
    is_progressing: bool,
    events: Vec<SuiteEvent>,
}

impl<T: AsRef<str>, F: FnMut(&Script, &Life) -> (i32, T)> Stack for Simulated<F> {
    type Error = ();

    async fn repeat(&mut self, _: u32, script: Script, _: Option<&Baseline>) -> Result<Ran, ()> {
        self.life.repetitions += 1;
        self.life.faults += script.strikes.len() as u32;
        self.now_ms += 1_000;
        let (code, sent) = (self.answer)(&script, &self.life);
        self.is_progressing = sent.as_ref().contains("replaying");
        let injection = |strike: &PlacedFault| Injection {
            words: strike.step.fault.clone(),
            stops: true,
            nodes: [1].into(),
            ..Injection::default()
        };
        Ok(Ran {
            aftermath: at_call::aftermath(&script, sent.as_ref()),
            exit_code: Some(code),
            has_crash: sent.as_ref().contains("crash"),
            output: "AssertionError".to_owned(),
            injections: script.strikes.iter().map(injection).collect(),
            probed: script.probe.map(|_| {
                if sent.as_ref().contains("forever") { Probed::StillRefused } else { Probed::Answered }
            }),
            struck: script.strikes,
            ..ran(sent.as_ref())
        })
    }

    async fn renew(&mut self) -> Result<(), ()> {
        self.life = Life::default();
        Ok(())
    }

    async fn record(&mut self, event: SuiteEvent) -> Result<(), ()> {
        self.events.push(event);
        Ok(())
    }

    fn save_plan(&mut self, _: u32, _: Vec<FaultStep>) -> Result<(), ()> {
        Ok(())
    }

    fn save_calls(&mut self, _: Vec<&Point>) -> Result<(), ()> {
        Ok(())
    }

    async fn sleep(&mut self, ms: u64) {
        self.now_ms += ms;
    }

    async fn is_progressing(&mut self) -> bool {
        self.is_progressing
    }

    async fn begin_faults(&mut self) -> Result<Services, ()> {
        let (nodes, stopping) = (vec![(0, vec![80]), (1, vec![])], vec!["kill".to_owned()]);
        Ok(Services { nodes, connections: [(0, 1)].into(), stopping, ..Services::default() })
    }

    fn elapsed_ms(&self) -> u64 {
        self.now_ms
    }

    fn fault(&self, text: &str) -> Option<FaultStep> {
        Some(FaultStep {
            at_ms: 0,
            for_ms: 0,
            fault: text.to_owned(),
            args: json!({ "text": text }),
            trigger: None,
        })
    }
}

struct Conducted {
    verdict: Verdict,
    steps: Vec<FaultStep>,
    purposes: Vec<Purpose>,
    results: Vec<Examination>,
}

impl Conducted {
    fn accuses(&self) -> bool {
        self.results
            .iter()
            .any(|it| matches!(it, Examination::WrongAnswer { .. } | Examination::NoRecovery { .. }))
    }
}

fn run<T: AsRef<str>>(faults: Vec<FaultStep>, answer: impl FnMut(&Script, &Life) -> (i32, T)) -> Conducted {
    let fault_kinds = if faults.is_empty() { vec!["kill".to_owned()] } else { Vec::new() };
    let plan = Plan {
        duration_ms: 60_000,
        ready_timeout_ms: 30_000,
        fault_kinds,
        faults,
        ..Plan::nothing("suite", "")
    };
    let mut stack =
        Simulated { answer, life: Life::default(), now_ms: 0, is_progressing: false, events: Vec::new() };
    let share = FaultShare::ALL;
    let ended = pin!(conduct(&mut stack, &plan, &share)).poll(&mut Context::from_waker(Waker::noop()));
    let Poll::Ready(Ok(steps)) = ended else { panic!("a simulated stack never waits or fails") };
    let verdict =
        crate::verdict::finding(&plan, &Vec::from_iter(stack.events.iter().map(|it| it.at(0)))).verdict;
    let mut conducted = Conducted { verdict, steps, purposes: Vec::new(), results: Vec::new() };
    for event in stack.events {
        match event {
            SuiteEvent::Repetition(repetition) => conducted.purposes.push(repetition.purpose),
            SuiteEvent::Examined { result, .. } => conducted.results.push(result),
            _ => {}
        }
    }
    conducted
}

fn restarts_the_store(script: &Script) -> bool {
    script
        .strikes
        .iter()
        .any(|it| it.step.fault == "kill(n2)" && matches!(it.placement, Placement::After { .. }))
}

#[test]
fn a_correct_stack_is_tried_until_the_time_ends_and_once_more_after_healing() {
    let Conducted { purposes, results, .. } = run(Vec::new(), |_, _| PASSES);
    assert_eq!(purposes, [&[Purpose::Baseline; 2][..], &[Purpose::Faults; 58], &[Purpose::Healed]].concat());
    assert_eq!(results, []);
}

#[test]
fn no_fault_is_tried_unless_the_suite_passes_twice_and_sends_requests() {
    for second in [WRONG, (0, "")] {
        let conducted = run(Vec::new(), |_, life| if life.repetitions == 2 { second } else { PASSES });
        assert_eq!(conducted.purposes.len(), 2);
    }
    assert_eq!(run(Vec::new(), |_, _| DOWN).purposes.len(), 1);
}

#[test]
fn a_wrong_answer_is_confirmed_and_its_steps_repeat_it() {
    let loses_data = |script: &Script, _: &Life| if restarts_the_store(script) { WRONG } else { PASSES };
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
    let found = run(Vec::new(), |script, life| {
        is_spoilt = (is_spoilt && life.repetitions > 1) || restarts_the_store(script);
        if is_spoilt { WRONG } else { PASSES }
    });
    assert_eq!(found.results, [Examination::WrongAnswer { recurred: 3 }]);
}

#[test]
fn a_stack_that_makes_progress_is_not_accused() {
    let slow = run(Vec::new(), |_, life| if life.faults > 0 { (1, "PUT /a 503 =replaying") } else { PASSES });
    assert!(!slow.accuses() && matches!(slow.results[0], Examination::StillRecovering { .. }));
}

#[test]
fn a_stack_that_never_recovers_is_a_violation_and_a_slow_one_is_not() {
    let broken = run(Vec::new(), |_, life| if life.faults > 0 { DOWN } else { PASSES });
    assert!(matches!(broken.results[..], [Examination::NoRecovery { .. }, ..]));
    let mut down = 0_u32;
    let slow = run(Vec::new(), |script, _| {
        down = if script.strikes.is_empty() { down.saturating_sub(1) } else { 5 };
        if down > 0 { DOWN } else { PASSES }
    });
    assert_eq!(slow.results, []);
}

#[test]
fn what_an_interrupted_test_leaves_behind_is_no_violation() {
    let mut has_leftovers = false;
    let conducted = run(Vec::new(), |script, life| {
        let is_cut_short = script.strikes.iter().any(|it| matches!(it.placement, Placement::During { .. }));
        has_leftovers = (has_leftovers && life.repetitions > 1) || is_cut_short;
        [PASSES, WRONG, DOWN][usize::from(has_leftovers) + usize::from(is_cut_short)]
    });
    assert!(!conducted.accuses() && matches!(conducted.results[0], Examination::Unexplained { .. }));
}

#[test]
fn a_failure_that_the_delay_alone_causes_is_no_violation() {
    let conducted =
        run(Vec::new(), |script, _| match restarts_the_store(script) || !script.echoes.is_empty() {
            true => (1, "PUT /a 200 slow; GET /a 401"),
            false => PASSES,
        });
    assert!(!conducted.accuses() && conducted.results.contains(&Examination::AlsoWithout));
}

#[test]
fn a_suite_that_fails_from_some_repetition_on_is_no_violation() {
    for limit in 2..8 {
        let conducted = run(Vec::new(), |_, life| if life.repetitions > limit { WRONG } else { PASSES });
        assert!(!conducted.accuses(), "{limit}: {:?}", conducted.results);
    }
}

#[test]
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
    let conducted = run(Vec::new(), |_, life| {
        since_fault = if life.faults > 0 { since_fault + 1 } else { 0 };
        [PASSES, (1, "PUT /a 200; GET /a 500"), WRONG][since_fault.min(2)]
    });
    assert!(!conducted.accuses() && !conducted.results.is_empty(), "{:?}", conducted.results);
}

#[test]
fn a_suite_that_skips_its_tests_does_not_show_a_recovery() {
    let conducted = run(Vec::new(), |_, life| if life.faults > 0 { (0, "") } else { PASSES });
    assert!(!conducted.accuses() && matches!(conducted.results[0], Examination::Unexplained { .. }));
}

#[test]
fn errors_during_a_fault_cost_no_repetition_and_hide_no_lasting_failure() {
    const STRUCK: (i32, &str) = (1, "PUT /a 503 struck");
    let Conducted { purposes, .. } =
        run(Vec::new(), |script, _| if script.strikes.is_empty() { PASSES } else { STRUCK });
    assert_eq!((&purposes[2..4], purposes.last()), (&[Purpose::Faults; 2][..], Some(&Purpose::Healed)));

    let mut is_broken = false;
    let broken = run(Vec::new(), |script, life| {
        is_broken =
            (is_broken && life.faults > 0) || script.strikes.iter().any(|it| it.step.fault == "kill(n2)");
        if script.strikes.is_empty() { [PASSES, DOWN][usize::from(is_broken)] } else { STRUCK }
    });
    assert!(broken.accuses() && broken.steps[0].fault == "kill(n2)", "{:?}", broken.results);
}

#[test]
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
    for (struck, expected) in [
        (PASSES, Verdict::Valid),
        ((1, "PUT /a 400 struck"), Verdict::Valid),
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
            let conducted = run(Vec::new(), |script, _| {
                let is_struck = restarts_the_store(script);
                let (code, own) = if is_struck { struck } else { PASSES };
                let mut lines = Vec::from_iter(others.iter().map(|it| it[usize::from(is_struck)]));
                lines.insert(place, own);
                (code, lines.join(";"))
            });
            assert_eq!(conducted.verdict, expected, "seed {seed}: {struck:?} at {place} of {others:?}");
        }
    }
}

#[test]
fn a_failure_that_recurs_where_answers_are_hidden_is_undecided() {
    let conducted = run(Vec::new(), |script, _| (restarts_the_store(script).into(), "PUT /a 200; TCP"));
    assert_eq!(conducted.results, [Examination::Unproven]);
    assert_eq!(conducted.verdict, Verdict::Unknown);
}

#[test]
fn a_failure_that_a_crash_explains_is_not_examined() {
    let conducted = run(Vec::new(), |script, _| {
        if restarts_the_store(script) { (1, "PUT /a 200; TCP crash") } else { (0, "PUT /a 200; TCP") }
    });
    assert_eq!((conducted.results, conducted.verdict), (vec![], Verdict::Valid));
}

#[test]
fn faults_that_meet_no_traffic_prove_nothing() {
    assert_eq!(run(Vec::new(), |_, _| (0, "PUT /a 200 alone")).verdict, Verdict::Unknown);
}
