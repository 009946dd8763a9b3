//! The seccomp filter that stops a thread for the tracer, only at calls that have a timeout.

use nix::libc::{self, sock_filter};
use ordeal_os::seccomp::{self, ALLOW, ARCHITECTURE, NUMBER, and, answer, any_bit, equal, load};

use super::calls::{CALLS, Call, Format};
use super::gate;
use crate::clock::tracee::requests;

/// Offsets in `struct seccomp_data`. The high half of a 64-bit field follows its low half.
const INSTRUCTION: u32 = 8;
const ARGUMENTS: u32 = 16;
const HIGH: u32 = 4;
const AUDIT_ARCH_X86_64: u32 = 0xc000_003e;
const TRACE: sock_filter = answer(libc::SECCOMP_RET_TRACE);

/// Installs the filter for this process and its descendants.
pub(super) fn install() -> Result<(), String> {
    let program = program();
    // Outside a sandbox, a process may only install a filter if it gives up setuid programs.
    let installed = seccomp::install(&program)
        .or_else(|_| nix::sys::prctl::set_no_new_privs().and_then(|()| seccomp::install(&program)));
    installed.map_err(|e| format!("the kernel refuses a seccomp filter ({e})"))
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
            checks.extend([load(at), equal(0, 1, 0), any_bit(1 << 31, 0, 1), ALLOW]);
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
