//! The tracer of a faster run: it follows every process and thread that the harness starts, and the harness itself.
//!
//! It patches each program before its first instruction, sends each system call with a timeout through the gate
//! (tracer/gate.rs), and answers the harness (tracer_call.rs). Signals and job control pass through (tracer/signals.rs).
//!
//! Invariant: it never waits for one thread that may depend on another. Every process needs the tracer to continue,
//! including the harness, which serves the nodes' disks.
//! Source: ptrace(2), seccomp(2).

mod calls;
mod filter;
mod gate;
mod jobs;
mod signals;

use std::collections::HashSet;
use std::io::{Read, Write};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{SigSet, SigmaskHow, Signal, kill};
use nix::unistd::{ForkResult, fork};

use self::jobs::{Jobs, PendingRequest};
use self::signals::Signals;
use crate::clock::deadline::clock_of_timer;
use crate::clock::faster::{self, Speed};
use crate::clock::nodes::name_of;
use crate::clock::tracee::session::Session;
use crate::clock::tracee::sys::{self, Request as Trace, trace};
use crate::clock::tracee::{TraceError, own_plan, place_code};
use crate::kernel::tracer_call;

const OPTIONS: i32 = libc::PTRACE_O_EXITKILL
    | libc::PTRACE_O_TRACESECCOMP
    | libc::PTRACE_O_TRACESYSGOOD
    | libc::PTRACE_O_TRACEEXEC
    | libc::PTRACE_O_TRACECLONE
    | libc::PTRACE_O_TRACEFORK
    | libc::PTRACE_O_TRACEVFORK;
/// The longest wait for the first stop of the harness.
const FIRST_STOP: Duration = Duration::from_secs(60);

/// The page from which the processes of a faster run make their calls with a timeout.
pub(in crate::clock) fn gate_page() -> Option<u32> {
    tracer_call::is_traced().then_some(gate::ADDRESS as u32)
}

/// Forks. The parent traces the child until that ends, and returns its code or signal. The child returns `None`.
pub(in crate::clock) fn start(
    factor: u32,
    warn: &dyn Fn(&str),
) -> Result<Option<Result<i32, Signal>>, String> {
    let speed = Speed::from_now(factor);
    // Before the fork, while this process has the original vDSO.
    own_plan().map_err(|why| format!("this kernel's vDSO cannot be patched ({why})"))?;
    calls::supported()?;
    let (mut is_patched, mut patched) = std::io::pipe().map_err(|e| format!("cannot create a pipe: {e}"))?;
    let ending: SigSet = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP].into_iter().collect();
    let unblocked = ending.thread_swap_mask(SigmaskHow::SIG_BLOCK).map_err(|e| e.to_string())?;
    // SAFETY: the process has one thread, so the child may do anything.
    let harness = match unsafe { fork() }.map_err(|e| format!("cannot fork: {e}"))? {
        ForkResult::Parent { child } => child,
        ForkResult::Child => {
            drop(patched);
            is_patched.read_exact(&mut [0]).map_err(|_| "the tracer has ended".to_owned())?;
            unblocked.thread_set_mask().map_err(|e| e.to_string())?;
            filter::install()?;
            ordeal_core::speed::note_factor(speed.factor);
            faster::OF_RUN.get_or_init(|| speed);
            without_leak_checks();
            return Ok(None);
        }
    };
    let forward = move || {
        while let Ok(signal) = ending.wait() {
            // An error means that it has just ended.
            _ = kill(harness, signal);
        }
    };
    let mut tracer = Tracer {
        harness: harness.as_raw(),
        speed,
        stopped: HashSet::new(),
        jobs: Jobs::default(),
        signals: Signals::default(),
        warn: Some(warn),
    };
    let ended = tracer.seize_harness().and_then(|()| {
        std::thread::Builder::new().spawn(forward).map_err(|e| format!("cannot start a thread: {e}"))?;
        patched.write_all(&[0]).map_err(|e| e.to_string())?;
        tracer.run()
    });
    ended.map(Some).inspect_err(|_| _ = kill(harness, Signal::SIGKILL))
}

/// LeakSanitizer would end the programs that the harness starts, because it cannot trace them too.
fn without_leak_checks() {
    let mut options = std::env::var_os("LSAN_OPTIONS").unwrap_or_default();
    options.push(":detect_leaks=0");
    // SAFETY: the process has one thread.
    unsafe { std::env::set_var("LSAN_OPTIONS", options) };
}

/// Whether a POSIX timer of the thread counts processor time, which is not faster.
fn counts_processor_time(tid: i32, timer: i32) -> bool {
    clock_of_timer(tid, timer).is_some_and(|clock| {
        matches!(clock, ..0 | libc::CLOCK_PROCESS_CPUTIME_ID | libc::CLOCK_THREAD_CPUTIME_ID)
    })
}

struct Tracer<'w> {
    harness: i32,
    speed: Speed,
    /// The threads that a signal has stopped. In `/proc` they look like those that only wait for the tracer.
    stopped: HashSet<i32>,
    jobs: Jobs,
    signals: Signals,
    /// `None` after the first warning.
    warn: Option<&'w dyn Fn(&str)>,
}

impl Tracer<'_> {
    fn seize_harness(&self) -> Result<(), String> {
        let seized = trace(Trace::Seize, self.harness, OPTIONS as usize);
        seized.and_then(|()| trace(Trace::Interrupt, self.harness, 0)).map_err(|e| {
            format!(
                "tracing processes is not permitted ({e}); a container needs `--cap-add SYS_PTRACE`, and a debugger \
                 must not trace Ordeal"
            )
        })?;
        match sys::wait(self.harness, Instant::now() + FIRST_STOP) {
            Ok(Some(_)) => self.patch(self.harness),
            _ => Err("the harness did not stop for its tracer".to_owned()),
        }
    }

    /// Handles the stops of all threads until the harness has ended.
    fn run(&mut self) -> Result<Result<i32, Signal>, String> {
        loop {
            let (tid, status) = sys::wait_for_any().map_err(|e| format!("cannot wait for processes: {e}"))?;
            if !self.stopped.is_empty() {
                self.stopped.remove(&tid);
            }
            match () {
                () if libc::WIFSTOPPED(status) => self.on_stop(tid, libc::WSTOPSIG(status), status >> 16)?,
                () if tid != self.harness => {
                    self.jobs.on_exit(tid);
                    self.signals.on_exit(tid);
                }
                () if libc::WIFEXITED(status) => return Ok(Ok(libc::WEXITSTATUS(status))),
                () => return Ok(Err(Signal::try_from(libc::WTERMSIG(status)).unwrap_or(Signal::SIGKILL))),
            }
            self.jobs.expire();
        }
    }

    /// Lets a thread continue. Requests of ptrace only fail if it was killed meanwhile.
    fn on_stop(&mut self, tid: i32, signal: i32, event: i32) -> Result<(), String> {
        if event == libc::PTRACE_EVENT_STOP && self.jobs.run_in(tid, &self.speed) {
            return Ok(());
        }
        self.jobs.interrupt_again(tid);
        _ = match (event, signal) {
            (libc::PTRACE_EVENT_SECCOMP, _) => self.on_call(tid),
            // Registers can only be changed after the call.
            (libc::PTRACE_EVENT_EXEC, _) => trace(Trace::Syscall, tid, 0),
            (0, sys::AT_CALL) => return self.patch(tid),
            (0, _) => {
                self.signals.deliver(tid, signal);
                Ok(())
            }
            (libc::PTRACE_EVENT_STOP, signal) if signal != libc::SIGTRAP => {
                self.stopped.insert(tid);
                trace(Trace::Listen, tid, 0)
            }
            _ => trace(Trace::Continue, tid, 0),
        };
        Ok(())
    }

    /// Handles a system call that the filter has stopped.
    fn on_call(&mut self, tid: i32) -> Result<(), Errno> {
        let mut registers = sys::registers(tid)?;
        match registers.orig_rax as i64 {
            tracer_call::CALL if jobs::is_from(self.harness, tid) => {
                // It continues when it has its answer.
                self.jobs.take(PendingRequest::read(tid, &registers), &self.stopped);
                return Ok(());
            }
            libc::SYS_io_uring_setup => {
                if let Some(warn) = self.warn.take() {
                    warn(&format!(
                        "`{}` was refused io_uring, whose timeouts cannot be made faster; if it has no fallback, leave \
                         out --speed",
                        name_of(tid)
                    ));
                }
                (registers.orig_rax, registers.rax) = (u64::MAX, -libc::ENOSYS as u64);
            }
            libc::SYS_timer_settime | libc::SYS_timer_gettime
                if counts_processor_time(tid, registers.rdi as i32) => {}
            _ => {
                self.signals.on_call(tid);
                gate::enter(&mut registers);
            }
        }
        sys::set_registers(tid, &registers)?;
        trace(Trace::Continue, tid, 0)
    }

    /// Makes the clocks of a process faster, and gives it the gate. It must be stopped, and have one thread.
    fn patch(&self, pid: i32) -> Result<(), String> {
        let patched = Session::of_tracer(pid, 0).and_then(|mut session| {
            let placed = place_code(&mut session, pid, self.speed.setting())?;
            gate::place(&mut session, pid, placed.syscall(), &self.speed)?;
            placed.redirect(&mut session)
        });
        match patched {
            Ok(()) | Err(TraceError::Gone) => Ok(()),
            // It may have been killed in a way that looks like another error.
            Err(_) if !crate::kernel::processes::runs(pid) => Ok(()),
            // A process with a slower clock than the others could make a correct system fail.
            Err(TraceError::Failed(why)) => Err(format!("`{}`: {why}", name_of(pid))),
            Err(TraceError::NoVdso | TraceError::Unpatched) => Err(format!("`{}` has no vDSO", name_of(pid))),
        }
    }
}
