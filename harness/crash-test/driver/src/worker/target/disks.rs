//! The recording of the nodes' disks, and the files of containers that are on none.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ordeal_core::{Container, DiskModel, names};
use ordeal_engine::error::{Context, Error, Result};
use ordeal_nemesis::disk::{
    self, CallFault, FileCall, Files, Losses, Observers, Probe, Recorder, Recording, Replay,
};
use ordeal_nemesis::{Fault, FaultContext};
use ordeal_runner::{Journal, LiveCluster, RunConfig, RunDir};

use crate::protocol::recording::CLUSTER_BYTES_MAX;

/// The fault that stops the nodes.
pub(super) const KILL: &str = "kill";
/// The fault whose preparation mounts the disks.
const POWER_LOSS: &str = "power-loss";
/// How often a folder is read while its node may delete files in it.
const READ_ATTEMPTS: usize = 5;

/// Disks whose calls are marked with the time of a history.
pub(super) struct RecordedDisks {
    recorder: Arc<Recorder>,
    pub(super) probe: Arc<Probe>,
    context: Arc<FaultContext>,
    clock: Arc<OnceLock<Journal>>,
}

impl RecordedDisks {
    /// Gives such disks to the cluster that is created from this configuration. With a fault, they record nothing.
    pub(super) fn add_to(config: &mut RunConfig, fault: Option<&CallFault>) -> Result<Self> {
        let clock = Arc::new(OnceLock::new());
        let shared = Arc::clone(&clock);
        let now = move || shared.get().map_or(0, Journal::now);
        let recorder = Recorder::new(CLUSTER_BYTES_MAX, now.clone());
        let probe = Probe::new(fault.cloned(), now);
        let context =
            Arc::new(FaultContext { machine: ordeal_nemesis::machine(), ..FaultContext::default() });
        let observers =
            Observers { probe: Arc::clone(&probe), recorder: fault.is_none().then(|| Arc::clone(&recorder)) };
        disk::observe(&context.disks, observers);
        for kind in [POWER_LOSS, KILL].into_iter().filter_map(ordeal_nemesis::find) {
            let refused = |why| Error::Aborted(format!("file calls cannot be recorded here: {why}"));
            let fault: Arc<Fault> = kind.usable(&context, config.plan.nodes).map_err(refused)?;
            config.faults.push(fault);
        }
        Ok(RecordedDisks { recorder, probe, context, clock })
    }

    /// Kills all nodes at once, and cuts the power if the fault says so.
    pub(super) async fn crash(&self, cluster: &LiveCluster) -> Result<()> {
        let Some(nodes) = cluster.processes() else { return Ok(()) };
        let all = 0..cluster.spec().founders;
        for node in all.clone() {
            nodes.expect_death(node);
            if let Some(init) = nodes.init_pid(node) {
                // An error means that it has just ended.
                let _ = kill(Pid::from_raw(init), Signal::SIGKILL);
            }
        }
        for node in all {
            nodes.gone(node).await;
        }
        if self.probe.power_loss().is_some() {
            disk::cut_power(&self.context.disks)?;
        }
        Ok(())
    }

    pub(super) fn use_clock_of(&self, cluster: &LiveCluster) {
        self.clock.get_or_init(|| cluster.journal().clone());
    }

    /// The calls between these times. What came before them counts as synced.
    pub(super) fn finish(&self, from_ns: u64, until_ns: u64) -> Result<Recording> {
        let refused = |error| Error::Usage(format!("{error}, as with `-- --for 1s --rate 50`"));
        let mut recording = self.recorder.finish().map_err(refused)?;
        let later = recording.calls.split_off(recording.calls.partition_point(|call| call.mark < until_ns));
        let earlier = recording.calls.partition_point(|call| call.mark < from_ns);
        // Each file that is written back later gets an empty write-back, which says that memory may hold stores to it.
        let mut mapped = BTreeSet::new();
        for mut recorded in later {
            if let FileCall::Write { file, is_mapped: true, .. } = recorded.call
                && mapped.insert((recorded.disk, file))
            {
                recorded.call = FileCall::Write { file, range: 0..0, allocates: false, is_mapped: true };
                recorded.data.clear();
                recording.calls.push(recorded);
            }
        }
        let mut replay = Replay::new(&recording, DiskModel::default());
        replay.advance_to(earlier);
        recording.bases = replay.files(&Losses::default());
        recording.calls.drain(..earlier);
        Ok(recording)
    }
}

/// The layers and the shared volumes, by their paths in the run directory.
pub(super) fn unrecorded_folders(nodes: usize) -> impl Iterator<Item = PathBuf> {
    let layers =
        (0..nodes).map(|node| RunDir::open(Path::new("")).node(&names::node(node)).join(Container::LAYER));
    layers.chain([Container::SHARED.into()])
}

/// Reads those of these folders that exist, as they are now.
pub(super) fn read_unrecorded_folders(cluster: &LiveCluster) -> Result<Vec<(PathBuf, Files)>> {
    let run = cluster.config().dir.path();
    let mut folders = Vec::new();
    for folder in unrecorded_folders(cluster.spec().founders) {
        let path = run.join(&folder);
        if path.is_dir() {
            let files = read_changing_folder(&path).at(&folder)?;
            folders.push((folder, files));
        }
    }
    Ok(folders)
}

fn read_changing_folder(path: &Path) -> std::io::Result<Files> {
    for _ in 1..READ_ATTEMPTS {
        if let Ok(files) = Files::read(path, CLUSTER_BYTES_MAX) {
            return Ok(files);
        }
    }
    Files::read(path, CLUSTER_BYTES_MAX)
}
