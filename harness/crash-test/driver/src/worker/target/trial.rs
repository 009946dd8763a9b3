//! One start on one state, inside the sandbox. It leaves an ordinary run directory: the history up to the crash, and the
//! recovery.

use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::mount::{MsFlags, mount};
use ordeal_core::{EventKind, TimeLimit};
use ordeal_crash_test_decisions::TrialResult;
use ordeal_engine::error::{Context, Result, usage};
use ordeal_engine::files::outcome::RunOutcome;
use ordeal_engine::run::recording::Recording;
use ordeal_nemesis::disk::Files;
use ordeal_planner::Resolved;
use ordeal_runner::{Recovery, RunConfig, RunDir, Stage, cluster_spec};

use super::disks::{RecordedDisks, unrecorded_folders};
use super::history::CrashedHistory;
use super::record::{RunContext, read_history};
use super::recover::{RecoveryOptions, RecoveryTimes, is_acknowledgement, recover};
use super::verdict;
use crate::protocol::reply::Reply;
use crate::worker::system::Trial;

/// The recorded run, a recorded recovery and any other start each have their own process ids.
pub(super) const EARLIER_STARTS: u64 = 100;

/// Starts and judges the system. `limit` applies to each step of the recovery, and `catch_up` to the wait for replicas.
pub(super) fn execute(
    trial: &Trial<'_>,
    run: &Recording<'_>,
    resolved: &Resolved,
    RunContext { history, folders }: RunContext,
    limit: TimeLimit,
    catch_up: Duration,
) -> Result<Reply> {
    // Only a recorded run with a violation has a verdict. The state is about to be mounted over it.
    let inherited = RunOutcome::read(trial.recording).map(|run| run.symptoms()).unwrap_or_default();
    let dir = lay_out(trial, resolved.plan.nodes, folders, &history.path)?;
    let (runtime, interrupt) = run.begin()?;
    let mut config = resolved.config(dir, Default::default(), interrupt)?;
    let CrashedHistory { events, stage, actions, unused_id } = history.crash_after(trial.order.acknowledged);
    let restart_ns = events.last().map_or(0, |event| event.time);
    let has_data = events.iter().any(|event| is_acknowledgement(&config, event));
    // One recovery stands for all that make the same calls, so it must have something to lose.
    let disks = if trial.order.records_recovery() && has_data {
        Some(RecordedDisks::add_to(&mut config, None)?)
    } else {
        None
    };
    // The user's checks may expect data.
    if !has_data {
        config.plan.checks.clear();
        std::fs::write(run.dir.plan(), config.plan.to_json()).at(trial.dir)?;
    }
    let earlier_starts = EARLIER_STARTS * if trial.order.records_recovery() { 2 } else { 1 };
    let starts_twice = trial.order.starts_twice.unwrap_or(trial.order.tear.is_some())
        && stage == Stage::Serving
        && config.workload.properties(&config.plan).only_stores;
    let options = RecoveryOptions {
        stage,
        actions,
        may_skip_settling: !trial.order.is_last_try,
        catch_up,
        catch_up_alone: trial.order.catch_up_alone,
        short_wait: trial.order.short_wait,
        earlier_starts,
        second_crash: starts_twice.then_some(unused_id),
        inherited,
    };
    let mut times = RecoveryTimes::default();
    let end = runtime.block_on(async {
        let recovery = Recovery::create(config.clone(), events, stage, limit).await?;
        if let Some(disks) = &disks {
            disks.use_clock_of(recovery.cluster());
        }
        let end = recover(&recovery, &options, &mut times).await;
        recovery.cluster().stop(Ok(())).await.and(end)
    })?;

    let hint = verdict::hint(stage, times.has_started_twice);
    let mut finished =
        verdict::of_recovery(run, resolved.workload.clone(), &end, hint, has_data, &options.inherited)?;
    finished.observed.has_started_twice = times.has_started_twice;
    run.drop_data();
    runtime.shutdown_background();
    let recovery_calls = match disks {
        Some(disks) if finished.result == TrialResult::Passed => {
            let changed_ns = first_write_ns(&config, restart_ns)?.into_iter().chain(times.disturbed_ns).min();
            // A recovery that is too large is not crashed.
            disks.finish(0, changed_ns.unwrap_or(u64::MAX)).ok()
        }
        _ => None,
    };
    Ok(Reply { started_in: times.until_served, catch_up: times.catch_up, recovery_calls, ..finished })
}

/// Puts the files into the trial's directory, and mounts that where the run was recorded.
pub(super) fn lay_out(
    trial: &Trial<'_>,
    nodes: usize,
    folders: Vec<(PathBuf, Files)>,
    recorded: &Path,
) -> Result<RunDir> {
    for node in cluster_spec(nodes, 0, &RunDir::open(trial.dir)).nodes {
        trial.move_disk(node.index, &node.data_dir)?;
    }
    for (folder, files) in folders {
        if !unrecorded_folders(nodes).any(|known| known == folder) {
            return usage(format!(
                "{} is damaged: it names the folder {}",
                trial.recording.display(),
                folder.display()
            ));
        }
        files.write_to(&trial.dir.join(folder)).at(trial.dir)?;
    }
    // Programs store their paths. If the crash test was moved, that of its recording is the next best.
    let path = if RunDir::open(recorded).history().is_file() { recorded } else { trial.recording };
    mount(Some(trial.dir), path, None::<&str>, MsFlags::MS_BIND, None::<&str>)
        .map_err(std::io::Error::from)
        .context(format!("cannot show the state at {}", path.display()))?;
    Ok(RunDir::open(path))
}

/// When a client first changed data after the restart, as by draining a queue. The recorded history knows nothing of it.
fn first_write_ns(config: &RunConfig, restart_ns: u64) -> Result<Option<u64>> {
    let later = read_history(config)?.events.into_iter().filter(|event| event.time >= restart_ns);
    let mut invocations =
        later.filter(|event| event.kind == EventKind::Invoke && event.process.client().is_some());
    Ok(invocations.find(|event| config.workload.is_write(&event.f, &event.value)).map(|event| event.time))
}
