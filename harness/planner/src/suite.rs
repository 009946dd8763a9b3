//! Plans for `ordeal test`.
//!
//! Such a plan has kinds of fault, which the run tries on all services, and steps. A step without a placement is tried at
//! all requests. A kind that has steps is not tried elsewhere.

use std::sync::Arc;

use ordeal_core::sorting::sort_by_number;
use ordeal_core::{FaultStep, Plan, Rng, Topology, names};
use ordeal_nemesis::{Asked, FaultContext, Group, When};

use crate::allowed::AllowedFaults;
use crate::error::{PlanError, invalid};
use crate::steps::{check_stored, refused, setting, usable};
use crate::{Resolved, RunRequest};

/// They need nothing special of the machine, and every deployment has them.
const DEFAULT_FAULTS: &str = "kill, partition, pause";
/// A run that is prepared for this fault has the switch, which shows the calls between services.
const OF_CALLS: &str = "lose-response";
const DURATION_MS: u64 = 120_000;

/// Gives a new plan the defaults of a suite. It has no clients of Ordeal's.
pub(crate) fn draft(plan: &mut Plan, request: &RunRequest) {
    plan.settings.suite_in.clone_from(&request.suite_in);
    plan.settings.suite_setup = request.suite_setup.as_deref().map(ordeal_os::secrets::conceal);
    plan.settings.suite_refusals = Some(request.suite_refusals.clone()).filter(|forms| !forms.is_empty());
    (plan.duration_ms, plan.warmup_ms) = (DURATION_MS, 0);
    (plan.concurrency, plan.keys, plan.rate) = (1, 1, None);
}

/// Sets the faults: those requested, else those of a stored plan, else the default.
pub(crate) fn choose_faults(
    resolved: &mut Resolved,
    request: &RunRequest,
    context: &Arc<FaultContext>,
) -> Result<(), PlanError> {
    if resolved.stack.services.is_empty() {
        return invalid(format!(
            "{} has no services for a suite to use: name a Compose file or a manifest with --target",
            resolved.target.name()
        ));
    }
    let settings = &resolved.plan.settings;
    resolved.stack.home = settings.suite_in.as_deref().map(|name| node_named(resolved, name)).transpose()?;
    if settings.is_faster() {
        return invalid("--speed: a test suite runs at normal speed");
    }
    resolved.plan.concurrency = 1;
    if request.plan.is_none() || request.faults.is_some() {
        replace_faults(resolved, request.faults.as_deref(), context)?;
    }
    let plan = &mut resolved.plan;
    sort_by_number(&mut plan.faults, |step| step.at_ms);
    for name in plan.all_fault_kinds() {
        let wrong = |why: String| PlanError::Invalid(format!("the plan: {name}: {why}"));
        let kind = ordeal_nemesis::find(&name).ok_or_else(|| wrong("there is no such fault".to_owned()))?;
        let fault = usable(kind, context, plan, &*resolved.target).map_err(refused(kind))?;
        for step in plan.faults.iter().filter(|step| step.fault == name) {
            check_stored(step, plan, &*resolved.target, context).map_err(|e| wrong(e.to_string()))?;
        }
        resolved.faults.push(fault);
    }
    let kinds = plan.all_fault_kinds();
    let is_open = |kind: &String| plan.faults.iter().all(|step| step.fault != *kind);
    let mut placements = plan.faults.iter().filter_map(|step| step.marks.placement.as_ref());
    let strikes_calls = kinds.iter().any(is_open) || placements.any(|it| it.at_call().is_some());
    let is_needed = strikes_calls && plan.nodes > 1 && !kinds.iter().any(|kind| kind == OF_CALLS);
    if let Some(kind) = ordeal_nemesis::find(OF_CALLS).filter(|_| is_needed) {
        match usable(kind, context, plan, &*resolved.target) {
            Ok(fault) => resolved.faults.push(fault),
            Err(why) => {
                _ = plan.faults_skipped.insert(
                    OF_CALLS.to_owned(),
                    format!("no fault can be aimed at a call between services: {why}"),
                );
            }
        }
    }
    Ok(())
}

/// The first node of the service that `--in` names.
fn node_named(resolved: &Resolved, name: &str) -> Result<usize, PlanError> {
    let topology = resolved.target.topology();
    let found = (0..resolved.plan.nodes).find(|node| is_named(&topology, *node, name));
    found.ok_or_else(|| {
        let known = Vec::from_iter(topology.roles().iter().map(|role| &*role.name)).join(", ");
        PlanError::Invalid(format!("--in: there is no service `{name}`; there are: {known}"))
    })
}

fn is_named(topology: &Topology, node: usize, name: &str) -> bool {
    names::node(node) == name || topology.host_names(node, true).iter().any(|it| it == name)
}

fn replace_faults(
    resolved: &mut Resolved,
    asked: Option<&str>,
    context: &Arc<FaultContext>,
) -> Result<(), PlanError> {
    let Resolved { plan, target, stack, .. } = resolved;
    let wrong = |why: String| PlanError::Invalid(format!("--faults: {why}"));
    let mut clauses = ordeal_nemesis::parse(asked.unwrap_or(DEFAULT_FAULTS)).map_err(wrong)?;
    if let (None, Some(survived)) = (asked, AllowedFaults::survived(&**target, plan)) {
        clauses = clauses.iter().filter_map(|clause| survived.narrow(clause)).collect();
    }
    (plan.faults, plan.fault_kinds, plan.faults_skipped) = Default::default();
    let mut rng = Rng::fork(plan.seed, "faults of a suite");
    for clause in &clauses {
        let name = clause.kind.name;
        if clause.when != When::Drawn || clause.trigger.is_some() {
            return Err(wrong(
                "leave out times and triggers: faults are placed at the suite's requests".to_owned(),
            ));
        }
        let is_home = |word: &&str| stack.home.is_some_and(|node| is_named(&target.topology(), node, word));
        if let Some(service) =
            clause.words.iter().find(is_home).filter(|_| clause.kind.group == Group::Process)
        {
            return Err(wrong(format!(
                "the tests run in {service}, so `{name}` would strike them too: run them on the host, or in another service"
            )));
        }
        let usable = match clause.kind.group {
            Group::Membership => Err("the services of a stack are fixed".to_owned()),
            Group::Network | Group::Link if plan.nodes < 2 && clause.words.is_empty() => {
                Err("the stack has only one service".to_owned())
            }
            _ => usable(clause.kind, context, plan, &**target),
        };
        let fault = match usable {
            Ok(fault) => fault,
            Err(why) if clause.by_name && asked.is_some() => return Err(refused(clause.kind)(why)),
            Err(why) => {
                plan.faults_skipped.insert(name.to_owned(), why);
                continue;
            }
        };
        plan.fault_kinds.push(name.to_owned());
        if !clause.words.is_empty() {
            let asked = Asked { clause: &clause.on_request(), fault: &fault };
            let step = asked.step(&mut rng, setting(plan, &**target), &target.topology()).map_err(wrong)?;
            plan.faults.push(FaultStep { for_ms: 1, ..step });
        }
    }
    plan.fault_kinds = plan.all_fault_kinds();
    Ok(())
}
