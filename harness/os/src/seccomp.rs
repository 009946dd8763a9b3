//! Builds and installs seccomp filters. Source: seccomp(2); a filter is a program in classic BPF.

pub mod suspend;

use nix::errno::Errno;
use nix::libc::{self, sock_filter};

/// The offset of the call's number in `struct seccomp_data`.
pub const NUMBER: u32 = 0;
/// The offset of its architecture.
pub const ARCHITECTURE: u32 = 4;
/// Lets the call proceed.
pub const ALLOW: sock_filter = answer(libc::SECCOMP_RET_ALLOW);

const fn statement(code: u32, k: u32) -> sock_filter {
    sock_filter { code: code as u16, jt: 0, jf: 0, k }
}

/// Ends the filter with this action.
pub const fn answer(action: u32) -> sock_filter {
    statement(libc::BPF_RET, action)
}

/// Loads 32 bits of `struct seccomp_data`.
pub fn load(offset: u32) -> sock_filter {
    statement(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset)
}

/// Keeps only these bits of what was loaded.
pub fn and(mask: u32) -> sock_filter {
    statement(libc::BPF_ALU | libc::BPF_AND, mask)
}

/// Skips `yes` instructions if what was loaded is this value, else `no`.
pub fn equal(value: u32, yes: u8, no: u8) -> sock_filter {
    sock_filter { jt: yes, jf: no, ..statement(libc::BPF_JMP | libc::BPF_JEQ, value) }
}

/// Skips `yes` instructions if what was loaded has one of these bits, else `no`.
pub fn any_bit(mask: u32, yes: u8, no: u8) -> sock_filter {
    sock_filter { jt: yes, jf: no, ..statement(libc::BPF_JMP | libc::BPF_JSET, mask) }
}

/// A filter with this action for these calls. 32-bit programs have other numbers, and are left alone.
pub fn only_for(calls: &[libc::c_long], action: u32) -> Vec<sock_filter> {
    const IS_64_BIT: u32 = 0x8000_0000;
    let count = calls.len() as u8;
    let mut filter = vec![load(ARCHITECTURE), any_bit(IS_64_BIT, 0, count + 1), load(NUMBER)];
    filter.extend((1..=count).rev().zip(calls).map(|(left, call)| equal(*call as u32, left, 0)));
    filter.extend([ALLOW, answer(action)]);
    filter
}

/// Installs a filter for this thread and all that it starts.
///
/// # Errors
/// If the thread has neither `CAP_SYS_ADMIN` in its user namespace nor `no_new_privs`, or the kernel has no seccomp.
pub fn install(filter: &[sock_filter]) -> Result<(), Errno> {
    install_with(filter, 0).map(drop)
}

/// Like [`install`], with these flags. Returns the result of the system call.
fn install_with(filter: &[sock_filter], flags: libc::c_ulong) -> Result<libc::c_long, Errno> {
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_ptr().cast_mut() };
    // Without this flag, older kernels slow the process down to protect it against speculative execution.
    let flags = flags | libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
    // SAFETY: the kernel only copies the program, which has this length and outlives the call.
    let result =
        unsafe { libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &raw const program) };
    Errno::result(result)
}
