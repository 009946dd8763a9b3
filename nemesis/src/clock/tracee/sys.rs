//! System calls for tracing processes. Source: ptrace(2), waitpid(2).

use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::libc::{self, c_int};

use super::TraceError;
use crate::kernel::processes::{has_begun_exit, thread_stat};

pub(super) type Registers = libc::user_regs_struct;

/// The results of an interrupted call, which only a tracer sees. Unless a signal's handler runs, the call is made again.
/// With a handler, that depends on `SA_RESTART`.
pub(super) const RESTART: i64 = -512;
pub(super) const RESTART_ALWAYS: i64 = -513;
pub(super) const RESTART_UNLESS_HANDLED: i64 = -514;
/// Like the last, but the kernel has noted the deadline, and goes on by restart_syscall(2).
pub(super) const RESUME: i64 = -516;
/// The signal of a stop at the start or end of a system call, with `PTRACE_O_TRACESYSGOOD`.
pub(super) const AT_CALL: c_int = libc::SIGTRAP | 0x80;

/// Constants that the libc crate lacks.
const PTRACE_GETSIGMASK: i32 = 0x420a;
const PTRACE_SETSIGMASK: i32 = 0x420b;
/// The size of the kernel's signal mask, in bytes.
const MASK_BYTES: usize = 8;
/// How long to wait for a stop without sleeping: most come at once.
const SPIN: Duration = Duration::from_millis(1);
const POLL: Duration = Duration::from_micros(50);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Request {
    Seize,
    Interrupt,
    Continue,
    Step,
    /// Continue until the start or end of a system call.
    Syscall,
    /// Stay stopped, but report `SIGCONT`.
    Listen,
    Detach,
}

/// Why a traced thread has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    /// It was interrupted, or its process is stopped.
    Event,
    /// It is about to receive a signal.
    Signal(c_int),
}

/// A request whose last argument is a number: a signal to deliver, or options.
pub(super) fn trace(request: Request, tid: i32, data: usize) -> Result<(), Errno> {
    let number = match request {
        Request::Seize => libc::PTRACE_SEIZE,
        Request::Interrupt => libc::PTRACE_INTERRUPT,
        Request::Continue => libc::PTRACE_CONT,
        Request::Step => libc::PTRACE_SINGLESTEP,
        Request::Syscall => libc::PTRACE_SYSCALL,
        Request::Listen => libc::PTRACE_LISTEN,
        Request::Detach => libc::PTRACE_DETACH,
    };
    // SAFETY: none of these requests takes an address in this process.
    Errno::result(unsafe { libc::ptrace(number as _, tid, 0_usize, data) }).map(drop)
}

pub(super) fn registers(tid: i32) -> Result<Registers, Errno> {
    let mut bytes = [0; size_of::<Registers>()];
    read_register_set(tid, libc::NT_PRSTATUS, &mut bytes)?;
    // SAFETY: they are plain numbers.
    Ok(unsafe { std::mem::transmute::<[u8; size_of::<Registers>()], Registers>(bytes) })
}

pub(super) fn set_registers(tid: i32, registers: &Registers) -> Result<(), Errno> {
    // SAFETY: they are plain numbers, without padding.
    let bytes = unsafe { std::mem::transmute::<Registers, [u8; size_of::<Registers>()]>(*registers) };
    write_register_set(tid, libc::NT_PRSTATUS, &bytes)
}

pub(super) fn read_register_set(tid: i32, set: c_int, bytes: &mut [u8]) -> Result<(), Errno> {
    let mut buffer = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
    // SAFETY: the kernel only writes within the buffer, and its length.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_GETREGSET as _, tid, set as usize, &raw mut buffer) })
        .map(drop)
}

pub(super) fn write_register_set(tid: i32, set: c_int, bytes: &[u8]) -> Result<(), Errno> {
    let mut buffer = libc::iovec { iov_base: bytes.as_ptr().cast_mut().cast(), iov_len: bytes.len() };
    // SAFETY: the kernel only reads the buffer, and writes its length.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_SETREGSET as _, tid, set as usize, &raw mut buffer) })
        .map(drop)
}

/// The signal that the thread is about to receive.
pub(super) fn signal(tid: i32) -> Result<libc::siginfo_t, Errno> {
    // SAFETY: it has plain numbers, for which zero is a value.
    let mut signal: libc::siginfo_t = unsafe { std::mem::zeroed() };
    // SAFETY: the kernel writes one such structure there.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_GETSIGINFO as _, tid, 0_usize, &raw mut signal) })?;
    Ok(signal)
}

pub(super) fn set_signal(tid: i32, signal: &libc::siginfo_t) -> Result<(), Errno> {
    // SAFETY: the kernel reads one such structure from there.
    Errno::result(unsafe { libc::ptrace(libc::PTRACE_SETSIGINFO as _, tid, 0_usize, &raw const *signal) })
        .map(drop)
}

/// The thread's mask of blocked signals.
pub(super) fn mask(tid: i32) -> Result<u64, Errno> {
    let mut mask = 0_u64;
    // SAFETY: the kernel writes `MASK_BYTES` bytes there.
    Errno::result(unsafe { libc::ptrace(PTRACE_GETSIGMASK as _, tid, MASK_BYTES, &raw mut mask) })?;
    Ok(mask)
}

pub(super) fn set_mask(tid: i32, mask: u64) -> Result<(), Errno> {
    // SAFETY: the kernel reads `MASK_BYTES` bytes from there.
    Errno::result(unsafe { libc::ptrace(PTRACE_SETSIGMASK as _, tid, MASK_BYTES, &raw const mask) }).map(drop)
}

/// Reads a word from the memory of a stopped thread.
pub(super) fn peek(tid: i32, address: u64) -> Result<[u8; 8], Errno> {
    Errno::clear();
    // SAFETY: reads from the other process; the answer is a value, also if it is -1 without an error.
    let read = unsafe { libc::ptrace(libc::PTRACE_PEEKDATA as _, tid, address as usize, 0_usize) };
    if read == -1 && Errno::last_raw() != 0 { Err(Errno::last()) } else { Ok(read.to_ne_bytes()) }
}

/// Writes to the memory of a stopped thread in whole words, for kernels that permit nothing else.
pub(super) fn poke(tid: i32, address: u64, bytes: &[u8]) -> Result<(), Errno> {
    for (at, chunk) in (address..).step_by(8).zip(bytes.chunks(8)) {
        let mut word = if chunk.len() < 8 { peek(tid, at)? } else { [0; 8] };
        word[..chunk.len()].copy_from_slice(chunk);
        let word = usize::from_ne_bytes(word);
        // SAFETY: writes into the other process only.
        Errno::result(unsafe { libc::ptrace(libc::PTRACE_POKEDATA as _, tid, at as usize, word) })?;
    }
    Ok(())
}

/// Waits until any traced thread or child has stopped or ended, and returns it with its status.
pub(super) fn wait_for_any() -> Result<(i32, c_int), Errno> {
    loop {
        let mut status = 0;
        // SAFETY: the kernel writes the status there.
        match Errno::result(unsafe { libc::waitpid(-1, &raw mut status, libc::__WALL) }) {
            Err(Errno::EINTR) => {}
            waited => return waited.map(|tid| (tid, status)),
        }
    }
}

/// Waits until the thread has stopped. `None`: it had not by the deadline.
///
/// # Errors
/// [`TraceError::Gone`] if it has exited.
pub(super) fn wait(tid: i32, deadline: Instant) -> Result<Option<Stop>, TraceError> {
    let start = Instant::now();
    loop {
        let mut status = 0;
        // SAFETY: the kernel writes the status there.
        let waited = unsafe { libc::waitpid(tid, &raw mut status, libc::__WALL | libc::WNOHANG) };
        match Errno::result(waited) {
            Ok(0) => {}
            Ok(_) if !libc::WIFSTOPPED(status) => return Err(TraceError::Gone),
            Ok(_) if status >> 16 == libc::PTRACE_EVENT_STOP => return Ok(Some(Stop::Event)),
            Ok(_) => return Ok(Some(Stop::Signal(libc::WSTOPSIG(status)))),
            Err(Errno::EINTR) => continue,
            // It is not, or no longer, our tracee.
            Err(_) => return Err(TraceError::Gone),
        }
        if Instant::now() >= deadline {
            return Ok(None);
        }
        match start.elapsed() < SPIN {
            true => std::thread::yield_now(),
            false if is_exiting(tid) => return Err(TraceError::Gone),
            false => std::thread::sleep(POLL),
        }
    }
}

/// Whether a thread has begun to exit. The end of a process, or of the first one of a PID namespace, is only reported
/// after the tracer has waited for all its other threads and processes.
fn is_exiting(tid: i32) -> bool {
    thread_stat(tid, tid).is_some_and(|stat| has_begun_exit(&stat))
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_killed_process_is_gone_before_its_other_threads_are_waited_for() {
        ordeal_testing::need_program("python3", "python3");
        let script = "import threading, time; threading.Thread(target=time.sleep, args=[600]).start(); print(flush=True)";
        let mut child = Command::new("python3").args(["-c", script]).stdout(Stdio::piped()).spawn().unwrap();
        child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        let pid = child.id() as i32;
        let tasks = std::fs::read_dir(format!("/proc/{pid}/task")).unwrap();
        let tids: Vec<i32> =
            tasks.map(|task| task.unwrap().file_name().to_str().unwrap().parse().unwrap()).collect();
        let is_traced = tids.iter().all(|&tid| trace(Request::Seize, tid, 0).is_ok());
        child.kill().unwrap();
        let ends =
            tids.iter().map(|&tid| wait(tid, Instant::now() + ordeal_testing::BOUND)).collect::<Vec<_>>();
        if !is_traced {
            ordeal_testing::skip("this machine does not permit ptrace");
        }
        assert_eq!(ends, [Err(TraceError::Gone), Err(TraceError::Gone)]);
        // A thread that was still exiting is waited for when this one ends.
        _ = child.try_wait();
    }
}
