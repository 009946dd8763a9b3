//! A run from the plan to the verdict.

pub mod again;
pub mod deadline;
pub mod driver;
pub mod judge;
pub mod recording;
pub mod resolve;
pub mod session;
pub mod signals;
pub mod speed;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use ordeal_campaign::Order;
use ordeal_control::Endpoint;
use ordeal_core::Verdict;
use ordeal_planner::Resolved;
use ordeal_report::Judged;
use ordeal_runner::{Progress, RunConfig, sandbox};

pub use self::driver::EarlyStop;
use self::driver::{ClusterDriver, PlanDriver};
use self::recording::{Recording, RunFiles};
use crate::error::{Context, Result, unusable};
use crate::event::{Event, Events};
use crate::exit::Exit;
use crate::files::folder;

/// What a run needs beside its plan.
#[derive(Clone, Debug, Default)]
pub struct RunOptions {
    pub files: RunFiles,
    pub stop: Option<EarlyStop>,
    /// Swaps the exit codes for success and violation.
    pub expect_invalid: bool,
    /// From the campaign that has started this run.
    pub order: Option<Order>,
}

/// Reads the order that a campaign has written beside the plan of a run.
pub fn read_order(file: &Path) -> Result<Order> {
    let bytes = std::fs::read(file).map_err(unusable(file))?;
    serde_json::from_slice(&bytes).map_err(|_| folder::damaged(file))
}

/// Executes a plan, and passes the verdict to `show`. If the machine does not keep up, it starts again at a lower speed.
///
/// The process forks, so it must have one thread. This returns in each process, which must then exit with the code.
pub fn run(
    mut resolved: Resolved,
    options: &RunOptions,
    events: &Events,
    show: &dyn Fn(&Judged<'_>),
) -> Result<u8> {
    if options.order == Some(Order::ConfirmStuckMember) {
        // A user can promise the same, so the run can be checked and repeated without its campaign.
        resolved.plan.settings.stuck_before = Some(true);
    }
    let endpoint = if resolved.plan.load_command().is_some() { Some(Endpoint::new()?) } else { None };
    let mut driver = PlanDriver { endpoint, stop: options.stop.as_ref(), events };
    run_with(&mut driver, resolved, options, events, show)
}

/// The same with another driver than the plan's schedule.
pub fn run_with(
    driver: &mut dyn ClusterDriver,
    mut resolved: Resolved,
    options: &RunOptions,
    events: &Events,
    show: &dyn Fn(&Judged<'_>),
) -> Result<u8> {
    let recording = Recording::create(&options.files, &mut resolved, events)?;
    driver.prepare(recording.dir.path())?;
    let known = |code: i32| {
        if code == i32::from(speed::TOO_SLOW) { speed::TOO_SLOW } else { Exit::from_code(code) as u8 }
    };
    // Each attempt at a higher speed is a process of its own.
    while resolved.plan.speed() > 1 {
        match recording.code_of(&sandbox::fork_supervised()?)?.map(known) {
            None => break,
            Some(speed::TOO_SLOW) => resolved.plan = ordeal_planner::read_plan(&recording.dir.plan())?,
            Some(code) => return Ok(code),
        }
    }
    if let Some(code) = recording.enter_sandbox(&resolved)? {
        return Ok(known(code));
    }
    let entered =
        speed::enter(resolved.plan.speed(), events).inspect_err(|_| recording.remove_if_unused())?;
    match recording.code_of(&entered)? {
        Some(code) => Ok(known(code)),
        None => inside(driver, resolved, &recording, options, show),
    }
}

fn inside(
    driver: &mut dyn ClusterDriver,
    mut resolved: Resolved,
    recording: &Recording<'_>,
    options: &RunOptions,
    show: &dyn Fn(&Judged<'_>),
) -> Result<u8> {
    let events = recording.events;
    let (runtime, interrupt) = recording.begin()?;
    let progress = Arc::new(Progress::default());
    let config = resolved.config(recording.dir.clone(), Arc::clone(&progress), interrupt)?;
    let mut config = RunConfig { capture: options.files.pcap.clone(), ..config };
    let is_late = Arc::default();
    runtime.block_on(async { speed::interrupt_if_late(&mut config, &is_late) });
    let begun = config.clone();
    events.send(Event::ClusterStarting(progress));
    let ran = driver.drive(&runtime, config, &mut resolved);
    events.send(Event::ProgressEnded);
    // A violation is never thrown away.
    if is_late.load(Ordering::Relaxed) && !has_violation(&begun) {
        let lower = speed::lowered(resolved.plan.speed());
        events.send(Event::RunSlowed { from: resolved.plan.speed(), to: lower });
        resolved.plan.set_speed(lower);
        recording.begin_again(&resolved.plan)?;
        runtime.shutdown_background();
        return Ok(speed::TOO_SLOW);
    }
    let following = ran.context(recording.ended_early())?;
    let judged = recording.judge(&runtime, resolved.workload, following, show)?;
    if judged.judgement.verdict == Verdict::Valid {
        recording.drop_data();
    }
    runtime.shutdown_background();
    Ok(Exit::of(judged.judgement.verdict, options.expect_invalid) as u8)
}

fn has_violation(config: &RunConfig) -> bool {
    let found = ordeal_judge::violations_so_far(config).unwrap_or_default();
    found.iter().any(|anomaly| !anomaly.is_time_bound)
}
