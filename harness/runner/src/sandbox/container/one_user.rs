//! Lets calls that change a file's owner or the process's user succeed without an effect.
//!
//! A container has only one user, so they would fail, and entrypoints would give up at `chown` or `gosu`.
//! Source: seccomp(2).

use std::io;

use nix::libc::{self, c_long};
use ordeal_os::seccomp::{ALLOW, ARCHITECTURE, NUMBER, answer, any_bit, equal, install, load};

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
/// The bit of 64-bit architectures. 32-bit programs have other numbers, and are left alone.
const IS_64_BIT: u32 = 0x8000_0000;

/// Installs the filter for this process and all that it starts. Needs `CAP_SYS_ADMIN` in its user namespace.
pub(in crate::sandbox) fn ignore_changes_of_user() -> io::Result<()> {
    let calls = CALLS.len() as u8;
    let mut filter = vec![load(ARCHITECTURE), any_bit(IS_64_BIT, 0, calls + 1), load(NUMBER)];
    for (left, call) in (1..=calls).rev().zip(CALLS) {
        filter.push(equal(*call as u32, left, 0));
    }
    // The error number 0 means success.
    filter.extend([ALLOW, answer(libc::SECCOMP_RET_ERRNO)]);
    install(&filter)
        .map_err(|e| io::Error::other(format!("cannot install a seccomp filter, which images need: {e}")))
}
