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
use self::Verb::{Change, Look, Open, OpenWith};

#[derive(Clone, Copy)]
enum Verb {
    /// Its flags follow the path.
    Open,
    /// A structure that begins with them does.
    OpenWith,
    Change,
    Look,
}

/// Which argument is a path.
#[derive(Clone, Copy)]
enum Argument {
    Plain(usize),
    /// The one before it is its directory.
    At(usize),
}

type Row = (c_long, Verb, &'static [Argument]);

const CALLS: &[Row] = &[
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
const OLDER_CALLS: &[Row] = &[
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
const OLDER_CALLS: &[Row] = &[(38, Change, &[At(1), At(3)])];

pub(super) struct Access {
    /// As the caller sees it, but absolute and without links.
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
pub(super) fn accesses(call: &seccomp_notif) -> Option<Vec<Access>> {
    let (_, verb, arguments) =
        CALLS.iter().chain(OLDER_CALLS).find(|row| row.0 == c_long::from(call.data.nr))?;
    let process = PathBuf::from(format!("/proc/{}", call.pid));
    let memory = File::open(process.join("mem")).ok()?;
    let values = call.data.args;
    let access = |argument: &Argument| {
        let (Plain(index) | At(index)) = *argument;
        let mut bytes = [0; libc::PATH_MAX as usize];
        memory.read_at(&mut bytes, values[index]).ok()?;
        let name = CStr::from_bytes_until_nul(&bytes).ok().filter(|name| !name.is_empty())?;
        let base = match argument {
            At(_) if values[index - 1] as i32 >= 0 => format!("fd/{}", values[index - 1] as i32),
            _ => "cwd".to_owned(),
        };
        let path = read_link(process.join(base)).ok()?.join(OsStr::from_bytes(name.to_bytes()));
        let flags = match verb {
            Open => values[index + 1] as i32,
            OpenWith => {
                let mut flags = [0; 8];
                memory.read_exact_at(&mut flags, values[index + 1]).ok()?;
                u64::from_ne_bytes(flags) as i32
            }
            Change => libc::O_RDWR | libc::O_NOFOLLOW,
            Look => libc::O_RDONLY,
        };
        Some(Access {
            path: resolved(&process, &path, flags & libc::O_NOFOLLOW == 0).unwrap_or(path),
            writes: flags & (libc::O_ACCMODE | libc::O_CREAT) != 0,
            reads: flags & (libc::O_ACCMODE | libc::O_EXCL) != libc::O_WRONLY,
            lists: flags & (libc::O_DIRECTORY | libc::O_PATH) == libc::O_DIRECTORY,
        })
    };
    arguments.iter().map(access).collect()
}

fn resolved(process: &Path, path: &Path, follows_last: bool) -> Option<PathBuf> {
    let root = File::open(process.join("root")).ok()?;
    let existing = |path: &Path| {
        let how =
            OpenHow::new().flags(OFlag::O_PATH | OFlag::O_CLOEXEC).resolve(ResolveFlag::RESOLVE_IN_ROOT);
        let opened = openat2(&root, path, how).ok()?;
        read_link(format!("/proc/self/fd/{}", opened.as_raw_fd())).ok()
    };
    follows_last
        .then(|| existing(path))
        .flatten()
        .or_else(|| Some(existing(path.parent()?)?.join(path.file_name()?)))
}
