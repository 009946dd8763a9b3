//! The registers of a stopped thread. They include the number and the result (`-ERESTART…`) of an interrupted call, from
//! which the kernel decides how to go on. So restoring them is enough.

use nix::libc;

use crate::clock::deadline::Call;
use crate::clock::tracee::TraceError;
use crate::clock::tracee::stops::{resume, until_stop};
use crate::clock::tracee::sys::{self, RESTART, RESTART_UNLESS_HANDLED, RESUME, Registers};

/// Every program makes this call before it reads a clock, to set up its thread-local storage.
pub(in crate::clock) const FIRST_CALLS: [(i64, Option<i32>); 1] = [(libc::SYS_arch_prctl, None)];
/// `syscall`.
const SYSCALL: [u8; 2] = [0x0f, 0x05];
pub(super) const SYSCALL_BYTES: u64 = SYSCALL.len() as u64;
/// As `orig_rax`, this keeps the kernel from restarting a call.
const NO_CALL: u64 = u64::MAX;
/// The direction flag in `eflags`, which functions expect to be clear.
const DIRECTION: u64 = 1 << 10;

/// The offset of a system call instruction.
pub(in crate::clock) fn find_syscall(code: &[u8]) -> Option<usize> {
    code.windows(2).position(|two| two == SYSCALL)
}

pub(in crate::clock) fn next_instruction(registers: &Registers) -> u64 {
    registers.rip
}

pub(in crate::clock) fn is_in_call(tid: i32) -> bool {
    sys::registers(tid).is_ok_and(|registers| registers.orig_rax as i64 >= 0)
}

/// The call that a thread with these registers is in; its number is -1 if there is none.
pub(super) fn call_of(registers: &Registers) -> Call {
    let Registers { orig_rax, rdi, rsi, rdx, r10, r8, r9, rip, .. } = *registers;
    Call { number: orig_rax as i64, args: [rdi, rsi, rdx, r10, r8, r9], returns_to: rip }
}

pub(super) fn set_arguments(registers: &mut Registers, args: [u64; 6]) {
    [registers.rdi, registers.rsi, registers.rdx, registers.r10, registers.r8, registers.r9] = args;
}

/// The registers for a call by the instruction at `syscall`.
pub(in crate::clock) fn for_call(own: &Registers, syscall: u64, number: i64, args: [u64; 6]) -> Registers {
    let mut registers = Registers { rip: syscall, rax: number as u64, orig_rax: NO_CALL, ..*own };
    set_arguments(&mut registers, args);
    registers
}

pub(in crate::clock) fn result(registers: &Registers) -> i64 {
    registers.rax as i64
}

/// The registers for running code of ours.
pub(in crate::clock) fn for_code(own: &Registers, code: u64, stack: u64, [rbx, r12]: [u64; 2]) -> Registers {
    Registers { rip: code, rsp: stack, rbx, r12, eflags: own.eflags & !DIRECTION, orig_rax: NO_CALL, ..*own }
}

pub(in crate::clock) fn outputs(registers: &Registers) -> [u64; 2] {
    [registers.rbx, registers.rax]
}

/// Lets a thread at the start of a call make it with an interrupt pending. Returns its raw result.
pub(in crate::clock) fn interrupt_call(tid: i32) -> Result<i64, TraceError> {
    resume(tid, 0);
    until_stop(tid)?;
    Ok(result(&sys::registers(tid)?))
}

pub(in crate::clock) fn was_suspended_in(registers: &Registers, call: &Call) -> bool {
    call_of(registers) == *call && result(registers) == RESTART
}

/// Gives a call that was suspended this raw result.
pub(in crate::clock) fn set_result(registers: &mut Registers, result: i64) {
    registers.rax = result as u64;
}

/// If the kernel would resume this call, has it made again instead.
pub(in crate::clock) fn begin_again(registers: &mut Registers, call: &Call) {
    let Call { number, args, returns_to } = call_of(registers);
    if args != call.args || ![call.number, libc::SYS_restart_syscall, -1].contains(&number) {
        return;
    }
    match result(registers) {
        RESUME if returns_to == call.returns_to => {
            registers.orig_rax = call.number as u64;
            registers.rax = RESTART_UNLESS_HANDLED as u64;
        }
        // It is about to resume.
        libc::SYS_restart_syscall if returns_to + SYSCALL_BYTES == call.returns_to => {
            registers.rax = call.number as u64;
        }
        _ => {}
    }
}

pub(in crate::clock) fn take_over(_: i32) -> Result<(), TraceError> {
    Ok(())
}

pub(in crate::clock) fn hand_back(_: i32) {}

/// Neither our code nor a system call changes the vector registers.
pub(in crate::clock) fn keeping_vectors<T>(
    _: i32,
    work: impl FnOnce() -> Result<T, TraceError>,
) -> Result<T, TraceError> {
    work()
}
