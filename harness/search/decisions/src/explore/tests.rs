mod simulated;
mod sweep;

use std::collections::BTreeSet;

use ordeal_core::FaultStep;
use serde_json::json;

use self::simulated::{
    Run, explorer, label, mark, plan, search, search_failing, search_one, space, step, steps,
};
use super::{Explorer, FaultKind, RunSummary, Tactic};

fn of_tactic(runs: Vec<Run>, tactic: Tactic) -> Vec<Run> {
    runs.into_iter().filter(|run| run.proposal.tactic == tactic).collect()
}

#[test]
#[ignore = "long"]
fn every_plan_is_possible_and_damages_only_one_node() {
    for nodes in [1, 3, 5] {
        for Run { plan, proposal, .. } in search(&mut Explorer::new(space(true, nodes), None), 150) {
            let has = |kind: &str| plan.faults.iter().any(|step| step.fault == kind);
            let wants_scenarios = matches!(proposal.tactic, Tactic::Sweep | Tactic::Walk | Tactic::Absence);
            assert_eq!(plan.has_scenarios(), wants_scenarios, "{proposal:?}");
            assert!(
                plan.faults.iter().all(|step| step.for_ms > 0 && step.end_ms() <= plan.duration_ms),
                "{plan:?}"
            );
            assert!(
                plan.faults.is_sorted_by_key(|step| step.at_ms) && !(has("leave") && has("bit-rot")),
                "{plan:?}"
            );
            assert_eq!(ordeal_nemesis::once_at_a_time(&plan.faults), Ok(()), "{}", plan.to_json());
            assert!(plan.faults.iter().all(|step| step.marks.check_conditions(true).is_ok()), "{plan:?}");
            let damage = Vec::from_iter(plan.faults.iter().filter(|step| step.fault == "bit-rot"));
            assert!(damage.iter().all(|step| step.args["nodes"] == damage[0].args["nodes"]), "{plan:?}");
            // These would let the run choose other nodes.
            let may_move =
                |step: &&FaultStep| step.marks.follower.is_some() || !mark(step).besides.is_empty();
            assert!(!damage.iter().any(may_move), "{plan:?}");
        }
    }
}

#[test]
fn the_sweep_gets_twice_the_time_of_the_walks_and_these_twice_that_of_all_others() {
    let runs = search(&mut explorer(), 35);
    let count = |tactic| runs.iter().filter(|run| run.proposal.tactic == tactic).count();
    assert!(count(Tactic::Sweep).abs_diff(20) <= 1 && count(Tactic::Walk).abs_diff(10) <= 1);
    assert!(
        [Tactic::Calm, Tactic::Random, Tactic::Absence, Tactic::Change]
            .map(count)
            .iter()
            .all(|runs| *runs > 0)
    );
}

#[test]
#[ignore = "long"]
fn most_clusters_have_the_smallest_thresholds_and_a_load_in_bursts() {
    let runs = search(&mut explorer(), 200);
    let is_small = |run: &&Run| run.proposal.options.get("snapshots").is_some_and(|value| value == "10");
    let has_bursts = |run: &&Run| run.plan.settings.bursts == Some(true);
    let (sweeps, others): (Vec<&Run>, Vec<&Run>) =
        runs.iter().partition(|run| run.proposal.tactic == Tactic::Sweep);
    assert!(sweeps.iter().all(|run| is_small(run) && has_bursts(run)));
    let small = others.iter().copied().filter(is_small).count();
    assert!(2 * small > others.len() && small < others.len(), "{small} of {}", others.len());
    let walks = of_tactic(runs, Tactic::Walk);
    let bursts = walks.iter().filter(has_bursts).count();
    assert!(2 * bursts > walks.len() && bursts < walks.len(), "{bursts} of {}", walks.len());
}

#[test]
#[ignore = "long"]
fn the_first_calm_run_changes_no_option_but_thresholds() {
    let mut space = space(true, 3);
    space.options.insert("value-bytes".to_owned(), vec!["65536".to_owned()]);
    let calm = of_tactic(search(&mut Explorer::new(space, None), 600), Tactic::Calm);
    let has_large_values = |run: &Run| run.proposal.options.contains_key("value-bytes");
    assert!(!has_large_values(&calm[0]) && calm.iter().any(has_large_values));
}

#[test]
fn in_a_walk_faults_last_until_later_steps_end_them() {
    let walks = of_tactic(search(&mut explorer(), 60), Tactic::Walk);
    let active_at = |run: &Run, step: &FaultStep| {
        run.plan.faults.iter().filter(|other| (other.at_ms..other.end_ms()).contains(&step.at_ms)).count()
    };
    let overlaps = walks.iter().flat_map(|run| run.plan.faults.iter().map(move |step| active_at(run, step)));
    assert!(BTreeSet::from_iter(overlaps).is_superset(&[1, 2, 3].into()));
    assert!(walks.iter().all(|run| run.plan.faults.len() >= 8));
}

#[test]
fn walks_try_every_kind_soon_and_drop_one_without_effect() {
    let mut explorer = explorer();
    let runs = search(&mut explorer, 80);
    let early = BTreeSet::from_iter(steps(&runs[..14]).map(label));
    assert!(
        explorer.space.kinds.iter().all(|kind| !kind.can_repeat() || early.contains(kind.label())),
        "{early:?}"
    );
    assert_eq!(explorer.dropped(), ["failover".to_owned()].into());
    assert!(steps(&runs[40..]).all(|step| label(step) != "failover"));
}

#[test]
fn a_walk_that_may_be_the_last_tries_half_of_the_kinds_if_it_has_the_time() {
    let mut space = space(true, 3);
    let delay = FaultKind::of(&step("delay", 0));
    space.kinds.extend((0..20).map(|number| {
        let mut kind = delay.clone();
        kind.action = Some(format!("action-{number}"));
        kind
    }));
    let untried = |room_ms| Explorer::new(space.clone(), None).propose_within(1, room_ms).untried.len();
    assert!(2 * untried(45_000) >= space.kinds.len());
    assert!(2 * untried(600_000) < space.kinds.len() && 2 * untried(5_000) < space.kinds.len());
}

#[test]
fn each_kind_of_damage_has_runs_of_its_own() {
    let mut space = space(true, 3);
    let mut wipe = FaultKind::of(&step("wipe", 0));
    wipe.is_free = true;
    space.kinds.push(wipe);
    let damage = |run: Run| ["bit-rot", "wipe"].map(|kind| run.proposal.kinds().contains(&kind.to_owned()));
    let seen = BTreeSet::from_iter(search(&mut Explorer::new(space, None), 60).into_iter().map(damage));
    assert_eq!(seen, [[false, false], [false, true], [true, false]].into());
}

#[test]
#[ignore = "long"]
fn an_absence_outlasts_the_promised_failover() {
    let runs = search(&mut explorer(), 200);
    let absences = Vec::from_iter(runs.iter().filter(|run| run.proposal.tactic == Tactic::Absence));
    assert!(absences.len() >= 3 && runs.iter().all(|run| run.plan.max_outage_ms.is_none()));
    for Run { plan, .. } in absences {
        let [step] = &plan.faults[..] else { panic!("the others are not healthy: {plan:?}") };
        assert!(step.for_ms > 40_000 && step.fault != "slow-disk", "{plan:?}");
    }
}

#[test]
#[ignore = "long"]
fn walks_steer_away_from_a_known_failure() {
    let with_pause = |fatal: &'static str| {
        let walks =
            of_tactic(search_failing(&mut explorer(), 300, &|step| step.fault == fatal), Tactic::Walk);
        walks[10..].iter().filter(|run| run.proposal.kinds().contains(&"pause".to_owned())).count()
    };
    let baseline = with_pause("");
    let steered = with_pause("pause");
    assert!(steered > 0 && 3 * steered < baseline, "{steered} of {baseline}");
}

#[test]
fn faults_with_arguments_of_the_user_keep_their_nodes() {
    for step in steps(&search(&mut Explorer::new(space(false, 3), None), 100)) {
        assert!(step.trigger.is_none() && step.args["shape"] != "one" && !mark(step).armed, "{step:?}");
        assert!(mark(step).name.is_none() && step.args["path"].is_null(), "{step:?}");
    }
}

#[test]
fn the_lessons_continue_a_search() {
    let mut first = explorer();
    let mut resumed = explorer();
    for Run { summary, .. } in search_failing(&mut first, 30, &|step| step.fault == "clock-step") {
        resumed.recall(&serde_json::from_value(json!(summary)).unwrap());
    }
    for seed in 31..55 {
        assert_eq!(
            plan(&first.propose_within(seed, u64::MAX)),
            plan(&resumed.propose_within(seed, u64::MAX))
        );
    }
    assert_eq!(first.sweep_progress(), resumed.sweep_progress());
}

#[test]
fn a_search_with_a_walk_is_continued_by_a_sweep() {
    let stored = json!({
        "tactic": "walk", "kinds": ["kill"], "settings": [], "events": [[{ "log": "elected" }, null]],
    });
    let mut explorer = explorer();
    explorer.recall(&serde_json::from_value::<RunSummary>(stored).unwrap());
    assert_eq!((explorer.events(), explorer.propose_within(2, u64::MAX).tactic), ((1, 0), Tactic::Sweep));
}

#[test]
#[ignore = "long"]
fn failures_do_not_change_the_independent_runs() {
    let random = |fatal: &'static str| {
        // The end of the sweep would move with the failures, and with it the seeds of the random runs.
        let mut explorer = explorer();
        search(&mut explorer, 140);
        let later = (141..220).map(|seed| search_one(&mut explorer, seed, &|step| step.fault == fatal));
        of_tactic(later.collect(), Tactic::Random)
    };
    let baseline = random("");
    let with_failures = random("clock-step");
    let of_seed = |run: &Run| baseline.iter().find(|it| it.proposal.seed == run.proposal.seed);
    let pairs = Vec::from_iter(with_failures.iter().skip(3).filter_map(|run| Some((run, of_seed(run)?))));
    assert!(
        pairs.len() > 5 && pairs.iter().all(|(run, baseline)| run.plan == baseline.plan),
        "{}",
        pairs.len()
    );
}
