use ordeal_core::{Condition, FaultStep, Trigger};
use serde_json::json;

use super::*;

const KINDS: [&str; 10] = [
    "kill",
    "pause",
    "partition",
    "action",
    "slow-disk",
    "clock-step",
    "bit-rot",
    "crash-point",
    "join",
    "leave",
];

fn step(fault: &str, at_ms: u64) -> FaultStep {
    let args = match fault {
        "partition" => json!({ "shape": "primary" }),
        "action" => json!({ "nodes": [0], "action": "backup" }),
        "slow-disk" => json!({ "nodes": [0], "calls": ["write"], "delay_us": 1_000 }),
        "crash-point" => {
            json!({ "nodes": [0], "call": "fsync", "nth": 3, "power": false, "torn": 0, "seed": 1 })
        }
        _ => json!({ "nodes": [at_ms / 1_000 % 3] }),
    };
    FaultStep { at_ms, for_ms: 1_000, fault: fault.to_owned(), args, trigger: None }
}

fn explorer(is_free: bool) -> Explorer {
    let kind = |name| {
        let mut kind = FaultKind::of(&step(name, 0));
        kind.is_free = is_free;
        kind.can_overlap = ["partition", "action", "slow-disk", "clock-step"].contains(&name);
        kind
    };
    let options = [("snapshots".to_owned(), vec!["early".to_owned()])].into();
    let (kinds, failover_ms) = (KINDS.map(kind).into(), Some(40_000));
    Explorer::new(
        Space { kinds, nodes: 3, options, has_primary: true, failover_ms, ..Space::default() },
        None,
    )
}

/// The plan of a proposal, from drawn faults that follow one another.
fn plan(proposal: &Proposal) -> Plan {
    let (kinds, times) = (proposal.kinds(), (0..proposal.drawn_ms - 2_000).step_by(2_000));
    let faults = kinds.iter().cycle().zip(times).map(|(kind, at_ms)| step(kind, at_ms)).collect();
    let drawn =
        Plan { faults, duration_ms: proposal.drawn_ms, nodes: 3, ..Plan::nothing("register", "simulated") };
    proposal.apply(Plan { fault_kinds: kinds, ..drawn }, |_| true)
}

/// What a system shows whose compaction logs one line, and whose restarts log many.
fn events(plan: &Plan) -> BTreeSet<Sighting> {
    let mut events = BTreeSet::from([(Event::File("rename".to_owned(), "*.tmp".to_owned()), None)]);
    for step in &plan.faults {
        let mut log =
            |text: String, action| events.insert((Event::Log(text), Some((step.fault.clone(), action))));
        if Registry::BUILT_IN.effects(step).has(Effect::Stopped) {
            (0..100).for_each(|line| _ = log(format!("start {line}"), None));
        } else if step.fault == "action" {
            log("compacting".to_owned(), Some("compact".to_owned()));
        }
    }
    events
}

fn search(explorer: &mut Explorer, runs: u64) -> Vec<(Proposal, Plan, Lesson)> {
    let run = |seed| {
        let proposal = explorer.propose(seed);
        let plan = plan(&proposal);
        let lesson = proposal.clone().lesson(events(&plan));
        explorer.observe(&lesson);
        (proposal, plan, lesson)
    };
    (1..=runs).map(run).collect()
}

#[test]
fn a_search_tries_every_tactic_kind_and_setting_in_plans_that_are_possible() {
    let runs = search(&mut explorer(true), 200);
    let tactics: BTreeSet<Tactic> = runs.iter().map(|run| run.0.tactic).collect();
    let kinds: BTreeSet<&String> = runs.iter().flat_map(|run| &run.1.fault_kinds).collect();
    let options: BTreeSet<usize> = runs.iter().map(|run| run.0.options.len()).collect();
    assert_eq!((tactics.len(), kinds.len(), options.len()), (8, KINDS.len(), 2));
    for (_, plan, _) in &runs {
        let has = |kind: &str| plan.faults.iter().any(|step| step.fault == kind);
        assert!(plan.faults.iter().all(|step| step.at_ms + step.for_ms <= plan.duration_ms), "{plan:?}");
        assert!(
            plan.faults.is_sorted_by_key(|step| step.at_ms) && !(has("leave") && has("bit-rot")),
            "{plan:?}"
        );
        let damaged = plan.faults.iter().filter(|step| step.fault == "bit-rot");
        assert!(
            damaged.map(|step| step.args["nodes"].to_string()).collect::<BTreeSet<_>>().len() <= 1,
            "{plan:?}"
        );
    }
}

#[test]
fn an_absence_outlasts_the_promised_failover_and_its_kinds_take_turns() {
    let runs = search(&mut explorer(true), 79);
    let absences: Vec<&Plan> =
        runs.iter().filter(|run| run.0.tactic == Tactic::Absence).map(|run| &run.1).collect();
    let kinds: BTreeSet<&str> = absences[..4].iter().map(|plan| &*plan.faults[0].fault).collect();
    assert_eq!(kinds, ["kill", "partition", "pause", "slow-disk"].into());
    for plan in absences {
        let [step] = &plan.faults[..] else { panic!("the others are not healthy: {plan:?}") };
        let limit_ms = (step.fault != "slow-disk").then_some(40_000);
        assert!(plan.max_outage_ms == limit_ms && step.for_ms > limit_ms.unwrap_or(0), "{plan:?}");
    }
    assert!(runs.iter().all(|run| run.0.tactic == Tactic::Absence || run.1.max_outage_ms.is_none()));
}

#[test]
fn the_primary_is_taken_away_when_a_node_rejoins() {
    let runs = search(&mut explorer(true), 79);
    let plans: Vec<&Plan> =
        runs.iter().filter(|run| run.0.tactic == Tactic::Rejoin).map(|run| &run.1).collect();
    assert!(plans.len() >= 7);
    for plan in plans {
        let until = |condition| plan.faults.iter().filter(move |step| step.until() == Some(condition));
        let returns: Vec<u64> = until(Condition::Writes).map(FaultStep::end_ms).collect();
        let failovers: Vec<u64> = until(Condition::NewPrimary).map(|step| step.at_ms).collect();
        assert!(returns.len() > 1 && returns == failovers, "{plan:?}");
        assert!(until(Condition::NewPrimary).all(|step| step.args.to_string().contains(r#":"primary""#)));
    }
}

#[test]
fn changes_of_members_get_their_turn_early() {
    let runs = search(&mut explorer(true), 20);
    assert!(
        runs.iter().any(|run| run.0.tactic == Tactic::Change && run.0.kinds().contains(&"leave".to_owned()))
    );
}

#[test]
fn a_rare_event_is_struck_soon_and_its_cause_is_repeated() {
    let runs = search(&mut explorer(true), 60);
    let trigger = Some(Trigger::Logged { text: "compacting".to_owned(), node: None });
    let is_struck = |plan: &Plan| {
        let has_cause =
            |at_ms| plan.faults.iter().any(|step| step.at_ms == at_ms && step.args["action"] == "compact");
        plan.faults.iter().any(|step| step.trigger == trigger && has_cause(step.at_ms))
    };
    assert!(runs.iter().any(|run| is_struck(&run.1)));
    assert!(runs.iter().flat_map(|run| &run.1.faults).any(|step| step.args["path"] == "*.tmp"));
}

#[test]
fn faults_with_arguments_of_the_user_get_no_triggers() {
    for (_, plan, _) in search(&mut explorer(false), 100) {
        assert!(
            plan.faults.iter().all(|step| step.trigger.is_none() && step.args["shape"] != "one"),
            "{plan:?}"
        );
    }
}

#[test]
fn the_lessons_continue_a_search_but_do_not_change_its_independent_runs() {
    let (mut first, mut resumed, mut fresh) = (explorer(true), explorer(true), explorer(true));
    for (.., lesson) in search(&mut first, 50) {
        resumed.recall(&serde_json::from_value(json!(lesson)).unwrap());
    }
    for seed in 51..75 {
        let (proposal, unaware) = (first.propose(seed), fresh.propose(seed));
        assert_eq!(plan(&proposal), plan(&resumed.propose(seed)));
        assert_eq!(proposal.tactic == Tactic::Random, unaware.tactic == Tactic::Random);
        assert!(proposal.tactic != Tactic::Random || plan(&proposal) == plan(&unaware));
    }
}

#[test]
fn some_kills_are_silent() {
    let steps = search(&mut explorer(true), 60).into_iter().flat_map(|(_, plan, _)| plan.faults);
    let silent = steps.filter(|step| step.fault == "kill").map(|step| step.args["silent"] == true);
    assert_eq!(BTreeSet::from_iter(silent), [false, true].into());
}
