//! The file system itself, without FUSE: names, handles and contents of the underlying files, and what a power loss
//! would revert.
//!
//! Calls change the underlying files at once, and are logged with what they overwrote. A file's identity in the log is
//! its inode.
//!
//! Lock order: `dead`, `tree`.

mod crash;
mod extended;
mod handles;
mod log;
mod names;

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};

use nix::dir::Type;
use nix::errno::Errno;
use nix::fcntl::{AT_FDCWD, AtFlags, readlinkat};
use nix::libc::nlink_t;
use nix::sys::stat::{FchmodatFlags, FileStat, Mode, UtimensatFlags, fchmodat, fstatat, utimensat};
use nix::sys::statvfs::{Statvfs, fstatvfs};
use nix::sys::time::TimeSpec;
use nix::unistd::{Gid, Uid, fchownat};
use ordeal_core::{DATA_MOUNT, DiskModel};

pub(crate) use crash::{Lost, Unsynced};
pub(super) use handles::Writer;
pub(super) use names::{Caller, UNNAMED};

use super::backlog::Backlog;
use super::layer::Layer;
use super::probe::Probe;
use super::recording::Track;
use super::store::Store;
use super::tree::{Place, ROOT, Tree};

/// What kind of disk it is.
#[derive(Clone, Debug, Default)]
pub(super) struct Setup {
    /// The rules that the plan names.
    pub(super) model: Option<DiskModel>,
    pub(super) layer: Option<Layer>,
    /// Whether to mark the names that a node's init creates, which only the rules of `strict` need.
    pub(super) marks_init: bool,
    /// Only the disks of a crash test have one.
    pub(super) probe: Option<Arc<Probe>>,
    /// Its place among the disks of that.
    pub(super) number: usize,
    /// Whether it holds several directories, each under its absolute path.
    pub(super) mirrors_root: bool,
}

impl Setup {
    /// A path of the disk, as its program names it.
    pub(super) fn shown(&self, path: &Path) -> String {
        let absolute = Path::new("/").join(path);
        let path =
            if self.mirrors_root { absolute.strip_prefix(DATA_MOUNT).unwrap_or(&absolute) } else { path };
        if path == Path::new("") { ".".to_owned() } else { path.display().to_string() }
    }
}

/// The state of one mounted disk; each mount starts with a new one.
#[derive(Debug)]
pub(super) struct Core {
    pub(super) setup: Setup,
    store: Store,
    tree: Mutex<Tree>,
    handles: RwLock<HashMap<u64, Arc<Handle>>>,
    next_handle: AtomicU64,
    /// Set by a crash. Every operation holds it for reading, and fails once it is set.
    dead: RwLock<bool>,
}

/// An open file or directory.
#[derive(Debug)]
enum Handle {
    /// A file.
    File {
        /// The underlying file.
        file: File,
        /// Its inode.
        ino: u64,
        /// Whether it was opened for writing.
        is_writable: bool,
        /// By thread, what its synchronous write in progress has written.
        in_flight: Mutex<HashMap<u32, Range<u64>>>,
    },
    /// A directory, with its entries as of when it was last read from the beginning: a reader must get every entry that
    /// isn't removed meanwhile exactly once.
    Directory {
        /// Its inode.
        ino: u64,
        /// Its entries.
        entries: Mutex<Arc<Vec<Entry>>>,
    },
}

/// An entry of a directory.
#[derive(Clone, Debug)]
pub(super) struct Entry {
    pub(super) ino: u64,
    pub(super) kind: Type,
    pub(super) name: OsString,
}

impl Core {
    /// A disk with the files below `root`, all of them synced. `park` is an empty directory next to it.
    pub(super) fn new(root: &Path, park: &Path, setup: Setup, track: Option<Track>) -> io::Result<Self> {
        Ok(Core {
            store: Store::open(root, park)?,
            tree: Mutex::new(Tree::new(Backlog::new(setup.model), track)),
            setup,
            handles: RwLock::default(),
            next_handle: AtomicU64::new(1),
            dead: RwLock::new(false),
        })
    }

    fn tree(&self) -> MutexGuard<'_, Tree> {
        self.tree.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn layer(&self) -> Option<&Layer> {
        self.setup.layer.as_ref()
    }

    /// Delays a crash until the guard is dropped.
    fn alive(&self) -> Result<RwLockReadGuard<'_, bool>, Errno> {
        let dead = self.dead.read().unwrap_or_else(PoisonError::into_inner);
        if *dead { Err(Errno::EIO) } else { Ok(dead) }
    }

    /// Calls `act` with the file's current location, while no name can change.
    fn at<T>(&self, ino: u64, act: impl FnOnce(Spot<'_>) -> Result<T, Errno>) -> Result<T, Errno> {
        let tree = self.tree();
        match tree.place(ino)? {
            Place::Named(name) => act(Spot::named(&self.store, &name)),
            Place::Parked(number) => {
                let name = PathBuf::from(number.to_string());
                act(Spot { base: self.store.park.as_fd(), name: &name, follow: false })
            }
            Place::Anchored(fd) => {
                act(Spot { base: AT_FDCWD, name: &Place::of_descriptor(&fd), follow: true })
            }
        }
    }

    pub(super) fn lookup(&self, directory: u64, name: &Path) -> Result<FileStat, Errno> {
        let _alive = self.alive()?;
        let mut tree = self.tree();
        let name = tree.name_in(directory, name)?;
        self.remembered(&mut tree, name)
    }

    /// The attributes of the file with this name; counts the lookup.
    fn remembered(&self, tree: &mut Tree, name: PathBuf) -> Result<FileStat, Errno> {
        let mut stat = Spot::named(&self.store, &name).stat()?;
        hide_parked(&mut stat, tree);
        tree.remember(stat.st_ino, name);
        Ok(stat)
    }

    pub(super) fn forget(&self, ino: u64, lookups: u64) {
        self.tree().forget(ino, lookups);
    }

    /// All files that the kernel remembers.
    pub(super) fn known(&self) -> Vec<u64> {
        self.tree().known()
    }

    /// The path of an inode, or of a directory's child.
    pub(super) fn live_name(&self, ino: u64, child: Option<&Path>) -> PathBuf {
        let name = self.tree().live_name(ino);
        child.map_or_else(|| name.clone(), |child| name.join(child))
    }

    pub(super) fn stat(&self, ino: u64) -> Result<FileStat, Errno> {
        let _alive = self.alive()?;
        let mut stat = self.at(ino, |spot| spot.stat())?;
        hide_parked(&mut stat, &self.tree());
        if ino == ROOT {
            stat.st_ino = ROOT;
        }
        Ok(stat)
    }

    pub(super) fn set_mode(&self, ino: u64, mode: u32) -> Result<(), Errno> {
        let _alive = self.alive()?;
        self.at(ino, |spot| spot.set_mode(mode))
    }

    pub(super) fn set_owner(&self, ino: u64, uid: Option<u32>, gid: Option<u32>) -> Result<(), Errno> {
        let _alive = self.alive()?;
        self.at(ino, |spot| spot.set_owner(uid, gid))
    }

    pub(super) fn set_times(&self, ino: u64, access: &TimeSpec, change: &TimeSpec) -> Result<(), Errno> {
        let _alive = self.alive()?;
        self.at(ino, |spot| {
            let follow =
                if spot.follow { UtimensatFlags::FollowSymlink } else { UtimensatFlags::NoFollowSymlink };
            utimensat(spot.base, spot.name, access, change, follow)
        })
    }

    pub(super) fn read_link(&self, ino: u64) -> Result<PathBuf, Errno> {
        let _alive = self.alive()?;
        self.at(ino, |spot| readlinkat(spot.base, spot.name).map(PathBuf::from))
    }

    pub(super) fn space(&self) -> Result<Statvfs, Errno> {
        fstatvfs(&self.store.root)
    }
}

/// Excludes parked names from the link count.
fn hide_parked(stat: &mut FileStat, tree: &Tree) {
    stat.st_nlink = stat.st_nlink.saturating_sub(tree.parked_links(stat.st_ino) as nlink_t);
}

/// A path to a file, valid while no name changes.
#[derive(Clone, Copy, Debug)]
struct Spot<'a> {
    base: BorrowedFd<'a>,
    name: &'a Path,
    /// Whether the path is a link in `/proc/self/fd`, which must be followed.
    follow: bool,
}

impl<'a> Spot<'a> {
    fn named(store: &'a Store, name: &'a Path) -> Self {
        let name = if name.as_os_str().is_empty() { Path::new(".") } else { name };
        Spot { base: store.root.as_fd(), name, follow: false }
    }

    fn flags(&self) -> AtFlags {
        if self.follow { AtFlags::empty() } else { AtFlags::AT_SYMLINK_NOFOLLOW }
    }

    fn stat(&self) -> Result<FileStat, Errno> {
        fstatat(self.base, self.name, self.flags())
    }

    fn set_mode(&self, mode: u32) -> Result<(), Errno> {
        // Symbolic links have no mode of their own, and the kernel has already followed them.
        let mode = Mode::from_bits_truncate(mode & 0o7777);
        fchmodat(self.base, self.name, mode, FchmodatFlags::FollowSymlink)
    }

    fn set_owner(&self, uid: Option<u32>, gid: Option<u32>) -> Result<(), Errno> {
        fchownat(self.base, self.name, uid.map(Uid::from_raw), gid.map(Gid::from_raw), self.flags())
    }
}
