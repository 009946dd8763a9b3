//! Whole searches on a simulated machine: no process is started, and the clock jumps.

mod continuation;
mod fixture;
mod short;

use ordeal_campaign::{Order, Shard};
use ordeal_engine::campaign::merge::merge;
use ordeal_engine::{Events, Exit};

use self::fixture::{Behaviour, Fixture, LOST_WRITE, RECOVERS, RUN_TIME, SimulatedRun, UNUSABLE_NODE, text};
use crate::SearchResults;

#[test]
fn a_clean_search_passes_within_its_budget() {
    let fixture = Fixture::new(60, |_| Behaviour::Passes);
    let searched = fixture.search().unwrap();
    assert_eq!(searched.conclusion.exit, Exit::Valid);
    assert_eq!(searched.results.seconds, 60);
    assert_eq!(searched.results.counts.runs, 6);
    assert!(!fixture.has("1"), "a run that has passed is deleted");

    let again = fixture.search().unwrap();
    assert_eq!(again.conclusion.exit, Exit::Valid);
    assert!(text(&again).contains("Nothing was run"));
    assert_eq!(fixture.seeds(), [1, 2, 3, 4, 5, 6]);
}

#[test]
fn a_violation_is_kept_and_reported_until_it_is_known() {
    let mut fixture = Fixture::with_second_run(30, Behaviour::LosesWrite);
    let searched = fixture.search().unwrap();
    assert_eq!(searched.conclusion.exit, Exit::Violation);
    assert_eq!(searched.results.explored.variants.all[0].smallest.run, "2");
    assert!(fixture.has("2/plan.json"));
    assert!(text(&searched).contains("--known lost-write"), "{}", text(&searched));

    fixture.request.options.known.insert(LOST_WRITE.parse().unwrap());
    assert_eq!(fixture.search().unwrap().conclusion.exit, Exit::Valid);
}

#[test]
fn a_member_that_is_stuck_again_is_a_violation() {
    let fixture = Fixture::new(1, |_| Behaviour::Stuck);
    let searched = fixture.search().unwrap();
    assert_eq!(searched.conclusion.exit, Exit::Violation);
    assert_eq!(searched.results.explored.variants.all[0].symptom.anomaly, UNUSABLE_NODE);
    let runs = fixture.runs();
    let [first, repetition] = &runs[..] else { panic!("{} runs", runs.len()) };
    assert_eq!(first.order, None);
    assert_eq!(repetition.order, Some(Order::ConfirmStuckMember));
    assert_eq!(repetition.plan, ordeal_core::Plan { seed: 2, ..first.plan.clone() });
}

#[test]
fn a_member_that_is_stuck_only_once_leaves_its_run_undecided() {
    let fixture =
        Fixture::new(1, |run| if run.order.is_some() { Behaviour::Passes } else { Behaviour::Stuck });
    let searched = fixture.search().unwrap();
    assert_eq!(fixture.seeds(), [1, 2, 3]);
    let counts = searched.results.counts;
    assert_eq!((counts.runs, counts.failed, counts.undecided), (2, 0, 1));
    assert!(fixture.has("1/plan.json"));
    assert!(text(&searched).contains("1 more run was undecided"), "{}", text(&searched));
}

#[test]
fn a_run_that_has_not_recovered_is_repeated_and_prevents_a_pass_if_that_recurs() {
    for (hanging, exit) in
        [(&[2][..], Exit::Valid), (&[2, 4], Exit::Undecided), (&[2, 3, 5], Exit::Undecided)]
    {
        let fixture = Fixture::new(100, |run| {
            if hanging.contains(&run.plan.seed) { Behaviour::Hangs } else { Behaviour::Passes }
        });
        let searched = fixture.search().unwrap();
        let runs = fixture.runs();
        let is_repetition =
            |run: &&SimulatedRun| ordeal_core::Plan { seed: 2, ..run.plan.clone() } == runs[1].plan;
        let repetitions = runs[2..].iter().filter(is_repetition).count();
        assert_eq!(repetitions, if hanging.contains(&3) { 1 } else { 2 }, "{hanging:?}");
        assert!(runs.iter().all(|run| run.order.is_none()));

        let text = text(&searched);
        assert_eq!(searched.conclusion.exit, exit, "{text}");
        assert_eq!(text.contains("recurred on a fresh cluster"), exit == Exit::Undecided, "{text}");
        let rules = searched.results.explored.rules.results("run");
        let reason = rules.iter().find(|it| it.rule == RECOVERS).unwrap().reason().unwrap();
        assert!(reason.starts_with(&format!("{} run", hanging.len())), "{reason}");
    }
}

#[test]
fn the_repetitions_of_a_stuck_member_run_side_by_side_and_end_with_the_first_violation() {
    let mut fixture = Fixture::new(40, |_| Behaviour::Stuck);
    fixture.jobs = 2;
    assert_eq!(fixture.search().unwrap().conclusion.exit, Exit::Violation);
    let is_repetition = Vec::from_iter(fixture.runs().iter().map(|run| run.order.is_some()));
    assert_eq!(is_repetition, [false, false, true, true, false, false, false, false]);
}

#[test]
fn a_stuck_member_is_repeated_although_the_repetitions_of_another_are_waiting() {
    // The first two runs are stuck. Only the third repetition, which is the first of the second run, is stuck again.
    let mut fixture = Fixture::new(10, |run| match run.plan.seed {
        3 | 4 => Behaviour::Passes,
        _ => Behaviour::Stuck,
    });
    fixture.jobs = 2;
    assert_eq!(fixture.search().unwrap().conclusion.exit, Exit::Violation);
}

#[test]
fn a_repetition_that_does_not_start_acquits_no_stuck_member() {
    let fixture = Fixture::new(1, |run| match run.plan.seed {
        2 | 3 => Behaviour::DoesNotStart,
        _ => Behaviour::Stuck,
    });
    assert_eq!(fixture.search().unwrap().conclusion.exit, Exit::Violation);
    assert_eq!(fixture.seeds(), [1, 2, 3, 4]);
}

#[test]
fn a_run_at_normal_speed_replaces_a_faster_one_with_a_suspicion() {
    let mut fixture = Fixture::new(1, |_| Behaviour::MissesDeadline);
    fixture.request.run.request.speed = Some(3);
    let searched = fixture.search().unwrap();
    assert_eq!(searched.conclusion.exit, Exit::Violation);
    let runs = Vec::from_iter(fixture.runs().iter().map(|run| (run.plan.seed, run.plan.speed())));
    assert_eq!(runs, [(1, 3), (1, 1)]);
    assert_eq!(searched.results.counts.undecided, 0);
    assert!(fixture.has("1-faster/plan.json"));
}

#[test]
fn two_shards_use_different_seeds_and_merge() {
    let parts = [1, 2].map(|part| {
        let mut fixture = Fixture::with_second_run(30, Behaviour::LosesWrite);
        fixture.request.options.shard = Some(Shard { part, parts: 2 });
        fixture.search().unwrap();
        fixture
    });
    assert_eq!(parts[0].seeds(), [1, 3, 5]);
    assert_eq!(parts[1].seeds(), [2, 4, 6]);
    let events = Events::new(|_| {});
    let whole = merge::<SearchResults>(&[&parts[0].out(), &parts[1].out()], &events).unwrap();
    assert_eq!(whole.exit, Exit::Violation);
    assert!(whole.headline.starts_with("1 distinct violation in 6 runs"), "{}", whole.headline);
    assert_eq!(merge::<SearchResults>(&[&parts[0].out()], &events).unwrap().exit, Exit::Undecided);
}

#[test]
fn five_runs_in_a_row_without_a_verdict_abort_the_search() {
    let fixture = Fixture::new(100 * RUN_TIME.as_secs(), |run| {
        if run.plan.seed == 5 { Behaviour::Passes } else { Behaviour::DoesNotStart }
    });
    let error = fixture.search().err().unwrap();
    assert!(error.to_string().starts_with("5 runs in a row could not be carried out"), "{error}");
    assert_eq!(fixture.seeds().len(), 10);
}
