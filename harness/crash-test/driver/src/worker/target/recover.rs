//! Takes a system through its recovery from one state, as fast as its answers allow.

use std::time::{Duration, Instant};

use ordeal_campaign::internal::Symptom;
use ordeal_core::internal::only_stores;
use ordeal_core::{ActionPart, EventKind, Key};
use ordeal_runner::internal::{CaughtUp, Recovery, Refusal, Stage, Start};
use ordeal_runner::{LiveCluster, RunConfig, RunError};

use crate::worker::system::CatchUp;

/// The workloads whose final write can be repeated, and changes nothing but its own key.
const REPEATABLE: [&str; 2] = ["register", "set"];

pub(super) struct RecoveryPlan {
    pub(super) stage: Stage,
    /// The actions that the crash has interrupted, each with its node.
    pub(super) actions: Vec<(String, usize)>,
    /// Whether the target's `settle-ms` is left out if the first reads lack nothing.
    pub(super) is_hasty: bool,
    /// The longest wait for replicas that make progress.
    pub(super) catch_up: Duration,
    /// The same for a single node that only stores data.
    pub(super) catch_up_alone: Duration,
    /// It replaces either, if it is shorter.
    pub(super) short_wait: Option<Duration>,
    pub(super) earlier_starts: u64,
    /// How the recorded run has failed. Each state inherits that history.
    pub(super) inherited: Vec<Symptom>,
}

/// Where a recovery has ended.
pub(super) enum End {
    /// After its last step.
    Complete,
    /// The same without the target's `settle-ms`, so that only a valid result counts.
    Unsettled,
    /// At a violation that no waiting can undo.
    Violated,
    /// The system did not start or serve in time.
    Stuck(String),
    /// It has run out of a time that it has not promised, while it was making progress.
    Slow(String),
    /// A node has exited, or could not be started.
    Down(String),
}

impl End {
    fn of(refusal: &Refusal) -> End {
        match refusal {
            Refusal::Slow(_) => End::Slow(refusal.to_string()),
            Refusal::Read(_) | Refusal::Write(_) => End::Stuck(refusal.to_string()),
        }
    }
}

#[derive(Default)]
pub(super) struct Times {
    /// From the start to the end of the first reads.
    pub(super) until_served: Duration,
    pub(super) catch_up: CatchUp,
    /// When a program other than the workload's clients may have changed the data, in the history's time.
    pub(super) disturbed_ns: Option<u64>,
}

pub(super) async fn recover(
    recovery: &Recovery,
    steps: &RecoveryPlan,
    times: &mut Times,
) -> Result<End, RunError> {
    let began = Instant::now();
    let started = recovery.start(steps.earlier_starts).await?;
    times.until_served = began.elapsed();
    match started {
        Start::Ready(_) if steps.stage == Stage::SettingUp => return Ok(End::Complete),
        Start::Ready(setup_ns) => times.disturbed_ns = (steps.stage == Stage::Starting).then_some(setup_ns),
        Start::Late(why) => return Ok(End::Stuck(why)),
        Start::Slow(why) => return Ok(End::Slow(why)),
        Start::Failed(why) => return Ok(End::Down(why)),
    }
    tokio::select! {
        end = serve(recovery, steps, times, began) => end,
        exit = recovery.exit() => Ok(End::Down(exit)),
    }
}

async fn serve(
    recovery: &Recovery,
    steps: &RecoveryPlan,
    times: &mut Times,
    began: Instant,
) -> Result<End, RunError> {
    let cluster = recovery.cluster();
    let RunConfig { plan, workload, target, .. } = cluster.config();
    let workload_plan = cluster.topology().workload_plan(plan);
    for ((action, node), nodes) in steps.actions.iter().filter_map(|it| Some((it, cluster.processes()?))) {
        // If this fails, the reads or the write show what that means.
        let _ = nodes.act(action, ActionPart::Undo, *node).await;
    }
    let settle_ms = workload.settle_ms(&workload_plan);
    let settle = Duration::from_millis(settle_ms);
    tokio::time::sleep(settle).await;
    let mut is_complete = match recovery.read().await? {
        Ok(is_complete) => is_complete,
        Err(refusal) => return Ok(End::of(&refusal)),
    };
    times.until_served = began.elapsed().saturating_sub(settle);
    // Before the load, nothing was written that could arrive late.
    let late_ms = if is_complete && steps.stage < Stage::Opening { 0 } else { target.settle_ms() };
    let settled = began + times.until_served + Duration::from_millis(late_ms);
    if (!is_complete || Instant::now() < settled) && is_violated(cluster, &steps.inherited).await? {
        return Ok(End::Violated);
    }
    if !is_complete {
        let is_alone = plan.nodes == 1 && only_stores(workload.name());
        let whole = if is_alone { steps.catch_up_alone } else { steps.catch_up };
        let short = steps.short_wait.filter(|short| *short < whole);
        let since = Instant::now();
        let caught_up = recovery.catch_up(short.unwrap_or(whole)).await?;
        is_complete = caught_up == CaughtUp::Wholly;
        times.catch_up = match (is_complete, short) {
            (true, _) => CatchUp::Took(since.elapsed()),
            (false, None) => CatchUp::TimedOut,
            (false, Some(_)) => CatchUp::CutShort,
        };
        if caught_up == CaughtUp::NotYet {
            return Ok(End::Slow("its reads lack some writes, but were still growing".to_owned()));
        }
    }
    let is_unsettled = steps.is_hasty && is_complete && Instant::now() < settled;
    if !is_unsettled {
        tokio::time::sleep_until(settled.into()).await;
    }
    if let Err(refusal) = recovery.final_reads().await? {
        return Ok(End::of(&refusal));
    }
    let read_ns = cluster.journal().now();
    recovery.check().await;
    let attempts = match recovery.write().await? {
        Ok(attempts) => attempts,
        Err(refusal) => return Ok(End::of(&refusal)),
    };
    // Count an unread final write as part of the recovery: an append after a torn record can break the next start.
    let is_unread = |attempt| {
        let key = workload.final_write(&workload_plan, attempt).and_then(|op| op.key);
        target.objects_max(workload.name()).is_none()
            && matches!(key, Some(Key::Int(key)) if key >= plan.keys as i64)
    };
    if !(REPEATABLE.contains(&workload.name()) && plan.checks.is_empty() && (0..attempts).all(is_unread)) {
        times.disturbed_ns.get_or_insert(read_ns);
    }
    Ok(if is_unsettled { End::Unsettled } else { End::Complete })
}

async fn is_violated(cluster: &LiveCluster, inherited: &[Symptom]) -> Result<bool, RunError> {
    cluster.journal().flush().await?;
    // The verdict reports an error.
    let found = ordeal_judge::violations_so_far(cluster.config()).unwrap_or_default();
    Ok(found.iter().any(|anomaly| inherited.iter().all(|symptom| symptom.anomaly != anomaly.name)))
}

/// Whether the event acknowledges a write.
pub(super) fn is_acknowledgement(config: &RunConfig, event: &ordeal_core::Event) -> bool {
    event.kind == EventKind::Ok && config.workload.is_write(&event.f, &event.value)
}
