//! Who makes a call on a disk.

use std::cell::Cell;

use ordeal_os::process::Status;

thread_local! {
    /// The thread whose call this one serves. 0 is the kernel, or the harness.
    static CALLER: Cell<u32> = const { Cell::new(0) };
}

pub(in crate::disk::file_system) fn note_caller(thread: u32) {
    CALLER.set(thread);
}

pub(super) fn caller() -> u32 {
    CALLER.get()
}

pub(in crate::disk::file_system) fn process_name(thread: u32) -> Option<String> {
    let process: u32 = Status::of(thread)?.number("Tgid")?;
    let name = std::fs::read(format!("/proc/{process}/comm")).ok()?;
    Some(String::from_utf8_lossy(name.trim_ascii_end()).into_owned())
}

/// Whether a thread is one of the kernel's workers for io_uring, which make all its writes and syncs on a FUSE disk.
pub(in crate::disk::file_system) fn is_io_uring_worker(thread: u32) -> bool {
    std::fs::read(format!("/proc/{thread}/comm")).is_ok_and(|name| name.starts_with(b"iou-wrk-"))
}

/// A thread, and how many writes it has completed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::disk::file_system) struct SystemCall(u32, u64);

impl SystemCall {
    pub(in crate::disk::file_system) fn of(thread: u32) -> Option<Self> {
        let counters = std::fs::read_to_string(format!("/proc/{thread}/task/{thread}/io")).ok()?;
        let writes = counters.lines().find_map(|line| line.strip_prefix("syscw: "))?;
        Some(SystemCall(thread, writes.parse().ok()?))
    }
}
