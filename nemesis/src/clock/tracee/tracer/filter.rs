//! The seccomp filter that stops a thread for the tracer, only at calls that have a timeout.
//!
//! Source: seccomp(2); the program is classic BPF.

use nix::errno::Errno;
use nix::libc::{self, sock_filter};

use super::calls::{CALLS, Call, Format};
use super::gate;
use crate::clock::tracee::requests;

/// Offsets in `struct seccomp_data`. The high half of a 64-bit field follows its low half.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const INSTRUCTION: u32 = 8;
const ARGUMENTS: u32 = 16;
const HIGH: u32 = 4;
const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;

/// Installs the filter for this process and its descendants.
pub(super) fn install() -> Result<(), String> {
    let mut program = program();
    let program = libc::sock_fprog { len: program.len() as u16, filter: program.as_mut_ptr() };
    let install = || {
        // Without this flag, older kernels slow the process down to protect it against speculative execution.
        let flags = libc::SECCOMP_FILTER_FLAG_SPEC_ALLOW;
        // SAFETY: the kernel copies the program, which has this length.
        Errno::result(unsafe {
            libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &raw const program)
        })
    };
    // Outside a sandbox, a process may only install a filter if it gives up setuid programs.
    let installed = install().or_else(|_| nix::sys::prctl::set_no_new_privs().and_then(|()| install()));
    installed.map(drop).map_err(|e| format!("the kernel refuses a seccomp filter ({e})"))
}

fn program() -> Vec<sock_filter> {
    let mut program = vec![load(ARCHITECTURE), equal(AUDIT_ARCH_X86_64, 1, 0), ALLOW, load(NUMBER)];
    // Other calls are allowed by their number alone, so the kernel remembers that and does not run the filter for them.
    for call in CALLS {
        let checks = checks(call);
        program.push(equal(call.number as u32, 0, checks.len() as u8));
        program.extend(checks);
    }
    for number in [requests::CALL, libc::SYS_io_uring_setup] {
        program.extend([equal(number as u32, 0, 1), TRACE]);
    }
    program.push(ALLOW);
    program
}

/// Decides about one call.
fn checks(call: &Call) -> Vec<sock_filter> {
    let argument = |place: u8| ARGUMENTS + 8 * u32::from(place);
    let mut checks = Vec::new();
    for only in call.only {
        checks.extend([load(argument(only.argument)), and(only.mask)]);
        for (left, value) in (1..=only.values.len() as u8).rev().zip(only.values) {
            checks.push(equal(*value as u32, left, 0));
        }
        checks.push(ALLOW);
    }
    match (call.input.map(argument), call.format) {
        // Zero does not wait, and a negative number waits for ever.
        (Some(at), Format::Milliseconds { .. }) => {
            checks.extend([load(at), equal(0, 1, 0), jump(libc::BPF_JSET, 1 << 31, 0, 1), ALLOW]);
        }
        (Some(at), Format::Times { .. }) => {
            checks.extend([load(at), equal(0, 0, 3), load(at + HIGH), equal(0, 0, 1), ALLOW]);
        }
        _ => {}
    }
    // The gate's own call has a short timeout already.
    checks.extend([load(INSTRUCTION + HIGH), equal(0, 0, 4), load(INSTRUCTION), and(!0xfff)]);
    checks.extend([equal(gate::ADDRESS as u32, 0, 1), ALLOW, TRACE]);
    checks
}

const ALLOW: sock_filter = statement(libc::BPF_RET, libc::SECCOMP_RET_ALLOW);
const TRACE: sock_filter = statement(libc::BPF_RET, libc::SECCOMP_RET_TRACE);

const fn statement(code: u32, k: u32) -> sock_filter {
    sock_filter { code: code as u16, jt: 0, jf: 0, k }
}

fn load(offset: u32) -> sock_filter {
    statement(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, offset)
}

fn and(mask: u32) -> sock_filter {
    statement(libc::BPF_ALU | libc::BPF_AND, mask)
}

/// Skips `yes` instructions if the condition holds, else `no`.
fn jump(condition: u32, value: u32, yes: u8, no: u8) -> sock_filter {
    sock_filter { jt: yes, jf: no, ..statement(libc::BPF_JMP | condition, value) }
}

fn equal(value: u32, yes: u8, no: u8) -> sock_filter {
    jump(libc::BPF_JEQ, value, yes, no)
}
