//! Applies settings to a plan, a new one or one read from a file.

use std::collections::BTreeMap;
use std::time::Duration;

use ordeal_core::{Availability, CheckTime, Derived, Plan, SettingError, Settings, Workload};
use ordeal_targets::manifest::Defaults;

use crate::RunRequest;
use crate::checks::add_check;
use crate::error::{PlanError, invalid};
use crate::stages::record::cut_short;

/// The value of `--bug` that stands for no planted bug.
const NO_BUG: &str = "none";

/// The settings of a new plan that its system leaves open.
pub(crate) fn derived(defaults: &Defaults) -> Vec<Derived> {
    let settings = [
        (Derived::OpTimeout, defaults.op_timeout_ms.is_none()),
        (Derived::ReadyTimeout, defaults.ready_timeout_ms.is_none()),
        (Derived::Rate, defaults.rate.is_none()),
        (Derived::Duration, defaults.duration_ms.is_none()),
    ];
    settings.into_iter().filter(|(_, is_open)| *is_open).map(|(setting, _)| setting).collect()
}

/// Overrides the plan's settings with those requested. The faults stay, except that a shorter load ends or
/// removes late ones.
pub(crate) fn apply(plan: &mut Plan, request: &RunRequest) -> Result<(), PlanError> {
    let ms = |time: Option<Duration>, before: u64| time.map_or(before, |time| time.as_millis() as u64);
    if let Some(bug) = &request.bug {
        plan.bug = Some(bug.clone()).filter(|bug| bug != NO_BUG);
    }
    plan.options.extend(pairs("--option", &request.options)?);
    if let Some(binary) = &request.binary {
        let binary = std::path::absolute(binary).map_err(PlanError::io(binary.display().to_string()))?;
        plan.options.insert("binary".to_owned(), binary.display().to_string());
    }
    let given = |(name, value): (&str, &Option<String>)| Some((name.to_owned(), value.clone()?));
    let options =
        [("read-mode", &request.read_mode), ("latency", &request.latency), ("topology", &request.topology)];
    plan.options.extend(options.into_iter().filter_map(given));
    plan.regions = request.regions.clone().or(plan.regions.take());
    plan.nodes = request.nodes.map_or(plan.nodes, usize::from);
    plan.rate = request.rate.unwrap_or(plan.rate);
    plan.keys = request.keys.unwrap_or(plan.keys);
    plan.warmup_ms = ms(request.warmup, plan.warmup_ms);
    plan.op_timeout_ms = ms(request.op_timeout, plan.op_timeout_ms);
    plan.ready_timeout_ms = ms(request.ready_timeout, plan.ready_timeout_ms);
    plan.max_outage_ms = request.max_outage.map(|limit| limit.as_millis() as u64).or(plan.max_outage_ms);
    plan.seed = request.seed.unwrap_or(plan.seed);
    request.check.iter().try_for_each(|text| add_check(plan, text))?;
    request.known.iter().for_each(|cause| plan.settings.known.get_or_insert_default().push(cause.clone()));
    plan.settings.known_to_campaign = Some(request.known_to_campaign.clone()).filter(|it| !it.is_empty());
    plan.settings.asked = request.asked.clone().or(plan.settings.asked.take());
    apply_promises(plan, request)?;
    let duration_ms = ms(request.duration, plan.duration_ms);
    cut_short(plan, duration_ms);
    ordeal_campaign::end_load_at(plan, duration_ms);
    Ok(())
}

/// Applies the promises: those for the workload, and the settings of any run.
fn apply_promises(plan: &mut Plan, request: &RunRequest) -> Result<(), PlanError> {
    if request.consistency_models.as_ref().is_some_and(|levels| levels.contains(',')) {
        return invalid(
            "--consistency-models: name only the strongest level, which includes the weaker ones",
        );
    }
    let mut promises = pairs("--promise", &request.promise)?;
    let prepare = request.prepare.clone().filter(|_| plan.workload == Plan::COMMAND && !request.is_session);
    let flags = [
        ("level", request.consistency_models.clone()),
        (Settings::AVAILABILITY, request.availability.clone()),
        (Plan::PREPARE, prepare),
    ];
    promises.extend(flags.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))));
    if request.duration.is_some() {
        plan.settings.extra_ms = None;
    }
    let mut asked = Settings::default();
    for (name, text) in &promises {
        asked.set(name, text)?;
        plan.set_promise(name, text)?;
    }
    if let Some(derived) = &mut plan.settings.derived {
        let is_paced_by_user = asked.extra_ms.is_some() || asked.in_service.is_some();
        derived.retain(|setting| match setting {
            Derived::OpTimeout => request.op_timeout.is_none(),
            Derived::ReadyTimeout => request.ready_timeout.is_none(),
            Derived::Rate => request.rate.is_none(),
            // A campaign has a budget of its own.
            Derived::Duration => {
                request.duration.is_none() && request.only_stages.is_none() && !is_paced_by_user
            }
        });
    }
    for name in asked.within_ms.iter().flat_map(BTreeMap::keys) {
        if !plan.checks.iter().any(|check| check.name == *name && check.when == CheckTime::Healed) {
            return invalid(format!("`within-ms`: there is no check `{name}` of the healed system"));
        }
    }
    plan.settings.disk = request.disk.or(plan.settings.disk);
    plan.set_speed(request.speed.unwrap_or(plan.speed()));
    if plan.settings.is_faster() { check_faster(&asked, request) } else { Ok(()) }
}

/// Checks that a faster run is not asked for what it cannot give. The limits of a stored plan may stay, so that its
/// other violations can be repeated and shrunk faster.
fn check_faster(asked: &Settings, request: &RunRequest) -> Result<(), PlanError> {
    let limit = match asked.availability.map(Availability::share) {
        _ if request.is_session => return invalid("a cluster that you drive yourself runs at normal speed"),
        _ if request.max_outage.is_some() => "--max-outage",
        Some(share) if share > 0.0 => "--availability",
        _ => return Ok(()),
    };
    invalid(format!(
        "--speed: a faster run gives no verdict about time, which {limit} asks for; leave out one of them"
    ))
}

/// Checks that the workload has these promises, and knows their values.
///
/// # Errors
/// The promise that is wrong.
pub fn check_promise(workload: &dyn Workload, promise: &BTreeMap<String, String>) -> Result<(), PlanError> {
    for (name, value) in promise {
        let Some(known) = workload.promises().iter().find(|promise| promise.name == name) else {
            let all: Vec<&str> = workload.promises().iter().map(|promise| promise.name).collect();
            let all = if all.is_empty() { "none".to_owned() } else { all.join(", ") };
            return invalid(format!("workload `{}` has no promise `{name}`; it has: {all}", workload.name()));
        };
        (known.check)(value).map_err(|expected| SettingError { name: name.clone(), expected })?;
    }
    ordeal_workloads::contradiction(workload.name(), promise).map_or(Ok(()), invalid)
}

/// Parses texts of the form `NAME=VALUE`.
fn pairs(flag: &str, texts: &[String]) -> Result<BTreeMap<String, String>, PlanError> {
    let pair = |text: &String| match text.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => invalid(format!("{flag} takes NAME=VALUE, not `{text}`")),
    };
    texts.iter().map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn applied(mut plan: Plan, promises: &[&str], speed: Option<u32>) -> Result<Settings, String> {
        let promise = promises.iter().map(|&text| text.to_owned()).collect();
        apply(&mut plan, &RunRequest { promise, speed, ..RunRequest::default() })
            .map_err(|e| e.to_string())?;
        Ok(plan.settings)
    }

    #[test]
    fn rules_hold_however_a_setting_is_given() {
        for (promises, speed, expected) in [
            (&["availability=0.9"][..], Some(5), "no verdict about time"),
            (&["availability=total", "speed=5"], None, "no verdict about time"),
            (&["speed=0"], None, "the promise `speed`: expected a whole number"),
        ] {
            let error = applied(Plan::nothing("register", "memory"), promises, speed).unwrap_err();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn what_the_manifest_or_a_flag_sets_is_not_derived() {
        let mut plan = Plan::nothing("register", "memory");
        plan.settings.derived = Some(derived(&Defaults { rate: Some(None), ..Defaults::default() }));
        let op_timeout = Some(Duration::from_secs(2));
        apply(&mut plan, &RunRequest { op_timeout, ..RunRequest::default() }).unwrap();
        assert_eq!(plan.settings.derived.unwrap(), [Derived::ReadyTimeout, Derived::Duration]);
    }

    #[test]
    fn a_stored_plan_keeps_its_limit_when_it_runs_faster() {
        let mut plan = Plan::nothing("register", "memory");
        plan.settings.availability = Some(Availability::Total);
        let settings = applied(plan, &[], Some(5)).unwrap();
        assert_eq!((settings.speed, settings.availability), (Some(5), Some(Availability::Total)));
    }
}
