//! How the harness asks its tracer for something: by a system call that does not exist.
//!
//! Its arguments are a buffer, the length of the request in it, and its size. The tracer lets the thread continue when
//! the answer is in the buffer, and returns its length. Both are JSON.

use std::fs::OpenOptions;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use nix::libc;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::clock::tracee::Trouble;
use crate::clock::tracee::sys::{self, Registers, trace};

/// The number of the call.
pub(super) const CALL: i64 = 0x0dea;
/// How much longer than its request an answer may be.
const ANSWER_BYTES: usize = 4_096;

/// What the harness cannot do itself, because processes have a tracer already.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::clock::tracee) enum Request {
    /// Map this control page in the process. Answer: nothing.
    Attach { pid: i32, file: PathBuf },
    /// Read the clocks of the process. Answer: the reading.
    Read { pid: i32 },
    /// Answer: those of the threads that a signal has stopped.
    Stopped { tids: Vec<i32> },
}

/// Whether this process has the tracer.
pub(in crate::clock::tracee) fn is_traced() -> bool {
    ordeal_core::speed::factor() > 1
}

/// Asks the tracer, and waits for its answer.
pub(in crate::clock::tracee) fn ask<T: DeserializeOwned>(request: &Request) -> Result<T, Trouble> {
    let failed = |e: serde_json::Error| Trouble::Failed(format!("cannot ask the tracer: {e}"));
    let mut buffer = serde_json::to_vec(request).map_err(failed)?;
    let length = buffer.len();
    buffer.resize(length + ANSWER_BYTES, 0);
    // SAFETY: the tracer only writes within the buffer.
    let answered = unsafe { libc::syscall(CALL, buffer.as_mut_ptr(), length, buffer.len()) };
    let answer = usize::try_from(answered).ok().and_then(|length| buffer.get(..length));
    serde_json::from_slice(answer.unwrap_or_default()).map_err(failed)?
}

/// Whether the thread belongs to this process.
pub(super) fn is_from(pid: i32, tid: i32) -> bool {
    Path::new(&format!("/proc/{pid}/task/{tid}")).exists()
}

/// A thread of the harness that waits for an answer.
pub(super) struct Asked {
    tid: i32,
    registers: Registers,
    /// `None` if it cannot be read.
    pub(super) request: Option<Request>,
}

impl Asked {
    /// Reads the request of a thread that has these registers.
    pub(super) fn read(tid: i32, registers: &Registers) -> Self {
        let mut text = vec![0; registers.rsi as usize];
        let read = memory(tid).and_then(|memory| memory.read_exact_at(&mut text, registers.rdi));
        Asked {
            tid,
            registers: *registers,
            request: read.ok().and_then(|()| serde_json::from_slice(&text).ok()),
        }
    }

    /// Lets the thread continue with this answer. If that cannot be written, it reads none.
    pub(super) fn answer<T: Serialize>(mut self, answer: &Result<T, Trouble>) {
        let mut text = serde_json::to_vec(answer).unwrap_or_default();
        text.truncate(self.registers.rdx as usize);
        let written = memory(self.tid).and_then(|memory| memory.write_all_at(&text, self.registers.rdi));
        (self.registers.orig_rax, self.registers.rax) = (u64::MAX, written.map_or(0, |()| text.len() as u64));
        // This only fails if the harness was killed.
        _ = sys::set_registers(self.tid, &self.registers)
            .and_then(|()| trace(sys::Request::Continue, self.tid, 0));
    }
}

fn memory(tid: i32) -> std::io::Result<std::fs::File> {
    OpenOptions::new().read(true).write(true).open(format!("/proc/{tid}/mem"))
}
