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
use ordeal_core::internal::DATA_MOUNT;
use ordeal_nemesis::internal::disk::MountedFolder;
use ordeal_os::mutex::lock;
use ordeal_os::seccomp::only_for;
use ordeal_os::seccomp::suspend::{self, Listener};

use super::path_calls::{self, Access};
use crate::results::outside::{Accesses, Paths};

const NO_FILES: [&str; 3] = ["/dev", "/proc", "/sys"];
/// Python checks this cache against the sources.
const HARMLESS: &str = "__pycache__";
/// A process can have only one such filter, so this one also brings these calls to the disk.
const SYNCS: [libc::c_long; 2] = [libc::SYS_sync, libc::SYS_syncfs];

/// It applies to all later commands of this sandbox, which must run one after another.
pub(super) struct Watch(Arc<Mutex<Log>>);

#[derive(Default)]
struct Log {
    /// The folder of the trial.
    own: PathBuf,
    /// The data directories, each of which is a mount.
    mounts: Vec<PathBuf>,
    crossing: Option<[String; 2]>,
    disk: Option<Arc<MountedFolder>>,
    /// The files that were to be changed, as they were before.
    written: BTreeMap<PathBuf, Option<Version>>,
    changed: Paths,
    read: Paths,
}

#[derive(Clone, Copy, PartialEq)]
struct Version {
    inode: u64,
    /// The size and the time of the last change, except of a directory.
    contents: Option<(u64, i64, i64)>,
}

fn version(path: &Path) -> Option<Version> {
    let it = path.symlink_metadata().ok()?;
    Some(Version {
        inode: it.ino(),
        contents: (!it.is_dir()).then(|| (it.size(), it.ctime(), it.ctime_nsec())),
    })
}

fn entries_of(directory: &Path) -> String {
    format!("{}/", directory.display())
}

impl Watch {
    pub(super) fn start(own: &Path, mirrored: &[PathBuf]) -> io::Result<Watch> {
        let socket = suspend::bind()?;
        let mounts = [mirrored, &[DATA_MOUNT.into()]].concat();
        let log = Arc::new(Mutex::new(Log { own: own.to_owned(), mounts, ..Log::default() }));
        let shared = Arc::clone(&log);
        // If the kernel refuses the filter, it refuses that of the disk too, which reports it.
        std::thread::Builder::new().spawn(move || while serve_command(&socket, &shared).is_ok() {})?;
        Ok(Watch(log))
    }

    pub(super) fn forward_syncs(&self, disk: &Arc<MountedFolder>) {
        lock(&self.0).disk = Some(Arc::clone(disk));
    }

    /// `earlier`: what other commands have changed.
    pub(super) fn finish(&self, earlier: &Paths) -> Accesses {
        let Log { written, mut changed, mut read, crossing, .. } = std::mem::take(&mut *lock(&self.0));
        for (path, before) in written {
            let now = version(&path);
            changed.extend((now != before).then(|| path.display().to_string()));
            changed.extend(path.parent().filter(|_| now.is_some() != before.is_some()).map(entries_of));
        }
        let is_changed = |path: &str| changed.contains(path) || earlier.contains(path);
        read.retain(|path| Path::new(path).ancestors().filter_map(Path::to_str).any(is_changed));
        Accesses { changed, read, crossing }
    }
}

fn serve_command(socket: &UnixListener, log: &Mutex<Log>) -> io::Result<()> {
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
            lock(log).disk.iter().for_each(|disk| disk.sync());
            listener.skip(&call);
        } else {
            lock(log).add_call(path_calls::accesses(&call).unwrap_or_default());
            listener.proceed(&call);
        }
    }
}

impl Log {
    fn add_call(&mut self, accesses: Vec<Access>) {
        if let [from, to] = &accesses[..]
            && self.mounts.iter().any(|mount| from.path.starts_with(mount) != to.path.starts_with(mount))
        {
            self.crossing.get_or_insert([from, to].map(|it| it.path.display().to_string()));
        }
        accesses.into_iter().for_each(|access| self.add(access));
    }

    fn add(&mut self, Access { path, writes, reads, lists }: Access) {
        if path.starts_with(&self.own)
            || NO_FILES.iter().any(|folder| path.starts_with(folder))
            || path.iter().any(|name| name == HARMLESS)
        {
            return;
        }
        let name = path.display().to_string();
        self.read.extend(reads.then(|| name.clone()));
        self.read.extend(lists.then(|| entries_of(&path)));
        if writes {
            // A lock file may be gone again at the end.
            let now = version(&path);
            self.changed.extend((*self.written.entry(path).or_insert(now) != now).then_some(name));
        }
    }
}
