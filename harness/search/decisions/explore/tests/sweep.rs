use std::collections::BTreeSet;

use ordeal_core::FaultStep;
use ordeal_core::internal::TrialPart;
use serde_json::json;

use super::simulated::{Run, explorer, label, mark, search, search_failing, space, steps};
use crate::Shard;
use crate::explore::sweep::PhaseProgress;
use crate::explore::{Explorer, Tactic};

fn injections(runs: &[Run]) -> impl Iterator<Item = &FaultStep> {
    steps(runs).filter(|step| mark(step).part == Some(TrialPart::Injection))
}

#[test]
fn it_keeps_the_phases_with_something_new_tries_each_point_in_each_way_and_ends() {
    let mut explorer = explorer();
    let runs = search(&mut explorer, 160);
    let phase =
        |name: &str, points, hit| PhaseProgress { name: name.to_owned(), points, hit, missed: points - hit };
    let progress = explorer.sweep_progress();
    let expected = [
        phase("a node under load", 9, 9),
        phase("a node during `compact`", 12, 11),
        phase("a node rejoins after the others restarted", 11, 11),
        phase("a node rejoins as the primary is lost", 9, 9),
    ];
    assert_eq!(progress.phases, expected);
    // Three injections at each call, one at the line, and the damage to the log.
    assert_eq!(progress.hits, 3 * 39 + 2);
    let at_snapshot = injections(&runs).filter(|step| step.args["path"] == "*.snap");
    let ways = at_snapshot.map(|step| (&*step.fault, step.args["power"] == true, step.args["nth"].as_u64()));
    assert_eq!(BTreeSet::from_iter(ways).len(), 3 * 2);
    assert!(runs[140..].iter().all(|run| run.proposal.tactic != Tactic::Sweep));
}

#[test]
fn rare_calls_are_tried_first() {
    let runs = search(&mut explorer(), 30);
    let first =
        BTreeSet::from_iter(injections(&runs).take(5).map(|step| step.args["path"].as_str().unwrap()));
    assert!(first.contains("*.snap") && first.contains("*.tmp"), "{first:?}");
}

#[test]
fn an_injection_is_armed_before_its_cause_and_followed_by_an_epilogue() {
    let runs = search(&mut explorer(), 30);
    let is_it = |step: &&FaultStep| step.args["path"] == "*.tmp";
    let plan = &runs.iter().find(|run| run.plan.faults.iter().any(|step| is_it(&step))).unwrap().plan;
    let trial = Vec::from_iter(plan.faults.iter().skip_while(|step| !is_it(step)).take(4));
    assert_eq!(
        Vec::from_iter(trial.iter().map(|step| label(step))),
        ["crash-point", "compact", "compact", "kill"]
    );
    assert!(trial[1].end_ms() < trial[0].end_ms() && trial[0].end_ms() < trial[2].at_ms);
    assert!(trial.iter().all(|step| mark(step).name == mark(trial[0]).name));
    assert!(trial[2..].iter().all(|step| mark(step).part == Some(TrialPart::Epilogue)));
}

#[test]
fn the_trial_before_a_new_violation_is_repeated_alone_and_the_later_ones_are_not_lost() {
    let mut explorer = explorer();
    let is_fatal = |step: &FaultStep| {
        step.args["path"] == "*.snap" && step.args["nth"] == 1 && step.args["power"] == false
    };
    let runs = search_failing(&mut explorer, 160, &is_fatal);
    let failing = Vec::from_iter(runs.iter().filter(|run| !run.lesson.suspects.is_empty()));
    let trials = Vec::from_iter(failing.iter().map(|run| run.proposal.batch.trials.len()));
    assert!(matches!(trials[..], [first, 1] if first > 1), "{trials:?}");
    assert_eq!(explorer.sweep_progress().hits, 3 * 39 + 3);
}

#[test]
#[ignore = "long"]
fn parts_share_out_the_points() {
    let mut parts = [1, 2].map(|part| Explorer::new(space(true, 3), Some(Shard { part, parts: 2 })));
    for part in &mut parts {
        search(part, 120);
    }
    let [mut all, other] = parts.each_ref().map(Explorer::sweep_progress);
    assert!(all.hits > 0 && other.hits > 0);
    all.merge(other);
    let mut whole = explorer();
    search(&mut whole, 160);
    assert_eq!(all, whole.sweep_progress());
}

#[test]
fn no_node_loses_power_unless_the_system_claims_to_survive_that() {
    let mut space = space(true, 3);
    space.keeps_power = true;
    let runs = search(&mut Explorer::new(space, None), 90);
    assert!(injections(&runs).count() > 50 && injections(&runs).all(|step| step.args["power"] != true));
}

#[test]
fn each_written_file_is_damaged_once_on_the_same_node() {
    let runs = search(&mut explorer(), 160);
    let damage = Vec::from_iter(injections(&runs).filter(|step| step.fault == "bit-rot"));
    let [step] = damage[..] else { panic!("{damage:?}") };
    assert_eq!((&step.args["path"], &step.args["nodes"]), (&json!("log"), &json!([2])));
}

#[test]
fn a_damaged_node_is_left_alone_with_one_that_lags() {
    let runs = search(&mut explorer(), 160);
    let is_it = |run: &&Run| {
        run.proposal.tactic == Tactic::Sweep
            && run.plan.faults.get(2).is_some_and(|step| step.fault == "bit-rot" && mark(step).part.is_none())
    };
    let plans = Vec::from_iter(runs.iter().filter(is_it).map(|run| &run.plan));
    assert_eq!(plans.len(), 4);
    let [lag, third, damage, recording] = &plans[0].faults[..] else { panic!("{:?}", plans[0]) };
    assert_eq!(
        [lag, third, damage].map(|step| step.args["nodes"].clone()),
        [0, 1, 2].map(|node| json!([node]))
    );
    assert!(damage.end_ms() < lag.end_ms() && lag.end_ms() < recording.end_ms());
    assert!(recording.end_ms() < third.end_ms());
}

#[test]
fn outages_have_clusters_without_other_faults() {
    let runs = search(&mut explorer(), 160);
    let is_outage = |step: &FaultStep| step.fault == "kill" && step.args["nodes"] == json!([0, 1, 2]);
    let sweeps = runs.iter().filter(|run| run.proposal.tactic == Tactic::Sweep);
    let plans = Vec::from_iter(sweeps.map(|run| &run.plan).filter(|plan| plan.faults.iter().any(is_outage)));
    assert_eq!(plans.len(), 4);
    for step in plans.iter().flat_map(|plan| &plan.faults) {
        assert!(is_outage(step) && step.trigger.is_some() || mark(step).part == Some(TrialPart::Recording));
    }
}
