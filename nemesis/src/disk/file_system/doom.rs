//! Tells whether the caller of a file call is about to die.
//!
//! A thread that waits for a file system only handles signals after the reply. So a call at which a process is to be
//! killed is held back until `SIGKILL` is pending, and the process never sees its result.

use std::time::{Duration, Instant};

use ordeal_os::process::Status;

const POLL: Duration = Duration::from_micros(100);
/// `SIGKILL` in the signal masks of `/proc/P/status`.
const SIGKILL_BIT: u64 = 1 << (nix::libc::SIGKILL - 1);

pub(super) fn await_doom(pid: u32, timeout: Duration) {
    let deadline = Instant::now() + timeout;
    while !is_doomed(pid) && Instant::now() < deadline {
        std::thread::sleep(POLL);
    }
}

/// Whether the process or thread has exited or has a pending `SIGKILL`. `pid` 0 is the kernel itself.
pub(super) fn is_doomed(pid: u32) -> bool {
    if pid == 0 {
        return false;
    }
    // This fails after it has exited.
    let Some(status) = Status::of(pid) else { return true };
    ["SigPnd", "ShdPnd"].iter().filter_map(|field| status.mask(field)).any(|mask| mask & SIGKILL_BIT != 0)
}
