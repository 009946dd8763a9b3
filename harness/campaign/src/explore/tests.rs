use ordeal_core::internal::{Marks, Settings};
use ordeal_core::{FaultStep, Plan, Trigger};
use serde_json::json;

use super::proposal::StepShown;
use super::*;

/// `failover` is an action that never works.
const KINDS: [&str; 13] = [
    "kill",
    "pause",
    "partition",
    "compact",
    "failover",
    "slow-disk",
    "clock-step",
    "loss",
    "reorder",
    "bit-rot",
    "crash-point",
    "join",
    "leave",
];
const BASIC: [&str; 7] = ["kill", "pause", "partition", "compact", "failover", "bit-rot", "crash-point"];
const FAILOVER_MS: u64 = 7_000;

fn step(fault: &str, at_ms: u64) -> FaultStep {
    let args = match fault {
        "partition" => json!({ "shape": "halves", "left": [0] }),
        "action" => json!({ "nodes": [0], "action": "backup" }),
        "slow-disk" => json!({ "nodes": [0], "calls": ["write"], "delay_us": 1_000 }),
        "loss" | "reorder" => json!({ "links": "all", "share": 0.1 }),
        "crash-point" => {
            json!({ "nodes": [0], "call": "fsync", "nth": 3, "power": false, "torn": 0, "seed": 1 })
        }
        _ => json!({ "nodes": [at_ms / 1_000 % 3] }),
    };
    FaultStep { at_ms, for_ms: 1_000, fault: fault.to_owned(), args, trigger: None }
}

fn explorer_of(is_free: bool, nodes: usize) -> Explorer {
    let kind = |label: &str| {
        let action = ["compact", "failover"].contains(&label).then(|| label.to_owned());
        let mut kind = FaultKind::of(&step(if action.is_some() { "action" } else { label }, 0));
        kind.is_free = is_free;
        kind.can_overlap = ordeal_nemesis::class(&kind.name) != ordeal_nemesis::class("kill");
        kind.action = action;
        kind
    };
    let options = [("snapshots".to_owned(), vec!["early".to_owned()])].into();
    let (kinds, failover_ms) = (KINDS.map(kind).into(), Some(40_000));
    Explorer::new(Space { kinds, nodes, options, has_primary: true, failover_ms, ..Space::default() }, None)
}

fn explorer() -> Explorer {
    explorer_of(true, 3)
}

/// The plan of a proposal, from drawn faults that follow one another.
fn plan(proposal: &Proposal, nodes: usize) -> Plan {
    let (kinds, times) = (proposal.kinds(), (0..proposal.drawn_ms - 2_000).step_by(2_000));
    let faults = kinds.iter().cycle().zip(times).map(|(kind, at_ms)| step(kind, at_ms)).collect();
    let drawn =
        Plan { faults, duration_ms: proposal.drawn_ms, nodes, ..Plan::nothing("register", "simulated") };
    proposal.apply(Plan { fault_kinds: kinds, ..drawn }, |_| true)
}

fn label(step: &FaultStep) -> &str {
    step.args["action"].as_str().unwrap_or(&step.fault)
}

/// What a system shows whose compaction logs one line and renames a file, and whose restarts log many. It fails at a
/// fault of the kind `fatal`.
fn shown(plan: &Plan, fatal: &str) -> Shown {
    let mut shown = Shown::default();
    for step in &plan.faults {
        let mark = Marks::of(&step.args).scenario;
        let cause = (step.fault.clone(), step.args["action"].as_str().map(str::to_owned));
        let events = match label(step) {
            "compact" => {
                vec![Event::Log("compacting".to_owned()), Event::File("rename".into(), "*.tmp".into())]
            }
            "kill" => (0..100).map(|line| Event::Log(format!("start {line}"))).collect(),
            _ => Vec::new(),
        };
        for event in events {
            shown.events.entry((event, Some(cause.clone()))).or_insert(mark.as_ref().map(|mark| mark.number));
        }
        let of_step = StepShown {
            has_effect: label(step) != "failover",
            lasted_ms: FAILOVER_MS,
            ..StepShown::default()
        };
        shown.steps.extend(mark.as_ref().map(|mark| ((mark.number, mark.step), of_step)));
        if label(step) == fatal {
            return Shown { has_failed: true, failed_in: mark.map(|mark| mark.number), ..shown };
        }
    }
    shown
}

struct Run {
    proposal: Proposal,
    plan: Plan,
    lesson: Lesson,
}

fn search_failing(explorer: &mut Explorer, runs: u64, fatal: &str) -> Vec<Run> {
    let run = |seed| {
        let proposal = explorer.propose(seed);
        let plan = plan(&proposal, explorer.space.nodes);
        Run { lesson: explorer.learn(proposal.clone(), &shown(&plan, fatal)), proposal, plan }
    };
    (1..=runs).map(run).collect()
}

fn search(explorer: &mut Explorer, runs: u64) -> Vec<Run> {
    search_failing(explorer, runs, "")
}

fn steps(runs: &[Run]) -> impl Iterator<Item = &FaultStep> {
    runs.iter().flat_map(|run| &run.plan.faults)
}

#[test]
fn every_plan_is_possible_and_damages_only_one_node() {
    for nodes in [3, 5] {
        for Run { plan, .. } in search(&mut explorer_of(true, nodes), 300) {
            let has = |kind: &str| plan.faults.iter().any(|step| step.fault == kind);
            assert!(
                plan.faults.iter().all(|step| step.for_ms > 0 && step.end_ms() <= plan.duration_ms),
                "{plan:?}"
            );
            assert!(
                plan.faults.is_sorted_by_key(|step| step.at_ms) && !(has("leave") && has("bit-rot")),
                "{plan:?}"
            );
            assert_eq!(ordeal_nemesis::once_at_a_time(&plan.faults), Ok(()), "{}", plan.to_json());
            assert!(plan.faults.iter().all(|step| step.check_conditions(true).is_ok()), "{plan:?}");
            let damage = Vec::from_iter(plan.faults.iter().filter(|step| step.fault == "bit-rot"));
            assert!(damage.iter().all(|step| step.args["nodes"] == damage[0].args["nodes"]), "{plan:?}");
            // A name would let the run choose other nodes.
            let mut marks = damage.iter().filter_map(|step| Marks::of(&step.args).scenario);
            assert!(marks.all(|mark| mark.name.is_none() && mark.besides.is_empty()), "{plan:?}");
        }
    }
}

#[test]
fn a_search_draws_every_tactic_setting_node_time_and_end() {
    let runs = search(&mut explorer(), 60);
    let tactics: BTreeSet<Tactic> = runs.iter().map(|run| run.proposal.tactic).collect();
    let options: BTreeSet<usize> = runs.iter().map(|run| run.proposal.options.len()).collect();
    assert_eq!((tactics.len(), options.len()), (5, 2));
    let scenarios = Vec::from_iter(runs.iter().flat_map(|run| &run.proposal.scenarios));
    let variants = |part: fn(&Step) -> serde_json::Value| {
        let name =
            |it: serde_json::Value| it.as_object().map_or(it.to_string(), |it| it.keys().cloned().collect());
        BTreeSet::from_iter(scenarios.iter().copied().flatten().map(part).map(name)).len()
    };
    assert_eq!(
        [variants(|it| json!(it.on)), variants(|it| json!(it.when)), variants(|it| json!(it.until))],
        [10, 5, 6]
    );
    assert_eq!(BTreeSet::from_iter(scenarios.iter().map(|steps| steps.len())), (1..=5).collect());
    let silent = steps(&runs).filter(|step| step.fault == "kill").map(|step| step.args["silent"] == true);
    assert_eq!(BTreeSet::from_iter(silent), [false, true].into());
}

#[test]
fn actions_crashes_and_pauses_come_first_and_each_by_itself() {
    let runs = search(&mut explorer(), 30);
    let mut seen = BTreeSet::new();
    for steps in runs.iter().flat_map(|run| &run.proposal.scenarios) {
        for Step { fault, .. } in steps {
            assert!(
                BASIC.contains(&&**fault) || BASIC.iter().all(|kind| seen.contains(kind)),
                "{fault} after {seen:?}"
            );
            assert!(!seen.insert(&**fault) || steps.len() == 1, "{steps:?}");
        }
    }
    assert_eq!(seen.len(), KINDS.len() - 2);
}

#[test]
fn every_run_with_scenarios_has_basic_kinds_and_none_saturates_unless_it_may() {
    let mut explorer = explorer();
    for seed in 1..=80 {
        let proposal = explorer.propose_within(seed, Room { may_saturate: false, ..Room::UNLIMITED });
        let basic = proposal.kinds.iter().filter(|kind| kind.is_basic()).count();
        assert!(
            !proposal.is_saturated && (proposal.tactic != Tactic::Scenarios || basic >= 2),
            "{proposal:?}"
        );
        let shown = shown(&plan(&proposal, 3), "");
        explorer.learn(proposal, &shown);
    }
}

#[test]
fn the_highest_rate_comes_early_and_lets_a_node_fall_behind_in_both_ways() {
    let runs = search(&mut explorer(), 80);
    for tactic in [Tactic::Calm, Tactic::Absence] {
        assert!(runs[..8].iter().any(|run| run.proposal.tactic == tactic), "{tactic:?}");
    }
    let proposals = runs[20..].iter().map(|run| &run.proposal);
    let saturated = proposals.filter(|it| it.is_saturated && it.tactic == Tactic::Scenarios);
    let first = Vec::from_iter(saturated.flat_map(|it| &it.scenarios).map(|steps| &steps[0]));
    assert!(first.iter().all(|step| step.until == Until::ManyWrites), "{first:?}");
    assert!(["kill", "partition"].iter().all(|kind| first.iter().any(|step| step.fault == *kind)));
}

#[test]
fn each_kind_of_damage_has_runs_of_its_own() {
    let mut explorer = explorer();
    explorer.space.kinds.push(FaultKind::of(&step("wipe", 0)));
    let damage = |run: Run| ["bit-rot", "wipe"].map(|kind| run.proposal.kinds().contains(&kind.to_owned()));
    let seen = BTreeSet::from_iter(search(&mut explorer, 60).into_iter().map(damage));
    assert_eq!(seen, [[false, false], [false, true], [true, false]].into());
}

#[test]
fn pairs_get_covered_and_a_kind_without_effect_is_dropped() {
    let mut explorer = explorer();
    let runs = search(&mut explorer, 120);
    let Covered { kinds, steps: single, pairs, chains, .. } = explorer.covered();
    assert_eq!((kinds, single.len(), explorer.dropped()), (11, 10, ["failover".to_owned()].into()));
    let basic = || BASIC.into_iter().filter(|kind| *kind != "failover");
    assert!(
        basic().all(|first| basic().all(|second| pairs[first].contains(second))) && chains > 100,
        "{pairs:?}"
    );
    assert!(steps(&runs[10..]).all(|step| label(step) != "failover"));
}

#[test]
fn an_absence_outlasts_the_promised_failover_and_other_steps_the_observed_one() {
    let runs = search(&mut explorer(), 80);
    let (absences, others): (Vec<&Run>, Vec<&Run>) =
        runs.iter().partition(|run| run.proposal.tactic == Tactic::Absence);
    assert!(absences.len() >= 3 && others.iter().all(|run| run.plan.max_outage_ms.is_none()));
    for Run { plan, .. } in absences {
        assert_eq!(Settings::of(plan).slow_is_outage, Some(false));
        let [step] = &plan.faults[..] else { panic!("the others are not healthy: {plan:?}") };
        assert!(
            plan.max_outage_ms == Some(40_000) && step.for_ms > 40_000 && step.fault != "slow-disk",
            "{plan:?}"
        );
    }
    let is_beyond = |(run, step): &(&Run, &FaultStep)| {
        let mark = Marks::of(&step.args).scenario;
        let planned = mark.map(|it| &run.proposal.scenarios[it.number as usize - 1][it.step as usize - 1]);
        planned.is_some_and(|step| step.until == Until::BeyondFailover)
    };
    let all = runs[5..].iter().flat_map(|run| run.plan.faults.iter().map(move |step| (run, step)));
    assert!(all.filter(is_beyond).map(|(_, step)| step.for_ms).min() > Some(FAILOVER_MS));
}

#[test]
fn a_rare_event_is_struck_soon_and_its_cause_follows_the_armed_step() {
    let runs = search(&mut explorer(), 20);
    let trigger = Some(Trigger::Logged { text: "compacting".to_owned(), node: None });
    let is_armed: [&dyn Fn(&FaultStep) -> bool; 2] =
        [&|it| it.trigger == trigger, &|it| it.args["path"] == "*.tmp"];
    for is_armed in is_armed {
        let mut pairs = runs.iter().flat_map(|run| run.plan.faults.windows(2));
        assert!(pairs.any(|pair| is_armed(&pair[0])
            && label(&pair[1]) == "compact"
            && pair[1].at_ms < pair[0].end_ms()));
    }
}

#[test]
fn a_scenario_that_has_led_to_new_events_is_extended() {
    let runs = search(&mut explorer(), 20);
    let all = || runs.iter().flat_map(|run| &run.lesson.scenarios);
    let novel = Vec::from_iter(all().filter(|played| played.new_events > 0).map(|played| &played.steps));
    assert_eq!(novel.len(), 2);
    for steps in novel {
        assert!(
            all().any(|later| later.steps.len() == steps.len() + 1 && later.steps.starts_with(steps)),
            "{steps:?}"
        );
    }
}

#[test]
fn a_search_steers_away_from_a_known_failure() {
    let with_pause = |fatal| {
        let runs = search_failing(&mut explorer(), 200, fatal);
        runs[20..].iter().filter(|run| run.proposal.kinds().contains(&"pause".to_owned())).count()
    };
    let (usual, steered) = (with_pause(""), with_pause("pause"));
    assert!(steered > 0 && 3 * steered < usual, "{steered} of {usual}");
}

#[test]
fn faults_with_arguments_of_the_user_keep_their_nodes() {
    for step in steps(&search(&mut explorer_of(false, 3), 100)) {
        let mark = Marks::of(&step.args).scenario.unwrap_or_default();
        assert!(step.trigger.is_none() && step.args["shape"] != "one" && mark.name.is_none(), "{step:?}");
        assert!(mark.besides.is_empty() && !step.args["nodes"].is_string(), "{step:?}");
    }
}

#[test]
fn nothing_waits_for_the_others_of_a_single_node() {
    assert!(steps(&search(&mut explorer_of(true, 1), 60)).all(|step| step.until().is_none()));
}

#[test]
fn nothing_waits_for_a_new_primary_if_none_has_come() {
    let mut explorer = explorer();
    let mut waits = Vec::new();
    for seed in 1..=40 {
        let proposal = explorer.propose(seed);
        let plan = plan(&proposal, 3);
        let mut shown = shown(&plan, "");
        let in_vain = StepShown { has_effect: true, lasted_ms: 60_000, has_waited_in_vain: true };
        shown.steps.values_mut().for_each(|step| *step = in_vain);
        explorer.learn(proposal, &shown);
        let scenarios = plan.faults.iter().filter(|_| plan.has_scenarios());
        waits.push(scenarios.filter(|step| step.until() == Some(ordeal_core::Condition::NewPrimary)).count());
    }
    assert!(waits[0] > 0 && waits[5..].iter().all(|waits| *waits == 0), "{waits:?}");
}

#[test]
fn the_lessons_continue_a_search() {
    let (mut first, mut resumed) = (explorer(), explorer());
    for Run { lesson, .. } in search_failing(&mut first, 50, "clock-step") {
        resumed.recall(&serde_json::from_value(json!(lesson)).unwrap());
    }
    for seed in 51..75 {
        assert_eq!(plan(&first.propose(seed), 3), plan(&resumed.propose(seed), 3));
    }
    assert_eq!(first.covered(), resumed.covered());
}

#[test]
fn failures_do_not_change_the_independent_runs() {
    let random = |fatal| {
        let runs = search_failing(&mut explorer(), 120, fatal).into_iter().skip(30);
        Vec::from_iter(runs.filter(|run| run.proposal.tactic == Tactic::Random).map(|run| run.plan))
    };
    assert!(random("").len() > 5 && random("") == random("clock-step"));
}
