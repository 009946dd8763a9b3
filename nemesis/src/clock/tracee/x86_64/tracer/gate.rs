//! The gate: code in every traced process that makes a system call with a shorter timeout.
//!
//! The tracer only sends a thread here. The gate copies the timeout to the stack, divides it, makes the call, multiplies
//! a time that the kernel returns, restores the registers and jumps back. So a call needs one stop and none when it
//! wakes up, and the tracer never waits for the memory of a process. Times are rounded up: no wait ends early.
//!
//! It uses 300 bytes of the stack, including the red zone that it skips, which even a goroutine has.

use nix::libc;

use super::calls::{CALLS, Call, Format, IsDeadline};
use crate::clock::faster::Speed;
use crate::clock::tracee::TraceError;
use crate::clock::tracee::session::Session;
use crate::clock::tracee::sys::{self, RESTART, RESTART_ALWAYS, RESTART_UNLESS_HANDLED, RESUME, Registers};
use crate::clock::tracee::x86_64::code::PAGE;
use crate::clock::tracee::x86_64::thread::{SYSCALL_BYTES, call_of, set_arguments};

/// Its page is at the same address in all processes, so that the filter recognises it. Programs leave this one free,
/// and sanitizers permit it.
pub(super) const ADDRESS: u64 = 0x6fff_0000;
/// An argument that does not exist.
const NONE: u8 = 0xff;
/// The size of the gate's frame, which its code describes, and of the part of the stack that it skips.
const FRAME_BYTES: usize = 160;
const RED_ZONE: u64 = 128;
/// The flag for single steps in `eflags`.
const TRAP: u64 = 1 << 8;

/// Copies the gate into a stopped process. `syscall`: the address of such an instruction there.
pub(super) fn place(session: &mut Session, tid: i32, syscall: u64, speed: &Speed) -> Result<(), TraceError> {
    let private = (libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED_NOREPLACE) as u64;
    let executable = (libc::PROT_READ | libc::PROT_EXEC) as u64;
    session.call(tid, syscall, libc::SYS_mmap, [ADDRESS, PAGE, executable, private, u64::MAX, 0])?;
    // SAFETY: both are labels in one section, the second after the first, with code between them.
    let code = unsafe {
        let start = &raw const ordeal_gate_start;
        std::slice::from_raw_parts(start, (&raw const ordeal_gate_end).offset_from_unsigned(start))
    };
    let data = [i64::from(speed.factor), speed.monotonic.anchor_ns, speed.realtime.anchor_ns];
    session.write(ADDRESS, &[code, data.map(i64::to_ne_bytes).as_flattened()].concat())
}

/// Changes the registers of a thread that is about to make a call, so that it goes through the gate instead.
pub(super) fn enter(registers: &mut Registers) {
    let Some(call) = CALLS.iter().find(|call| call.number as u64 == registers.orig_rax) else { return };
    // A system call may change `rax`, `rcx` and `r11`, so these are free.
    registers.r11 = description(call, call_of(registers).args);
    (registers.rax, registers.rcx) = ((call.number << 32 | call.precise) as u64, registers.rip);
    // The kernel skips the call -1.
    (registers.orig_rax, registers.rip) = (u64::MAX, ADDRESS);
}

pub(super) fn contains(address: u64) -> bool {
    (ADDRESS..ADDRESS + PAGE).contains(&address)
}

/// Takes a thread out of the gate before a signal's handler runs: to the end of its call if that is over, else to its start.
pub(super) fn leave(session: &mut Session, tid: i32) -> Result<(), TraceError> {
    let syscall =
        ADDRESS + ((&raw const ordeal_gate_syscall).addr() - (&raw const ordeal_gate_start).addr()) as u64;
    let mut registers = sys::registers(tid)?;
    if registers.rip == syscall + SYSCALL_BYTES {
        match registers.rax as i64 {
            RESTART | RESTART_ALWAYS => registers.rip = syscall,
            RESTART_UNLESS_HANDLED | RESUME => registers.rax = -libc::EINTR as u64,
            _ => {}
        }
    }
    sys::set_registers(tid, &Registers { orig_rax: u64::MAX, ..registers })?;
    session.step_out(tid, |address| contains(address) && address != syscall)?;
    let mut registers = sys::registers(tid)?;
    if registers.rip == syscall {
        let mut frame = [0; FRAME_BYTES];
        session.read(registers.rsp, &mut frame)?;
        let word = |at: usize| u64::from_ne_bytes(frame.as_chunks::<8>().0[at / 8]);
        set_arguments(&mut registers, std::array::from_fn(|place| word(96 + 8 * place)));
        registers.rax = word(40) >> 32;
        registers.eflags = word(144);
        registers.rip = word(152) - SYSCALL_BYTES;
        registers.rsp += FRAME_BYTES as u64 + RED_ZONE;
    }
    // The gate saves and restores the flags, also during single steps.
    registers.eflags &= !TRAP;
    Ok(sys::set_registers(tid, &registers)?)
}

/// What the gate must know about a call. The names of the bytes are at the top of its code.
fn description(call: &Call, arguments: [u64; 6]) -> u64 {
    let (format, count, unit_ns) = match call.format {
        Format::Times { count, unit_ns } => (0, count, unit_ns),
        Format::Milliseconds { clears_next } => (1 + u8::from(clears_next), 1, 1),
        Format::Alarm => (3, 2, 1_000),
    };
    let is_deadline = match call.is_deadline {
        IsDeadline::No => false,
        IsDeadline::Yes => true,
        IsDeadline::If(argument, bits) => arguments[usize::from(argument)] as u32 & bits != 0,
    };
    // A sleep until a deadline returns no remaining time.
    let output = call.output.filter(|_| !is_deadline || count == 2);
    let (output, when) = output.map_or((NONE, 0), |(argument, when)| (argument, when as u8));
    let [low, high] = unit_ns.to_le_bytes();
    u64::from_le_bytes([
        call.input.unwrap_or(NONE),
        format,
        count,
        is_deadline.into(),
        output,
        when,
        low,
        high,
    ])
}

unsafe extern "C" {
    static ordeal_gate_start: u8;
    static ordeal_gate_syscall: u8;
    static ordeal_gate_end: u8;
}

std::arch::global_asm!(
    r#"
.pushsection .text.ordeal_gate, "ax", @progbits
.balign 16
.hidden ordeal_gate_start
.hidden ordeal_gate_end
.hidden ordeal_gate_syscall
.globl ordeal_gate_syscall
.globl ordeal_gate_start
.globl ordeal_gate_end

// rax: the call, rcx: where to return, r11: its description. The frame, from rsp:
//   0 the shortened times (32 bytes)
//  32 the description: 32 input, 33 format, 34 count, 35 is a deadline, 36 output, 37 when, 38 unit (two bytes)
//  40 the call to make and, in the high half, the original one; then the result
//  48 the six arguments for the kernel
//  96 the six arguments as they were, the flags, and where to return
// After the code: the factor, and the anchors of the monotonic and of the real time.
ordeal_gate_start:
    lea rsp, [rsp - 128]
    push rcx
    pushfq
    cld
.rept 2
    push r9
    push r8
    push r10
    push rdx
    push rsi
    push rdi
.endr
    push rax
    push r11
    sub rsp, 32

    movzx r8d, byte ptr [rsp + 32]
    cmp r8d, 6
    jae .Lgate_call
    mov rsi, [rsp + 8 * r8 + 48]
    mov [rsp + 8 * r8 + 48], rsp
    movzx eax, byte ptr [rsp + 33]
    cmp eax, 3
    je .Lgate_alarm
    test eax, eax
    jnz .Lgate_milliseconds
    movzx ecx, byte ptr [rsp + 34]
    add ecx, ecx
    mov rdi, rsp
    rep movsq
    jmp .Lgate_shorten_all
.Lgate_alarm:                       // setitimer(ITIMER_REAL, times, times)
    xor eax, eax
    mov esi, esi
    mov [rsp], rax
    mov [rsp + 8], rax
    mov [rsp + 16], rsi
    mov [rsp + 24], rax
    mov [rsp + 48], rax
    mov [rsp + 56], rsp
    mov [rsp + 64], rsp
    jmp .Lgate_shorten_all
.Lgate_milliseconds:
    cmp eax, 2
    jne 2f
    mov qword ptr [rsp + 8 * r8 + 56], 0
2:  mov eax, esi
    xor edx, edx
    mov ecx, 1000
    div ecx
    imul rdx, rdx, 1000000
    mov [rsp], rax
    mov [rsp + 8], rdx
.Lgate_shorten_all:
    movzx r9d, word ptr [rsp + 38]
    mov rdi, rsp
    cmp byte ptr [rsp + 34], 2
    jne 2f
    xor r10d, r10d
    call .Lgate_shorten
    add rdi, 16
2:  movzx r10d, byte ptr [rsp + 35]
    call .Lgate_shorten

.Lgate_call:
    mov eax, [rsp + 40]
    mov rdi, [rsp + 48]
    mov rsi, [rsp + 56]
    mov rdx, [rsp + 64]
    mov r10, [rsp + 72]
    mov r8, [rsp + 80]
    mov r9, [rsp + 88]
ordeal_gate_syscall:
    syscall
    mov [rsp + 40], rax

    movzx r9d, word ptr [rsp + 38]
    cmp byte ptr [rsp + 33], 3
    je .Lgate_alarm_left
    movzx r8d, byte ptr [rsp + 36]
    cmp r8d, 6
    jae .Lgate_return
    cmp byte ptr [rsp + 37], 1
    ja 3f                           // always
    jb 2f
    add rax, 4                      // after EINTR
2:  test rax, rax
    jnz .Lgate_return
3:  mov rsi, [rsp + 8 * r8 + 48]    // where the kernel has written
    mov rdi, [rsp + 8 * r8 + 96]    // where the caller looks
    test rdi, rdi
    jz .Lgate_return
    call .Lgate_lengthen
    cmp byte ptr [rsp + 34], 2
    jne .Lgate_return
    add rsi, 16
    add rdi, 16
    call .Lgate_lengthen
    jmp .Lgate_return
.Lgate_alarm_left:                  // the seconds that the earlier alarm had left, rounded up
    lea rsi, [rsp + 16]
    mov rdi, rsi
    call .Lgate_lengthen
    mov rax, [rsp + 16]
    cmp qword ptr [rsp + 24], 1
    sbb rax, -1
    mov [rsp + 40], rax

.Lgate_return:
    mov rax, [rsp + 40]
    add rsp, 96
    pop rdi
    pop rsi
    pop rdx
    pop r10
    pop r8
    pop r9
    popfq
    pop rcx
    lea rsp, [rsp + 128]
    jmp rcx

// Converts the time at rdi for the kernel. r9: its unit, r10: whether it is a deadline.
// Times that are invalid, or centuries away, stay as they are.
.Lgate_shorten:
    mov rax, [rdi]
    mov rcx, [rdi + 8]
    mov rdx, rax
    shr rdx, 33
    jnz 9f
    cmp rcx, 1000000000
    jae 9f
    imul rcx, r9
    cmp rcx, 1000000000
    jae 9f
    xor esi, esi
    test r10d, r10d
    jz 2f
    mov rsi, [rip + ordeal_gate_end + 8]
    cmp rax, 1000000000             // the monotonic time takes 31 years to reach this
    cmovae rsi, [rip + ordeal_gate_end + 16]
2:  imul rax, rax, 1000000000
    add rax, rcx
    sub rax, rsi
    jle 9f
    dec rax
    xor edx, edx
    div qword ptr [rip + ordeal_gate_end]
    add rax, rsi
    add rax, r9
    jmp .Lgate_store
9:  ret

// Converts the duration at rsi for the caller, and stores it at rdi. r9: its unit.
.Lgate_lengthen:
    mov rax, [rsi]
    mov rcx, [rsi + 8]
    cmp rax, 0x4000000              // two years
    jae 9b
    imul rax, rax, 1000000000
    imul rcx, r9
    add rax, rcx
    imul rax, [rip + ordeal_gate_end]
.Lgate_store:
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    mov [rdi], rax
    mov rax, rdx
    xor edx, edx
    div r9
    mov [rdi + 8], rax
    ret
.balign 8
ordeal_gate_end:
.popsection
"#
);
