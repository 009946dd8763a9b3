//! The frame of a schedule: failovers come before all other faults, and long outages after them.
//!
//! Drawn faults last a few seconds. That is too short to replace most primaries, and to exhaust the retries of a
//! program that has lost its broker or database.

use ordeal_core::{Condition, Effect, FaultStep, Rng, Role, Topology, Words};

use super::leeway::{Leeway, Schedule, covers};
use super::pacing::Failovers;
use super::{Asked, Clause, Setting, When, arguments, plan};
use crate::fault::kinds::Feature;
use crate::fault::typed::Change;
use crate::process::kill;
use crate::registry::Registry;

/// The planned time of a failover. It lasts longer if the system needs that.
const FAILOVER_MS: u64 = 1_500;
/// In a short load, each failover is planned for this part of it.
const FAILOVER_PARTS: u64 = 12;
/// How long a role is away. Most libraries give up after 10 s or less.
const OUTAGE_MS: u64 = 15_000;
/// The same with the time after it, in which the others can reconnect.
const OUTAGE_PERIOD_MS: u64 = OUTAGE_MS + 3_000;

/// A schedule with conditions that adapt the drawn faults to the pace of the system. Waiting would move faults with a
/// fixed time too, so a schedule that has any gets no conditions.
///
/// # Errors
/// As [`super::schedule`].
pub fn schedule_paced(
    asked: &[Asked<'_>],
    setting: Setting,
    topology: &Topology,
) -> Result<Vec<FaultStep>, String> {
    let leeway = Leeway { is_paced: true, ..Leeway::default() };
    Ok(schedule_framed(asked, setting, topology, leeway)?.steps)
}

/// The schedule of a run, with as much of its frame as fits.
///
/// # Errors
/// As [`super::schedule`].
pub fn schedule_framed(
    asked: &[Asked<'_>],
    setting: Setting,
    topology: &Topology,
    leeway: Leeway<'_>,
) -> Result<Schedule, String> {
    let are_drawn = asked.iter().all(|asked| asked.clause.when == When::Drawn);
    // Waiting would move faults with a fixed time.
    let may_move = are_drawn || (leeway.are_defaults && leeway.may_prolong);
    let is_paced = leeway.is_paced && may_move;
    let failover_ms = FAILOVER_MS.min(setting.duration_ms / FAILOVER_PARTS);
    let mut steps = match Failovers::of(asked, setting, topology, leeway.are_defaults) {
        Some(failovers) if is_paced => failovers.one_of_each(asked, setting, failover_ms)?,
        _ => Vec::new(),
    };
    let opening_ms = steps.len() as u64 * failover_ms;

    let mut outages = outages(asked, setting, topology, leeway);
    if !leeway.may_prolong {
        let fitting = (setting.duration_ms / 2 / OUTAGE_PERIOD_MS) as usize;
        outages.drain(..outages.len().saturating_sub(fitting));
    }
    let troubles_ms = leeway.troubles.map_or(0, |troubles| troubles.duration_ms);
    let lengths_ms = |outages: &[FaultStep]| {
        let frame_ms = opening_ms + troubles_ms + outages.len() as u64 * OUTAGE_PERIOD_MS;
        let all_ms = if leeway.may_prolong { setting.duration_ms + frame_ms } else { setting.duration_ms };
        (all_ms - frame_ms, all_ms)
    };
    let (body_ms, all_ms) = lengths_ms(&outages);
    let keeps_its_times =
        |asked: &Asked<'_>| asked.clause.when.times(body_ms) == asked.clause.when.times(all_ms);
    if !may_move && !asked.iter().all(keeps_its_times) {
        outages.clear();
    }
    let (body_ms, duration_ms) = lengths_ms(&outages);

    let mut body = plan(asked, Setting { duration_ms: body_ms, ..setting }, topology, is_paced && are_drawn)?;
    body.iter_mut().for_each(|step| step.at_ms += opening_ms);
    if let Some(first) = body.first_mut()
        && opening_ms > 0
    {
        // Clients use the former primary when it returns.
        first.set_after(Condition::Ready);
    }
    steps.extend(body);
    // The troubles alone are no reason to pace a schedule.
    let has_conditions = is_paced && (!outages.is_empty() || steps.iter().any(|step| step.after().is_some()));
    for step in leeway.troubles.iter().flat_map(|troubles| &troubles.steps) {
        let step = FaultStep { at_ms: opening_ms + body_ms + step.at_ms, ..step.clone() };
        steps.push(if has_conditions { step } else { step.without_conditions() });
    }
    for (number, mut outage) in (0..).zip(outages) {
        outage.at_ms = opening_ms + body_ms + troubles_ms + number * OUTAGE_PERIOD_MS;
        if is_paced {
            outage.set_after(Condition::Ready);
        }
        steps.push(outage);
    }
    let mut schedule = Schedule { steps, duration_ms };
    if leeway.may_prolong
        && let Some(troubles) = leeway.troubles
    {
        super::troubles::repeat(&mut schedule, troubles, has_conditions);
    }
    super::standbys::append(&mut schedule, asked, setting, leeway)?;
    Ok(schedule)
}

/// An outage of each role without clients, as far as the clauses allow it. A role comes before those that it needs,
/// because its restart would repair a connection that it has failed to renew.
fn outages(asked: &[Asked<'_>], setting: Setting, topology: &Topology, leeway: Leeway<'_>) -> Vec<FaultStep> {
    let mut usable = Vec::from_iter(asked.iter().filter(|it| it.clause.kind.spec().is(Feature::FailsOver)));
    // A stopped node refuses connections at once, which uses up retries fastest.
    ordeal_core::sorting::sort_by_key(&mut usable, |asked| {
        [Effect::Suspended, Effect::LinkCut].map(|effect| asked.clause.kind.spec().has(effect))
    });
    let roles = topology.stages().unwrap_or_default().concat().into_iter().rev();
    let is_service = |role: &&Role| role.nodes.iter().any(|node| !leeway.jobs.contains(node));
    let outage = |role: &Role| usable.iter().find_map(|asked| outage(asked, role, setting, topology, leeway));
    roles
        .filter(|role| !role.clients && setting.duration_ms > 0)
        .filter(is_service)
        .filter_map(outage)
        .collect()
}

/// The outage of a role by this fault; `None` if it was not asked for, or if the system need not survive it.
fn outage(
    asked: &Asked<'_>,
    role: &Role,
    setting: Setting,
    topology: &Topology,
    leeway: Leeway<'_>,
) -> Option<FaultStep> {
    let clause = asked.clause;
    let is_claim = |claim: &Clause| claim.kind.name == clause.kind.name && covers(claim, role, topology);
    if leeway.survived.is_some_and(|claims| !claims.iter().any(is_claim)) {
        return None;
    }
    let mut words = Words::parse(&role.name);
    if !leeway.are_defaults {
        let stays_away = clause.words.are_all(|word| word != kill::AT_ONCE);
        if clause.when != When::Drawn || !stays_away || !covers(clause, role, topology) {
            return None;
        }
        let node_words = clause.node_words(topology);
        for word in clause.words.iter().filter(|word| !node_words.contains(word)) {
            words = words.and(Words::parse(word));
        }
    }
    let clause = Clause { words, ..clause.clone() }.on_request();
    let rng = &mut Rng::fork(setting.seed, &format!("outage {}", role.name));
    let args = arguments(&Asked { clause: &clause, fault: asked.fault }, rng, setting, topology).ok()?;
    let fault = asked.fault.name().to_owned();
    let mut step = FaultStep { at_ms: 0, for_ms: OUTAGE_MS, fault, args, trigger: None };
    Registry::BUILT_IN.change(&mut step, Change::StayDown);
    Some(step)
}

#[cfg(test)]
mod tests;
