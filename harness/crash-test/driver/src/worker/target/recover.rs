//! Takes a system through its recovery from one state, as fast as its answers allow.

use std::time::{Duration, Instant};

use ordeal_campaign::internal::Symptom;
use ordeal_core::internal::only_stores;
use ordeal_core::{ActionPart, EventKind, Key};
use ordeal_crash_test_decisions::CatchUp;
use ordeal_runner::internal::{CaughtUp, Recovery, Refusal, Stage, Start};
use ordeal_runner::{LiveCluster, RunConfig, RunError};

/// The workloads whose final write can be repeated, and changes nothing but its own key.
const REPEATABLE: [&str; 2] = ["register", "set"];

pub(super) struct RecoveryOptions {
    pub(super) stage: Stage,
    /// The actions that the crash has interrupted, each with its node.
    pub(super) actions: Vec<(String, usize)>,
    /// Whether the target's `settle-ms` is left out if the first reads lack nothing.
    pub(super) may_skip_settling: bool,
    /// The longest wait for replicas that make progress.
    pub(super) catch_up: Duration,
    /// The longest wait for missing data on a single node that only stores data.
    pub(super) catch_up_alone: Duration,
    /// This replaces either wait, if it is shorter.
    pub(super) short_wait: Option<Duration>,
    /// How many starts count as having happened, so that this one gets other process ids.
    pub(super) earlier_starts: u64,
    /// How the recorded run has failed. Each state inherits that history.
    pub(super) inherited: Vec<Symptom>,
}

/// Where a recovery has ended.
pub(super) enum RecoveryEnd {
    /// It has made its last step.
    Complete,
    /// It has made its last step, but without the target's `settle-ms`, so only a valid result counts.
    Unsettled,
    /// It has stopped at a violation that no waiting can undo.
    Violated,
    /// The system did not start or serve in time.
    Stuck(String),
    /// It has run out of a time that it has not promised, while it was making progress.
    Slow(String),
    /// A node has exited, or could not be started.
    Down(String),
}

impl RecoveryEnd {
    fn of(refusal: &Refusal) -> RecoveryEnd {
        match refusal {
            Refusal::Slow(_) => RecoveryEnd::Slow(refusal.to_string()),
            Refusal::Read(_) | Refusal::Write(_) => RecoveryEnd::Stuck(refusal.to_string()),
        }
    }
}

#[derive(Default)]
pub(super) struct RecoveryTimes {
    /// The time from the start to the end of the first reads.
    pub(super) until_served: Duration,
    pub(super) catch_up: CatchUp,
    /// When a program other than the workload's clients may have changed the data, in the history's time.
    pub(super) disturbed_ns: Option<u64>,
}

pub(super) async fn recover(
    recovery: &Recovery,
    options: &RecoveryOptions,
    times: &mut RecoveryTimes,
) -> Result<RecoveryEnd, RunError> {
    let began = Instant::now();
    let started = recovery.start(options.earlier_starts).await?;
    times.until_served = began.elapsed();
    match started {
        Start::Ready(_) if options.stage == Stage::SettingUp => return Ok(RecoveryEnd::Complete),
        // The crash came before the setup, so that has run now.
        Start::Ready(setup_ns) if options.stage == Stage::Starting => times.disturbed_ns = Some(setup_ns),
        Start::Ready(_) => {}
        Start::Late(why) => return Ok(RecoveryEnd::Stuck(why)),
        Start::Slow(why) => return Ok(RecoveryEnd::Slow(why)),
        Start::Failed(why) => return Ok(RecoveryEnd::Down(why)),
    }
    tokio::select! {
        end = serve(recovery, options, times, began) => end,
        exit = recovery.exit() => Ok(RecoveryEnd::Down(exit)),
    }
}

/// Reads, waits for missing data, makes the final reads, and writes once more.
async fn serve(
    recovery: &Recovery,
    options: &RecoveryOptions,
    times: &mut RecoveryTimes,
    began: Instant,
) -> Result<RecoveryEnd, RunError> {
    let cluster = recovery.cluster();
    let RunConfig { plan, workload, target, .. } = cluster.config();
    let workload_plan = cluster.topology().workload_plan(plan);
    if let Some(nodes) = cluster.processes() {
        for (action, node) in &options.actions {
            // If this fails, the reads or the write show what that means.
            let _ = nodes.act(action, ActionPart::Undo, *node).await;
        }
    }
    let settle_ms = workload.settle_ms(&workload_plan);
    let settle = Duration::from_millis(settle_ms);
    tokio::time::sleep(settle).await;
    let mut is_complete = match recovery.read().await? {
        Ok(is_complete) => is_complete,
        Err(refusal) => return Ok(RecoveryEnd::of(&refusal)),
    };
    times.until_served = began.elapsed().saturating_sub(settle);
    // Before the load, nothing was written that could arrive late.
    let late_ms = if is_complete && options.stage < Stage::Opening { 0 } else { target.settle_ms() };
    let settled = began + times.until_served + Duration::from_millis(late_ms);
    let has_to_wait = !is_complete || Instant::now() < settled;
    if has_to_wait && is_violated(cluster, &options.inherited).await? {
        return Ok(RecoveryEnd::Violated);
    }
    if !is_complete {
        let caught_up = wait_for_data(recovery, options, times).await?;
        if caught_up == CaughtUp::NotYet {
            return Ok(RecoveryEnd::Slow("its reads lack some writes, but were still growing".to_owned()));
        }
        is_complete = caught_up == CaughtUp::Wholly;
    }
    let skips_settling = options.may_skip_settling && is_complete && Instant::now() < settled;
    if !skips_settling {
        tokio::time::sleep_until(settled.into()).await;
    }
    if let Err(refusal) = recovery.final_reads().await? {
        return Ok(RecoveryEnd::of(&refusal));
    }
    let read_ns = cluster.journal().now();
    recovery.check().await;
    let attempts = match recovery.write().await? {
        Ok(attempts) => attempts,
        Err(refusal) => return Ok(RecoveryEnd::of(&refusal)),
    };
    // Count an unread final write as part of the recovery: an append after a torn record can break the next start.
    let is_unread = |attempt| {
        let key = workload.final_write(&workload_plan, attempt).and_then(|op| op.key);
        target.objects_max(workload.name()).is_none()
            && matches!(key, Some(Key::Int(key)) if key >= plan.keys as i64)
    };
    let is_write_harmless =
        REPEATABLE.contains(&workload.name()) && plan.checks.is_empty() && (0..attempts).all(is_unread);
    if !is_write_harmless {
        times.disturbed_ns.get_or_insert(read_ns);
    }
    Ok(if skips_settling { RecoveryEnd::Unsettled } else { RecoveryEnd::Complete })
}

/// Waits for the data that the first reads have lacked, and notes how that has ended.
async fn wait_for_data(
    recovery: &Recovery,
    options: &RecoveryOptions,
    times: &mut RecoveryTimes,
) -> Result<CaughtUp, RunError> {
    let RunConfig { plan, workload, .. } = recovery.cluster().config();
    let has_no_source = plan.nodes == 1 && only_stores(workload.name());
    let whole_wait = if has_no_source { options.catch_up_alone } else { options.catch_up };
    let wait = options.short_wait.map_or(whole_wait, |short_wait| short_wait.min(whole_wait));
    let began = Instant::now();
    let caught_up = recovery.catch_up(wait).await?;
    times.catch_up = if caught_up == CaughtUp::Wholly {
        CatchUp::Took(began.elapsed())
    } else if wait < whole_wait {
        CatchUp::CutShort
    } else {
        CatchUp::TimedOut
    };
    Ok(caught_up)
}

/// Whether the history so far has a violation that it has not inherited.
async fn is_violated(cluster: &LiveCluster, inherited: &[Symptom]) -> Result<bool, RunError> {
    cluster.journal().flush().await?;
    // If this check fails, so does the final one, which reports the error.
    let anomalies = ordeal_judge::violations_so_far(cluster.config()).unwrap_or_default();
    Ok(anomalies.iter().any(|anomaly| inherited.iter().all(|symptom| symptom.anomaly != anomaly.name)))
}

/// Whether the event acknowledges a write.
pub(super) fn is_acknowledgement(config: &RunConfig, event: &ordeal_core::Event) -> bool {
    event.kind == EventKind::Ok && config.workload.is_write(&event.f, &event.value)
}
