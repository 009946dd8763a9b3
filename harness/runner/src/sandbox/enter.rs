//! Entering the sandbox.

use std::os::fd::{AsFd, OwnedFd};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use caps::{CapSet, Capability};
use nix::errno::Errno;
use nix::mount::{MsFlags, mount};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::resource::{Resource, getrlimit, rlim_t};
use nix::sys::signal::{SigHandler, SigSet, Signal, kill, signal};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{ForkResult, Pid, fork, getegid, geteuid, pipe, setpgid};

use super::SandboxError;
use super::remedy::SetupCall;

/// The side of the sandbox on which [`enter`] returned.
#[derive(Debug)]
pub enum Entered {
    /// Inside, as process 1: continue with the run.
    Inside,
    /// Outside, after everything inside has ended: exit with this code, or report the signal that killed the inside.
    Outside(Result<i32, Signal>),
}

/// How long a thread that has done its work may take to end on a busy machine.
const THREAD_EXIT_TIMEOUT: Duration = Duration::from_secs(3);

/// The capabilities that the harness needs inside its user namespace, and passes on to helpers such as iptables.
const CAPABILITIES: [Capability; 6] = [
    Capability::CAP_NET_ADMIN,
    Capability::CAP_NET_RAW,
    Capability::CAP_NET_BIND_SERVICE,
    Capability::CAP_SYS_ADMIN,
    Capability::CAP_SYS_CHROOT,
    Capability::CAP_SYS_PTRACE,
];

/// The soft and hard limits of open files with which the harness was started. Faults may raise the harness's own
/// limits, which must not affect nodes.
static FILE_LIMITS: OnceLock<(rlim_t, rlim_t)> = OnceLock::new();

/// The limits of open files for nodes; `None` outside the sandbox.
pub(super) fn file_limits() -> Option<(rlim_t, rlim_t)> {
    FILE_LIMITS.get().copied()
}

/// Enters the sandbox. Like `fork`, it returns twice: inside and, after the inside has ended, outside.
///
/// Must be called first thing in `main`, while the process has one thread.
///
/// # Errors
/// If the kernel refuses a namespace; the error names the remedy. Some refusals occur only inside, so handle errors on
/// both sides.
pub fn enter() -> Result<Entered, SandboxError> {
    if let Ok(limits) = getrlimit(Resource::RLIMIT_NOFILE) {
        let _ = FILE_LIMITS.set(limits);
    }
    let root = geteuid().is_root();
    let ids = (geteuid().as_raw(), getegid().as_raw());
    let rest = CloneFlags::CLONE_NEWNS
        | CloneFlags::CLONE_NEWNET
        | CloneFlags::CLONE_NEWIPC
        | CloneFlags::CLONE_NEWPID;
    // Root may lack capabilities (in a container), but still be allowed a user namespace. CAP_NET_ADMIN is checked
    // here, because networks need it only later, when it is too late to create one.
    let own_user = !root || !has(Capability::CAP_NET_ADMIN) || unshare(rest).is_err();
    if own_user {
        unshare_with_user(rest)
            .map_err(|e| SandboxError::at(SetupCall::CreateNamespaces, "create namespaces", e))?;
        // Users are mapped to themselves: some servers refuse to run as root.
        map_user(ids, ids)?;
    }
    let entered = fork_ending_by(Signal::SIGKILL)?;
    if matches!(entered, Entered::Inside) {
        settle_in(own_user && !root)?;
    }
    Ok(entered)
}

/// Creates these namespaces in a new user namespace. The kernel refuses that to a process with several threads, so this
/// waits for one that is about to end, such as the reader of a program that was tried out.
fn unshare_with_user(others: CloneFlags) -> nix::Result<()> {
    let deadline = Instant::now() + THREAD_EXIT_TIMEOUT;
    loop {
        match unshare(others | CloneFlags::CLONE_NEWUSER) {
            Err(Errno::EINVAL) if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(5)),
            result => return result,
        }
    }
}

/// Continues in a child process that ends with its parent. The parent passes on signals, and returns when the child has
/// ended. A process can enter only one sandbox, so this is how it tries several.
///
/// Must be called while the process has one thread.
///
/// # Errors
/// If the kernel refuses a process.
pub fn fork_supervised() -> Result<Entered, SandboxError> {
    // At this signal, the child kills its own sandbox, and can still tidy up after it.
    fork_ending_by(ordeal_os::signals::to_stop(Signal::SIGQUIT))
}

/// Lets signals reach a parent again that goes on after its child has ended.
pub fn unblock_signals() {
    let _ = waited_signals().thread_unblock();
}

/// `last` is what the child gets if it must end at once.
fn fork_ending_by(last: Signal) -> Result<Entered, SandboxError> {
    // If the parent ignored SIGCHLD, the end of the child would not be reported.
    // SAFETY: the default action runs no code of this program.
    let _ = unsafe { signal(Signal::SIGCHLD, SigHandler::SigDfl) };
    let waited = waited_signals();
    let _ = waited.thread_block();
    let (alive_inside, alive_outside) = pipe().map_err(|e| SandboxError::new("create a pipe", e))?;
    // SAFETY: the process has one thread, so the child may do anything.
    match unsafe { fork() }.map_err(|e| SandboxError::new("fork", e))? {
        ForkResult::Parent { child } => {
            drop(alive_inside);
            let end = supervise(child, &waited, last);
            drop(alive_outside);
            Ok(Entered::Outside(end))
        }
        ForkResult::Child => {
            drop(alive_outside);
            let _ = waited.thread_unblock();
            tie_to(&alive_inside)?;
            Ok(Entered::Inside)
        }
    }
}

fn has(power: Capability) -> bool {
    caps::has_cap(None, CapSet::Effective, power).unwrap_or(true)
}

/// Gives a new user namespace its one user and group: those that the process had `outside`.
pub(super) fn map_user(inside: (u32, u32), outside: (u32, u32)) -> Result<(), SandboxError> {
    write_own("setgroups", "deny")?;
    write_own("uid_map", &format!("{} {} 1", inside.0, outside.0))?;
    write_own("gid_map", &format!("{} {} 1", inside.1, outside.1))
}

fn write_own(file: &str, text: &str) -> Result<(), SandboxError> {
    std::fs::write(format!("/proc/self/{file}"), text)
        .map_err(|e| SandboxError::of_io("map the user into the namespace", &e))
}

/// Makes this process exit with its parent, and gives it a separate process group, because the parent forwards Ctrl-C.
fn tie_to(parent: &OwnedFd) -> Result<(), SandboxError> {
    set_pdeathsig(Signal::SIGKILL).map_err(|e| SandboxError::new("tie the sandbox to its parent", e))?;
    // The parent may have died before this took effect; then its end of the pipe is closed.
    let mut fds = [PollFd::new(parent.as_fd(), PollFlags::empty())];
    if poll(&mut fds, PollTimeout::ZERO).unwrap_or(0) > 0 {
        std::process::exit(4);
    }
    let _ = setpgid(Pid::from_raw(0), Pid::from_raw(0));
    Ok(())
}

/// Sets up the inside: private mounts, a /proc for the new PID namespace, and capabilities that survive an exec.
fn settle_in(raise: bool) -> Result<(), SandboxError> {
    make_mounts_private()?;
    mount_proc()?;
    if raise {
        for power in CAPABILITIES {
            let raised = caps::raise(None, CapSet::Inheritable, power)
                .and_then(|()| caps::raise(None, CapSet::Ambient, power));
            raised.map_err(|_| {
                SandboxError::new("keep capabilities inside the user namespace", Errno::EPERM)
            })?;
        }
    }
    Ok(())
}

pub(super) fn make_mounts_private() -> Result<(), SandboxError> {
    mount(None::<&str>, "/", None::<&str>, MsFlags::MS_REC | MsFlags::MS_PRIVATE, None::<&str>)
        .map_err(|e| SandboxError::new("make mounts private", e))
}

pub(super) fn mount_proc() -> Result<(), SandboxError> {
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    mount(Some("proc"), "/proc", Some("proc"), flags, None::<&str>)
        .map_err(|e| SandboxError::at(SetupCall::MountProc, "mount /proc inside the sandbox", e))
}

fn waited_signals() -> SigSet {
    let all = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP, Signal::SIGQUIT, Signal::SIGCHLD];
    // A signal that is blocked would arrive even if it is ignored.
    all.into_iter().filter(|signal| !ordeal_os::signals::is_ignored(*signal)).collect()
}

/// Forwards signals to the child until it exits. The third signal, or SIGQUIT, becomes `last`.
fn supervise(child: Pid, signals: &SigSet, last: Signal) -> Result<i32, Signal> {
    let mut asked = 0;
    loop {
        match waitpid(child, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(_, code)) => return Ok(code),
            Ok(WaitStatus::Signaled(_, signal, _)) => return Err(signal),
            Ok(_) | Err(Errno::EINTR) => {}
            Err(_) => return Err(Signal::SIGKILL),
        }
        match signals.wait() {
            Ok(Signal::SIGCHLD) => {}
            Ok(signal) => {
                asked += 1;
                let at_once = asked > 2 || signal == Signal::SIGQUIT;
                let _ = kill(child, if at_once { last } else { signal });
            }
            Err(_) => std::thread::sleep(Duration::from_millis(10)),
        }
    }
}
