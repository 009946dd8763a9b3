//! The code that stub.rs describes. Its inputs are in `rbx` and `r12`, its outputs in `rbx` and `rax`.

use crate::clock::tracee::stub::{self, Replacement, SPEED_AT};

/// The size of each of our pages.
pub(in crate::clock) const PAGE: u64 = 0x1000;

/// The functions of the vDSO to replace, `clock_gettime` first.
pub(in crate::clock::tracee) fn functions() -> [(&'static str, Replacement); 3] {
    [
        ("__vdso_clock_gettime", stub::clock_gettime()),
        ("__vdso_gettimeofday", stub::gettimeofday()),
        ("__vdso_time", Replacement { entry: stub::offset(&raw const ordeal_time), relocated: None }),
    ]
}

unsafe extern "C" {
    static ordeal_time: u8;
}

std::arch::global_asm!(
    r#"
.pushsection .text.ordeal_clock, "ax", @progbits
.balign 16
.hidden ordeal_clock_start
.hidden ordeal_clock_end
.hidden ordeal_clock_gettime
.hidden ordeal_gettimeofday
.hidden ordeal_time
.hidden ordeal_clock_read
.hidden ordeal_clock_set_up
.globl ordeal_clock_start
.globl ordeal_clock_end
.globl ordeal_clock_gettime
.globl ordeal_gettimeofday
.globl ordeal_time
.globl ordeal_clock_read
.globl ordeal_clock_set_up
ordeal_clock_start:

// rcx: a time in ns, rdi: the offset of its skew in a control page, r10: its flag.
// Returns the time that the process sees in rax; the carry flag is clear if that is the same.
.Lordeal_shown:
    lea r8, [rip + ordeal_clock_start + {speed_at}]
    call .Lordeal_skewed
    cmovc rcx, rax
    setc sil
    lea r8, [rip + ordeal_clock_start + 0x1000]
    call .Lordeal_skewed
    jc 2f
    mov rax, rcx
    shr sil, 1
2:  ret

// The same for one control page, at r8.
.Lordeal_skewed:
    lea r9, [r8 + rdi]
5:  mov r11, [r8]
    test r11b, 1                // being written
    jnz 6f
    test [r8 + 8], r10
    jz 7f
    mov rax, rcx
    sub rax, [r9]
    imul qword ptr [r9 + 16]
    shrd rax, rdx, 32
    add rax, [r9 + 8]
    add rax, rcx
    cmp r11, [r8]               // written meanwhile
    jne 5b
    test rax, rax               // a clock that counts from boot is never negative
    jns 4f
    xor eax, eax
4:  stc
    ret
6:  pause
    jmp 5b
7:  clc
    ret

ordeal_clock_gettime:
    endbr64
    push rbx
    push r12
    sub rsp, 8
    mov ebx, edi
    mov r12, rsi
    call ordeal_clock_start + 0x800
    test eax, eax
    jnz 8f
    cmp ebx, 11
    ja 9f
    mov eax, 1
    mov ecx, ebx
    shl eax, cl
    test eax, 0x821             // REALTIME 0, REALTIME_COARSE 5, TAI 11
    jz 2f
    mov edi, 16
    mov r10d, 1
    jmp 3f
2:  test eax, 0xd2              // MONOTONIC 1, _RAW 4, _COARSE 6, BOOTTIME 7
    jz 9f
    mov edi, 40
    mov r10d, 2
3:  imul rcx, [r12], 1000000000
    add rcx, [r12 + 8]
    call .Lordeal_shown
    jnc 9f
    xor edx, edx
    mov ecx, 1000000000
    div rcx
    mov [r12], rax
    mov [r12 + 8], rdx
9:  xor eax, eax
8:  add rsp, 8
    pop r12
    pop rbx
    ret

ordeal_gettimeofday:
    endbr64
    push rbx
    push r12
    sub rsp, 8
    mov r12, rdi
    call ordeal_clock_start + 0x880
    test eax, eax
    jnz 9f
    test r12, r12
    jz 9f
    mov edi, 16
    mov r10d, 1
    imul rcx, [r12], 1000000000
    imul rax, [r12 + 8], 1000
    add rcx, rax
    call .Lordeal_shown
    mov ecx, 1000000000
    jnc 8f
    xor edx, edx
    div rcx
    mov [r12], rax
    mov rax, rdx
    xor edx, edx
    mov ecx, 1000
    div rcx
    mov [r12 + 8], rax
8:  xor eax, eax
9:  add rsp, 8
    pop r12
    pop rbx
    ret

ordeal_time:
    endbr64
    push rbx
    sub rsp, 16
    mov rbx, rdi
    mov edi, 5
    mov rsi, rsp
    call ordeal_clock_gettime
    mov rax, [rsp]
    test rbx, rbx
    jz 2f
    mov [rbx], rax
2:  add rsp, 16
    pop rbx
    ret

ordeal_clock_read:
    xor r13d, r13d              // CLOCK_REALTIME, then CLOCK_MONOTONIC
5:  mov eax, 228                // clock_gettime
    mov edi, r13d
    mov rsi, r12
    syscall
    mov edi, r13d
    lea rsi, [r12 + 16]
    call rbx
    mov eax, 228
    mov edi, r13d
    lea rsi, [r12 + 32]
    syscall
    add r12, 48
    inc r13d
    cmp r13d, 2
    jb 5b
    int3

ordeal_clock_set_up:
    mov ebx, 1
    mov eax, 257                // openat(AT_FDCWD, scratch, O_CLOEXEC)
    mov rdi, -100
    lea rsi, [r12 + 0x2000]
    mov edx, 0x80000
    xor r10d, r10d
    syscall
    test rax, rax
    js 9f
    mov r13, rax
    mov ebx, 2
    mov eax, 9                  // mmap(control, 0x1000, PROT_READ, MAP_SHARED | MAP_FIXED, fd, 0)
    lea rdi, [r12 + 0x1000]
    mov esi, 0x1000
    mov edx, 1
    mov r10d, 0x11
    mov r8, r13
    xor r9d, r9d
    syscall
    mov r14, rax
    mov eax, 3                  // close(fd)
    mov rdi, r13
    syscall
    mov rax, r14
    test rax, rax
    js 9f
    mov ebx, 3
    mov eax, 10                 // mprotect(scratch, 0x1000, PROT_READ | PROT_WRITE)
    lea rdi, [r12 + 0x2000]
    mov esi, 0x1000
    mov edx, 3
    syscall
    test rax, rax
    jnz 9f
    xor ebx, ebx
9:  int3
ordeal_clock_end:
.popsection
"#,
    speed_at = const SPEED_AT,
);
