//! Asks the planner for a plan, and shows what it has to say.

use std::path::Path;

use ordeal_core::Plan;
use ordeal_planner::{Resolved, RunRequest};

use crate::exit::eprint;
use crate::file::announce_pipe;

/// Resolves the settings, or the plan file that they name.
pub(crate) fn resolve(request: &RunRequest) -> anyhow::Result<Resolved> {
    request.plan.as_deref().inspect(|file| announce_pipe(file));
    let resolved = ordeal_planner::resolve(request)?;
    resolved.notes.iter().for_each(|note| eprint(&ordeal_report::plain(&format!("ordeal: {note}"))));
    Ok(resolved)
}

/// Reads a plan.
pub(crate) fn read_plan(file: &Path) -> anyhow::Result<Plan> {
    announce_pipe(file);
    Ok(ordeal_planner::read_plan(file)?)
}
