//! The code that stub.rs describes, without the setting of a faster run. Its inputs are in `x19` and `x20`, its outputs in
//! `x19` and `x0`.

use nix::libc;

use crate::clock::tracee::stub::{self, Replacement};

/// The size of each of our pages. A kernel has pages of 4, 16 or 64 KiB, and with the largest, one layout fits all.
pub(in crate::clock) const PAGE: u64 = 0x1_0000;

/// The functions of the vDSO to replace, `clock_gettime` first.
pub(in crate::clock::tracee) fn functions() -> [(&'static str, Replacement); 2] {
    [("__kernel_clock_gettime", stub::clock_gettime()), ("__kernel_gettimeofday", stub::gettimeofday())]
}

std::arch::global_asm!(
    r#"
.pushsection .text.ordeal_clock, "ax", @progbits
.balign 16
.irp name, clock_start, clock_end, clock_gettime, gettimeofday, clock_read, clock_set_up
.hidden ordeal_\name
.globl ordeal_\name
.endr
ordeal_clock_start:
.Lordeal_start:

// Skews the time at x1: seconds, and a fraction in units of x2 ns. x3: the offset of its skew in the control page,
// x4: its flag. Keeps x0.
.Lordeal_skew:
    adr x5, .Lordeal_start + {page}
    add x3, x5, x3
5:  ldar x6, [x5]
    tbnz x6, 0, 6f              // being written
    ldr x7, [x5, 8]
    tst x7, x4
    b.eq 7f
    ldp x8, x9, [x3]            // anchor, offset
    ldr x10, [x3, 16]           // rate
    dmb ishld
    ldr x7, [x5]
    cmp x6, x7                  // written meanwhile
    b.ne 5b
    mov x11, 1000000000 & 0xffff
    movk x11, 1000000000 >> 16, lsl 16
    ldp x6, x7, [x1]
    mul x6, x6, x11
    madd x6, x7, x2, x6
    sub x8, x6, x8
    smulh x7, x8, x10
    mul x8, x8, x10
    extr x8, x7, x8, 32
    add x6, x6, x9
    adds x6, x6, x8
    csel x6, x6, xzr, pl        // a clock that counts from boot is never negative
    udiv x7, x6, x11
    msub x6, x7, x11, x6
    udiv x6, x6, x2
    stp x7, x6, [x1]
7:  ret
6:  yield
    b 5b

ordeal_clock_gettime:
    stp x29, x30, [sp, -32]!
    mov x29, sp
    stp x0, x1, [sp, 16]
    bl .Lordeal_start + 0x800
    ldp x5, x1, [sp, 16]
    ldp x29, x30, [sp], 32
    cbnz w0, 9f
    cmp w5, 11
    b.hi 9f
    mov x2, 1
    lsl w5, w2, w5
    mov x3, 16
    mov x4, 1
    mov w6, 0x821               // REALTIME 0, REALTIME_COARSE 5, TAI 11
    tst w5, w6
    b.ne .Lordeal_skew
    mov x3, 40
    mov x4, 2
    mov w6, 0xd2                // MONOTONIC 1, _RAW 4, _COARSE 6, BOOTTIME 7
    tst w5, w6
    b.ne .Lordeal_skew
9:  ret

ordeal_gettimeofday:
    stp x29, x30, [sp, -32]!
    mov x29, sp
    str x0, [sp, 16]
    bl .Lordeal_start + 0x880
    ldr x1, [sp, 16]
    ldp x29, x30, [sp], 32
    cbnz w0, 9f
    mov x2, 1000
    mov x3, 16
    mov x4, 1
    cbnz x1, .Lordeal_skew
9:  ret

ordeal_clock_read:
    mov x21, 0                  // CLOCK_REALTIME, then CLOCK_MONOTONIC
5:  mov x8, {clock_gettime}
    mov x0, x21
    mov x1, x20
    svc 0
    mov x0, x21
    add x1, x20, 16
    blr x19
    mov x8, {clock_gettime}
    mov x0, x21
    add x1, x20, 32
    svc 0
    add x20, x20, 48
    add x21, x21, 1
    cmp x21, 2
    b.lo 5b
    brk 0

ordeal_clock_set_up:
    mov x19, 1
    mov x8, {openat}            // (AT_FDCWD, scratch, O_CLOEXEC)
    mov x0, -100
    add x1, x20, 2 * {page}
    mov x2, 0x80000
    mov x3, 0
    svc 0
    tbnz x0, 63, 9f
    mov x4, x0
    mov x19, 2
    mov x8, {mmap}              // (control, 0x1000, PROT_READ, MAP_SHARED | MAP_FIXED, fd, 0)
    add x0, x20, {page}
    mov x1, 0x1000              // the kernel rounds it up
    mov x2, 1
    mov x3, 0x11
    mov x5, 0
    svc 0
    mov x21, x0
    mov x8, {close}             // (fd)
    mov x0, x4
    svc 0
    mov x0, x21
    tbnz x0, 63, 9f
    mov x19, 3
    mov x8, {mprotect}          // (scratch, page, PROT_READ | PROT_WRITE)
    add x0, x20, 2 * {page}
    mov x1, {page}
    mov x2, 3
    svc 0
    cbnz x0, 9f
    mov x19, 0
9:  brk 0
ordeal_clock_end:
.popsection
"#,
    page = const PAGE,
    clock_gettime = const libc::SYS_clock_gettime,
    openat = const libc::SYS_openat,
    mmap = const libc::SYS_mmap,
    close = const libc::SYS_close,
    mprotect = const libc::SYS_mprotect,
);
