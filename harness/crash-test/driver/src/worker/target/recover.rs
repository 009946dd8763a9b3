//! Takes a system through its recovery from one state, as fast as its answers allow.

use std::time::{Duration, Instant};

use ordeal_core::{ActionPart, EventKind, InjectionId, Symptom, names, writes_fresh_key};
use ordeal_crash_test_decisions::CatchUp;
use ordeal_runner::{CaughtUp, LiveCluster, Recovery, Refusal, RunConfig, RunError, Stage, Start};

use super::history::CrashFault;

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
    /// With this number for the crash, the system gets a write, is killed, and must start once more. A recovery that
    /// leaves a torn record in its log only shows that when it has to read a later one.
    pub(super) second_crash: Option<InjectionId>,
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

#[derive(Default)]
pub(super) struct RecoveryTimes {
    /// The time from the start to the end of the first reads.
    pub(super) until_served: Duration,
    pub(super) catch_up: CatchUp,
    /// When a program other than the workload's clients may have changed the data, in the history's time.
    pub(super) disturbed_ns: Option<u64>,
    pub(super) has_started_twice: bool,
}

/// Why a recovery does not make its next step.
enum Halt {
    End(RecoveryEnd),
    Error(RunError),
}

impl From<RunError> for Halt {
    fn from(error: RunError) -> Self {
        Halt::Error(error)
    }
}

impl From<Refusal> for Halt {
    fn from(refusal: Refusal) -> Self {
        Halt::End(match refusal {
            Refusal::Slow(_) => RecoveryEnd::Slow(refusal.to_string()),
            Refusal::Read(_) | Refusal::Write(_) => RecoveryEnd::Stuck(refusal.to_string()),
        })
    }
}

/// What the reads after a start have shown.
struct FirstReads {
    /// Whether they lack nothing.
    are_complete: bool,
    /// When the target's `settle-ms` is over.
    settled: Instant,
}

pub(super) async fn recover(
    recovery: &Recovery,
    options: &RecoveryOptions,
    times: &mut RecoveryTimes,
) -> Result<RecoveryEnd, RunError> {
    match make_steps(recovery, options, times).await {
        Ok(end) | Err(Halt::End(end)) => Ok(end),
        Err(Halt::Error(error)) => Err(error),
    }
}

async fn make_steps(
    recovery: &Recovery,
    options: &RecoveryOptions,
    times: &mut RecoveryTimes,
) -> Result<RecoveryEnd, Halt> {
    let began = Instant::now();
    let started = recovery.start(options.earlier_starts).await?;
    times.until_served = began.elapsed();
    let setup_ns = expect_ready(started)?;
    match options.stage {
        Stage::SettingUp => return Ok(RecoveryEnd::Complete),
        // The crash came before the setup, so that has run now.
        Stage::Starting => times.disturbed_ns = Some(setup_ns),
        Stage::Opening | Stage::Serving => {}
    }
    until_exit(recovery, undo_actions(recovery, options)).await?;
    let mut reads = until_exit(recovery, read(recovery, options, times, began)).await?;
    if let Some(id) = options.second_crash.filter(|_| reads.are_complete) {
        recovery.recorded_write().await?;
        kill(recovery, id).await?;
        times.has_started_twice = true;
        let began = Instant::now();
        expect_ready(recovery.start_again().await?)?;
        reads = until_exit(recovery, read(recovery, options, times, began)).await?;
    }
    until_exit(recovery, finish(recovery, options, times, reads)).await
}

fn expect_ready(start: Start) -> Result<u64, Halt> {
    Err(Halt::End(match start {
        Start::Ready(time_ns) => return Ok(time_ns),
        Start::Late(why) => RecoveryEnd::Stuck(why),
        Start::Slow(why) => RecoveryEnd::Slow(why),
        Start::Failed(why) => RecoveryEnd::Down(why),
    }))
}

/// Makes a step, unless a node exits first.
async fn until_exit<T>(recovery: &Recovery, step: impl Future<Output = Result<T, Halt>>) -> Result<T, Halt> {
    tokio::select! {
        done = step => done,
        exit = recovery.exit() => Err(Halt::End(RecoveryEnd::Down(exit))),
    }
}

/// Undoes the actions that the crash has interrupted.
async fn undo_actions(recovery: &Recovery, options: &RecoveryOptions) -> Result<(), Halt> {
    if let Some(nodes) = recovery.cluster().processes() {
        for (action, node) in &options.actions {
            // If this fails, the reads or the write show what that means.
            let _ = nodes.act(action, ActionPart::Undo, *node).await;
        }
    }
    Ok(())
}

/// Kills all nodes, and records that as a crash.
async fn kill(recovery: &Recovery, id: InjectionId) -> Result<(), RunError> {
    let (journal, spec) = (recovery.cluster().journal(), recovery.cluster().spec());
    let fault = CrashFault::new(id, &(0..spec.founders).map(names::node).collect());
    journal.record(fault.beginning(journal.now())).await?;
    recovery.kill().await?;
    journal.record(fault.injected(journal.now())).await?;
    for event in fault.healing(journal.now()) {
        journal.record(event).await?;
    }
    Ok(())
}

/// Reads after the start that began at this time, and waits for missing data.
async fn read(
    recovery: &Recovery,
    options: &RecoveryOptions,
    times: &mut RecoveryTimes,
    began: Instant,
) -> Result<FirstReads, Halt> {
    let cluster = recovery.cluster();
    let RunConfig { plan, workload, target, .. } = cluster.config();
    let settle = Duration::from_millis(workload.settle_ms(&cluster.topology().workload_plan(plan)));
    tokio::time::sleep(settle).await;
    let mut are_complete = recovery.read().await??;
    times.until_served = began.elapsed().saturating_sub(settle);
    // Before the load, nothing was written that could arrive late.
    let late_ms = if are_complete && options.stage < Stage::Opening { 0 } else { target.settle_ms() };
    let settled = began + times.until_served + Duration::from_millis(late_ms);
    let has_to_wait = !are_complete || Instant::now() < settled;
    if has_to_wait && is_violated(cluster, &options.inherited).await? {
        return Err(Halt::End(RecoveryEnd::Violated));
    }
    if !are_complete {
        let caught_up = wait_for_data(recovery, options, times).await?;
        if caught_up == CaughtUp::NotYet {
            let why = "its reads lack some writes, but were still growing";
            return Err(Halt::End(RecoveryEnd::Slow(why.to_owned())));
        }
        are_complete = caught_up == CaughtUp::Wholly;
    }
    Ok(FirstReads { are_complete, settled })
}

/// Makes the final reads, and writes once more.
async fn finish(
    recovery: &Recovery,
    options: &RecoveryOptions,
    times: &mut RecoveryTimes,
    FirstReads { are_complete, settled }: FirstReads,
) -> Result<RecoveryEnd, Halt> {
    let skips_settling = options.may_skip_settling && are_complete && Instant::now() < settled;
    if !skips_settling {
        tokio::time::sleep_until(settled.into()).await;
    }
    recovery.final_reads().await??;
    let read_ns = recovery.cluster().journal().now();
    recovery.check().await;
    let attempts = recovery.write().await??;
    if !is_end_harmless(recovery.cluster(), attempts) {
        times.disturbed_ns.get_or_insert(read_ns);
    }
    Ok(if skips_settling { RecoveryEnd::Unsettled } else { RecoveryEnd::Complete })
}

/// Whether nothing after the final reads has changed what they show. The first append after a crash then counts as
/// part of the recovery, so that it is crashed too.
fn is_end_harmless(cluster: &LiveCluster, write_attempts: u64) -> bool {
    let RunConfig { plan, workload, target, .. } = cluster.config();
    let workload_plan = cluster.topology().workload_plan(plan);
    workload.properties(&workload_plan).has_idempotent_final_write
        && plan.checks.is_empty()
        && target.objects_max(workload.name()).is_none()
        && (0..write_attempts).all(|attempt| writes_fresh_key(&workload_plan, attempt))
}

/// Waits for the data that the first reads have lacked, and notes how that has ended.
async fn wait_for_data(
    recovery: &Recovery,
    options: &RecoveryOptions,
    times: &mut RecoveryTimes,
) -> Result<CaughtUp, RunError> {
    let RunConfig { plan, workload, .. } = recovery.cluster().config();
    let has_no_source = plan.nodes == 1 && workload.properties(plan).only_stores;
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
