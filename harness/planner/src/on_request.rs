//! Faults that a person or a test injects while the cluster runs, and the plan that repeats them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use ordeal_core::{Fault, FaultStep, Plan, Rng, Target, Workload};
use ordeal_nemesis::{Asked, FaultContext, Kind, When};

use crate::error::{PlanError, invalid};
use crate::faults::{action_names, check_steps, refused, setting};
use crate::resolve::load_command;
use crate::{Resolved, RunRequest};

/// What a session prepares unless it is told otherwise. Disk and clock faults change the nodes' environment even while
/// none is active.
const PREPARED_IN_SESSIONS: &str = "link";
/// The duration that a fault on request is told. One that acts step by step takes up to half of it.
const PACE_MS: u64 = 10_000;
/// How long the plan of a session continues after its last fault.
const RECOVERY_MS: u64 = 1_000;

/// Reads single faults for a running cluster.
pub struct FaultParser {
    plan: Plan,
    target: Arc<dyn Target>,
    workload: Arc<dyn Workload>,
    /// Each kind of fault, or why this cluster lacks it.
    kinds: BTreeMap<&'static str, Result<Arc<dyn Fault>, String>>,
    rng: Mutex<Rng>,
}

/// Adds the faults that can be injected on request to those of the run.
pub(crate) fn prepare(
    resolved: &mut Resolved,
    request: &RunRequest,
    context: &Arc<FaultContext>,
) -> Result<FaultParser, PlanError> {
    let asked = request.prepare.as_ref().or(resolved.plan.promise.get(Plan::PREPARE));
    let usual = if request.is_session { PREPARED_IN_SESSIONS } else { "none" };
    let clauses = ordeal_nemesis::parse(asked.map_or(usual, String::as_str));
    let clauses = clauses.map_err(|why| PlanError::Invalid(format!("--prepare: {why}")))?;
    if clauses.iter().any(|clause| clause.when != When::Drawn || !clause.words.is_empty()) {
        return invalid("--prepare takes groups of faults without arguments or times, such as `disk, clock`");
    }
    let mut kinds = BTreeMap::new();
    for kind in ordeal_nemesis::all() {
        let planned = resolved.faults.iter().find(|fault| fault.name() == kind.name).cloned();
        // The kinds of a group share their preparation.
        let is_asked = clauses.iter().any(|clause| clause.kind.group == kind.group);
        let is_planned = |other: &Kind| {
            other.group == kind.group && resolved.plan.all_fault_kinds().iter().any(|name| name == other.name)
        };
        let is_prepared =
            !kind.needs_preparation() || is_asked || ordeal_nemesis::all().iter().any(is_planned);
        let fault = match planned.clone().map_or_else(|| kind.usable(context, resolved.plan.all_nodes()), Ok)
        {
            Err(why)
                if kind.needs_preparation()
                    && is_asked
                    && asked.is_some()
                    && !kind_has_usable(kind, context, &resolved.plan) =>
            {
                return Err(refused(kind)(why));
            }
            Err(why) => Err(refused(kind)(why).to_string()),
            Ok(_) if !is_prepared => Err(format!(
                "`{}` must be prepared before the nodes start: start the cluster with `--prepare {}`",
                kind.name,
                kind.group.name()
            )),
            Ok(fault) => Ok(fault),
        };
        resolved.faults.extend(fault.iter().filter(|_| planned.is_none()).cloned());
        kinds.insert(kind.name, fault);
    }
    let Resolved { plan, target, workload, .. } = resolved;
    let rng = Mutex::new(Rng::fork(plan.seed, "faults on request"));
    Ok(FaultParser {
        plan: plan.clone(),
        target: Arc::clone(target),
        workload: Arc::clone(workload),
        kinds,
        rng,
    })
}

/// Whether any kind in the group of this one can be used.
fn kind_has_usable(kind: &Kind, context: &Arc<FaultContext>, plan: &Plan) -> bool {
    let mut group = ordeal_nemesis::all().iter().filter(|other| other.group == kind.group);
    group.any(|other| other.usable(context, plan.all_nodes()).is_ok())
}

impl FaultParser {
    /// Reads one fault in the syntax of `--faults`, without a time. What its arguments leave open is drawn from the seed.
    ///
    /// # Errors
    /// What is not understood, or why this cluster cannot have this fault.
    pub fn parse(&self, text: &str) -> Result<FaultStep, PlanError> {
        let clauses =
            ordeal_nemesis::parse_with(text, &action_names(&*self.target)).map_err(PlanError::Invalid)?;
        let clause = match &clauses[..] {
            [clause] if clause.by_name && clause.when == When::Drawn => clause,
            [clause] if clause.by_name => {
                return invalid(
                    "leave out the time or trigger: the fault is injected at once, and lasts until it is healed",
                );
            }
            _ => {
                return invalid(
                    "name one fault, such as `kill(n1)` or `partition(primary)`; `ordeal list faults` has all",
                );
            }
        };
        let fault = self.kinds[clause.kind.name].clone().map_err(PlanError::Invalid)?;
        let (asked, setting) = (Asked { clause, fault: &*fault }, setting(&self.plan, &*self.target));
        let mut rng = self.rng.lock().unwrap_or_else(PoisonError::into_inner);
        let args = ordeal_nemesis::arguments(&asked, &mut rng, setting, &self.target.topology())
            .map_err(PlanError::Invalid)?;
        fault
            .check(&args, setting.nodes)
            .map_err(|why| PlanError::Invalid(format!("{}: {why}", fault.name())))?;
        let step =
            FaultStep { at_ms: 0, for_ms: PACE_MS, fault: fault.name().to_owned(), args, trigger: None };
        check_steps(
            &Plan { faults: vec![step.clone()], ..self.plan.clone() },
            &self.target,
            &*self.workload,
        )?;
        Ok(step)
    }
}

/// The plan that repeats the faults of a session, under the load of its workload.
///
/// # Errors
/// If the current directory is gone.
pub fn plan_of_session(plan: &Plan, faults: Vec<FaultStep>) -> Result<Plan, PlanError> {
    let end_ms = faults.iter().map(|step| step.at_ms + step.for_ms + RECOVERY_MS).max();
    let mut plan = Plan { faults, duration_ms: end_ms.unwrap_or(plan.duration_ms), ..plan.clone() };
    plan.faults.sort_by_key(|step| step.at_ms);
    plan.fault_kinds = plan.all_fault_kinds();
    if !plan.fault_kinds.iter().filter_map(|name| ordeal_nemesis::find(name)).any(Kind::adds_a_node) {
        plan.joining = 0;
    }
    if plan.workload == Plan::COMMAND {
        plan.checks.retain(|check| check.name != Plan::LOAD);
        plan.checks.insert(0, idle_load(plan.duration_ms)?);
        // The command must end by itself.
        plan.duration_ms += 2 * RECOVERY_MS;
    }
    Ok(plan)
}

/// The load of a system without clients: it only waits.
pub(crate) fn idle_load(duration_ms: u64) -> Result<ordeal_core::Check, PlanError> {
    load_command(&format!("sleep {}", duration_ms.div_ceil(1_000)))
}
