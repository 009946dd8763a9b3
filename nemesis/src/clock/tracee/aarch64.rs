//! What is particular to aarch64.
//!
//! There are no faster runs: their gate needs registers that a system call may change, and here it changes only `x0`.

mod code;
mod go;
mod hook;
mod thread;

use nix::sys::signal::Signal;

pub(super) use self::code::{PAGE, functions};
pub(super) use self::go::lead_to_vdso;
pub(super) use self::hook::{Hook, JUMP_BYTES, REACH, jump_target};
pub(in crate::clock) use self::thread::*;

pub(in crate::clock) fn start_tracer(
    _: u32,
    _: &dyn Fn(&str),
) -> Result<Option<Result<i32, Signal>>, String> {
    Err("that needs an x86-64 machine, and this one is aarch64".to_owned())
}

pub(in crate::clock) fn gate_page() -> Option<u32> {
    None
}
