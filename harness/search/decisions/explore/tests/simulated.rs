//! A simulated system for the explorer to search.

use ordeal_core::internal::{Marks, ScenarioMark, TrialPart};
use ordeal_core::{FaultStep, Plan};
use serde_json::json;

use crate::explore::lesson::RunFeedback;
use crate::explore::sweep::TrialOutcome;
use crate::explore::{Event, Explorer, FaultKind, Lesson, Proposal, Space};

/// `failover` is an action that never works.
const KINDS: [&str; 14] = [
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
    "disk-error",
    "join",
    "leave",
];

pub(super) fn step(fault: &str, at_ms: u64) -> FaultStep {
    let args = match fault {
        "partition" => json!({ "shape": "halves", "left": [0] }),
        "action" => json!({ "nodes": [0], "action": "backup" }),
        "slow-disk" => json!({ "nodes": [0], "calls": ["write"], "delay_us": 1_000 }),
        "loss" | "reorder" => json!({ "links": "all", "share": 0.1 }),
        "crash-point" => {
            json!({ "nodes": [0], "call": "fsync", "nth": 3, "power": false, "torn": 0, "seed": 1 })
        }
        "bit-rot" => json!({ "nodes": [at_ms / 1_000 % 3], "path": null, "seed": 1 }),
        "disk-error" => json!({ "nodes": [0], "calls": [], "errno": "EROFS", "chance": 0.5, "seed": 1 }),
        _ => json!({ "nodes": [at_ms / 1_000 % 3] }),
    };
    FaultStep { at_ms, for_ms: 1_000, fault: fault.to_owned(), args, trigger: None }
}

pub(super) fn space(is_free: bool, nodes: usize) -> Space {
    let kind = |label: &str| {
        let action = ["compact", "failover"].contains(&label).then(|| label.to_owned());
        let mut kind = FaultKind::of(&step(if action.is_some() { "action" } else { label }, 0));
        kind.is_free = is_free;
        kind.can_overlap = ordeal_nemesis::class(&kind.name) != ordeal_nemesis::class("kill");
        kind.action = action;
        kind
    };
    Space {
        kinds: KINDS.map(kind).into(),
        nodes,
        options: [("snapshots".to_owned(), vec!["10".to_owned(), "1000".to_owned()])].into(),
        thresholds: [("snapshots".to_owned(), "10".to_owned())].into(),
        has_primary: true,
        failover_ms: Some(40_000),
        ..Space::default()
    }
}

pub(super) fn explorer() -> Explorer {
    Explorer::new(space(true, 3), None)
}

/// The plan of a proposal, from drawn faults that follow one another.
pub(super) fn plan(proposal: &Proposal) -> Plan {
    let fault_kinds = proposal.kinds();
    let times = (0..proposal.drawn_ms - 2_000).step_by(2_000);
    let faults = fault_kinds.iter().cycle().zip(times).map(|(kind, at_ms)| step(kind, at_ms)).collect();
    let drawn = Plan {
        faults,
        fault_kinds,
        duration_ms: proposal.drawn_ms,
        ..Plan::nothing("register", "simulated")
    };
    proposal.apply(Plan { nodes: proposal.space.nodes, ..drawn }, |_| true)
}

pub(super) fn label(step: &FaultStep) -> &str {
    step.args["action"].as_str().unwrap_or(&step.fault)
}

pub(super) fn mark(step: &FaultStep) -> ScenarioMark {
    Marks::of(&step.args).scenario.unwrap_or_default()
}

/// What a node does in a scenario. It always writes and syncs its log. A compaction renames a file and logs a line. It installs a
/// snapshot if it was cut off while the others restarted. Only recordings have the file `flaky`.
fn events(scenario: &[&FaultStep], is_recording: bool) -> Vec<(Event, u64)> {
    let file = |call: &str, path: &str, count| (Event::File(call.to_owned(), path.to_owned()), count);
    let mut phase = scenario.iter().filter(|step| mark(step).part.is_none());
    let mut events = vec![file("fsync", "log", 20), file("write", "log", 1)];
    match (phase.next().map(|step| label(step)), phase.next()) {
        (Some("compact"), _) => {
            events.extend([file("rename", "*.tmp", 1), (Event::Log("compacting".to_owned()), 1)]);
            if is_recording {
                events.push(file("unlink", "flaky", 1));
            }
        }
        (Some("partition"), Some(kill)) if kill.fault == "kill" && kill.args["nodes"].is_array() => {
            events.push(file("create", "*.snap", 2));
        }
        _ => {}
    }
    events
}

/// What a run shows. It fails at the first step that is `fatal`.
fn feedback(plan: &Plan, fatal: &dyn Fn(&FaultStep) -> bool) -> RunFeedback {
    let mut feedback = RunFeedback { work: 10, ..RunFeedback::default() };
    for step in &plan.faults {
        let ScenarioMark { number, part, .. } = mark(step);
        let scenario = Vec::from_iter(plan.faults.iter().filter(|other| mark(other).number == number));
        let is_its_point = |(event, _): &(Event, u64)| match event {
            Event::File(_, path) => step.args["path"] == **path,
            _ => step.trigger.is_some(),
        };
        feedback.trials.extend(match part {
            Some(TrialPart::Recording) => Some((number, TrialOutcome::Recorded(events(&scenario, true)))),
            Some(TrialPart::Injection) if events(&scenario, false).iter().any(is_its_point) => {
                Some((number, TrialOutcome::Hit))
            }
            Some(TrialPart::Injection) => Some((number, TrialOutcome::Missed)),
            _ => None,
        });
        feedback.effects.insert(label(step).to_owned(), label(step) != "failover");
        if fatal(step) {
            return RunFeedback { has_failed: true, new_failure_in: Some(number), ..feedback };
        }
    }
    feedback
}

pub(super) struct Run {
    pub(super) proposal: Proposal,
    pub(super) plan: Plan,
    pub(super) lesson: Lesson,
}

pub(super) fn search_failing(
    explorer: &mut Explorer,
    runs: u64,
    fatal: &dyn Fn(&FaultStep) -> bool,
) -> Vec<Run> {
    let run = |seed| {
        let proposal = explorer.propose(seed);
        let plan = plan(&proposal);
        Run { lesson: explorer.learn(&proposal, &feedback(&plan, fatal)), proposal, plan }
    };
    (1..=runs).map(run).collect()
}

pub(super) fn search(explorer: &mut Explorer, runs: u64) -> Vec<Run> {
    search_failing(explorer, runs, &|_| false)
}

pub(super) fn steps(runs: &[Run]) -> impl Iterator<Item = &FaultStep> {
    runs.iter().flat_map(|run| &run.plan.faults)
}
