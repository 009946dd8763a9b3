//! The nodes' disks: a FUSE file system at each node's data directory that can lose unsynced data, fail or delay calls,
//! flip bits, and run out of space.
//!
//! Mechanism: a pass-through file system is mounted at the node's `data`; the files are stored in `disk` next to it.
//! Writes go directly to these files, and a log keeps what each unsynced call overwrote. So reads need no merging, and
//! memory is only used for unsynced data. Nothing is synced to the machine's disk, since only processes die; that makes
//! tests faster than the disk.
//!
//! `durability` says what a power loss may leave, `backlog` what is stored without a sync, and `failed_sync` what a
//! failed one drops. `recording` keeps all calls, for a crash after any of them, and `probe` counts them and injects a
//! fault at a `point`, or at the first call of a new `class`.
//!
//! Faults prove their effect by [`Disk::affected`], `witness`, [`Disk::unsynced`], [`Lost`], [`Probe::hit`] and the files themselves.
//!
//! Sources: the kernel's `Documentation/filesystems/fuse.rst`; for the states after a power loss, LazyFS (Ramos et al.,
//! VLDB 2024) and ALICE (Pillai et al., OSDI 2014).

mod attributes;
mod backlog;
mod class;
mod core;
mod countdown;
mod counts;
mod device;
mod doom;
mod durability;
mod failed_sync;
mod fs;
mod holes;
mod layer;
mod mount;
mod pattern;
mod point;
mod probe;
mod recording;
mod reserved;
mod rules;
mod store;
#[cfg(test)]
mod tests;
mod tree;
mod witness;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use ordeal_core::{CallSequence, Cluster, DiskModel, RunEvent, names};

pub(crate) use self::class::ClassWatch;
use self::class::StruckClasses;
pub use self::class::{CallClass, ClassFilter, ClassScope, Classifier, NewClass, WantedClass};
use self::core::Setup;
pub(crate) use self::core::{Lost, Unsynced};
pub(crate) use self::countdown::Countdown;
pub(crate) use self::device::{AttachedProbe, Disk};
pub use self::durability::{Change, Changes, EntryEdit, FileCall, FileId, Losses, Names, Part, Verb};
use self::layer::Layer;
pub(crate) use self::layer::copy_marks;
pub use self::pattern::{Call as CallKind, abridged, masked};
pub(crate) use self::pattern::{Call, matches};
pub use self::point::{CallFailure, CallFault, CallPoint, Hit, Point};
pub use self::probe::{POINTS_MAX, Probe};
pub use self::recording::{Attributes, Files, Recorded, Recorder, Recording, RecordingError, Replay};
pub(crate) use self::rules::{Action, Rule};
use crate::kernel::processes::blocking;
use ordeal_os::mutex::lock;

/// All nodes' disks, shared by the disk faults of one run.
#[derive(Debug, Default)]
pub struct Disks {
    /// Held while disks are mounted or unmounted.
    busy: tokio::sync::Mutex<()>,
    /// By node; empty while they are not mounted.
    mounted: Mutex<Vec<Arc<Disk>>>,
    model: Mutex<Option<DiskModel>>,
    /// Whether all nodes keep what they wrote before they first served.
    syncs_set_up: AtomicBool,
    /// Taken when they are mounted.
    observers: Mutex<Option<Observers>>,
    pub(crate) struck_classes: StruckClasses,
}

/// What sees the calls on the disks of a crash test.
#[derive(Clone, Debug)]
pub struct Observers {
    /// It gets each call before the disk does.
    pub probe: Arc<Probe>,
    /// It gets those that have changed or synced something.
    pub recorder: Option<Arc<Recorder>>,
}

/// Gives the disks the rules that a plan names, before they are mounted.
pub fn set_model(disks: &Disks, model: Option<DiskModel>) {
    *lock(&disks.model) = model;
}

/// Lets what any node writes before it first serves count as synced, as if the system had been installed long ago.
pub fn sync_set_up(disks: &Disks) {
    disks.syncs_set_up.store(true, Ordering::Relaxed);
}

/// Has the disks observed when they are mounted next, each under the index of its node.
pub fn observe(disks: &Disks, observers: Observers) {
    set_model(disks, observers.probe.power_loss());
    *lock(&disks.observers) = Some(observers);
}

/// Lets all disks lose what is not synced, after their nodes have ended. Blocks.
///
/// # Errors
/// If one is still in use.
pub fn cut_power(disks: &Disks) -> std::io::Result<()> {
    lock(&disks.mounted)
        .iter()
        .try_for_each(|disk| disk.crash(0.0, 0).map(drop))
        .map_err(std::io::Error::other)
}

/// A folder whose calls are observed, without a cluster.
#[derive(Debug)]
pub struct MountedFolder(Disk);

impl MountedFolder {
    /// Mounts a disk with the folder's files at the folder. They are stored beside it meanwhile. `mirrors_root`: whether it
    /// holds several directories, each under its absolute path.
    ///
    /// # Errors
    /// If it cannot be mounted.
    pub fn mount(
        folder: &Path,
        Observers { probe, recorder }: Observers,
        mirrors_root: bool,
    ) -> Result<Self, String> {
        raise_file_limit(1)?;
        let setup = Setup { model: probe.power_loss(), probe: Some(probe), mirrors_root, ..Setup::default() };
        Disk::mount(folder, setup, recorder).map(MountedFolder)
    }

    /// Does what sync(2) does.
    pub fn sync(&self) {
        self.0.sync();
    }

    /// Loses what is not synced.
    ///
    /// # Errors
    /// If it is still in use.
    pub fn cut_power(&self) -> std::io::Result<()> {
        self.0.crash(0.0, 0).map(drop).map_err(std::io::Error::other)
    }

    /// Unmounts the disk, and moves the files back.
    ///
    /// # Errors
    /// If it is still in use.
    pub fn unmount(&self) -> Result<(), String> {
        self.0.unmount()
    }
}

impl Disks {
    /// Mounts a disk at every node's data directory, before the first node starts. Does nothing the second time.
    pub(crate) async fn mount_all(&self, cluster: &dyn Cluster) -> Result<(), String> {
        let _busy = self.busy.lock().await;
        if !lock(&self.mounted).is_empty() {
            return Ok(());
        }
        let model = *lock(&self.model);
        let observers = lock(&self.observers).take();
        let marks_init = model == Some(DiskModel::Strict) || observers.is_some();
        let recorder = observers.as_ref().and_then(|it| it.recorder.clone());
        let probe = observers.map(|it| it.probe);
        let setups = (0..).map(|number| Setup {
            model,
            layer: Layer::of(cluster, number),
            marks_init,
            probe: probe.clone(),
            number,
            mirrors_root: false,
        });
        let directories =
            Vec::from_iter(cluster.spec().nodes.iter().map(|it| it.data_dir.clone()).zip(setups));
        raise_file_limit(directories.len() as u64)?;
        let disks = blocking(move || mount_each(directories, recorder.as_ref())).await??;
        *lock(&self.mounted) = disks;
        Ok(())
    }

    /// Stores what the nodes in containers have written so far. Entrypoints write configuration without a sync, and rely
    /// on the kernel to store it long before the first power loss. A repetition only stores what is new.
    ///
    /// Other nodes keep the directories that they have made. Hardly any system syncs the one above its own, and on
    /// `strict` the loss of all its files would hide every other bug.
    pub(crate) async fn write_back_set_up(&self, cluster: &dyn Cluster) -> Result<(), String> {
        let all = lock(&self.mounted).clone();
        all.iter().for_each(|disk| disk.write_back_directories());
        if self.syncs_set_up.load(Ordering::Relaxed) {
            blocking(move || all.iter().for_each(|disk| disk.sync())).await?;
        }
        let disks: Vec<Arc<Disk>> =
            in_containers(cluster).map(|node| self.of(node)).collect::<Result<_, _>>()?;
        blocking(move || disks.iter().for_each(|disk| disk.write_back())).await
    }

    /// The disk of a node.
    pub(crate) fn of(&self, node: usize) -> Result<Arc<Disk>, String> {
        lock(&self.mounted)
            .get(node)
            .cloned()
            .ok_or_else(|| format!("no disk is mounted for {}", names::node(node)))
    }

    /// Records the calls of a node until the result is called. It has none unless its disk is mounted.
    pub(crate) fn record_calls(&self, node: usize) -> impl FnOnce() -> CallSequence + Send + use<> {
        let attached = self.of(node).map(|disk| disk.attach(Probe::sequencing()));
        move || attached.map(|attached| attached.probe.sequence()).unwrap_or_default()
    }

    /// Records how often the nodes have made each rare call on their files.
    fn note_calls(&self, cluster: &dyn Cluster) {
        let mut calls = BTreeMap::new();
        lock(&self.mounted).iter().for_each(|disk| disk.rare_calls.add_counts_to(&mut calls));
        if !calls.is_empty() {
            cluster.note("file-calls", RunEvent::FileCalls(calls).at(0).value);
        }
    }

    /// Unmounts the disks, after the last node has exited, and moves the files to the data directories. Idempotent.
    pub(crate) async fn unmount_all(&self, cluster: &dyn Cluster) -> Result<(), String> {
        let _busy = self.busy.lock().await;
        self.note_calls(cluster);
        if fs::HAS_RUN_OUT_OF_FILES.swap(false, Ordering::Relaxed) {
            cluster.warn(
                "a node got EMFILE, because with disk faults all nodes share Ordeal's hard limit on open files: \
                 raise that with `ulimit -Hn`",
            );
        }
        let mounted = std::mem::take(&mut *lock(&self.mounted));
        // An entrypoint prepares the volumes of an image, whether or not the node uses them.
        let is_unused = |(node, disk): &(usize, &Arc<Disk>)| {
            let is_empty = || std::fs::read_dir(disk.files()).is_ok_and(|mut files| files.next().is_none());
            !disk.is_written() && (cluster.container(*node).is_some() || is_empty())
        };
        let nodes: Vec<String> =
            mounted.iter().enumerate().filter(is_unused).map(|(node, _)| names::node(node)).collect();
        if !nodes.is_empty() {
            cluster.note("volumes-unused", RunEvent::VolumesUnused { nodes }.at(0).value);
        }
        blocking(move || {
            let errors: Vec<String> = mounted.iter().filter_map(|disk| disk.unmount().err()).collect();
            if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) }
        })
        .await?
    }
}

fn in_containers(cluster: &dyn Cluster) -> impl Iterator<Item = usize> {
    (0..cluster.spec().nodes.len()).filter(|&node| cluster.container(node).is_some())
}

fn mount_each(
    directories: Vec<(PathBuf, Setup)>,
    recorder: Option<&Arc<Recorder>>,
) -> Result<Vec<Arc<Disk>>, String> {
    let mut disks: Vec<Arc<Disk>> = Vec::new();
    for (directory, setup) in directories {
        match Disk::mount(&directory, setup, recorder.cloned()) {
            Ok(disk) => disks.push(Arc::new(disk)),
            Err(why) => {
                // Report the first error; the sandbox removes whatever stays mounted.
                disks.iter().for_each(|disk| drop(disk.unmount()));
                return Err(why);
            }
        }
    }
    Ok(disks)
}

/// Hardly any server has more files open, whatever its limit.
const FILES_OF_A_NODE_MAX: u64 = 16 * 1024;
/// How many other files the harness has open.
const FILES_OF_THE_HARNESS: u64 = 1024;

/// How many files the harness should be able to open: every file that a node has open on its disk is open in the
/// harness too. `limit`: the nodes' own limit.
fn files_needed(nodes: u64, limit: u64) -> u64 {
    nodes * limit.min(FILES_OF_A_NODE_MAX) + FILES_OF_THE_HARNESS
}

/// Raises the harness's limit on open files to the hard limit, or above if more are needed and that is permitted.
fn raise_file_limit(nodes: u64) -> Result<(), String> {
    let fail = |e| format!("cannot raise the limit of open files: {e}");
    let set = |limit| setrlimit(Resource::RLIMIT_NOFILE, limit, limit);
    let (before, hard) = getrlimit(Resource::RLIMIT_NOFILE).map_err(fail)?;
    set(hard.max(files_needed(nodes, before))).or_else(|_| set(hard)).map_err(fail)
}
