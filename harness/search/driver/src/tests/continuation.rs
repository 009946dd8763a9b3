//! The same command does what a search still owed when it stopped, also if the budget is spent.

use std::fs;

use ordeal_engine::Exit;
use serde_json::{Value, json};

use super::fixture::{Behaviour, Fixture, LOST_WRITE, text};

/// Interrupts a search at each of these times, and continues it. The violation is in the second run, from 10 s to 20 s.
fn expect_violation_after_interruptions(moments_s: &[u64], fixture: impl Fn() -> Fixture) {
    assert_eq!(fixture().search().unwrap().conclusion.exit, Exit::Violation);
    for &moment_s in moments_s {
        let fixture = fixture();
        let interrupted = fixture.interrupt_after(moment_s);
        assert!(!interrupted.results.is_finished, "at {moment_s} s");
        assert_ne!(interrupted.conclusion.exit, Exit::Valid, "at {moment_s} s");
        let continued = fixture.search().unwrap();
        assert_eq!(continued.conclusion.exit, Exit::Violation, "at {moment_s} s: {}", text(&continued));
        assert!(continued.results.explored.due.is_empty(), "at {moment_s} s");
    }
}

#[test]
fn no_interruption_loses_the_last_run() {
    expect_violation_after_interruptions(&[0, 5, 10, 11, 18, 19], || {
        Fixture::with_second_run(20, Behaviour::LosesWrite)
    });
}

#[test]
fn no_interruption_loses_a_stuck_member() {
    expect_violation_after_interruptions(&[0, 5, 10, 11, 19, 20, 21, 29], || {
        Fixture::with_second_run(20, Behaviour::Stuck)
    });
}

#[test]
fn no_interruption_loses_a_suspicion() {
    expect_violation_after_interruptions(&[0, 5, 10, 11, 19, 20, 21, 29], || {
        let mut fixture = Fixture::with_second_run(20, Behaviour::MissesDeadline);
        fixture.request.run.request.speed = Some(3);
        fixture
    });
}

#[test]
fn a_clean_search_passes_after_interruptions() {
    for moment_s in [0, 5, 10, 11, 18, 19] {
        let mut fixture = Fixture::new(20, |_| Behaviour::Passes);
        fixture.jobs = 2;
        assert_eq!(fixture.interrupt_after(moment_s).conclusion.exit, Exit::Undecided, "at {moment_s} s");
        assert_eq!(fixture.search().unwrap().conclusion.exit, Exit::Valid, "at {moment_s} s");
    }
}

#[test]
fn a_suspicion_of_the_first_run_is_not_forgotten() {
    let mut fixture = Fixture::new(1, |_| Behaviour::MissesDeadline);
    fixture.request.run.request.speed = Some(3);
    let interrupted = fixture.interrupt_after(15);
    assert!(text(&interrupted).contains("Run 1 must still be repeated"), "{}", text(&interrupted));
    assert_eq!(fixture.search().unwrap().conclusion.exit, Exit::Violation);
    assert_eq!(Vec::from_iter(fixture.runs().iter().map(|run| run.plan.speed())), [3, 1, 1]);
}

#[test]
fn only_the_attempts_that_have_ended_count() {
    let fixture =
        Fixture::new(1, |run| if run.order.is_some() { Behaviour::Passes } else { Behaviour::Stuck });
    fixture.interrupt_after(25);
    fixture.interrupt_after(5);
    assert_eq!(fixture.search().unwrap().results.counts.runs, 2);
    assert_eq!(fixture.seeds(), [1, 2, 3, 3, 3]);
}

#[test]
fn a_search_that_is_killed_during_a_repetition_has_saved_it() {
    for (behaviour, speed) in [(Behaviour::Stuck, 1), (Behaviour::MissesDeadline, 3)] {
        let mut fixture = Fixture::with_second_run(20, behaviour);
        fixture.request.run.request.speed = Some(speed);
        fixture.kill_after(25);
        assert_eq!(fixture.search().unwrap().conclusion.exit, Exit::Violation, "at speed {speed}");
    }
}

#[test]
fn a_run_that_was_promised_a_retry_is_made_again() {
    for budget_s in [20, 40] {
        let fixture = Fixture::with_second_run(budget_s, Behaviour::FillsDisk);
        assert!(fixture.search().is_err());
        assert!(fixture.search().is_err());
        fixture.set_behaviour(Behaviour::LosesWrite);
        assert_eq!(fixture.search().unwrap().conclusion.exit, Exit::Violation);
        let runs = fixture.runs();
        assert_eq!(runs[3].plan, runs[1].plan);
    }
}

#[test]
fn a_due_plan_that_names_other_programs_is_not_run_and_prevents_a_pass() {
    let fixture = Fixture::new(50, |_| Behaviour::Passes);
    fixture.interrupt_after(49);
    let file = fixture.out().join("search.json");
    let mut saved: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    saved["explored"]["due"][0]["run"]["plan"]["checks"] = json!([{"name": "own", "command": ["/bin/true"]}]);
    fs::write(&file, saved.to_string()).unwrap();
    for _ in 0..2 {
        let continued = fixture.search().unwrap();
        assert_eq!(continued.conclusion.exit, Exit::Undecided);
        assert!(text(&continued).contains("Run 5 was not repeated"), "{}", text(&continued));
    }
    assert!(fixture.runs().iter().all(|run| run.plan.checks.is_empty()));
}

#[test]
fn the_repetition_at_normal_speed_is_continued() {
    let mut fixture = Fixture::new(1, |_| Behaviour::LosesWrite);
    fixture.request.run.request.speed = Some(3);
    assert!(fixture.interrupt_after(15).results.explored.at_normal_speed.is_empty());
    assert!(fixture.search().unwrap().results.explored.at_normal_speed[LOST_WRITE].run.is_some());
}

/// The only run ends after the budget, and shrinking follows.
fn with_late_violation() -> Fixture {
    let fixture = Fixture::new(480, |_| Behaviour::LosesWrite);
    fixture.set_run_time(500);
    fixture
}

#[test]
fn shrinking_is_continued_after_the_budget() {
    let fixture = with_late_violation();
    assert!(fixture.interrupt_after(510).results.explored.shrunk.is_empty());
    fixture.set_run_time(10);
    assert!(fixture.search().unwrap().results.explored.shrunk.contains_key(LOST_WRITE));
}

#[test]
fn shrinking_is_continued_after_a_full_disk() {
    let fixture = with_late_violation();
    fixture.interrupt_after(510);
    fixture.set_run_time(10);
    fixture.set_behaviour(Behaviour::FillsDisk);
    assert!(!fixture.search().unwrap().results.is_finished);
    fixture.set_behaviour(Behaviour::LosesWrite);
    assert!(fixture.search().unwrap().results.explored.shrunk.contains_key(LOST_WRITE));
}

#[test]
#[ignore = "long"]
fn the_crash_test_has_a_turn_long_before_the_end_and_an_interrupted_one_is_due_with_any_budget() {
    let mut fixture = Fixture::new(240, |_| Behaviour::Passes);
    fixture.claim_crashes();
    fixture.set_run_time(45);
    let turns = fixture.interrupt_after(100).results.explored.crash_turns;
    // Without FUSE, the turn has ended at once.
    assert_eq!(turns.from_s, [90]);
    assert_eq!(turns.is_open, ordeal_nemesis::machine().no_fuse.is_none());

    fixture.request.options.budget = Some(std::time::Duration::from_secs(60));
    let explored = fixture.search().unwrap().results.explored;
    assert!(!explored.crash_turns.is_open && explored.crash_turns.from_s == [90]);
    assert!(explored.recordings_left_out.iter().all(|(_, what)| !what.contains("no time")));
}

#[test]
#[ignore = "long"]
fn no_crash_test_begins_after_the_budget() {
    let mut fixture = Fixture::new(60, |_| Behaviour::Passes);
    fixture.claim_crashes();
    fixture.set_run_time(100);
    let searched = fixture.search().unwrap();
    assert!(searched.results.explored.crash_turns.is_empty() && searched.results.lacks_crash_states());
    assert!(text(&searched).contains("the runs left no time for it"), "{}", text(&searched));
}
