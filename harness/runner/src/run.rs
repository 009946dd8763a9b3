//! One run, from the first process to the last, phase by phase:
//!
//! start → warm-up → load with faults → heal → settle → final reads and write → stop

mod end_state;
mod error;
mod lifecycle;
mod phases;

use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::{BoxFuture, Cluster, Fault, HarnessEvent, Phase, Plan, Target, Workload, names};
use tokio::sync::watch;

pub use self::error::RunError;
use self::lifecycle::{start_cluster, stop_cluster};
use self::phases::{Phases, work};
use crate::cluster::{Standing, cluster_spec};
use crate::load::Clients;
use crate::progress::Totals;
use crate::{Journal, Progress, Recorder, RunDir, heartbeat, logs};

/// Everything a run needs.
pub struct Audit {
    /// The plan.
    pub plan: Plan,
    /// The system, configured according to the plan.
    pub target: Arc<dyn Target>,
    /// The workload.
    pub workload: Arc<dyn Workload>,
    /// The kinds of fault that the plan uses.
    pub faults: Vec<Arc<dyn Fault>>,
    /// The exclusion group of a kind of fault. Two faults of the same group are never active at the same time.
    pub class: fn(&str) -> Option<&'static str>,
    /// The run directory.
    pub dir: RunDir,
    /// The program that runs as each node's init process: this binary.
    pub harness: PathBuf,
    /// The capture file for all packets between nodes, and between clients and nodes.
    pub capture: Option<PathBuf>,
    /// The state of the run, for display.
    pub progress: Arc<Progress>,
    /// Becomes true to end the run early.
    pub interrupt: watch::Receiver<bool>,
}

/// The result of a run, in addition to its directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Events in the history.
    pub events: u64,
    /// Operations by outcome.
    pub totals: Totals,
}

/// Timeout for the recorder to finish.
const FINISH: Duration = Duration::from_secs(10);

/// Runs the plan. Must be called inside the sandbox if the target has processes.
///
/// # Errors
/// If the run could not be completed. The directory contains what was recorded until then.
pub fn run(audit: Audit) -> BoxFuture<'static, Result<Summary, RunError>> {
    // Boxed, so that it is compiled in this crate, not in every crate that awaits it.
    Box::pin(record(audit))
}

async fn record(audit: Audit) -> Result<Summary, RunError> {
    let (recorder, journal) = Recorder::start(&audit.dir.history())?;
    let progress = Arc::clone(&audit.progress);
    let failure = journal.clone();
    let nodes = (0..audit.plan.all_nodes()).map(names::node).collect();
    let watching =
        tokio::spawn(logs::watch(journal.clone(), audit.dir.clone(), nodes, Arc::clone(&progress)));
    let carried_out = tokio::select! {
        done = carry_out(audit, journal) => done,
        never = heartbeat::watch(&failure) => match never {},
        error = failure.failed() => Err(RunError::Recorder(error)),
    };
    watching.abort();
    let _ = watching.await;
    drop(failure);
    // Also after an error, so that every recorded event is in the file. The timeout is needed because a cancelled task
    // may still hold a journal.
    let finished = tokio::time::timeout(FINISH, recorder.finished()).await;
    carried_out?;
    let late = |_| RunError::Harness("the recorder did not end".to_owned());
    let events = finished.map_err(late)??;
    Ok(Summary { events, totals: progress.totals() })
}

async fn carry_out(audit: Audit, journal: Journal) -> Result<(), RunError> {
    let spec = cluster_spec(audit.plan.nodes, audit.plan.joining, &audit.dir);
    let load = Duration::from_millis(audit.plan.duration_ms);
    let phases = Phases { journal: journal.clone(), progress: Arc::clone(&audit.progress), load };
    phases.enter(Phase::Start).await?;
    let standing = Standing::of(&spec);
    let driver = start_cluster(&audit, &spec, &journal, &standing).await?;
    let clients = Arc::new(Clients {
        journal,
        target: Arc::clone(&audit.target),
        workload: Arc::clone(&audit.workload),
        spec,
        op_timeout: Duration::from_millis(audit.plan.op_timeout_ms),
        progress: Arc::clone(&audit.progress),
        next_process: AtomicU64::new(0),
        standing,
        end_state: audit.workload.end_state(&audit.plan).map(Mutex::new),
    });
    let worked = work(&audit, &clients, driver.as_ref(), &phases).await;
    if let Err(error) = &worked {
        // Tells checkers that this history is incomplete.
        phases.journal.note(&HarnessEvent::Failed(error.to_string())).await?;
    }
    phases.enter(Phase::Stop).await?;
    if let Some(driver) = &driver {
        stop_cluster(&audit, &driver.cluster).await;
    }
    worked
}

/// Starts the cluster with all faults prepared, passes it to `act`, and stops everything again. There is no load: this
/// is for trying out faults.
///
/// # Errors
/// If the cluster does not start, or cannot be stopped completely.
pub async fn rehearse<T>(audit: &Audit, act: impl AsyncFnOnce(&dyn Cluster) -> T) -> Result<T, RunError> {
    let (recorder, journal) = Recorder::start(&audit.dir.history())?;
    let spec = cluster_spec(audit.plan.nodes, audit.plan.joining, &audit.dir);
    let driver = start_cluster(audit, &spec, &journal, &Standing::of(&spec)).await?;
    let driver = driver.ok_or_else(|| RunError::Plan("the target has no processes".to_owned()))?;
    drop(journal);
    let done = act(&driver.cluster).await;
    let left = stop_cluster(audit, &driver.cluster).await;
    drop(driver);
    recorder.finished().await?;
    match left.is_empty() {
        true => Ok(done),
        false => Err(RunError::Harness(format!("left behind: {}", left.join("; ")))),
    }
}
