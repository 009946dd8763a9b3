//! Watches the paths that commands use, to tell which files of this machine they change and read.
//!
//! The harness sees neither the data directories nor the `/tmp` of a command at their paths. So a file is one of the
//! machine exactly if the harness sees it change.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use nix::errno::Errno;
use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use ordeal_core::DATA_MOUNT;
use ordeal_nemesis::disk::MountedFolder;
use ordeal_os::mutex::lock;
use ordeal_os::seccomp::only_for;
use ordeal_os::seccomp::suspend::{self, Listener};

use super::path_calls::{self, PathAccess};
use crate::protocol::recording::Paths;
use crate::protocol::reply::OutsideAccesses;

const VIRTUAL_FOLDERS: [&str; 3] = ["/dev", "/proc", "/sys"];
/// Changes to this cache are harmless, because Python checks it against the sources.
const PYTHON_CACHE: &str = "__pycache__";
/// A process can have only one such filter, so this one also brings these calls to the disk.
const SYNCS: [libc::c_long; 2] = [libc::SYS_sync, libc::SYS_syncfs];

/// It applies to all later commands of this sandbox, which must run one after another.
pub(super) struct PathWatch(Arc<Mutex<AccessLog>>);

#[derive(Default)]
struct AccessLog {
    /// The folder of the trial.
    own: PathBuf,
    /// The data directories, each of which is a mount.
    mounts: Vec<PathBuf>,
    /// The paths of the first rename into or out of a data directory.
    crossing: Option<[String; 2]>,
    disk: Option<Arc<MountedFolder>>,
    /// The files that were to be changed, as they were before.
    written: BTreeMap<PathBuf, Option<FileVersion>>,
    changed: Paths,
    read: Paths,
}

#[derive(Clone, Copy, PartialEq)]
struct FileVersion {
    inode: u64,
    /// The size and the time of the last change, except of a directory.
    contents: Option<(u64, i64, i64)>,
}

fn version(path: &Path) -> Option<FileVersion> {
    let metadata = path.symlink_metadata().ok()?;
    Some(FileVersion {
        inode: metadata.ino(),
        contents: if metadata.is_dir() {
            None
        } else {
            Some((metadata.size(), metadata.ctime(), metadata.ctime_nsec()))
        },
    })
}

/// The path that stands for the list of a directory's entries.
fn entries_of(directory: &Path) -> String {
    format!("{}/", directory.display())
}

impl PathWatch {
    pub(super) fn start(own: &Path, mirrored: &[PathBuf]) -> io::Result<PathWatch> {
        let socket = suspend::bind()?;
        let mounts = [mirrored, &[DATA_MOUNT.into()]].concat();
        let log = Arc::new(Mutex::new(AccessLog { own: own.to_owned(), mounts, ..AccessLog::default() }));
        let shared = Arc::clone(&log);
        // If the kernel refuses the filter, it refuses that of the disk too, which reports it.
        std::thread::Builder::new().spawn(move || while serve_command(&socket, &shared).is_ok() {})?;
        Ok(PathWatch(log))
    }

    pub(super) fn forward_syncs(&self, disk: &Arc<MountedFolder>) {
        lock(&self.0).disk = Some(Arc::clone(disk));
    }

    /// `earlier`: what other commands have changed.
    pub(super) fn finish(&self, earlier: &Paths) -> OutsideAccesses {
        let AccessLog { written, mut changed, mut read, crossing, .. } = std::mem::take(&mut *lock(&self.0));
        for (path, before) in written {
            let now = version(&path);
            if now != before {
                changed.insert(path.display().to_string());
            }
            let has_appeared_or_gone = now.is_some() != before.is_some();
            if has_appeared_or_gone && let Some(parent) = path.parent() {
                changed.insert(entries_of(parent));
            }
        }
        let is_changed = |path: &str| changed.contains(path) || earlier.contains(path);
        read.retain(|path| Path::new(path).ancestors().filter_map(Path::to_str).any(is_changed));
        OutsideAccesses { changed, read, crossing }
    }
}

/// Takes the calls of the next command, until all its processes have ended.
fn serve_command(socket: &UnixListener, log: &Mutex<AccessLog>) -> io::Result<()> {
    let filter = only_for(&Vec::from_iter(path_calls::numbers().chain(SYNCS)), libc::SECCOMP_RET_USER_NOTIF);
    let Some(listener) = Listener::take(suspend::offer(socket, &filter)?.as_fd())? else { return Ok(()) };
    loop {
        let mut watched = [PollFd::new(listener.as_fd(), PollFlags::POLLIN)];
        match poll(&mut watched, PollTimeout::NONE) {
            Err(Errno::EINTR) => continue,
            polled => polled?,
        };
        if watched[0].revents().is_some_and(|events| events.contains(PollFlags::POLLHUP)) {
            return Ok(());
        }
        let Ok(call) = listener.receive() else { continue };
        if SYNCS.contains(&call.data.nr.into()) {
            if let Some(disk) = &lock(log).disk {
                disk.sync();
            }
            listener.skip(&call);
        } else {
            lock(log).add_call(path_calls::accesses(&call).unwrap_or_default());
            listener.proceed(&call);
        }
    }
}

impl AccessLog {
    fn add_call(&mut self, accesses: Vec<PathAccess>) {
        if let [from, to] = &accesses[..]
            && self.mounts.iter().any(|mount| from.path.starts_with(mount) != to.path.starts_with(mount))
        {
            self.crossing.get_or_insert([from, to].map(|access| access.path.display().to_string()));
        }
        for access in accesses {
            self.add(access);
        }
    }

    fn add(&mut self, PathAccess { path, writes, reads, lists }: PathAccess) {
        if path.starts_with(&self.own)
            || VIRTUAL_FOLDERS.iter().any(|folder| path.starts_with(folder))
            || path.iter().any(|name| name == PYTHON_CACHE)
        {
            return;
        }
        let name = path.display().to_string();
        if reads {
            self.read.insert(name.clone());
        }
        if lists {
            self.read.insert(entries_of(&path));
        }
        if writes {
            // A lock file may be gone again at the end, so each access looks for a change.
            let now = version(&path);
            let before = *self.written.entry(path).or_insert(now);
            if now != before {
                self.changed.insert(name);
            }
        }
    }
}
