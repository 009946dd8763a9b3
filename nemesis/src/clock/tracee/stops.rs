//! Takes a traced thread from one stop to the next.

use std::time::{Duration, Instant};

use nix::libc;

use super::TraceError;
use super::sys::{self, Request, Stop, trace};

/// The longest that our code may take. It never blocks, so it only waits for a processor.
const RUN_TIMEOUT: Duration = Duration::from_secs(60);
/// Signals for processor exceptions. If they were blocked, the kernel would reset the process's handlers.
const SYNCHRONOUS: [i32; 5] = [libc::SIGTRAP, libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE];

/// Lets a thread run up to a breakpoint, or as far as `how` says.
pub(super) fn until_trap(tid: i32, how: Request) -> Result<(), TraceError> {
    let deadline = Instant::now() + RUN_TIMEOUT;
    let mut signal = 0;
    loop {
        trace(how, tid, signal as usize)?;
        signal = match sys::wait(tid, deadline)? {
            Some(Stop::Signal(libc::SIGTRAP | sys::AT_CALL)) => return Ok(()),
            // It can't be blocked. This thread goes on nevertheless, until the session ends.
            Some(Stop::Signal(libc::SIGSTOP)) => libc::SIGSTOP,
            Some(Stop::Signal(signal)) => {
                return Err(TraceError::Failed(format!("the injected code was ended by signal {signal}")));
            }
            Some(Stop::Event) => 0,
            None => {
                // It must not continue before its own registers are restored.
                trace(Request::Interrupt, tid, 0)?;
                until_stop(tid)?;
                return Err(TraceError::Failed(format!(
                    "the injected code did not finish within {RUN_TIMEOUT:?}"
                )));
            }
        };
    }
}

pub(super) fn until_stop(tid: i32) -> Result<(), TraceError> {
    let stop = sys::wait(tid, Instant::now() + RUN_TIMEOUT)?;
    stop.map(drop)
        .ok_or_else(|| TraceError::Failed(format!("its thread {tid} did not stop within {RUN_TIMEOUT:?}")))
}

/// Lets a thread continue. It stops again before it leaves the kernel, and so shows whether a signal had stopped its process.
pub(super) fn resume(tid: i32, signal: i32) {
    // This fails if the thread has exited, which is fine.
    _ = trace(Request::Interrupt, tid, 0).and_then(|()| trace(Request::Continue, tid, signal as usize));
}

/// Blocks the thread's signals during some work.
pub(super) fn without_signals<T>(
    tid: i32,
    work: impl FnOnce() -> Result<T, TraceError>,
) -> Result<T, TraceError> {
    let mask = sys::mask(tid)?;
    let open = SYNCHRONOUS.iter().fold(0_u64, |open, signal| open | 1 << (signal - 1));
    sys::set_mask(tid, !open)?;
    let done = work();
    sys::set_mask(tid, mask)?;
    done
}
