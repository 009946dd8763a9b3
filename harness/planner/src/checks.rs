//! The user's own commands in a plan: its checks and its load.

use std::path::Path;

use ordeal_core::{Check, CheckTime, Plan};
use ordeal_targets::manifest::plain_name;

use crate::TIME_MS_MAX;
use crate::error::{PlanError, invalid};
use crate::moved::missing_path;

/// Adds the check that a value of `--check` describes.
pub(crate) fn add_check(plan: &mut Plan, text: &str) -> Result<(), PlanError> {
    let (text, within_ms) = within(text)?;
    // It replaces a check of the same name whose program is not on this machine.
    let name = own_check(&text, &[]).name;
    plan.checks.retain(|check| check.name != name || missing_path(check).is_none());
    let check = own_check(&text, &plan.checks);
    within_ms.inspect(|ms| plan.set_within_ms(&check.name, *ms));
    plan.checks.push(check);
    Ok(())
}

/// The command of `--load`. It runs in the current folder, and its output is kept.
pub(crate) fn load_command(script: &str) -> Result<Check, PlanError> {
    if script.trim().is_empty() {
        return invalid("--load: the command is empty");
    }
    let folder =
        std::env::current_dir().map_err(PlanError::io("the current directory"))?.display().to_string();
    // At the end of the load the shell ignores SIGTERM and waits for the command.
    let run = "cd \"$1\" && exec >&2 && trap : TERM && eval \"$2\"";
    let command = ["/bin/sh", "-c", run, Plan::LOAD, &folder, script].map(str::to_owned).to_vec();
    Ok(Check { name: Plan::LOAD.to_owned(), command, when: CheckTime::Load })
}

/// The load of a system without clients: it only waits.
pub(crate) fn idle_load(duration_ms: u64) -> Result<Check, PlanError> {
    load_command(&format!("sleep {}", duration_ms.div_ceil(1_000)))
}

/// Splits `within TIME: COMMAND` into a check of the healed system and its time. Other checks stay as they are.
fn within(text: &str) -> Result<(String, Option<u64>), PlanError> {
    let Some((time, command)) = text.strip_prefix("within ").and_then(|rest| rest.split_once(':')) else {
        return Ok((text.to_owned(), None));
    };
    match ordeal_core::arguments::time_us(time.trim()).map(|us| us.div_ceil(1_000)) {
        Some(ms @ ..=TIME_MS_MAX) => Ok((format!("healed:{command}"), Some(ms))),
        _ => invalid(format!("--check: `within` needs a duration like 15s, of at most a week, not `{time}`")),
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
