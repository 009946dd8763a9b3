//! The registers of a stopped thread.
//!
//! Before a thread in an interrupted call stops, the kernel sets it back to its `svc`, and keeps the result
//! (`-ERESTART…`) where no tracer sees it. From that it later decides whether the call fails with `EINTR`, begins again,
//! or is resumed, for which it puts the number of restart_syscall(2) into `x8`. Running our code loses the result, so
//! [`take_over`] and [`hand_back`] make up for it.
//!
//! Invariant: registers are never set at the start or end of a call, where the kernel uses `x7` to tell which it is.

use nix::errno::Errno;
use nix::libc::{self, c_int};

use crate::clock::deadline::Call;
use crate::clock::tracee::TraceError;
use crate::clock::tracee::stops::{resume, until_stop, until_trap, without_signals};
use crate::clock::tracee::sys::{
    self, RESTART, RESTART_ALWAYS, RESTART_UNLESS_HANDLED, RESUME, Registers, Request, trace,
};

/// Calls that programs make before they read a clock, some with their second argument: that of glibc and musl, and that
/// of Go. Thread-local storage needs none here.
pub(in crate::clock) const FIRST_CALLS: [(i64, Option<i32>); 2] =
    [(libc::SYS_set_tid_address, None), (libc::SYS_sched_getaffinity, Some(8_192))];
/// `svc 0`.
const SYSCALL: [u8; 4] = 0xd400_0001_u32.to_le_bytes();
const SYSCALL_BYTES: u64 = SYSCALL.len() as u64;
/// The register with the number of a call.
const NUMBER: usize = 8;
/// The bits of `pstate` that demand a landing pad as the next instruction.
const BRANCH_TYPE: u64 = 0b11 << 10;
/// Register sets, from `linux/elf.h`.
const NT_ARM_SYSTEM_CALL: c_int = 0x404;
const NT_ARM_SVE: c_int = 0x405;
const NT_ARM_SSVE: c_int = 0x40b;

/// The offset of a system call instruction.
pub(in crate::clock) fn find_syscall(code: &[u8]) -> Option<usize> {
    code.chunks(SYSCALL.len()).position(|word| word == SYSCALL).map(|place| place * SYSCALL.len())
}

pub(in crate::clock) fn next_instruction(registers: &Registers) -> u64 {
    registers.pc
}

/// Also true if it is just about to make one.
pub(in crate::clock) fn is_in_call(tid: i32) -> bool {
    sys::registers(tid).and_then(|it| sys::peek(tid, it.pc)).is_ok_and(|code| code.starts_with(&SYSCALL))
}

/// The call that a thread with these registers makes, if it is at an `svc`.
fn call_of(registers: &Registers) -> Call {
    Call {
        number: registers.regs[NUMBER] as i64,
        args: std::array::from_fn(|place| registers.regs[place]),
        returns_to: registers.pc.wrapping_add(SYSCALL_BYTES),
    }
}

/// The registers for a call by the instruction at `syscall`.
pub(in crate::clock) fn for_call(own: &Registers, syscall: u64, number: i64, args: [u64; 6]) -> Registers {
    let mut registers = Registers { pc: syscall, pstate: own.pstate & !BRANCH_TYPE, ..*own };
    registers.regs[..args.len()].copy_from_slice(&args);
    registers.regs[NUMBER] = number as u64;
    registers
}

pub(in crate::clock) fn result(registers: &Registers) -> i64 {
    registers.regs[0] as i64
}

/// The registers for running code of ours.
pub(in crate::clock) fn for_code(own: &Registers, code: u64, stack: u64, inputs: [u64; 2]) -> Registers {
    let mut registers = Registers { pc: code, sp: stack, pstate: own.pstate & !BRANCH_TYPE, ..*own };
    [registers.regs[19], registers.regs[20]] = inputs;
    registers
}

pub(in crate::clock) fn outputs(registers: &Registers) -> [u64; 2] {
    [registers.regs[19], registers.regs[0]]
}

/// Lets a thread at the start of a call make it with an interrupt pending. Returns its raw result.
pub(in crate::clock) fn interrupt_call(tid: i32) -> Result<i64, TraceError> {
    trace(Request::Interrupt, tid, 0)?;
    until_trap(tid, Request::Syscall)?;
    let result = result(&sys::registers(tid)?);
    // Without a number, the kernel does not restart it.
    leave_call_as(tid, -1).map(|()| result)
}

/// Changes the number of the call at whose start or end the thread is, and stops the thread after it.
fn leave_call_as(tid: i32, number: i64) -> Result<(), TraceError> {
    sys::write_register_set(tid, NT_ARM_SYSTEM_CALL, &(number as c_int).to_ne_bytes())?;
    resume(tid, 0);
    until_stop(tid)
}

pub(in crate::clock) fn was_suspended_in(registers: &Registers, call: &Call) -> bool {
    call_of(registers) == *call
}

/// Gives a call that was suspended this raw result.
pub(in crate::clock) fn set_result(registers: &mut Registers, result: i64) {
    match result {
        RESTART | RESTART_ALWAYS | RESTART_UNLESS_HANDLED => {}
        RESUME => registers.regs[NUMBER] = libc::SYS_restart_syscall as u64,
        _ => {
            registers.regs[0] = result as u64;
            registers.pc += SYSCALL_BYTES;
        }
    }
}

/// If the kernel would resume this call, has it made again instead.
pub(in crate::clock) fn begin_again(registers: &mut Registers, call: &Call) {
    if call_of(registers) == (Call { number: libc::SYS_restart_syscall, ..*call }) {
        registers.regs[NUMBER] = call.number as u64;
    }
}

/// Has the kernel decide how an interrupted call goes on, so that the registers show it. Otherwise a sleep would start
/// over.
pub(in crate::clock) fn take_over(tid: i32) -> Result<(), TraceError> {
    if !is_in_call(tid) {
        return Ok(());
    }
    let mut registers = sys::registers(tid)?;
    without_signals(tid, || {
        until_trap(tid, Request::Syscall)?;
        registers.regs[NUMBER] = sys::registers(tid)?.regs[NUMBER];
        // The program's own seccomp filter could kill it for the number -1.
        leave_call_as(tid, libc::SYS_getpid)?;
        Ok(sys::set_registers(tid, &registers)?)
    })
}

/// Takes the thread back into its call, so that a signal that has come meanwhile interrupts that.
pub(in crate::clock) fn hand_back(tid: i32) {
    if is_in_call(tid) {
        // After an error, it makes the call by itself.
        _ = without_signals(tid, || until_trap(tid, Request::Syscall));
    }
}

/// Restores the scalable vector registers after some work, because every system call discards them.
pub(in crate::clock) fn keeping_vectors<T>(
    tid: i32,
    work: impl FnOnce() -> Result<T, TraceError>,
) -> Result<T, TraceError> {
    let in_use = [(NT_ARM_SVE, vectors(tid, NT_ARM_SVE)?), (NT_ARM_SSVE, vectors(tid, NT_ARM_SSVE)?)];
    let done = work();
    for (set, bytes) in in_use {
        bytes.map_or(Ok(()), |bytes| sys::write_register_set(tid, set, &bytes))?;
    }
    done
}

/// One set of those registers, if the thread uses it. It begins with a `struct user_sve_header`.
fn vectors(tid: i32, set: c_int) -> Result<Option<Vec<u8>>, Errno> {
    const FLAGS_AT: usize = 12;
    const IS_SCALABLE: u8 = 1;
    let mut header = [0; 16];
    match sys::read_register_set(tid, set, &mut header) {
        // The processor or the kernel has none.
        Err(Errno::EINVAL) => return Ok(None),
        read => read?,
    }
    if header[FLAGS_AT] & IS_SCALABLE == 0 {
        return Ok(None);
    }
    let mut bytes = vec![0; u32::from_ne_bytes(header.as_chunks().0[0]) as usize];
    sys::read_register_set(tid, set, &mut bytes).map(|()| Some(bytes))
}
