//! What is particular to x86-64, including the tracer of faster runs.

mod code;
mod hook;
mod thread;
mod tracer;

pub(super) use self::code::{PAGE, functions};
pub(super) use self::hook::{Hook, JUMP_BYTES, REACH, jump_target};
pub(in crate::clock) use self::thread::*;
pub(in crate::clock) use self::tracer::{gate_page, start as start_tracer};
use super::TraceError;
use super::session::Session;

/// Programs find the vDSO's functions by themselves.
pub(super) fn lead_to_vdso(_: &Session, _: i32, _: u64) -> Result<(), TraceError> {
    Ok(())
}
