//! Lets calls that change a file's owner or the process's user succeed without an effect.
//!
//! A container has only one user, so they would fail, and entrypoints would give up at `chown` or `gosu`.
//! Source: seccomp(2).

use std::io;

use nix::libc::{self, c_long};
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{getegid, geteuid};
use ordeal_os::seccomp::{install, only_for};

use crate::sandbox::enter::map_user;

const CALLS: &[c_long] = &[
    #[cfg(target_arch = "x86_64")]
    libc::SYS_chown,
    #[cfg(target_arch = "x86_64")]
    libc::SYS_lchown,
    libc::SYS_fchown,
    libc::SYS_fchownat,
    libc::SYS_setuid,
    libc::SYS_setgid,
    libc::SYS_setreuid,
    libc::SYS_setregid,
    libc::SYS_setresuid,
    libc::SYS_setresgid,
    libc::SYS_setgroups,
];

/// Installs the filter for this process and all that it starts. Needs `CAP_SYS_ADMIN` in its user namespace.
pub(in crate::sandbox) fn ignore_changes_of_user() -> io::Result<()> {
    // The error number 0 means success.
    install(&only_for(CALLS, libc::SECCOMP_RET_ERRNO))
        .map_err(|e| io::Error::other(format!("cannot install a seccomp filter, which images need: {e}")))
}

/// Gives the one user the number 0, only for this process and all that it starts.
pub(in crate::sandbox) fn appear_as_root() -> io::Result<()> {
    let outside = (geteuid().as_raw(), getegid().as_raw());
    unshare(CloneFlags::CLONE_NEWUSER)?;
    map_user((0, 0), outside).map_err(io::Error::other)
}
