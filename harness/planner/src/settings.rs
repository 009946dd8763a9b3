//! Applies settings to a plan, a new one or one read from a file.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use ordeal_core::{Check, CheckTime, Plan};
use ordeal_targets::manifest::plain_name;

use crate::RunRequest;
use crate::error::{PlanError, invalid};

/// The value of `--bug` that stands for no planted bug.
const NO_BUG: &str = "none";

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
    if request.duration.is_some() {
        plan.promise.remove(Plan::EXTRA_MS);
    }
    let mut promises = pairs("--promise", &request.promise)?;
    let times = promises.remove(Plan::WITHIN_MS);
    plan.promise.extend(promises);
    if request.consistency_models.as_ref().is_some_and(|levels| levels.contains(',')) {
        return invalid(
            "--consistency-models: name only the strongest level, which includes the weaker ones",
        );
    }
    let promises =
        [("level", &request.consistency_models), (ordeal_judge::AVAILABILITY.name, &request.availability)];
    plan.promise.extend(promises.into_iter().filter_map(given));
    plan.regions = request.regions.clone().or(plan.regions.take());
    plan.nodes = request.nodes.map_or(plan.nodes, usize::from);
    plan.rate = request.rate.unwrap_or(plan.rate);
    if plan.workload == Plan::COMMAND && !request.is_session {
        plan.promise.extend(given((Plan::PREPARE, &request.prepare)));
    }
    plan.keys = request.keys.unwrap_or(plan.keys);
    plan.warmup_ms = ms(request.warmup, plan.warmup_ms);
    plan.op_timeout_ms = ms(request.op_timeout, plan.op_timeout_ms);
    plan.ready_timeout_ms = ms(request.ready_timeout, plan.ready_timeout_ms);
    plan.max_outage_ms = request.max_outage.map(|limit| limit.as_millis() as u64).or(plan.max_outage_ms);
    plan.seed = request.seed.unwrap_or(plan.seed);
    for text in &request.check {
        let (text, within_ms) = within(text)?;
        let text = &text;
        // It replaces a check of the same name whose program is not on this machine.
        let name = own_check(text, &[]).name;
        plan.checks.retain(|check| check.name != name || crate::moved::missing_path(check).is_none());
        let check = own_check(text, &plan.checks);
        within_ms.inspect(|ms| plan.set_within_ms(&check.name, *ms));
        plan.checks.push(check);
    }
    let times = times.as_deref().map(Plan::read_within_ms).transpose();
    for (name, ms) in times.or_else(|why| invalid(format!("`within-ms`: {why}")))?.unwrap_or_default() {
        if !plan.checks.iter().any(|check| check.name == name && check.when == CheckTime::Healed) {
            return invalid(format!("`within-ms`: there is no check `{name}` of the healed system"));
        }
        plan.set_within_ms(name, ms);
    }
    request.speed.inspect(|factor| plan.set_speed(*factor));
    ordeal_campaign::end_load_at(plan, ms(request.duration, plan.duration_ms));
    Ok(())
}

/// Parses texts of the form `NAME=VALUE`.
fn pairs(flag: &str, texts: &[String]) -> Result<BTreeMap<String, String>, PlanError> {
    let pair = |text: &String| match text.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => invalid(format!("{flag} takes NAME=VALUE, not `{text}`")),
    };
    texts.iter().map(pair).collect()
}

/// Splits `within TIME: COMMAND` into a check of the healed system and its time. Other checks stay as they are.
fn within(text: &str) -> Result<(String, Option<u64>), PlanError> {
    let Some((time, command)) = text.strip_prefix("within ").and_then(|rest| rest.split_once(':')) else {
        return Ok((text.to_owned(), None));
    };
    match ordeal_core::arguments::time_us(time.trim()) {
        Some(us) => Ok((format!("healed:{command}"), Some(us.div_ceil(1_000)))),
        None => invalid(format!("--check: `within` needs a duration like 15s, not `{time}`")),
    }
}

/// Reads `[WHEN:]COMMAND`, a shell command. Its finding is named after the program, which is looked up here, because
/// the command runs in the run's directory.
fn own_check(text: &str, others: &[Check]) -> Check {
    let times = [("load:", CheckTime::Load), ("healed:", CheckTime::Healed), ("run:", CheckTime::Run)];
    let timed = times.into_iter().find_map(|(prefix, when)| Some((when, text.strip_prefix(prefix)?.trim())));
    let (when, script) = timed.unwrap_or((CheckTime::Run, text.trim()));
    let (program, arguments) = script.split_at(script.find(char::is_whitespace).unwrap_or(script.len()));
    let plain = plain_name(&Path::new(program).file_name().unwrap_or_default().to_string_lossy());
    let name = if plain.is_empty() { "check".to_owned() } else { plain };
    let script = match std::path::absolute(program) {
        Ok(path) if program.contains('/') && path.is_file() && !path.to_string_lossy().contains('\'') => {
            format!("'{}'{arguments}", path.display())
        }
        _ => script.to_owned(),
    };
    let taken = |name: &String| others.iter().any(|other| other.name == *name);
    let names = std::iter::once(name.clone()).chain((2..).map(|n| format!("{name}-{n}")));
    let command = vec!["/bin/sh".to_owned(), "-c".to_owned(), script];
    Check { name: names.into_iter().find(|name| !taken(name)).unwrap_or(name), command, when }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_for_a_check_is_found_from_any_directory() {
        let here = std::env::current_dir().unwrap();
        for (text, name, script) in [
            (
                "./Cargo.toml -v 'a b'",
                "Cargo.toml",
                format!("'{}' -v 'a b'", here.join("Cargo.toml").display()),
            ),
            ("healed: test -n x", "test", "test -n x".to_owned()),
            ("~/none.py", "none.py", "~/none.py".to_owned()),
            ("src", "src", "src".to_owned()),
        ] {
            let check = own_check(text, &[]);
            assert_eq!((&*check.name, &check.command[2]), (name, &script));
        }
    }
}
