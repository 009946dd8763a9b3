//! The system calls that name a path, and what they do with it. Source: seccomp_unotify(2).

use std::ffi::{CStr, OsStr};
use std::fs::{File, read_link};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use nix::fcntl::{OFlag, OpenHow, ResolveFlag, openat2};
use nix::libc::{self, c_long, seccomp_notif};

use self::Argument::{At, Plain};
use self::PathUse::{Change, Look, Open, OpenWith};

#[derive(Clone, Copy)]
enum PathUse {
    /// The call opens the file, and its flags follow the path.
    Open,
    /// The call opens the file, and a structure that begins with its flags follows the path.
    OpenWith,
    Change,
    Look,
}

/// Which argument is a path.
#[derive(Clone, Copy)]
enum Argument {
    Plain(usize),
    /// The argument before it is the descriptor of its directory.
    At(usize),
}

/// The number of a system call, what it does, and its paths.
type PathCall = (c_long, PathUse, &'static [Argument]);

const CALLS: &[PathCall] = &[
    (libc::SYS_openat, Open, &[At(1)]),
    (libc::SYS_openat2, OpenWith, &[At(1)]),
    (libc::SYS_mkdirat, Change, &[At(1)]),
    (libc::SYS_unlinkat, Change, &[At(1)]),
    (libc::SYS_linkat, Change, &[At(3)]),
    (libc::SYS_symlinkat, Change, &[At(2)]),
    (libc::SYS_renameat2, Change, &[At(1), At(3)]),
    (libc::SYS_truncate, Change, &[Plain(0)]),
    (libc::SYS_newfstatat, Look, &[At(1)]),
    (libc::SYS_statx, Look, &[At(1)]),
    (libc::SYS_faccessat, Look, &[At(1)]),
    (libc::SYS_faccessat2, Look, &[At(1)]),
    (libc::SYS_readlinkat, Look, &[At(1)]),
    (libc::SYS_execve, Look, &[Plain(0)]),
];
#[cfg(target_arch = "x86_64")]
const OLDER_CALLS: &[PathCall] = &[
    (libc::SYS_open, Open, &[Plain(0)]),
    (libc::SYS_creat, Change, &[Plain(0)]),
    (libc::SYS_mkdir, Change, &[Plain(0)]),
    (libc::SYS_rmdir, Change, &[Plain(0)]),
    (libc::SYS_unlink, Change, &[Plain(0)]),
    (libc::SYS_link, Change, &[Plain(1)]),
    (libc::SYS_symlink, Change, &[Plain(1)]),
    (libc::SYS_rename, Change, &[Plain(0), Plain(1)]),
    (libc::SYS_renameat, Change, &[At(1), At(3)]),
    (libc::SYS_stat, Look, &[Plain(0)]),
    (libc::SYS_lstat, Look, &[Plain(0)]),
    (libc::SYS_access, Look, &[Plain(0)]),
    (libc::SYS_readlink, Look, &[Plain(0)]),
];
/// renameat(2), which the libc crate does not name on aarch64.
#[cfg(not(target_arch = "x86_64"))]
const OLDER_CALLS: &[PathCall] = &[(38, Change, &[At(1), At(3)])];

pub(super) struct PathAccess {
    /// The path as the caller sees it, but absolute and without links.
    pub(super) path: PathBuf,
    pub(super) writes: bool,
    /// Whether the caller learns something about the file.
    pub(super) reads: bool,
    /// Whether it opens a directory for its entries.
    pub(super) lists: bool,
}

pub(super) fn numbers() -> impl Iterator<Item = c_long> {
    CALLS.iter().chain(OLDER_CALLS).map(|(number, ..)| *number)
}

/// What a suspended call is about to do; `None` if its process has gone, or it names no path.
pub(super) fn accesses(call: &seccomp_notif) -> Option<Vec<PathAccess>> {
    let wanted = c_long::from(call.data.nr);
    let (_, path_use, arguments) = CALLS.iter().chain(OLDER_CALLS).find(|(number, ..)| *number == wanted)?;
    let process = PathBuf::from(format!("/proc/{}", call.pid));
    let memory = File::open(process.join("mem")).ok()?;
    let caller = Caller { process, memory, values: call.data.args };
    arguments.iter().map(|argument| caller.access(*path_use, *argument)).collect()
}

/// A process that is suspended in a call.
struct Caller {
    /// Its folder in `/proc`.
    process: PathBuf,
    memory: File,
    /// The arguments of the call.
    values: [u64; 6],
}

impl Caller {
    fn access(&self, path_use: PathUse, argument: Argument) -> Option<PathAccess> {
        let path = self.absolute_path(argument)?;
        let flags = self.flags(path_use, argument)?;
        let follows_last = flags & libc::O_NOFOLLOW == 0;
        Some(PathAccess {
            path: resolved(&self.process, &path, follows_last).unwrap_or(path),
            writes: flags & (libc::O_ACCMODE | libc::O_CREAT) != 0,
            reads: flags & (libc::O_ACCMODE | libc::O_EXCL) != libc::O_WRONLY,
            lists: flags & (libc::O_DIRECTORY | libc::O_PATH) == libc::O_DIRECTORY,
        })
    }

    fn absolute_path(&self, argument: Argument) -> Option<PathBuf> {
        let (Plain(index) | At(index)) = argument;
        let mut bytes = [0; libc::PATH_MAX as usize];
        self.memory.read_at(&mut bytes, self.values[index]).ok()?;
        let name = CStr::from_bytes_until_nul(&bytes).ok()?;
        if name.is_empty() {
            return None;
        }
        let directory = match argument {
            At(_) => self.values[index - 1] as i32,
            Plain(_) => libc::AT_FDCWD,
        };
        let base = if directory >= 0 { format!("fd/{directory}") } else { "cwd".to_owned() };
        Some(read_link(self.process.join(base)).ok()?.join(OsStr::from_bytes(name.to_bytes())))
    }

    /// The flags of the call, or those of an `open` that uses the file in the same way.
    fn flags(&self, path_use: PathUse, argument: Argument) -> Option<i32> {
        let (Plain(index) | At(index)) = argument;
        match path_use {
            Open => Some(self.values[index + 1] as i32),
            OpenWith => {
                let mut flags = [0; 8];
                self.memory.read_exact_at(&mut flags, self.values[index + 1]).ok()?;
                Some(u64::from_ne_bytes(flags) as i32)
            }
            Change => Some(libc::O_RDWR | libc::O_NOFOLLOW),
            Look => Some(libc::O_RDONLY),
        }
    }
}

/// Resolves the links in a path within the root of a process. The file itself need not exist.
fn resolved(process: &Path, path: &Path, follows_last: bool) -> Option<PathBuf> {
    let root = File::open(process.join("root")).ok()?;
    let existing = |path: &Path| {
        let how =
            OpenHow::new().flags(OFlag::O_PATH | OFlag::O_CLOEXEC).resolve(ResolveFlag::RESOLVE_IN_ROOT);
        let opened = openat2(&root, path, how).ok()?;
        read_link(format!("/proc/self/fd/{}", opened.as_raw_fd())).ok()
    };
    if follows_last && let Some(file) = existing(path) {
        return Some(file);
    }
    Some(existing(path.parent()?)?.join(path.file_name()?))
}
