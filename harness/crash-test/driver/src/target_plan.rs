//! The plan of a target's recorded run: a short load, whose only faults are the system's actions, or else the scenarios
//! of a search.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::time::Duration;

use ordeal_core::{CheckTime, FaultStep, Plan};
use ordeal_engine::error::{Error, Result, usage};
use ordeal_engine::event::Events;
use ordeal_engine::pool::run_backend::RunCommand;
use ordeal_engine::run::resolve::resolve;
use ordeal_nemesis::{Need, Registry};
use ordeal_planner::{Resolved, RunRequest};

use crate::request::CrashTestRequest;

/// The default load is long enough for what a system does every second.
const LOAD: Duration = Duration::from_secs(3);
/// The history is checked again for every state, so it must stay short.
const RATE_MAX: f64 = 200.0;
/// The short recording has one of this many parts of that time, and of that rate.
const SHORT_PARTS: u32 = 3;
/// In a load of this length, every action is drawn for every node.
const SAMPLE: Duration = Duration::from_secs(600);
/// How often each action runs. The second time, it meets the files of the first.
const ROUNDS_MIN: usize = 2;
const ROUNDS_MAX: usize = 3;
/// After a crash, nodes may wait until sessions with their peers have expired. No clean start shows that time.
const CLUSTER_HANG_MS_MIN: u64 = 30_000;
/// The `ready-timeout` of a system that names none.
const DEFAULT_READY_TIMEOUT_MS: u64 = 60_000;
const ACTION: &str = "action";

pub(crate) struct TargetPlan {
    pub(crate) plan: Plan,
    /// The time that the system has for its recovery if it promises none, however fast its baseline is.
    pub(crate) hang_time_min: Option<Duration>,
}

impl TargetPlan {
    pub(crate) fn new(run: &RunCommand, test: &CrashTestRequest, events: &Events) -> Result<TargetPlan> {
        let given = &run.request;
        expect_plain_run(given)?;
        let mut request = given.clone();
        request.seed = Some(test.seed);
        request.disk = None;
        request.faults = Some("none".to_owned());
        request.warmup = Some(Duration::ZERO);
        request.duration = request.duration.or(Some(LOAD));
        let resolved = resolve(&request, events)?;
        expect_crashable(&resolved)?;

        let mut plan = match &test.scenarios {
            // A recovery has no faults, so the plan must not demand any.
            Some(scenarios) => Plan { fault_kinds: Vec::new(), ..scenarios.clone() },
            None => plain_load(&resolved, given, request, events)?,
        };
        plan.settings.disk = given.disk.or(resolved.named_disk);
        plan.settings.hang_ms = None;
        plan.settings.must_test = None;
        plan.max_outage_ms = None;
        plan.checks.retain(|check| check.when == CheckTime::Healed);
        Ok(TargetPlan { plan, hang_time_min: hang_time_min(&resolved, given) })
    }
}

/// The load with its actions. `request` has led to `resolved`, and has no faults.
fn plain_load(
    resolved: &Resolved,
    given: &RunRequest,
    mut request: RunRequest,
    events: &Events,
) -> Result<Plan> {
    let mut plan = resolved.plan.clone();
    // Only with small thresholds does a short run have snapshots or compactions.
    for (name, value) in resolved.target.smallest_thresholds() {
        if let Entry::Vacant(option) = plan.options.entry(name) {
            let name = option.key();
            events.note(&format!("recording with -o {name}={value}, the smallest value of its `vary`"));
            option.insert(value);
        }
    }
    let default_rate = plan.rate.map_or(RATE_MAX, |rate| rate.min(RATE_MAX));
    plan.rate = given.rate.unwrap_or(Some(default_rate));

    request.faults = given.faults.clone();
    plan.faults = action_steps(resolved, request)?;
    let interval_ms = plan.duration_ms / (plan.faults.len() as u64 + 1);
    for (step, number) in plan.faults.iter_mut().zip(1..) {
        step.at_ms = number * interval_ms;
    }
    Ok(plan)
}

fn expect_plain_run(given: &RunRequest) -> Result<()> {
    let unsupported = [
        ("--upgrade", given.upgrade.is_some()),
        ("--join", given.join.is_some()),
        ("--warmup", given.warmup.is_some_and(|time| !time.is_zero())),
        ("--speed", given.speed.is_some_and(|factor| factor > 1)),
    ];
    if let Some((flag, _)) = unsupported.iter().find(|(_, is_given)| *is_given) {
        return usage(format!("a crash test records a plain run: leave out {flag}"));
    }
    Ok(())
}

fn expect_crashable(resolved: &Resolved) -> Result<()> {
    let plan = &resolved.plan;
    if !resolved.processes {
        return usage(format!("target `{}` has no processes and no files to crash", plan.target));
    }
    if plan.load_command().is_some() {
        return usage(
            "a crash test of a target needs a workload, which tells what was acknowledged: leave out --load",
        );
    }
    if resolved.workload.properties(plan).judges_by_replay {
        return usage(
            "a crash test cannot judge a file of requests, because one state cannot show that a finding recurs; use \
             `ordeal run --faults kill,power-loss`",
        );
    }
    resolved.workload.try_programs(plan).map_err(Error::Usage)
}

/// The plan of the short recording. With few calls, the rare states come early, such as those of a second crash.
pub(crate) fn shortened(mut plan: Plan) -> Plan {
    plan.duration_ms /= u64::from(SHORT_PARTS);
    plan.rate = plan.rate.map(|rate| rate / f64::from(SHORT_PARTS));
    for step in &mut plan.faults {
        step.at_ms /= u64::from(SHORT_PARTS);
    }
    plan
}

/// The longest of the times for which the system is known to wait.
fn hang_time_min(resolved: &Resolved, given: &RunRequest) -> Option<Duration> {
    let plan = &resolved.plan;
    let mut times_ms = Vec::from_iter(resolved.target.failover_ms());
    let names_ready_timeout =
        given.ready_timeout.is_some() || plan.ready_timeout_ms != DEFAULT_READY_TIMEOUT_MS;
    if names_ready_timeout {
        times_ms.push(plan.ready_timeout_ms);
    }
    if plan.nodes > 1 {
        times_ms.push(CLUSTER_HANG_MS_MIN);
    }
    times_ms.into_iter().max().map(Duration::from_millis)
}

/// The steps for the actions that the request names, or else the system survives, without their times.
fn action_steps(resolved: &Resolved, mut request: RunRequest) -> Result<Vec<FaultStep>> {
    let is_explicit = request.faults.is_some();
    if is_explicit {
        request.faults_origin = None;
    } else {
        request.faults = resolved.survived_faults();
        request.faults_origin = Some("`survives`");
        request.only_kinds.get_or_insert_with(|| vec![ACTION.to_owned()]);
    }
    request.duration = Some(SAMPLE);
    // Each action has one variant for each choice of nodes.
    let mut variants: BTreeMap<String, Vec<FaultStep>> = BTreeMap::new();
    for step in ordeal_planner::resolve(&request)?.plan.faults {
        let step = FaultStep { at_ms: 0, for_ms: 1, trigger: None, ..step.without_conditions() };
        match action_of(&step) {
            Some(action) => {
                let known = variants.entry(action).or_default();
                if known.iter().all(|variant| variant.args["nodes"] != step.args["nodes"]) {
                    known.push(step);
                }
            }
            None if is_explicit => {
                return usage(format!(
                    "--faults: a crash test makes its own crashes, and records no `{}`; name actions of the manifest, or `none`",
                    step.fault
                ));
            }
            None => {}
        }
    }
    let mut steps = Vec::new();
    for round in 0..ROUNDS_MAX {
        for of_action in variants.values() {
            if round < of_action.len().max(ROUNDS_MIN) {
                steps.push(of_action[round % of_action.len()].clone());
            }
        }
    }
    Ok(steps)
}

/// The name of the action that a step runs; `None` if it is another fault.
pub(crate) fn action_of(step: &FaultStep) -> Option<String> {
    match Registry::BUILT_IN.need(step)? {
        Need::Action(action) => Some(action),
        _ => None,
    }
}
