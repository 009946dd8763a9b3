//! Builds the faults of a plan, and checks them against what its system is meant to survive.

use std::sync::Arc;

use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Effect, FaultFields, FaultStep, Plan, Regions, Target, Words, names};
use ordeal_nemesis::{Clause, FaultContext, Group, Kind, Need, Registry, no_other_users};

use crate::allowed::AllowedFaults;
use crate::error::{PlanError, invalid};
use crate::steps::{check_steps, check_stored, has_other_user, refused, usable};
use crate::systems::{action_names, cluster_spec};
use crate::{Resolved, RunRequest};

/// The clause for a kind of fault with these arguments.
fn clause(kind: &str, words: &str) -> Option<Clause> {
    Some(Clause::untimed(ordeal_nemesis::find(kind)?, Words::parse(words)))
}

/// Whether the system claims to survive a kill of these nodes at once.
pub fn survives_kill(Resolved { plan, target, .. }: &Resolved, nodes: &[usize]) -> bool {
    let survived = AllowedFaults::survived(&**target, plan).zip(clause("kill", &names::list(nodes)));
    survived.is_none_or(|(survived, kill)| survived.allows(&kill))
}

/// Whether the plan damages files, and only with kinds of fault that the system is meant to survive.
pub(crate) fn survives_its_damage(Resolved { plan, target, .. }: &Resolved) -> bool {
    let Some(survived) = AllowedFaults::survived(&**target, plan) else { return false };
    let is_damaging = |step: &&FaultStep| Registry::BUILT_IN.effects(step).has(Effect::DataDamaged);
    let damaging =
        Vec::from_iter(plan.faults.iter().filter(is_damaging).filter_map(|step| clause(&step.fault, "")));
    !damaging.is_empty() && damaging.iter().all(|clause| survived.narrow(clause).is_some())
}

/// The kinds of fault of a run that exceed its system's `survives`. `asked`: the clauses of a new schedule.
pub(crate) fn unclaimed(resolved: &Resolved, asked: Option<&[Clause]>) -> Option<Vec<String>> {
    let Resolved { plan, target, faults, on_request, .. } = resolved;
    let stored = plan.settings.unclaimed.as_deref().unwrap_or_default();
    let survived = AllowedFaults::survived(&**target, plan)?;
    let is_claimed_in_stored_plan = |step: &FaultStep| {
        let action = Registry::BUILT_IN.need(step).and_then(Need::into_action).unwrap_or_default();
        // Its nodes were compared when it was made.
        let has_nodes = !stored.contains(&step.fault);
        clause(&step.fault, &action)
            .is_some_and(|it| survived.allows(&it) || has_nodes && survived.narrow(&it).is_some())
    };
    let is_claimed = |kind: &str| match asked {
        _ if on_request.is_some() => clause(kind, "").is_some_and(|any| survived.allows(&any)),
        Some(asked) => asked.iter().filter(|it| it.kind.name == kind).all(|it| survived.allows(it)),
        None => plan.faults.iter().filter(|step| step.fault == kind).all(is_claimed_in_stored_plan),
    };
    let unclaimed = faults.iter().map(|fault| fault.name()).filter(|kind| !is_claimed(kind));
    Some(Vec::from_iter(unclaimed.map(str::to_owned))).filter(|kinds| !kinds.is_empty())
}

/// Records those of these groups of which the machine or the target has left no fault.
pub(crate) fn record_missing_groups(plan: &mut Plan, groups: &[Group], left: &[Clause]) {
    let is_missing = |group: &&Group| {
        let mut skipped = plan.faults_skipped.keys().filter_map(|name| ordeal_nemesis::find(name));
        skipped.any(|kind| kind.group == **group) && left.iter().all(|clause| clause.kind.group != **group)
    };
    let missing = groups.iter().filter(is_missing).map(|group| group.name().to_owned());
    plan.settings.missing_groups = Some(Vec::from_iter(missing)).filter(|groups| !groups.is_empty());
}

/// The state that the faults of this run share.
pub(crate) fn fault_context(
    resolved: &Resolved,
    request: &RunRequest,
) -> Result<Arc<FaultContext>, PlanError> {
    let Resolved { plan, target, .. } = resolved;
    let context = Arc::new(FaultContext {
        machine: ordeal_nemesis::machine(),
        clock_monotonic: request.clock_monotonic
            || plan.faults.iter().any(|step| FaultFields(&step.args).is_monotonic()),
        joining: plan.joining,
        leaving_from: leaving_from(&**target, plan),
        version: target.versions().map(|versions| versions.current().to_owned()),
        actions: action_names(&**target),
        ..FaultContext::default()
    });
    if plan.settings.is_faster()
        && let Some(why) = context
            .machine
            .no_skew
            .clone()
            .or_else(|| no_other_users().filter(|_| has_other_user(plan, &**target)))
    {
        return invalid(format!("--speed is not available here: {why}"));
    }
    if let Some(regions) = &plan.regions {
        let known = Regions::parse(regions, plan.all_nodes());
        let known = known.map_err(|why| PlanError::Invalid(format!("--regions: {why}")))?;
        let why = context.machine.no_switch.clone();
        if let Some(why) = why.or((!resolved.processes).then(|| "the target has no processes".to_owned())) {
            return invalid(format!("--regions is not available here: {why}"));
        }
        context.in_force.delay(known.delays());
    }
    Ok(context)
}

/// Builds the faults of a new schedule.
pub(crate) fn build_faults(resolved: &mut Resolved, context: &Arc<FaultContext>) -> Result<(), PlanError> {
    let Resolved { plan, target, workload, faults, .. } = resolved;
    for kind in plan.all_fault_kinds().iter().filter_map(|name| ordeal_nemesis::find(name)) {
        faults.push(usable(kind, context, plan, &**target).map_err(refused(kind))?);
    }
    check_steps(plan, target, &**workload)
}

/// Builds the faults of a stored plan, which may have been edited.
pub(crate) fn keep_faults(
    resolved: &mut Resolved,
    request: &RunRequest,
    context: &Arc<FaultContext>,
) -> Result<(), PlanError> {
    let plan = &mut resolved.plan;
    // Faults added by hand may be out of order.
    sort_by_number(&mut plan.faults, |step| step.at_ms);
    let adds_a_node = |name: &String| ordeal_nemesis::find(name).is_some_and(Kind::adds_a_node);
    // The steps of tries may name nodes that had not joined yet.
    let needs_join = plan.joining > 0 && !plan.has_tries();
    ordeal_nemesis::once_at_a_time(&plan.faults)
        .and_then(|()| ordeal_nemesis::no_more_than_can_join(&plan.faults, plan.joining))
        .and_then(|()| match needs_join && !plan.all_fault_kinds().iter().any(adds_a_node) {
            true => Err("`joining` has no effect without a `join` fault; add one".to_owned()),
            false => Ok(()),
        })
        .map_err(|why| PlanError::Invalid(format!("the plan: {why}")))?;
    for name in plan.all_fault_kinds() {
        let unknown = || {
            PlanError::Invalid(format!("the plan has a fault `{name}`, which this version of Ordeal lacks"))
        };
        let kind = ordeal_nemesis::find(&name).ok_or_else(unknown)?;
        let fault = usable(kind, context, plan, &*resolved.target).map_err(refused(kind))?;
        for step in plan.faults.iter().filter(|step| step.fault == name) {
            check_stored(step, plan, &*resolved.target, context).map_err(|why| {
                let anew = if request.nodes.is_some() { "; use `--faults` to plan new ones" } else { "" };
                PlanError::Invalid(format!("the plan: {name} at {} ms: {why}{anew}", step.at_ms))
            })?;
        }
        resolved.faults.push(fault);
    }
    check_steps(&resolved.plan, &resolved.target, &*resolved.workload)
}

/// The first node that can leave the system while it runs.
fn leaving_from(target: &dyn Target, plan: &Plan) -> Option<usize> {
    let spec = cluster_spec(plan.nodes, plan.joining.max(1));
    let membership = target.membership()?;
    spec.nodes.iter().position(|node| membership.can_leave(node, &spec))
}
