//! `--again`: a run that asks whether a violation of an earlier one is gone.
//!
//! It tries what led to the violation many times on one cluster. For a race of a file of requests, that is its pair,
//! whose tries the workload counts. Otherwise a try is some steps, or none, and the load after them.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use ordeal_campaign::{can_aim_at_a_write, close_gaps};
use ordeal_core::finding_names::PROBES;
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{
    Anomaly, BURST_STAGE, BrokenPair, Condition, Derived, Effect, FaultStep, Plan, RANDOM_STAGE, Share,
    StageSpan, TIME_MS_MAX, Topology, Tries, Verdict,
};
use ordeal_nemesis::{Registry, Selection};
use ordeal_planner::{RunRequest, read_plan, workload_of_run};
use ordeal_runner::RunDir;

use crate::error::{Result, usage};
use crate::files::saved::read_verdict;
use crate::quote::argument;
use crate::suspects::{Course, groups};

const TRIES_MIN: u32 = 20;
/// For so many tries, one more is planned, because not each takes effect.
const TRIES_PER_SPARE: u32 = 5;
/// The most violations whose faults are in one try. Each makes all tries longer.
const CAUSES_MAX: usize = 2;
/// The load adds races in all states. A wrong fix may only have moved the window, or narrowed it.
const RACES_LOAD: Duration = Duration::from_secs(15);
/// Short tries go on for this long, because more of them find a rarer flaw.
const LOAD_MS: u64 = 40_000;
/// For how long a fault goes on after the time of its violation, which may come later in another run.
const MARGIN_MS: u64 = 3_000;
/// The longest pause between the faults of a try, besides the waits for the system.
const GAP_MS: u64 = 1_000;
/// The load after the faults of a try.
const TAIL_MS_MIN: u64 = 500;
const TAIL_MS_MAX: u64 = 5_000;
/// A rate that nobody has set is this much higher, so that a fault meets more requests in progress.
const RATE_FACTOR: f64 = 3.0;
/// Waiting for the system may take this many times as long as the tries are planned.
const WAITS_FACTOR: u64 = 10;

/// Completes a request, so that it tries only what led to the violations of this run.
pub fn request(run: &Path, request: RunRequest) -> Result<RunRequest> {
    let dir = RunDir::open(run);
    let judgement = read_verdict(&dir)?.judgement;
    if judgement.verdict != Verdict::Invalid {
        return usage(format!(
            "--again needs a run with a violation; repeat this one with `--plan {}`",
            argument(dir.plan())
        ));
    }
    let mut pairs = Vec::new();
    let mut others = Vec::new();
    let mut asked = BTreeSet::new();
    for finding in judgement.findings.iter().filter(|finding| finding.verdict == Verdict::Invalid) {
        for anomaly in &finding.anomalies {
            asked.extend(ordeal_judge::symptoms(anomaly));
            match broken_pair(anomaly) {
                Some(pair) => pairs.push(pair),
                None => others.push(Violation { anomaly, is_of_probe: finding.checker == PROBES }),
            }
        }
    }
    let again = Some(pairs).filter(|pairs| !pairs.is_empty());
    let request = RunRequest { plan: Some(dir.plan()), again, asked: Some(Vec::from_iter(asked)), ..request };
    if request.again.is_some() && others.is_empty() {
        let duration = request.duration.or(Some(RACES_LOAD));
        return Ok(RunRequest { faults: Some("none".to_owned()), duration, ..request });
    }
    let earlier = read_plan(&dir.plan())?;
    let Some(course) = Course::read(&dir, &earlier, &judgement) else {
        return usage(format!("--again: {} cannot be read", dir.history().display()));
    };
    let load_ms = request.duration.map_or(LOAD_MS, |load| load.as_millis() as u64);
    let mut plan = plan(&earlier, &course, &others, load_ms);
    let has_probes = workload_of_run(&dir, &earlier, None)?.promises().iter().any(|it| it.name == PROBES);
    if has_probes && !others.iter().any(|it| it.is_of_probe) {
        plan.promise.insert(PROBES.to_owned(), "none".to_owned());
    }
    Ok(RunRequest { plan_of_tries: Some(Box::new(plan)), ..request })
}

fn broken_pair(anomaly: &Anomaly) -> Option<BrokenPair> {
    let (pair, earlier) = anomaly.recurring_pair()?;
    Some(BrokenPair {
        pair: pair.to_owned(),
        tries: tries(earlier)?,
        is_steered: anomaly.race.is_some(),
        requests: anomaly.race_requests.clone(),
    })
}

/// So many tries without a recurrence exclude the lowest rate that the earlier ones allow.
fn tries(earlier: Share) -> Option<u32> {
    let (lowest, _) = earlier.interval();
    (TRIES_MIN..=u16::MAX.into()).find(|&runs| Share { hits: 0, runs }.interval().1 < lowest)
}

struct Violation<'a> {
    anomaly: &'a Anomaly,
    is_of_probe: bool,
}

/// The plan that tries the causes of these violations, at least for this long.
fn plan(earlier: &Plan, course: &Course<'_>, violations: &[Violation<'_>], load_ms: u64) -> Plan {
    let mut plan = earlier.clone();
    let (mut tries, steps) = one_try(earlier, course, violations);
    if earlier.load_command().is_some() {
        tries.once = Some("the command of the load".to_owned());
    } else {
        let topology = Topology::of(&course.history.events);
        schedule(&mut plan, &steps, &tries, load_ms, uptime_ms(earlier, &steps), &topology);
        plan.forget_stages();
        plan.faults_skipped.clear();
        plan.fault_kinds.retain(|kind| plan.faults.iter().any(|step| step.fault == *kind));
        plan.joining = if plan.faults.is_empty() { 0 } else { plan.joining };
        let settings = &mut plan.settings;
        settings.spike_clients = settings.spike_clients.or(settings.burst_clients);
        settings.burst_clients.take_if(|_| !tries.has_burst);
        settings.named_steps = None;
        settings.in_service = settings.in_service.and(Some(0.0));
        let waits_ms = settings.extra_ms.unwrap_or(0).max(WAITS_FACTOR * plan.duration_ms);
        settings.extra_ms = Some(waits_ms.min(TIME_MS_MAX));
    }
    let limits_time = plan.max_outage_ms.is_some() || plan.settings.availability.is_some();
    let may_fail_by_load = limits_time || violations.iter().any(|it| it.anomaly.is_time_bound);
    if plan.settings.derives(Derived::Rate) && earlier.settings.tries.is_none() && !may_fail_by_load {
        plan.rate = plan.rate.map(|rate| rate * RATE_FACTOR);
    }
    plan.settings.again = None;
    plan.settings.tries = Some(tries);
    plan
}

/// What the earliest violations need, with faults and without.
fn one_try(earlier: &Plan, course: &Course<'_>, violations: &[Violation<'_>]) -> (Tries, Vec<FaultStep>) {
    let mut tries = Tries { needed: TRIES_MIN, load_ms: TAIL_MS_MIN, ..Tries::default() };
    let unlocated = Anomaly::default();
    let mut anomalies = Vec::from_iter(violations.iter().map(|it| it.anomaly));
    if anomalies.is_empty() {
        anomalies.push(&unlocated);
    }
    sort_by_number(&mut anomalies, |it| course.seen_ns(it));
    if violations.iter().any(|it| it.is_of_probe) {
        tries.once = Some("a probe".to_owned());
    } else if anomalies.iter().any(|it| it.fault_at_commit.is_some()) {
        tries.once = Some("a fault at a commit".to_owned());
    }
    if let Some(seen_ns) =
        anomalies.iter().find(|it| course.steps(it).is_empty()).map(|it| course.seen_ns(it))
    {
        let mut stages = StageSpan::all(&course.history.events).into_iter();
        tries.has_burst =
            stages.any(|it| it.name == BURST_STAGE && (it.from_ns..it.to_ns).contains(&seen_ns));
        if !tries.has_burst {
            let after_ms = (course.starts.until(seen_ns).after_s * 1e3) as u64;
            tries.load_ms = after_ms.min(earlier.warmup_ms + earlier.duration_ms).max(TAIL_MS_MIN);
        }
    }
    // Earlier tries are all alike.
    let most = if earlier.has_tries() { 1 } else { CAUSES_MAX };
    let steps = steps_of_try(earlier, &causes(course, &anomalies, most), &mut tries);
    (tries, steps)
}

/// The indices of the steps that led to the earliest of these anomalies, each with the time at which that was seen. An
/// anomaly adds none if it has the name or a step of an earlier one, because it is then likely to have its cause.
fn causes(course: &Course<'_>, anomalies: &[&Anomaly], most: usize) -> BTreeMap<usize, u64> {
    let mut causes = BTreeMap::new();
    let mut names = BTreeSet::new();
    let mut count = 0;
    for anomaly in anomalies.iter().filter(|it| names.insert(&it.name)) {
        let places = course.steps(anomaly);
        if count < most && !places.is_empty() && !places.iter().any(|place| causes.contains_key(place)) {
            let seen_ms = course.starts.until(course.seen_ns(anomaly)).load.ms;
            causes.extend(places.into_iter().map(|place| (place, seen_ms)));
            count += 1;
        }
    }
    causes
}

/// The steps of the first try. Those without the mark `of_try` change the cluster for good, and come once.
fn steps_of_try(earlier: &Plan, causes: &BTreeMap<usize, u64>, tries: &mut Tries) -> Vec<FaultStep> {
    let Some((&last, &last_seen_ms)) = causes.last_key_value() else { return Vec::new() };
    let groups = groups(&earlier.faults);
    let mut last_group = None;
    let mut steps = Vec::new();
    for (place, planned) in earlier.faults[..=last].iter().enumerate() {
        let effects = Registry::BUILT_IN.effects(planned);
        let mut step = planned.clone();
        step.marks.of_try = None;
        match causes.get(&place) {
            None if effects.is_lasting() => {}
            None => continue,
            Some(_) if effects.is_lasting() || effects.has(Effect::DataDamaged) => {
                tries.once = Some(format!("`{}`", step.fault));
            }
            Some(seen_ms) => {
                // A single injection was chosen for its result, so only earlier tries give a rate.
                let earlier_rate = planned.marks.of_try.map(|[runs, _]| Share { hits: 1, runs });
                tries.needed = earlier_rate.and_then(self::tries).unwrap_or(TRIES_MIN);
                tries.steps += 1;
                step.marks.of_try = Some([1, tries.steps]);
                if let Some(lasted_ms) = seen_ms.checked_sub(step.at_ms) {
                    step.for_ms = step.for_ms.min(lasted_ms + MARGIN_MS);
                }
            }
        }
        if last_group.replace(groups[place]) != Some(groups[place]) && step.marks.scenario.is_none() {
            step.marks.after = Some(Condition::Ready);
        }
        // The scheduler may drop random faults.
        step.marks.stage.take_if(|stage| stage == RANDOM_STAGE);
        steps.push(step);
    }
    // What the final reads have shown needs no load after its faults.
    if last_seen_ms <= earlier.duration_ms {
        let tail_ms = last_seen_ms.saturating_sub(steps.iter().map(FaultStep::end_ms).max().unwrap_or(0));
        tries.load_ms = tries.load_ms.max(tail_ms.min(TAIL_MS_MAX));
    }
    steps
}

/// For how long no node had been stopped before the first of these steps that stops one. A flaw may need that time, as
/// one in a compaction does.
fn uptime_ms(earlier: &Plan, steps: &[FaultStep]) -> u64 {
    let stops = |step: &&FaultStep| Registry::BUILT_IN.effects(step).has(Effect::Stopped);
    let Some(first) = steps.iter().find(stops) else { return 0 };
    let ends = earlier.faults.iter().filter(stops).map(FaultStep::end_ms);
    let started_ms = ends.filter(|end_ms| *end_ms <= first.at_ms).max();
    started_ms.map_or(earlier.warmup_ms + first.at_ms, |started_ms| first.at_ms - started_ms)
}

/// Replaces the faults of a plan with tries of these steps. The last one follows `uptime_ms` without faults.
fn schedule(
    plan: &mut Plan,
    steps: &[FaultStep],
    tries: &Tries,
    load_ms: u64,
    uptime_ms: u64,
    topology: &Topology,
) {
    let has_leader = plan
        .faults
        .iter()
        .any(|step| step.marks.until == Some(Condition::NewPrimary) || !step.marks.leader_among.is_empty());
    let scenarios = steps.iter().filter_map(|step| Some(step.marks.scenario.as_ref()?.number)).max();
    let planned = if tries.once.is_some() { 1 } else { tries.needed + tries.needed / TRIES_PER_SPARE };
    let mut one = Plan { faults: steps.to_vec(), ..plan.clone() };
    plan.faults.clear();
    // What comes only once needs data to act on.
    plan.duration_ms = if tries.once.is_some() { load_ms / 4 } else { 0 };
    for number in 1.. {
        close_gaps(&mut one, GAP_MS);
        let first_ms = one.faults.first().map_or(0, |step| step.at_ms);
        let span_ms = one.faults.iter().map(FaultStep::end_ms).max().unwrap_or(0) - first_ms + tries.load_ms;
        let is_last = number >= planned && plan.duration_ms + span_ms >= load_ms;
        if is_last {
            plan.duration_ms += uptime_ms.saturating_sub(tries.load_ms);
        }
        let mut steps = one.faults.clone();
        for step in &mut steps {
            step.at_ms = step.at_ms - first_ms + plan.duration_ms;
            step.marks.of_try = step.marks.of_try.map(|[_, place]| [number, place]);
            if let Some(scenario) = &mut step.marks.scenario {
                scenario.number += (number - 1) * scenarios.unwrap_or(0);
                scenario.latest_ms = None;
            }
        }
        if has_leader && number % 2 == 0 {
            steps.iter_mut().find_map(|step| aim_at_leader(step, plan.nodes, topology));
        }
        plan.duration_ms += span_ms;
        plan.faults.extend(steps);
        one.faults.retain(|step| step.marks.of_try.is_some());
        if is_last {
            return;
        }
    }
}

/// Lets a kill or a pause take the leader of its node's role. That node may have led, which the history
/// does not always tell, and it would lead in no later try.
fn aim_at_leader(step: &mut FaultStep, members: usize, topology: &Topology) -> Option<()> {
    let Selection::These(nodes) = Registry::BUILT_IN.selection(step)? else { return None };
    if step.marks.is_aimed_by_run() || step.trigger.is_some() || !can_aim_at_a_write(step, Registry::BUILT_IN)
    {
        return None;
    }
    let own = *nodes.first()?;
    let peers = (0..members).filter(|node| *node != own && topology.role_of(*node) == topology.role_of(own));
    step.marks.leader_among = std::iter::once(own).chain(peers).collect();
    Some(())
}
