//! How the harness asks its tracer for something: by a system call with a mark. The filter of a container would refuse a
//! call that does not exist.
//!
//! Its arguments are a buffer, the length of the request in it, its size, and the mark. The tracer lets the thread
//! continue when the answer is in the buffer, and returns its length. Both are JSON.

use std::path::PathBuf;

use nix::libc;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::Trouble;
use crate::clock::deadline::{Call, Change};

/// The call, which has no arguments of its own.
pub(super) const CALL: i64 = libc::SYS_getppid;
pub(super) const MARK: i32 = 0x0dea_0a5c;
/// How much longer than its request an answer may be.
const ANSWER_BYTES: usize = 4_096;

/// What the harness cannot do itself, because processes have a tracer already.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Request {
    /// Map this control page in the process. Answer: nothing.
    Attach { pid: i32, file: PathBuf },
    /// Read the clocks of the process. Answer: the reading.
    Read { pid: i32 },
    /// Change a call of the thread. Answer: the result.
    Retime { tid: i32, call: Call, change: Change },
    /// Answer: those of the threads that a signal has stopped.
    Stopped { tids: Vec<i32> },
}

/// Whether this process has the tracer.
pub(super) fn is_traced() -> bool {
    ordeal_core::speed::factor() > 1
}

/// Asks the tracer, and waits for its answer.
pub(super) fn ask<T: DeserializeOwned>(request: &Request) -> Result<T, Trouble> {
    let failed = |e: serde_json::Error| Trouble::Failed(format!("cannot ask the tracer: {e}"));
    let mut buffer = serde_json::to_vec(request).map_err(failed)?;
    let length = buffer.len();
    buffer.resize(length + ANSWER_BYTES, 0);
    // SAFETY: the tracer only writes within the buffer.
    let answered = unsafe { libc::syscall(CALL, buffer.as_mut_ptr(), length, buffer.len(), MARK) };
    let answer = usize::try_from(answered).ok().and_then(|length| buffer.get(..length));
    serde_json::from_slice(answer.unwrap_or_default()).map_err(failed)?
}

/// Those of these traced threads that a signal has stopped; the others only wait for their tracer.
pub(crate) fn stopped_by_signal(tids: Vec<i32>) -> Option<Vec<i32>> {
    is_traced().then(|| ask(&Request::Stopped { tids }).ok()).flatten()
}
