//! Plans from another machine or folder, whose absolute paths must follow the target to its new place.

use std::path::Path;

use ordeal_core::{Check, Plan, folder_in_image};
use ordeal_targets::manifest::Manifest;
use ordeal_targets::{Selection, is_compose_file};
use serde_json::Value;

use crate::error::{PlanError, invalid};
use crate::systems::{System, find_target};
use crate::{RunRequest, read_plan};

/// The manifest that a request would run, if its target has one. No image is needed for that.
///
/// # Errors
/// If the plan or the target cannot be read.
pub fn manifest_of(request: &RunRequest) -> Result<Option<Manifest>, PlanError> {
    let (system, _) = match (&request.plan, &request.target) {
        (Some(file), _) => target_of(&read_plan(file)?, request)?,
        (None, Some(target)) => find_target(target, request, None)?,
        (None, None) => return Ok(None),
    };
    Ok(system.manifest().cloned())
}

/// Has the secrets of a recorded run masked again, if its target can be read on this machine. It starts no program.
pub fn learn_secrets(plan: &Plan) {
    // A manifest publishes its secrets when it is read.
    let _ = target_of(plan, &RunRequest::default());
}

/// The target of a plan, or the request's in its place.
fn target_of(plan: &Plan, request: &RunRequest) -> Result<(System, Selection), PlanError> {
    if request.target.is_none() && is_missing(&plan.target) {
        return invalid(format!(
            "the plan's target {} does not exist here; name your copy with `--target ./mine` (for `repeat` and \
             `shrink`: `-- --target ./mine`)",
            plan.target
        ));
    }
    let keeps_files = request.target.is_none() || plan.settings.compose.is_some();
    find_target(
        request.target.as_ref().unwrap_or(&plan.target),
        request,
        keeps_files.then(|| Selection::of(plan)),
    )
}

/// The system of a plan. If the request has a target, that replaces the plan's.
pub(crate) fn system_of(plan: &mut Plan, request: &RunRequest) -> Result<System, PlanError> {
    let (system, selection) = target_of(plan, request)?;
    let has_fewer_services = selection.without.len() > Selection::of(plan).without.len();
    if has_fewer_services && !plan.faults.is_empty() && request.faults.is_none() {
        return invalid(
            "--without changes the numbers of the nodes, so the plan's faults would strike other services; add --faults",
        );
    }
    selection.store(plan);
    if request.target.is_none() {
        // The command of a check in an image names the cache, and what the image was then.
        renew_checks(plan, &system, |check| seen_in_image(check).is_some())?;
        return Ok(system);
    }
    let old = std::mem::replace(&mut plan.target, system.name().to_owned());
    let (from, to) = (folder(&old), folder(system.name()));
    let of_faults = plan.faults.iter_mut().filter_map(|step| step.args.as_object_mut()).flatten();
    let of_faults =
        of_faults.filter_map(|(_, value)| if let Value::String(text) = value { Some(text) } else { None });
    let of_checks = plan.checks.iter_mut().flat_map(|check| &mut check.command);
    for word in of_checks.chain(plan.options.values_mut()).chain(of_faults) {
        if let Some(new) = follow(path_in(word), from, to) {
            *word = word.replacen(path_in(word), &new, 1);
        }
    }
    renew_checks(plan, &system, |_| true)?;
    Ok(system)
}

/// Replaces the plan's checks that are outdated with those of the same names in the manifest.
fn renew_checks(plan: &mut Plan, system: &System, is_outdated: fn(&Check) -> bool) -> Result<(), PlanError> {
    let Some(manifest) = system.manifest().filter(|_| plan.checks.iter().any(is_outdated)) else {
        return Ok(());
    };
    for new in manifest.checks()? {
        if let Some(check) = plan.checks.iter_mut().find(|check| check.name == new.name && is_outdated(check))
        {
            *check = new;
        }
    }
    Ok(())
}

/// The folder of this machine that a check sees, if it runs in an image.
fn seen_in_image(check: &Check) -> Option<&str> {
    folder_in_image(check.command.get(1..)?)
}

/// Warnings about commands of the plan that cannot run here.
pub(crate) fn missing_paths(plan: &Plan) -> impl Iterator<Item = String> {
    plan.checks.iter().filter_map(|check| {
        let (name, path) = (&check.name, missing_path(check)?);
        let flag = if name == Plan::LOAD { "--load" } else { "--check" };
        Some(format!(
            "the plan's `{name}` uses {path}, which does not exist here; give the command again with {flag}"
        ))
    })
}

/// A path in the command of a check that does not exist.
pub(crate) fn missing_path(check: &Check) -> Option<&str> {
    if let Some(folder) = seen_in_image(check) {
        // Of its paths, only the manifest's folder is sure to be one of this machine.
        return Some(folder).filter(|folder| is_missing(folder));
    }
    // A word may also be a script that begins with the path of a program.
    let is_script =
        |path: &str| path.split_once(' ').is_some_and(|(program, _)| Path::new(program).is_file());
    check.command.iter().map(|word| path_in(word)).find(|path| is_missing(path) && !is_script(path))
}

fn is_missing(path: &str) -> bool {
    path.starts_with('/') && !Path::new(path).exists()
}

/// The quoted program with which a script of `--check` begins, else the whole word.
fn path_in(word: &str) -> &str {
    word.strip_prefix('\'').and_then(|rest| rest.split_once('\'')).map_or(word, |(path, _)| path)
}

/// The folder of a target, which may not exist.
fn folder(target: &str) -> &Path {
    let path = Path::new(target);
    let is_file = target.ends_with(".toml") || is_compose_file(path) || path.is_file();
    path.parent().filter(|_| is_file).unwrap_or(path)
}

/// The file that is to the folder `to` what `path` was to `from`, if there is one. Files outside `from` stay if they
/// still exist.
fn follow(path: &str, from: &Path, to: &Path) -> Option<String> {
    let old = Path::new(path);
    if !from.is_absolute() || !to.is_absolute() || !(old.starts_with(from) || is_missing(path)) {
        return None;
    }
    let to = to.canonicalize().ok()?;
    let mut folders = from.ancestors().zip(to.ancestors());
    let new = folders.find_map(|(from, to)| Some(to.join(old.strip_prefix(from).ok()?)))?;
    // A quotation mark would end the path in a script.
    new.to_str().filter(|text| new.exists() && !text.contains('\'')).map(str::to_owned)
}
