//! The plan of the recorded run: a short load, whose only faults are the system's actions.

use std::collections::BTreeMap;
use std::time::Duration;

use ordeal_core::internal::Settings;
use ordeal_core::{CheckTime, FaultStep, Plan};
use ordeal_engine::error::{Error, Result, usage};
use ordeal_engine::event::{Event, Events};
use ordeal_engine::pool::run_backend::RunCommand;
use ordeal_engine::run::resolve::resolve;
use ordeal_nemesis::internal::{Need, Registry};
use ordeal_planner::internal::named_disk;
use ordeal_planner::{Resolved, RunRequest};

/// Long enough for what a system does every second.
const LOAD: Duration = Duration::from_secs(3);
/// The history is checked again for every state, so it must stay short.
const RATE_MAX: f64 = 200.0;
/// The short recording has one part in so many of that time, and of that rate.
const SHORT_PARTS: u32 = 3;
/// A load in which every action is drawn for every node.
const SAMPLE: Duration = Duration::from_secs(600);
/// How often each action runs. The second time, it meets the files of the first.
const ROUNDS_MIN: usize = 2;
const ROUNDS_MAX: usize = 3;
/// After a crash, nodes may wait until sessions with their peers have expired. No clean start shows that time.
const CLUSTER_HANG_MS_MIN: u64 = 30_000;
/// The `ready-timeout` of a system that names none.
const USUAL_READY_TIMEOUT_MS: u64 = 60_000;
const ACTION: &str = "action";

pub(crate) fn plan(run: &RunCommand, seed: u64, events: &Events) -> Result<Plan> {
    let given = &run.request;
    let unsupported = [
        ("--upgrade", given.upgrade.is_some()),
        ("--join", given.join.is_some()),
        ("--warmup", given.warmup.is_some_and(|time| !time.is_zero())),
        ("--speed", given.speed.is_some_and(|factor| factor > 1)),
    ];
    if let Some((flag, _)) = unsupported.iter().find(|(_, is_given)| *is_given) {
        return usage(format!("a crash test records a plain run: leave out {flag}"));
    }
    let mut request = given.clone();
    request.seed = Some(seed);
    request.disk = None;
    request.faults = Some("none".to_owned());
    request.warmup = Some(Duration::ZERO);
    request.duration = request.duration.or(Some(LOAD));
    let resolved = resolve(&request, events)?;
    let mut plan = resolved.plan.clone();
    if !resolved.processes {
        return usage(format!("target `{}` has no processes and no files to crash", plan.target));
    }
    if plan.load_command().is_some() {
        return usage(
            "a crash test of a target needs a workload, which tells what was acknowledged: leave out --load",
        );
    }
    resolved.workload.try_programs(&plan).map_err(Error::Usage)?;
    // Only with small thresholds does a short run have snapshots or compactions.
    for (name, value) in resolved.target.smallest_thresholds() {
        plan.options.entry(name).or_insert_with_key(|name| {
            events.send(Event::Note(&format!(
                "recording with -o {name}={value}, the smallest value of its `vary`"
            )));
            value
        });
    }
    plan.rate = given.rate.unwrap_or(Some(plan.rate.map_or(RATE_MAX, |rate| rate.min(RATE_MAX))));
    Settings::edit(&mut plan, |settings| settings.disk = given.disk.or(named_disk(&resolved)));
    let hang_ms = hang_ms(&resolved, given);
    Settings::edit(&mut plan, |settings| settings.hang_ms = hang_ms);
    plan.max_outage_ms = None;
    plan.checks.retain(|check| check.when == CheckTime::Healed);
    request.faults = given.faults.clone();
    plan.faults = actions(&resolved, request)?;
    let interval_ms = plan.duration_ms / (plan.faults.len() as u64 + 1);
    for (step, number) in plan.faults.iter_mut().zip(1..) {
        step.at_ms = number * interval_ms;
    }
    Ok(plan)
}

/// With few calls, the rare states come early, such as those of a second crash.
pub(super) fn shortened(mut plan: Plan) -> Plan {
    plan.duration_ms /= u64::from(SHORT_PARTS);
    plan.rate = plan.rate.map(|rate| rate / f64::from(SHORT_PARTS));
    plan.faults.iter_mut().for_each(|step| step.at_ms /= u64::from(SHORT_PARTS));
    plan
}

/// The time that a system without a promise has for its recovery, however fast it usually starts.
fn hang_ms(Resolved { plan, target, .. }: &Resolved, given: &RunRequest) -> Option<u64> {
    let is_named = given.ready_timeout.is_some() || plan.ready_timeout_ms != USUAL_READY_TIMEOUT_MS;
    let of_cluster = (plan.nodes > 1).then_some(CLUSTER_HANG_MS_MIN);
    is_named.then_some(plan.ready_timeout_ms).max(target.failover_ms()).max(of_cluster)
}

/// The steps for the actions that the request names, or else the system survives, without their times.
fn actions(resolved: &Resolved, mut request: RunRequest) -> Result<Vec<FaultStep>> {
    let is_explicit = request.faults.is_some();
    request.faults = request.faults.or_else(|| resolved.survived_faults());
    request.faults_origin = (!is_explicit).then_some("`survives`");
    request.only_kinds = request.only_kinds.or((!is_explicit).then(|| vec![ACTION.to_owned()]));
    request.duration = Some(SAMPLE);
    let mut variants: BTreeMap<String, Vec<FaultStep>> = BTreeMap::new();
    for step in ordeal_planner::resolve(&request)?.plan.faults {
        let step = FaultStep { at_ms: 0, for_ms: 1, trigger: None, ..step.without_conditions() };
        match action_of(&step) {
            Some(action) => {
                let known = variants.entry(action).or_default();
                known.extend(known.iter().all(|it| it.args["nodes"] != step.args["nodes"]).then_some(step));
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
    let of_round = |round: usize| {
        let due = variants.values().filter(move |steps| round < steps.len().max(ROUNDS_MIN));
        due.map(move |steps| steps[round % steps.len()].clone())
    };
    Ok((0..ROUNDS_MAX).flat_map(of_round).collect())
}

pub(super) fn action_of(step: &FaultStep) -> Option<String> {
    match Registry::BUILT_IN.need(step)? {
        Need::Action(action) => Some(action),
        _ => None,
    }
}
