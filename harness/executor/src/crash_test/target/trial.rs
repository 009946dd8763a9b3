//! One start on one state, inside the sandbox. It leaves an ordinary run directory: the history up to the crash, and the
//! recovery.

use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::mount::{MsFlags, mount};
use ordeal_core::{Anomaly, EventKind, Judgement, Plan, Verdict};
use ordeal_nemesis::internal::disk::Files;
use ordeal_planner::Resolved;
use ordeal_runner::internal::{Recovery, Stage};
use ordeal_runner::{RunConfig, RunDir, cluster_spec};

use super::disks::{RecordedDisks, unrecorded_folders};
use super::past::Crashed;
use super::record::{Surroundings, read_history};
use super::recover::{Course, End, Times, is_acknowledgement, recover};
use crate::crash_test::system::{Outcome, Trial, TrialResult};
use crate::error::{Context, Result, usage};
use crate::judge;
use crate::outcome::fatal_line;
use crate::recording::Recording;

/// The recorded run, a recorded recovery and any other start each have their own process ids.
const EARLIER_STARTS: u64 = 100;

/// `catch_up`: the longest wait for replicas that make progress.
pub(super) fn carry_out(
    trial: &Trial<'_>,
    run: &Recording<'_>,
    resolved: &Resolved,
    Surroundings { past, folders }: Surroundings,
    catch_up: Duration,
) -> Result<Outcome> {
    let dir = lay_out(trial, resolved.plan.nodes, folders, &past.path)?;
    let (runtime, interrupt) = run.begin()?;
    let mut config = resolved.config(dir, Default::default(), interrupt)?;
    let Crashed { events, stage, actions } = past.crash(trial.acknowledged);
    let restart_ns = events.last().map_or(0, |event| event.time);
    let has_data = events.iter().any(|event| is_acknowledgement(&config, event));
    // One recovery stands for all that make the same calls, so it must have something to lose.
    let disks =
        (trial.records_recovery && has_data).then(|| RecordedDisks::add_to(&mut config)).transpose()?;
    // The user's checks may expect data.
    if !has_data {
        config.plan.checks.clear();
        std::fs::write(run.dir.plan(), config.plan.to_json()).at(trial.dir)?;
    }
    let earlier_starts = EARLIER_STARTS * if trial.records_recovery { 2 } else { 1 };
    let course = Course {
        stage,
        actions,
        is_hasty: !trial.is_last_try,
        catch_up,
        catch_up_alone: trial.catch_up_alone,
        earlier_starts,
    };
    let mut times = Times::default();
    let end = runtime.block_on(async {
        let recovery = Recovery::create(config.clone(), events, stage).await?;
        disks.as_ref().inspect(|disks| disks.use_clock_of(recovery.cluster()));
        let end = recover(&recovery, &course, &mut times).await;
        recovery.cluster().stop(Ok(())).await.and(end)
    })?;

    let limits = ordeal_judge::usual_limits();
    let workload = |_: &Plan| Ok(resolved.workload.clone());
    let mut result = result_of(
        &end,
        stage,
        has_data,
        &judge::judge_run(&run.dir, &limits, run.events, workload)?.judgement,
    );
    if result != TrialResult::Passed {
        // Only now is a report worth its time.
        result = result_of(
            &end,
            stage,
            has_data,
            &run.judge(&runtime, resolved.workload.clone(), None, |_| {})?.judgement,
        );
    }
    run.drop_data();
    runtime.shutdown_background();
    let recovery = match disks.filter(|_| result == TrialResult::Passed) {
        Some(disks) => {
            let changed_ns = first_write_ns(&config, restart_ns)?.into_iter().chain(times.disturbed_ns).min();
            // A recovery that is too large is not crashed.
            disks.finish(0, changed_ns.unwrap_or(u64::MAX)).ok()
        }
        None => None,
    };
    Ok(Outcome { result, started_in: times.until_served, recovery })
}

/// Puts the files into the trial's directory, and mounts that where the run was recorded.
fn lay_out(
    trial: &Trial<'_>,
    nodes: usize,
    folders: Vec<(PathBuf, Files)>,
    recorded: &Path,
) -> Result<RunDir> {
    for node in cluster_spec(nodes, 0, &RunDir::open(trial.dir)).nodes {
        trial.build(node.index, &node.data_dir)?;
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
    let mut invocations = later.filter(|it| it.kind == EventKind::Invoke && it.process.client().is_some());
    Ok(invocations.find(|it| config.workload.is_write(&it.f, &it.value)).map(|event| event.time))
}

fn result_of(end: &End, stage: Stage, has_data: bool, judgement: &Judgement) -> TrialResult {
    // What `recovery` finds rests on a timeout, so it is a hang.
    let is_evidence = |checker: &str| checker != ordeal_judge::internal::RECOVERY;
    let invalid =
        judgement.findings.iter().filter(|it| it.verdict == Verdict::Invalid && is_evidence(&it.checker));
    // As when this machine has run out of memory.
    let is_excused =
        judgement.findings.iter().any(|it| it.checker == "crashes" && it.verdict == Verdict::Unknown);
    let hint = match stage {
        Stage::Starting => {
            "\nThe crash came during the first start. A step that need not survive one belongs in the manifest's `before`."
        }
        _ => "",
    };
    match (invalid.flat_map(|finding| &finding.anomalies).next(), end) {
        // It is tried again, with all its time.
        (found, End::Unsettled) if found.is_some() || has_data => ordeal_report::headline(judgement)
            .map_or(TrialResult::Passed, |detail| TrialResult::Hung { detail }),
        (Some(anomaly), End::Down(why)) => {
            TrialResult::Failed { symptom: symptom(anomaly), detail: format!("{why}{hint}") }
        }
        (Some(anomaly), _) => {
            TrialResult::Failed { symptom: symptom(anomaly), detail: format!("{}{hint}", anomaly.message) }
        }
        (None, End::Stuck(why)) => TrialResult::Hung {
            detail: format!(
                "{why}{hint}\nIf it only needs more time, say so, as with `-- --promise recovery=2m`."
            ),
        },
        (None, End::Down(why)) if is_excused => TrialResult::Undecided { why: why.clone() },
        // A command of the start has failed. Like a hang, that counts if it happens again alone.
        (None, End::Down(why)) => TrialResult::Hung { detail: format!("{why}{hint}") },
        (None, End::Complete | End::Unsettled | End::Violated) => match ordeal_report::headline(judgement) {
            // Until a write is acknowledged, checkers may lack evidence, but nothing can be lost.
            Some(why) if has_data => TrialResult::Undecided { why },
            _ => TrialResult::Passed,
        },
    }
}

fn symptom(anomaly: &Anomaly) -> String {
    fatal_line(anomaly).map_or_else(|| anomaly.name.clone(), |line| format!("{}: {line}", anomaly.name))
}
