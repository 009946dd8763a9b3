use std::collections::BTreeSet;

use ordeal_core::FaultStep;
use ordeal_core::internal::TrialPart;
use serde_json::{Value, json};

use super::simulated::{Run, explorer, label, mark, search, search_failing, search_one, space, step, steps};
use crate::Shard;
use crate::explore::lesson::RunFeedback;
use crate::explore::sweep::{PhaseProgress, TrialOutcome};
use crate::explore::{Explorer, FaultKind, Space, Tactic};

fn injections(runs: &[Run]) -> impl Iterator<Item = &FaultStep> {
    steps(runs).filter(|step| mark(step).part == Some(TrialPart::Injection))
}

/// A whole sweep has three injections at each of 25 points, one at the line, the damage to the log, and three overlaps.
const HITS: u64 = 3 * 25 + 1 + 1 + 3;

fn sweeps(runs: &[Run]) -> impl Iterator<Item = &Run> {
    runs.iter().filter(|run| run.proposal.tactic == Tactic::Sweep)
}

fn only_records(run: &Run) -> bool {
    run.plan.faults.iter().all(|step| mark(step).part != Some(TrialPart::Injection))
}

/// The steps of the first scenario with such a step.
fn scenario_with(runs: &[Run], is_it: impl Fn(&FaultStep) -> bool) -> Vec<&FaultStep> {
    let run = sweeps(runs).find(|run| run.plan.faults.iter().any(&is_it)).unwrap();
    let number = mark(run.plan.faults.iter().find(|step| is_it(step)).unwrap()).number;
    run.plan.faults.iter().filter(|step| mark(step).number == number).collect()
}

fn labels<'a>(scenario: &[&'a FaultStep]) -> Vec<&'a str> {
    scenario.iter().map(|step| label(step)).collect()
}

#[test]
fn it_keeps_the_phases_with_a_new_class_tries_each_class_in_each_way_and_ends() {
    let mut explorer = explorer();
    let runs = search(&mut explorer, 160);
    let phase =
        |name: &str, points, hit| PhaseProgress { name: name.to_owned(), points, hit, missed: points - hit };
    let progress = explorer.sweep_progress();
    let expected = [
        phase("a node under load", 4, 4),
        phase("a node during `compact`", 5, 4),
        phase("a node rejoins after the others restarted", 4, 4),
        phase("a node rejoins as the primary is lost", 4, 4),
        // Its calls are known, but two of them have new neighbours.
        phase("a node during `compact` under load", 2, 2),
    ];
    assert_eq!(progress.phases, expected);
    assert_eq!(progress.hits, HITS);
    let at_calls = Vec::from_iter(injections(&runs).filter(|step| step.fault != "bit-rot"));
    assert!(at_calls.iter().all(|step| step.trigger.is_some() || step.args["exact"] == true));
    assert!(runs[140..].iter().all(|run| run.proposal.tactic != Tactic::Sweep));
}

#[test]
fn overlaps_count_as_untried_from_the_recording_of_their_phases_until_their_trials() {
    let mut explorer = explorer();
    let mut untried = Vec::new();
    for seed in 1..=160 {
        search_one(&mut explorer, seed, &|_| false);
        untried.push(explorer.sweep_progress().untried_overlaps);
    }
    assert!(untried.iter().any(|overlaps| *overlaps > 0));
    assert_eq!(untried.last(), Some(&0));
}

#[test]
fn the_last_occurrence_of_a_call_is_tried_although_its_class_has_an_earlier_one() {
    let runs = search(&mut explorer(), 160);
    let writes = injections(&runs).filter(|step| step.args["call"] == "write");
    assert_eq!(BTreeSet::from_iter(writes.filter_map(|step| step.args["nth"].as_u64())), [1, 2, 3].into());
}

#[test]
fn a_phase_with_a_new_call_is_also_tried_at_the_first_of_each_known_call() {
    let runs = search(&mut explorer(), 160);
    let trials = sweeps(&runs).flat_map(|run| &run.proposal.batch.trials).map(|trial| json!(trial));
    let mut of_rejoin =
        trials.filter(|trial| trial["phase"]["recipe"]["return"] == json!(["isolated", "restart"]));
    assert!(
        of_rejoin
            .any(|trial| trial["fault"][0] == json!({ "event": { "file": ["write", "log"] }, "nth": 1 }))
    );
}

#[test]
fn recording_and_trying_take_turns_and_phases_are_recorded_again_when_every_class_is_tried() {
    let mut explorer = explorer();
    let mut turns = Vec::new();
    let mut recordings_of_load = 0;
    for seed in 1..=160 {
        let progress = explorer.sweep_progress();
        let run = search_one(&mut explorer, seed, &|_| false);
        if run.proposal.tactic != Tactic::Sweep {
            continue;
        }
        turns.push(only_records(&run));
        let recording =
            json!({ "phase": { "subject": { "member": null }, "recipe": "load" }, "fault": null });
        if run.proposal.batch.trials.iter().any(|trial| json!(trial) == recording) {
            recordings_of_load += 1;
            let untried: usize = progress.phases.iter().map(|it| it.points - it.hit - it.missed).sum();
            // One class is a log line.
            assert!(recordings_of_load <= 2 || untried <= 1, "{progress:?}");
        }
    }
    assert_eq!(turns[..6], [true, false, true, false, true, false]);
    // The first has new classes, and three in a row have none.
    assert_eq!(recordings_of_load, 4);
}

#[test]
fn an_action_runs_quiet_under_load_and_with_large_data() {
    let mut space = space(true, 3);
    space.options.insert("value-bytes".to_owned(), vec!["65536".to_owned()]);
    let runs = search(&mut Explorer::new(space, None), 120);
    let mut ways = BTreeSet::new();
    for run in sweeps(&runs) {
        for pair in run.plan.faults.windows(2) {
            let is_recorded = mark(&pair[0]).part == Some(TrialPart::Recording);
            if is_recorded && label(&pair[1]) == "compact" && mark(&pair[1]).step == 2 {
                let is_quiet = mark(&pair[0]).rest_ms.is_some();
                assert_eq!(mark(&pair[1]).armed, is_quiet);
                ways.insert((is_quiet, run.proposal.options.contains_key("value-bytes")));
            }
        }
    }
    assert_eq!(ways, [(false, false), (true, false), (true, true)].into());
    let truncates = |run: &&Run| run.plan.faults.iter().any(|step| step.args["call"] == "truncate");
    let at_truncation = Vec::from_iter(sweeps(&runs).filter(truncates));
    assert!(!at_truncation.is_empty());
    assert!(at_truncation.iter().all(|run| run.proposal.options["value-bytes"] == "65536"));
}

#[test]
fn rare_calls_are_tried_first() {
    let runs = search(&mut explorer(), 30);
    let first = injections(&runs).find(|step| step.fault != "bit-rot").unwrap();
    assert_ne!(first.args["path"], "log");
}

#[test]
fn a_phase_that_only_mixes_known_calls_is_tried_after_the_others() {
    let runs = search(&mut explorer(), 160);
    let trials = Vec::from_iter(sweeps(&runs).flat_map(|run| &run.proposal.batch.trials).map(|it| json!(it)));
    let is_kill =
        |trial: &&Value| trial["fault"][1] == "kill" && trial["fault"][0]["event"]["file"][0] == "create";
    let is_mixed = |trial: &Value| trial["phase"]["recipe"]["busy-action"].is_string();
    let kills = Vec::from_iter(trials.iter().filter(is_kill).map(is_mixed));
    assert!(kills.is_sorted() && kills.contains(&true), "{kills:?}");
}

#[test]
fn injections_on_one_node_share_an_epilogue() {
    let runs = search(&mut explorer(), 30);
    let steps = &sweeps(&runs)
        .find(|run| run.plan.faults.iter().any(|step| mark(step).keeps_nodes))
        .unwrap()
        .plan
        .faults;
    let second = steps.iter().position(|step| mark(step).keeps_nodes).unwrap();
    assert_ne!(mark(&steps[second - 1]).part, Some(TrialPart::Epilogue));
    let last = steps.iter().rfind(|step| mark(step).keeps_nodes).map(|step| mark(step).number);
    let scenario = Vec::from_iter(steps.iter().filter(|step| Some(mark(step).number) == last));
    let [.., action, restart] = scenario[..] else { panic!("{scenario:?}") };
    assert_eq!([label(action), label(restart)], ["compact", "kill"]);
    // It must run even if the last injection misses its point.
    assert!([action, restart].iter().all(|step| mark(step).part.is_none()));
    assert!(injections(&runs).all(|step| mark(step).armed));
}

#[test]
fn a_hit_is_due_again_if_the_load_ends_before_the_epilogue_of_its_series() {
    let runs = search(&mut explorer(), 30);
    let has_series = |run: &&Run| run.plan.faults.iter().any(|step| mark(step).keeps_nodes);
    let run = sweeps(&runs).find(has_series).unwrap();
    let first = run.plan.faults.iter().map(mark).find(|mark| mark.keeps_nodes).unwrap().number - 1;
    for (has_failed, expected) in [(false, TrialOutcome::Omitted), (true, TrialOutcome::Hit)] {
        let trials = [(first, TrialOutcome::Hit)].into();
        let lesson = run.proposal.lesson_of(&RunFeedback { trials, has_failed, ..RunFeedback::default() });
        assert_eq!(lesson.trials[first as usize - 1].1, expected);
    }
}

#[test]
fn writes_and_syncs_get_errors_sooner_if_crashes_are_derived() {
    let errors_among_the_first = |derives_crashes| {
        let runs = search(&mut Explorer::new(Space { derives_crashes, ..space(true, 3) }, None), 160);
        let at_the_log = injections(&runs).filter(|step| step.args["path"] == "log");
        at_the_log.take(20).filter(|step| step.fault == "disk-error").count()
    };
    assert!(errors_among_the_first(true) > errors_among_the_first(false));
}

#[test]
fn an_action_is_held_before_it_replaces_a_file_while_its_node_installs_a_snapshot() {
    let runs = search(&mut explorer(), 160);
    let scenario = scenario_with(&runs, |step| step.fault == "slow-disk" && step.args["calls"][0] == "fsync");
    assert_eq!(labels(&scenario), ["partition", "kill", "slow-disk", "compact", "kill"]);
    let [away, _, hold, action, restart] = scenario[..] else { unreachable!() };
    assert_eq!(hold.args["path"], "*.tmp");
    assert!(action.at_ms < away.end_ms() && away.end_ms() < hold.end_ms() && hold.end_ms() < action.end_ms());
    assert!(!mark(action).armed && action.end_ms() < restart.at_ms);

    let scenario = scenario_with(&runs, |step| step.fault == "slow-disk" && step.args["path"] == "*.snap");
    let [away, _, hold, action, _] = scenario[..] else { panic!("{scenario:?}") };
    assert!(away.end_ms() < action.at_ms && action.at_ms < hold.end_ms());
    assert_eq!(mark(action).part, Some(TrialPart::Epilogue));
    // The load only uses the log, which no phase replaces.
    assert_eq!(injections(&runs).filter(|step| step.fault == "slow-disk").count(), 3);
}

#[test]
fn the_primary_is_cut_off_one_way_with_and_without_a_delay_and_its_successor_is_lost_too() {
    let mut space = Space { failover_ms: None, ..space(true, 3) };
    let mut delay = FaultKind::of(&step("delay", 0));
    delay.is_free = true;
    space.kinds.push(delay);
    let runs = search(&mut Explorer::new(space, None), 60);
    let mut ways = BTreeSet::new();
    for steps in sweeps(&runs).map(|run| &run.plan.faults) {
        for cut in steps.iter().filter(|step| step.args["one_way"].is_string()) {
            assert_eq!(cut.args["shape"], "primary");
            let delay = steps.iter().find(|it| it.fault == "delay" && mark(it).number == mark(cut).number);
            if let Some(delay) = delay {
                assert_eq!(
                    (&delay.args["links"], &delay.args["delay_ms"]),
                    (&json!({ "primary": "both" }), &json!(100))
                );
                assert!(delay.at_ms < cut.at_ms && cut.end_ms() < delay.end_ms());
            }
            ways.insert((cut.args["one_way"].as_str(), delay.is_some()));
        }
    }
    assert_eq!(ways.len(), 4);

    let is_second = |step: &FaultStep| step.args["after"] == "new-primary" && step.fault == "kill";
    let [first, second, recording] = scenario_with(&runs, is_second)[..] else { panic!("other steps") };
    assert_eq!([&first.args["nodes"], &second.args["nodes"]], ["primary"; 2]);
    assert!(second.end_ms() < first.end_ms() && first.end_ms() < recording.at_ms);
}

#[test]
fn the_trial_before_a_new_violation_is_repeated_alone_and_the_later_ones_are_not_lost() {
    let mut explorer = explorer();
    let is_fatal = |step: &FaultStep| {
        step.args["path"] == "*.snap" && step.args["call"] == "rename" && step.args["power"] == false
    };
    let runs = search_failing(&mut explorer, 160, &is_fatal);
    let failing = Vec::from_iter(runs.iter().filter(|run| !run.lesson.suspects.is_empty()));
    let trials = Vec::from_iter(failing.iter().map(|run| run.proposal.batch.trials.len()));
    assert!(matches!(trials[..], [first, 1] if first > 1), "{trials:?}");
    assert_eq!(explorer.sweep_progress().hits, HITS + 1);
}

#[test]
fn a_stored_recording_without_an_order_has_one_class_for_each_call() {
    let trial = json!({ "phase": { "subject": { "member": null }, "recipe": "load" }, "fault": null });
    let outcome = json!({ "recorded": [[{ "file": ["fsync", "log"] }, 20], [{ "log": "elected" }, 1]] });
    let lesson = json!({ "tactic": "sweep", "kinds": [], "events": [], "trials": [[trial, outcome]] });
    let mut explorer = explorer();
    explorer.recall(&serde_json::from_value(lesson).unwrap());
    assert_eq!(explorer.sweep_progress().phases[0].points, 2);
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
    let plans =
        Vec::from_iter(sweeps(&runs).map(|run| &run.plan).filter(|plan| plan.faults.iter().any(is_outage)));
    assert_eq!(plans.len(), 4);
    for step in plans.iter().flat_map(|plan| &plan.faults) {
        assert!(is_outage(step) && step.trigger.is_some() || mark(step).part == Some(TrialPart::Recording));
    }
}
