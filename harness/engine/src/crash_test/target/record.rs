//! The recorded run: the first start, a load with the system's actions, and a clean stop.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use ordeal_core::{Container, FaultStep, HarnessEvent, History, Phase};
use ordeal_nemesis::internal::disk::Files;
use ordeal_runner::internal::{enter, open, start_timing_setup};
use ordeal_runner::{CallError, LiveCluster, RunConfig, RunError};
use serde_json::json;

use super::disks::{KILL, RecordedDisks, unrecorded};
use super::past::Past;
use super::plan::action_of;
use super::recover::is_acknowledgement;
use crate::crash_test::system::Recorded;
use crate::error::{Context, Error, Result};

/// Nodes that have not stopped after this time are killed.
const STOP_TIMEOUT_MS: u64 = 5_000;

/// What a trial needs beside the state of the disks.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) struct Surroundings {
    pub(super) past: Past,
    /// The folders of containers that are on no disk, as the first start has left them.
    pub(super) folders: Vec<(PathBuf, Files)>,
}

/// What the first start has shown. Times are those of the history.
struct Started {
    setup_ns: u64,
    ready_ns: u64,
    folders: Vec<(PathBuf, Files)>,
}

/// A run that has reached its end.
pub(super) struct Ended {
    cluster: LiveCluster,
    disks: RecordedDisks,
    began: SystemTime,
    created_ns: u64,
    started: Started,
    /// What is left out.
    notes: Vec<String>,
}

pub(super) async fn run(mut config: RunConfig) -> Result<Ended> {
    let disks = RecordedDisks::add_to(&mut config)?;
    let began = SystemTime::now();
    let cluster = LiveCluster::create(config).await?;
    let created_ns = cluster.journal().now();
    disks.use_clock_of(&cluster);
    let mut notes = Vec::new();
    let driven = drive(&cluster, &mut notes).await;
    let stopped = cluster.stop_completely(Ok(())).await;
    let started = driven?;
    stopped?;
    Ok(Ended { cluster, disks, began, created_ns, started, notes })
}

impl Ended {
    /// Puts the file calls in one order with the history.
    pub(super) fn recorded(self) -> Result<(Recorded, Surroundings)> {
        let Ended { cluster, disks, began, created_ns, started, mut notes } = self;
        let RunConfig { dir, target, .. } = cluster.config();
        let History { events, .. } = read_history(cluster.config())?;
        let writes = events.iter().filter(|event| is_acknowledgement(cluster.config(), event));
        let Some(written_ns) = writes.map(|event| event.time).min() else {
            return Err(Error::Aborted(
                "no write was acknowledged, so no crash could lose one; see the history".to_owned(),
            ));
        };
        let spec = cluster.spec();
        let has_images = spec.nodes.iter().any(|node| matches!(target.container(node, spec), Ok(Some(_))));
        let homes = Vec::from_iter(spec.nodes.iter().filter_map(|node| target.home(node, spec).ok()));
        // Neither an entrypoint nor a command such as `initdb` claims to survive a crash.
        let from_ns = if has_images {
            notes.push("crashes during the first start (what images write then counts as synced)".to_owned());
            started.ready_ns
        } else if homes.iter().any(|home| !home.before.is_empty() || !home.files.is_empty()) {
            notes.push(
                "crashes until `[files]` and `before` have prepared the nodes (that counts as synced)"
                    .to_owned(),
            );
            let starts = events
                .iter()
                .filter(|it| matches!(HarnessEvent::of(it), Some(HarnessEvent::NodeStarted { .. })));
            starts
                .map(|event| event.time)
                .filter(|time| *time <= started.ready_ns)
                .max()
                .unwrap_or(created_ns)
        } else {
            created_ns
        };
        if started.folders.iter().any(|(folder, _)| folder.ends_with(Container::SHARED)) {
            notes.push("shared volumes (every state has them as they were after the first start)".to_owned());
        }
        let notes = notes.iter().map(|what| format!("Left out: {what}.")).collect();
        let recording = disks.finish(from_ns, u64::MAX)?;
        let past = Past::new(dir.path().to_owned(), began, events, started.setup_ns, from_ns);
        let marks = recording.calls.iter().map(|call| call.mark).chain([u64::MAX]);
        let acknowledged = marks.map(|time_ns| past.seen(time_ns)).collect();
        let first_write = past.seen(written_ns + 1);
        Ok((
            Recorded { recording, acknowledged, first_write, notes },
            Surroundings { past, folders: started.folders },
        ))
    }
}

pub(super) fn read_history(config: &RunConfig) -> Result<History> {
    let file = config.dir.history();
    History::parse(&std::fs::read_to_string(&file).at(&file)?)
        .map_err(|e| Error::Aborted(e.to_string()))
        .at(&file)
}

async fn drive(cluster: &LiveCluster, notes: &mut Vec<String>) -> Result<Started> {
    let setup_ns = start_timing_setup(cluster).await?;
    let folders = unrecorded(cluster)?;
    enter(cluster, Phase::WarmUp).await?;
    let started = Started { setup_ns, ready_ns: cluster.journal().now(), folders };
    open(cluster).await?;
    let mut interrupt = cluster.config().interrupt.clone();
    tokio::select! {
        loaded = load(cluster, notes) => loaded?,
        Ok(_) = interrupt.wait_for(|interrupted| *interrupted) => return Err(Error::Aborted("it was interrupted".to_owned())),
    }
    enter(cluster, Phase::Heal).await?;
    let args = json!({ "nodes": "all", "signal": "SIGTERM" });
    // The fault waits for half of its duration.
    let stop =
        FaultStep { at_ms: 0, for_ms: 2 * STOP_TIMEOUT_MS, fault: KILL.to_owned(), args, trigger: None };
    match cluster.inject(stop).await {
        Err(CallError::Run(error)) => return Err(error.into()),
        Ok(stopped) if stopped.installed["killed"][0].is_null() => {}
        _ => notes.push(format!(
            "the end of a clean stop (a node did not exit within {} s of its `stop-signal`)",
            STOP_TIMEOUT_MS / 1_000
        )),
    }
    Ok(started)
}

/// The actions run one after another. Their time does not count for the load, so that writes follow each.
async fn load(cluster: &LiveCluster, notes: &mut Vec<String>) -> Result<(), RunError> {
    let plan = &cluster.config().plan;
    cluster.begin_faults().await?;
    cluster.start_load().await?;
    let mut loaded_ms = 0;
    let mut load_until = |ms: u64| {
        tokio::time::sleep(Duration::from_millis(ms.saturating_sub(std::mem::replace(&mut loaded_ms, ms))))
    };
    // `None` if the action has succeeded on some node.
    let mut errors: BTreeMap<String, Option<CallError>> = BTreeMap::new();
    for step in &plan.faults {
        load_until(step.at_ms).await;
        let action = action_of(step).unwrap_or_default();
        match cluster.inject(step.clone()).await {
            Ok(_) => _ = errors.insert(action, None),
            Err(CallError::Run(error)) => return Err(error),
            Err(error) => _ = errors.entry(action).or_insert(Some(error)),
        }
        cluster.heal(None).await?;
    }
    notes.extend(
        errors.into_iter().filter_map(|(action, error)| Some(format!("the action `{action}` ({})", error?))),
    );
    load_until(plan.duration_ms).await;
    cluster.stop_load().await
}
