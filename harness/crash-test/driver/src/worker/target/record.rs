//! The recorded run: the first start, a load with the system's actions, and a clean stop. It is repeated for each
//! call that is to fail. A search may give it scenarios instead, and then only their time is crashed.

use std::collections::BTreeMap;
use std::future::pending;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use ordeal_core::{Container, Event, FaultFields, FaultStep, HarnessEvent, History, Phase};
use ordeal_engine::error::{Context, Error, Result};
use ordeal_nemesis::disk::{Files, Probe};
use ordeal_nemesis::scheduler_for;
use ordeal_runner::{CallError, LiveCluster, RunConfig, RunError, run_load};
use serde_json::json;

use super::disks::{KILL, RecordedDisks, read_unrecorded_folders};
use super::history::RecordedHistory;
use super::recover::is_acknowledgement;
use crate::protocol::order::FailingCall;
use crate::protocol::recording::{Paths, RecordedLoad};
use crate::target_plan::action_of;
use crate::worker::system::{heal_when_due, left_out_of_io_uring};

/// Nodes that have not stopped after this time are killed.
const STOP_TIMEOUT_MS: u64 = 5_000;
/// The interval at which to look whether a call has failed.
const POLL: Duration = Duration::from_millis(5);

/// What a trial needs beside the state of the disks.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) struct RunContext {
    #[serde(rename = "past")]
    pub(super) history: RecordedHistory,
    /// The folders of containers that are on no disk, as the first start has left them.
    pub(super) folders: Vec<(PathBuf, Files)>,
}

/// How far a run has come. Times are those of the history.
#[derive(Default)]
struct Milestones {
    setup_ns: OnceLock<u64>,
    ready_ns: Option<u64>,
    folders: Vec<(PathBuf, Files)>,
    /// What is not tested, each as a phrase.
    left_out: Vec<String>,
}

/// A run whose nodes have ended.
pub(super) struct StoppedRun {
    pub(super) cluster: LiveCluster,
    pub(super) disks: RecordedDisks,
    began: SystemTime,
    created_ns: u64,
    milestones: Milestones,
    /// Why it has ended early.
    error: Option<Error>,
}

/// Runs the plan on recorded disks. With a failing call, the nodes are killed in the end.
pub(super) async fn run(mut config: RunConfig, call: Option<&FailingCall>) -> Result<StoppedRun> {
    let disks = RecordedDisks::add_to(&mut config, call.map(|call| &call.fault))?;
    let began = SystemTime::now();
    let cluster = LiveCluster::create(config).await?;
    let created_ns = cluster.journal().now();
    disks.use_clock_of(&cluster);
    let mut milestones = Milestones::default();
    let error = tokio::select! {
        driven = drive(&cluster, &mut milestones) => driven.err(),
        () = supervise(&disks.probe, call) => None,
    };
    if call.is_some() {
        disks.crash(&cluster).await?;
        cluster.stop_load().await?;
    }
    match cluster.stop_completely(Ok(())).await {
        Ok(()) => Ok(StoppedRun { cluster, disks, began, created_ns, milestones, error }),
        Err(not_stopped) => Err(error.unwrap_or(not_stopped.into())),
    }
}

/// Ends the errors in time, and returns when the nodes are to be killed. Without a failing call, that is never.
async fn supervise(probe: &Probe, call: Option<&FailingCall>) {
    let Some(call) = call else { return pending().await };
    loop {
        let is_overdue =
            heal_when_due(call, probe).is_some_and(|since_healed| since_healed >= call.load_timeout);
        if is_overdue || probe.awaits_kill() {
            return;
        }
        tokio::time::sleep(POLL).await;
    }
}

impl StoppedRun {
    /// Fails if the run has ended early.
    pub(super) fn expect_complete(mut self) -> Result<Self> {
        match self.error.take() {
            Some(error) => Err(error),
            None => Ok(self),
        }
    }

    /// Puts the file calls in one order with the history.
    pub(super) fn into_recording(mut self) -> Result<(RecordedLoad, RunContext)> {
        let config = self.cluster.config();
        let load_time = Duration::from_millis(config.plan.duration_ms);
        let History { events, .. } = read_history(config)?;
        let writes = events.iter().filter(|event| is_acknowledgement(config, event));
        let Some(written_ns) = writes.map(|event| event.time).min() else {
            return Err(Error::Aborted(
                "no write was acknowledged, so no crash could lose one; see the history".to_owned(),
            ));
        };
        let from_ns = self.prepared_ns(&events).unwrap_or(self.created_ns);
        let Milestones { folders, left_out, .. } = &mut self.milestones;
        if folders.iter().any(|(folder, _)| folder.ends_with(Container::SHARED)) {
            left_out
                .push("shared volumes (every state has them as they were after the first start)".to_owned());
        }
        let mut left_out = std::mem::take(left_out);
        left_out.extend(left_out_of_io_uring(&self.disks.probe));
        let recording = self.disks.finish(from_ns, u64::MAX)?;
        let points = self.disks.probe.points().into_iter().filter(|point| point.mark >= from_ns).collect();
        let unseen_syncs = self.disks.probe.unseen_syncs.get().cloned();
        let context = self.into_context(events, from_ns);
        let marks = recording.calls.iter().map(|call| call.mark).chain([u64::MAX]);
        let acknowledged = marks.map(|time_ns| context.history.events_before(time_ns)).collect();
        let first_write = context.history.events_before(written_ns + 1);
        let recorded = RecordedLoad {
            recording,
            acknowledged,
            first_write,
            notes: Vec::new(),
            left_out,
            points,
            load_time,
            unseen_syncs,
            outside: Paths::new(),
        };
        Ok((recorded, context))
    }

    /// From when on the system must survive a crash; `None` if it has not come so far. Neither an entrypoint nor a
    /// command such as `initdb` claims to survive one, so a note says that their time is left out.
    pub(super) fn prepared_ns(&mut self, events: &[Event]) -> Option<u64> {
        let Milestones { ready_ns, left_out, .. } = &mut self.milestones;
        let RunConfig { target, plan, .. } = self.cluster.config();
        // A search has the first start in its plain recordings, and would try the same states for each scenario again.
        if plan.has_scenarios() {
            return *ready_ns;
        }
        let spec = self.cluster.spec();
        if spec.nodes.iter().any(|node| matches!(target.container(node, spec), Ok(Some(_)))) {
            left_out
                .push("crashes during the first start (what images write then counts as synced)".to_owned());
            return *ready_ns;
        }
        let mut homes = spec.nodes.iter().filter_map(|node| target.home(node, spec).ok());
        if homes.all(|home| home.before.is_empty() && home.files.is_empty()) {
            return Some(self.created_ns);
        }
        left_out.push(
            "crashes until `[files]` and `before` have prepared the nodes (that counts as synced)".to_owned(),
        );
        let mut starts = BTreeMap::new();
        for event in events.iter().filter(|event| ready_ns.is_none_or(|ready_ns| event.time <= ready_ns)) {
            if let Some(HarnessEvent::NodeStarted { node, .. }) = HarnessEvent::of(event) {
                starts.insert(node, event.time);
            }
        }
        if starts.len() < spec.founders {
            return None;
        }
        starts.into_values().max()
    }

    pub(super) fn into_context(self, events: Vec<Event>, from_ns: u64) -> RunContext {
        let Milestones { setup_ns, folders, .. } = self.milestones;
        let path = self.cluster.config().dir.path().to_owned();
        RunContext {
            history: RecordedHistory::new(path, self.began, events, setup_ns.into_inner(), from_ns),
            folders,
        }
    }
}

pub(super) fn read_history(config: &RunConfig) -> Result<History> {
    let file = config.dir.history();
    History::parse(&std::fs::read_to_string(&file).at(&file)?)
        .map_err(|e| Error::Aborted(e.to_string()))
        .at(&file)
}

/// Starts the system, runs the load, and stops the system cleanly.
async fn drive(cluster: &LiveCluster, milestones: &mut Milestones) -> Result<()> {
    let Milestones { setup_ns, ready_ns, folders, left_out } = milestones;
    cluster.start_timing_setup(setup_ns).await?;
    *folders = read_unrecorded_folders(cluster)?;
    let has_scenarios = cluster.config().plan.has_scenarios();
    let loading = async {
        if has_scenarios {
            *ready_ns = Some(cluster.journal().now());
            return run_load(cluster, &mut *scheduler_for(&cluster.config().plan)).await;
        }
        cluster.enter(Phase::WarmUp).await?;
        *ready_ns = Some(cluster.journal().now());
        cluster.open().await?;
        load(cluster, left_out).await
    };
    let mut interrupt = cluster.config().interrupt.clone();
    tokio::select! {
        loaded = loading => loaded?,
        Ok(_) = interrupt.wait_for(|interrupted| *interrupted) => return Err(Error::Aborted("it was interrupted".to_owned())),
    }
    cluster.enter(Phase::Heal).await?;
    // Like the first start, the clean stop is in the plain recordings of a search.
    if has_scenarios {
        return Ok(());
    }
    let args = json!({ "nodes": "all", "signal": "SIGTERM" });
    // The fault waits for half of its duration.
    let stop = FaultStep::new(KILL, args, 0, 2 * STOP_TIMEOUT_MS);
    match cluster.inject(stop).await {
        Err(CallError::Run(error)) => return Err(error.into()),
        Ok(stopped) if !FaultFields(&stopped.installed).has_killed() => {}
        _ => left_out.push(format!(
            "the end of a clean stop (a node did not exit within {} s of its `stop-signal`)",
            STOP_TIMEOUT_MS / 1_000
        )),
    }
    Ok(())
}

/// The actions run one after another. Their time does not count for the load, so that writes follow each.
async fn load(cluster: &LiveCluster, left_out: &mut Vec<String>) -> Result<(), RunError> {
    let plan = &cluster.config().plan;
    cluster.begin_faults().await?;
    cluster.start_load().await?;
    let mut loaded_ms = 0;
    // The first error of each action; `None` if it has succeeded on some node.
    let mut errors: BTreeMap<String, Option<CallError>> = BTreeMap::new();
    for step in &plan.faults {
        tokio::time::sleep(Duration::from_millis(step.at_ms.saturating_sub(loaded_ms))).await;
        loaded_ms = step.at_ms;
        let action = action_of(step).unwrap_or_default();
        match cluster.inject(step.clone()).await {
            Ok(_) => {
                errors.insert(action, None);
            }
            Err(CallError::Run(error)) => return Err(error),
            Err(error) => {
                errors.entry(action).or_insert(Some(error));
            }
        }
        cluster.heal(None).await?;
    }
    for (action, error) in errors {
        if let Some(error) = error {
            left_out.push(format!("the action `{action}` ({error})"));
        }
    }
    tokio::time::sleep(Duration::from_millis(plan.duration_ms.saturating_sub(loaded_ms))).await;
    cluster.stop_load().await
}
