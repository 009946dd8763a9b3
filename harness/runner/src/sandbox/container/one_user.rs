//! Lets calls that change a file's owner or the process's user succeed without an effect.
//!
//! A container has only one user, so they would fail, and entrypoints would give up at `chown` or `gosu`.
//! Source: seccomp(2).

use std::io;

use nix::errno::Errno;
use nix::libc::{self, c_long, sock_filter};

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
/// The offsets of the call's number and of its architecture in `seccomp_data`.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
/// The bit of 64-bit architectures. 32-bit programs have other numbers, and are left alone.
const IS_64_BIT: u32 = 0x8000_0000;

/// Installs the filter for this process and all that it starts. Needs `CAP_SYS_ADMIN` in its user namespace.
pub(in crate::sandbox) fn ignore_changes_of_user() -> io::Result<()> {
    let step = |code: u32, k: u32, jt: usize, jf: usize| sock_filter {
        code: code as u16,
        jt: jt as u8,
        jf: jf as u8,
        k,
    };
    let load = |offset| step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset, 0, 0);
    let mut filter = vec![
        load(ARCHITECTURE),
        step(libc::BPF_JMP | libc::BPF_JSET, IS_64_BIT, 0, CALLS.len() + 1),
        load(NUMBER),
    ];
    for (place, call) in CALLS.iter().enumerate() {
        filter.push(step(libc::BPF_JMP | libc::BPF_JEQ, *call as u32, CALLS.len() - place, 0));
    }
    // The error number 0 means success.
    filter.extend(
        [libc::SECCOMP_RET_ALLOW, libc::SECCOMP_RET_ERRNO].map(|result| step(libc::BPF_RET, result, 0, 0)),
    );
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    // Without the flag, older kernels slow the process down with mitigations.
    let (mode, flags) = (libc::SECCOMP_SET_MODE_FILTER, libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW);
    // SAFETY: the kernel only reads the program, which outlives the call.
    let installed =
        Errno::result(unsafe { libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program) });
    installed
        .map(drop)
        .map_err(|e| io::Error::other(format!("cannot install a seccomp filter, which images need: {e}")))
}
