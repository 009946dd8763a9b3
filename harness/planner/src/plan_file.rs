//! Reads stored plans, and holds all plans to the limits of a run.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use ordeal_core::Plan;
use ordeal_core::text::cut;
use ordeal_os::text::{decode, invisible};

use crate::PlanError;

/// The most keys that a workload uses.
pub const KEYS_MAX: u64 = 1_000_000;
/// The most nodes in a cluster.
pub const NODES_MAX: u8 = 100;
/// The most concurrent clients.
pub const CLIENTS_MAX: u16 = 10_000;
/// The longest duration, in milliseconds: a week.
pub const TIME_MS_MAX: u64 = ordeal_core::TIME_MS_MAX;
/// The slowest rate, in operations per second.
pub const RATE_MIN: f64 = 0.001;
/// The fastest rate.
pub const RATE_MAX: f64 = 10_000_000.0;
/// The largest plan: enough for the faults of a week.
const PLAN_BYTES_MAX: u64 = 256 << 20;
/// The most characters of an error about a plan, which may quote it.
const ERROR_CHARS_MAX: usize = 700;

/// Reads a plan.
///
/// # Errors
/// If it cannot be read, or has values out of range.
pub fn read_plan(file: &Path) -> Result<Plan, PlanError> {
    let wrong =
        |why: String| PlanError::Invalid(format!("{}: {}", file.display(), cut(&why, ERROR_CHARS_MAX)));
    let mut bytes = Vec::new();
    let read = File::open(file).and_then(|file| file.take(PLAN_BYTES_MAX).read_to_end(&mut bytes));
    if read.map_err(|e| wrong(e.to_string()))? as u64 == PLAN_BYTES_MAX {
        return Err(wrong(format!("a plan must be smaller than {} MiB", PLAN_BYTES_MAX >> 20)));
    }
    let text = decode(&bytes).map_err(|e| wrong(e.to_string()))?;
    let mut plan = ordeal_core::stored::plan(&text).map_err(|why| wrong(explained(why, &text)))?;
    check_ranges(&plan).map_err(wrong)?;
    // A plan may leave out the options that have their default.
    ordeal_targets::record_stated_options(&mut plan);
    Ok(plan)
}

/// Adds what cannot be seen in the line at which this text stops being JSON.
fn explained(why: String, text: &str) -> String {
    let line = serde_json::from_str::<serde_json::Value>(text).err().map(|error| error.line());
    match line.and_then(|line| invisible(text.lines().nth(line.checked_sub(1)?)?)) {
        Some(hint) => format!("{why}; {hint}"),
        None => why,
    }
}

/// Refuses values out of range.
pub(crate) fn check_ranges(plan: &Plan) -> Result<(), String> {
    if plan.nodes == 0
        || plan.nodes.saturating_add(plan.joining) > usize::from(NODES_MAX)
        || plan.concurrency == 0
        || !(1..=KEYS_MAX).contains(&plan.keys)
    {
        return Err(format!(
            "a plan needs 1 to {NODES_MAX} nodes, 1 to {KEYS_MAX} keys, and at least one client"
        ));
    }
    if plan.rate.is_some_and(|rate| !(RATE_MIN..=RATE_MAX).contains(&rate)) {
        return Err("rate must be from 0.001 to 10000000, or null".to_owned());
    }
    if let Some(name) = plan.settings.out_of_range() {
        return Err(format!("the setting `{name}` is out of range; see `ordeal schema plan`"));
    }
    if let Some(check) = plan.checks.iter().find(|check| check.name.contains('/')) {
        return Err(format!(
            "the name of a check becomes that of its log, so it cannot have a `/`: {:?}",
            check.name
        ));
    }
    let times = [plan.warmup_ms, plan.duration_ms, plan.op_timeout_ms, plan.ready_timeout_ms];
    let steps = plan.faults.iter().flat_map(|step| [step.at_ms, step.for_ms]);
    let load_ms = plan.duration_ms;
    if let Some(late) = plan.faults.iter().find(|step| step.end_ms() > load_ms) {
        return Err(format!(
            "{} at {} ms for {} ms lasts longer than the load, which ends at {load_ms} ms",
            late.fault, late.at_ms, late.for_ms
        ));
    }
    if plan.concurrency > usize::from(CLIENTS_MAX)
        || times.into_iter().chain(steps).any(|ms| ms > TIME_MS_MAX)
    {
        return Err("at most 10000 clients, and no duration above a week".to_owned());
    }
    Ok(())
}
