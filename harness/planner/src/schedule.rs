//! Makes the schedule of a new plan: its stages, or the steps of a script.

use std::collections::BTreeSet;
use std::sync::Arc;

use ordeal_core::{FaultStep, TIME_MS_MAX};
use ordeal_nemesis::{Clause, FaultContext, Kind, Pace, Setting, When, schedule_at_pace};
use ordeal_workloads::{find_pattern, has_pattern};

use crate::allowed::AllowedFaults;
use crate::error::{PlanError, invalid};
use crate::possible::PossibleFaults;
use crate::requested::{RequestedFaults, has_times};
use crate::stages::layout::{LOAD_MS_MIN, Layout};
use crate::stages::stage::Facts;
use crate::stages::{burst, record};
use crate::steps::{setting, usable};
use crate::systems::action_names;
use crate::{Resolved, RunRequest};

/// Without a budget, a paced load may take three times as long as planned, and this much more.
const EXTRA_MS: u64 = 120_000;
/// How often a load may have to wait for a promised time: for three failovers, after each, and for two standbys.
const PROMISED_WAITS: u64 = 8;
/// The stages leave the system in service for this share of the load.
const IN_SERVICE: f64 = 0.6;

/// What a schedule is made from.
pub(crate) struct Inputs<'a> {
    pub(crate) request: &'a RunRequest,
    pub(crate) requested: &'a RequestedFaults,
    pub(crate) context: &'a Arc<FaultContext>,
    /// Whether further clients need no process, and the user has not chosen their number.
    pub(crate) may_add_clients: bool,
}

/// Replaces the faults of a plan. Returns the clauses that they were made from.
pub(crate) fn make(resolved: &mut Resolved, inputs: &Inputs<'_>) -> Result<Vec<Clause>, PlanError> {
    let Inputs { request, requested, context, .. } = inputs;
    let usual_ms = requested.usual_ms(&resolved.plan)?;
    let load_ms = requested.budget_ms.unwrap_or(usual_ms);
    let is_script = !requested.are_defaults() && has_times(&requested.clauses(&resolved.plan, load_ms)?);
    let faults =
        PossibleFaults::of(resolved, requested, context, if is_script { load_ms } else { usual_ms })?;
    resolved.plan.forget_stages();
    let schedule = if !faults.is_empty() {
        let outline = Outline { faults: &faults, usual_ms, load_ms, is_script };
        lay_out(resolved, inputs, &outline)?
    } else if request.stages.is_none() {
        Schedule { steps: Vec::new(), kinds: Vec::new(), duration_ms: load_ms }
    } else {
        return invalid("--stages: this run has no faults, so it has no stages");
    };
    let plan = &mut resolved.plan;
    plan.faults = schedule.steps;
    plan.fault_kinds = schedule.kinds;
    plan.duration_ms = schedule.duration_ms;
    plan.faults_skipped = faults.skipped.clone();
    if plan.is_paced() {
        allow_waiting(resolved, inputs);
    }
    Ok(faults.clauses())
}

/// What is known of a load before it has stages.
struct Outline<'a> {
    faults: &'a PossibleFaults,
    /// The time of the random faults without a budget.
    usual_ms: u64,
    /// The budget, or else that time.
    load_ms: u64,
    /// Whether the user has given times.
    is_script: bool,
}

struct Schedule {
    steps: Vec<FaultStep>,
    /// The kinds of fault that must take effect.
    kinds: Vec<String>,
    duration_ms: u64,
}

/// Chooses the stages, records them in the plan, and draws the random faults for the time that is left.
fn lay_out(
    resolved: &mut Resolved,
    inputs: &Inputs<'_>,
    &Outline { faults, usual_ms, load_ms, is_script }: &Outline<'_>,
) -> Result<Schedule, PlanError> {
    let Inputs { request, requested, context, .. } = inputs;
    let Resolved { plan, target, workload, .. } = &*resolved;
    let is_short = load_ms < LOAD_MS_MIN;
    let may_add_clients = inputs.may_add_clients && !is_script && (requested.are_defaults() || !is_short);
    let allowed = if requested.are_defaults() {
        AllowedFaults::survived(&**target, plan)
    } else {
        Some(AllowedFaults::new(requested.clauses(plan, load_ms)?, &**target, plan))
    };
    let pattern = find_pattern(&plan.workload);
    let facts = Facts {
        setting: Setting { duration_ms: usual_ms, ..setting(plan, &**target) },
        topology: target.topology(),
        jobs: &resolved.stack.jobs,
        actions: action_names(&**target),
        only_primary_answers: plan.only_primary_answers(),
        has_client_programs: target.has_client_programs(),
        properties: workload.properties(plan),
        has_writes: workload.functions().iter().any(|f| workload.mutates(f)),
        is_durable: pattern.is_some_and(|it| it.is_durable),
        is_leaderless: has_pattern(plan) && pattern.is_some_and(|it| !it.has_leader),
        may_name_leader: has_pattern(plan) && target.leaders().is_some(),
        promises_failover: plan.settings.failover_ms.is_some(),
        has_layers: has_pattern(plan) && pattern.is_some_and(|it| it.has_layers),
        steers: plan.settings.steers == Some(true),
        limits_outages: burst::is_excluded(plan),
        has_timetable: has_times(&faults.clauses()),
        burst_clients: burst::clients(plan, may_add_clients),
        selected: request.stages.as_deref().or(request.only_stages.as_deref()),
        allowed,
        build: &|kind: &Kind| usable(kind, context, plan, &**target),
    };
    let layout = if is_script { Layout::of_script(&facts) } else { Layout::new(&facts, requested.budget_ms) };
    record::check_selected(&layout, request, requested)?;

    let is_paced = facts.has_writes && !is_short && !is_script;
    let random_ms = if is_script { Some(load_ms) } else { layout.random_ms() };
    let random = match random_ms {
        Some(duration_ms) => PossibleFaults::of(resolved, requested, context, duration_ms)?,
        None => PossibleFaults::default(),
    };
    let pace = if is_paced { Pace::AfterFailovers } else { Pace::Fixed };
    let setting = Setting { duration_ms: random_ms.unwrap_or(0), ..facts.setting };
    let mut asked = random.asked();
    let mut drawn = schedule_at_pace(&asked, setting, &facts.topology, pace);
    if drawn.is_err() && requested.are_defaults() {
        // In a short load, a timetable may leave no room for the other faults.
        asked.retain(|it| it.clause.when == When::Drawn);
        drawn = schedule_at_pace(&asked, setting, &facts.topology, pace);
    }
    let drawn = drawn.map_err(|why| requested.error(&why))?;
    let (steps, duration_ms) = if is_script { (drawn, load_ms) } else { layout.schedule(drawn, is_paced) };

    // A campaign says itself what it has not tested.
    if request.only_stages.is_none() {
        let burst_clients = facts.burst_clients.ok();
        let plan = &mut resolved.plan;
        plan.stages = Some(record::stages(&layout, requested));
        burst::record(&mut plan.settings, burst_clients, &layout.names(), &steps);
    }
    Ok(Schedule { kinds: kinds(&random.clauses(), &steps), steps, duration_ms })
}

/// The kinds of the random faults, and then those of the other stages.
fn kinds(random: &[Clause], steps: &[FaultStep]) -> Vec<String> {
    let owed = steps.iter().filter(|step| step.marks.extra != Some(true));
    let names = random.iter().map(|clause| clause.kind.name).chain(owed.map(|step| &*step.fault));
    let mut seen = BTreeSet::new();
    names.filter(|name| seen.insert(*name)).map(str::to_owned).collect()
}

/// Sets how a paced load waits for the system.
fn allow_waiting(Resolved { plan, workload, .. }: &mut Resolved, inputs: &Inputs<'_>) {
    if !inputs.requested.ends_on_time {
        let trial_ms = workload.properties(plan).availability.map_or(0, |it| it.longest_ms());
        let settings = &mut plan.settings;
        let promised_ms = settings.failover_ms.unwrap_or(0).saturating_add(settings.recovery_ms.unwrap_or(0));
        let waits_ms =
            EXTRA_MS.max(trial_ms).max(PROMISED_WAITS.saturating_mul(promised_ms).min(TIME_MS_MAX));
        settings.extra_ms.get_or_insert((2 * plan.duration_ms + waits_ms).min(TIME_MS_MAX));
    }
    // A search spends its time on faults.
    if inputs.request.only_stages.is_none() {
        plan.settings.in_service.get_or_insert(IN_SERVICE);
    }
}
