//! A node's init process: a small shim around the node's program.
//!
//! Every node has its own PID, mount, IPC and UTS namespaces. Process 1 of a PID namespace must reap orphans and
//! ignores signals without a handler, which servers are not written for. So the harness runs itself again as process 1.
//! When that shim or the node's main program exits, the kernel kills every process that the node ever started, daemons
//! included.
//!
//! A node keeps only its own [disk](super::disks), and has its own `/tmp` and `/dev/shm`. If it has a
//! [container](super::container), it enters that, and the outer shim copies its output.
//!
//! ```text
//! harness ─► outer shim (waits, reports) ─► inner shim = pid 1 of the node ─► the node's program
//! ```

use std::ffi::{OsStr, OsString};
use std::io::Write;
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use caps::CapSet;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, FdFlag, fcntl};
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::prctl::set_pdeathsig;
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{
    ForkResult, Pid, User, chown, dup2_stdin, fork, getegid, geteuid, pause, sethostname, setsid,
};
use ordeal_core::{Container, Home, Launch};
use ordeal_os::pids::{EARLIER_STARTS, skip_used_pids};
use ordeal_os::program::{CANNOT_START, spawn};
use ordeal_os::snapshot::SetupWrites;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::net::unix::pipe;

use super::container::{
    CONTAINER, Pipes, add_scratch, enter_container, expect_no_links, limit_capabilities, reveal, seed,
    set_ulimits,
};
use super::disks::{forward_calls, unmount_other_disks};
use super::enter::{file_limits, make_mounts_private, mount_proc};
use super::places::{MIRRORED, separate};
use super::read_only::{WRITABLE, restrict};
use super::remedy::for_other_user;
use super::volumes::{self, VOLUMES};

/// The hidden command under which the harness runs itself as a node's init.
pub const INIT_COMMAND: &str = "__init";

/// The environment variable that passes a [`Home`] as JSON to the shim. It is removed before the node's programs start.
pub const HOME: &str = "ORDEAL_NODE_HOME";

/// The variables that only the shim gets.
pub(super) const FOR_INIT: [&str; 6] = [EARLIER_STARTS, MIRRORED, HOME, WRITABLE, VOLUMES, CONTAINER];

/// A command that runs `program` in the network namespace `network` and in new PID, mount, IPC and UTS namespaces. It
/// writes these lines to `report`: `init PID`, the node's init process as seen from the caller's PID namespace, and
/// then `started ` when the program runs or `error WHY` if it could not be started. Lines of
/// `warning TEXT` may come before.
pub fn wrap(
    harness: &OsStr,
    id: &str,
    network: BorrowedFd<'_>,
    report: BorrowedFd<'_>,
    program: &OsStr,
    args: &[String],
) -> Command {
    let mut command = Command::new(harness);
    command
        .arg0("ordeal")
        .arg(INIT_COMMAND)
        .arg(report.as_raw_fd().to_string())
        .arg(id)
        .arg(program)
        .args(args);
    let (network, report) = (network.as_raw_fd(), report.as_raw_fd());
    let limits = file_limits();
    let enter = move || {
        // Lowering a limit always succeeds.
        limits.map_or(Ok(()), |(soft, hard)| setrlimit(Resource::RLIMIT_NOFILE, soft, hard))?;
        enter_namespaces(network, report)
    };
    // SAFETY: between fork and exec the closure only makes system calls.
    unsafe { command.pre_exec(enter) };
    command
}

fn enter_namespaces(network: RawFd, report: RawFd) -> std::io::Result<()> {
    // SAFETY: both descriptors were borrowed from the parent, which holds them open across the spawn.
    let (network, report) = unsafe { (BorrowedFd::borrow_raw(network), BorrowedFd::borrow_raw(report)) };
    setsid()?;
    setns(network, CloneFlags::CLONE_NEWNET)?;
    unshare(
        CloneFlags::CLONE_NEWPID
            | CloneFlags::CLONE_NEWNS
            | CloneFlags::CLONE_NEWIPC
            | CloneFlags::CLONE_NEWUTS,
    )?;
    fcntl(report, FcntlArg::F_SETFD(FdFlag::empty()))?;
    Ok(())
}

/// The shim's main: `__init REPORT_FD ID PROGRAM ARGS…`. Returns the exit code of the node.
pub fn init_main(args: &[OsString]) -> i32 {
    match args {
        [report, id, program, rest @ ..] => {
            let Some(fd) = report.to_str().and_then(|s| s.parse::<RawFd>().ok()) else {
                return 2;
            };
            // SAFETY: the harness passed this descriptor for the shim to own.
            let report = unsafe { OwnedFd::from_raw_fd(fd) };
            shim(report, id, program, rest)
        }
        _ => 2,
    }
}

fn shim(report: OwnedFd, id: &OsStr, program: &OsStr, args: &[OsString]) -> i32 {
    let _ = set_pdeathsig(Signal::SIGKILL);
    let Ok(pipes) = std::env::var_os(CONTAINER).map(|_| Pipes::new()).transpose() else { return 4 };
    // SAFETY: the shim has one thread.
    match unsafe { fork() } {
        Ok(ForkResult::Parent { child }) => {
            send_report(report, &format!("init {child}"));
            let _ = pipes.map(Pipes::copy);
            wait_for(child)
        }
        Ok(ForkResult::Child) => {
            let _ = pipes.map(Pipes::write_to);
            init(report, id, program, args)
        }
        Err(_) => 4,
    }
}

/// Process 1 of the node: starts the program, reaps all children, and exits when the program exits.
fn init(report: OwnedFd, id: &OsStr, program: &OsStr, args: &[OsString]) -> i32 {
    let _ = set_pdeathsig(Signal::SIGKILL);
    let _ = sethostname(id);
    // If the node inherited it, the harness would wait for the node's end.
    let _ = fcntl(&report, FcntlArg::F_SETFD(FdFlag::FD_CLOEXEC));
    let warn = |text: String| {
        _ = report.try_clone().map(|report| send_report(report, &format!("warning {}", text.escape_debug())));
    };
    let started = prepare(program, args, &warn).and_then(|done| {
        drop_capabilities();
        let is_done = done.as_ref().is_some_and(|done| is_idle(program, args) || done.exists());
        Ok((if is_done { Vec::new() } else { start(program, args)? }, done))
    });
    match started {
        Ok((processes, done)) => {
            send_report(report, "started ");
            let code = if processes.is_empty() { 0 } else { wait_for_one_of(&processes) };
            done.filter(|_| code == 0).map_or(code, |done| idle(&done))
        }
        Err(why) => {
            send_report(report, &format!("error {why}"));
            CANNOT_START.into()
        }
    }
}

/// Whether the node only holds tests, and so starts no program.
fn is_idle(program: &OsStr, args: &[OsString]) -> bool {
    args.last().map_or(program, OsString::as_os_str) == ordeal_core::suite::IDLE
}

/// Gives the node its view of the files. If its program runs once, returns the file that says that it has.
fn prepare(program: &OsStr, args: &[OsString], warn: &dyn Fn(String)) -> Result<Option<PathBuf>, String> {
    let disks = make_mounts_private().and_then(|()| mount_proc()).and_then(|()| unmount_other_disks());
    let disks = disks.map_err(|e| e.to_string())?;
    forward_calls(disks.first().map(PathBuf::as_path));
    if let Ok(container) = std::env::var(CONTAINER) {
        let mut container = serde_json::from_str(&container).map_err(|e| e.to_string())?;
        if is_idle(program, args) {
            add_scratch(&mut container)
                .map_err(|e| format!("cannot make room for the files of the tests: {e}"))?;
        }
        return contain(&container, &disks, warn).map_err(|e| e.to_string());
    }
    skip_used_pids();
    let mut texts: Vec<OsString> = std::env::vars_os().map(|(_, value)| value).collect();
    texts.extend([program.to_owned()]);
    texts.extend(args.iter().cloned());
    separate(&texts, disks.clone()).map_err(|e| e.to_string())?;
    let volumes = volumes::mount_all(&disks, warn).map_err(|e| e.to_string())?;
    restrict(volumes, warn).map(|()| None)
}

fn contain(
    container: &Container,
    disks: &[PathBuf],
    warn: &dyn Fn(String),
) -> std::io::Result<Option<PathBuf>> {
    let home = std::env::current_dir()?;
    expect_no_links(container)?;
    container.mounts.iter().try_for_each(|mount| seed(mount, &home, disks, warn))?;
    container.hostname.iter().try_for_each(sethostname)?;
    // The setting belongs to the node's network. Without it, only servers on ports below 1024 fail.
    let _ = std::fs::write("/proc/sys/net/ipv4/ip_unprivileged_port_start", "0");
    let _ = std::fs::write("/proc/sys/net/ipv4/ping_group_range", format!("{0} {0}", getegid()));
    set_ulimits(container);
    enter_container(container)?;
    limit_capabilities(container)?;
    if container.details.service.as_ref().is_some_and(|service| service.stdin_open) {
        let (input, writer) = std::io::pipe()?;
        dup2_stdin(input)?;
        // It stays open as long as the node runs.
        std::mem::forget(writer);
    }
    // Programs log to `/proc/1/fd/1`, which they may only open if this process has no more capabilities than they.
    let mut theirs = caps::read(None, CapSet::Bounding).map_err(std::io::Error::other)?;
    theirs.retain(|_| geteuid().is_root());
    for set in [CapSet::Effective, CapSet::Permitted] {
        caps::set(None, set, &theirs).map_err(std::io::Error::other)?;
    }
    // A change of namespaces may have cleared it.
    let _ = set_pdeathsig(Signal::SIGKILL);
    Ok(container.done())
}

/// Notes that the node's job has succeeded, and keeps the node alive with a process that faults can signal.
fn idle(done: &Path) -> i32 {
    // SAFETY: the shim has one thread.
    match unsafe { fork() } {
        Ok(ForkResult::Parent { child }) if std::fs::write(done, "").is_ok() => wait_for(child),
        Ok(ForkResult::Child) => loop {
            pause();
        },
        _ => 4,
    }
}

/// Keeps the programs that this process starts from inheriting the harness's capabilities.
pub(super) fn drop_capabilities() {
    if !geteuid().is_root() {
        for set in [CapSet::Ambient, CapSet::Inheritable] {
            let _ = caps::clear(None, set);
        }
    }
}

/// Starts the node's main program, and the programs that it needs before and alongside it.
fn start(program: &OsStr, args: &[OsString]) -> Result<Vec<Pid>, String> {
    let home: Home = match std::env::var(HOME) {
        Ok(text) => {
            serde_json::from_str(&text).map_err(|e| format!("cannot read what the node needs: {e}"))?
        }
        Err(_) => Home::default(),
    };
    let user = match &home.user {
        Some(name) if geteuid().is_root() => Some(find_user(name)?),
        _ => None,
    };
    let prepared = |mut command: Command| {
        for name in FOR_INIT {
            command.env_remove(name);
        }
        if let Some(user) = &user {
            command.uid(user.uid.as_raw()).gid(user.gid.as_raw());
        }
        command
    };
    for (path, text) in &home.files {
        write_once(path, text, user.as_ref()).map_err(|e| format!("cannot write {}: {e}", path.display()))?;
    }
    let other = |launch: &Launch| {
        let mut command = Command::new(&launch.program);
        command.args(&launch.args).env_clear().envs(launch.env.iter().map(|(name, value)| (name, value)));
        prepared(command)
    };
    let written = if home.before.is_empty() { None } else { SetupWrites::begin(Path::new("data")) };
    for launch in &home.before {
        let status = launched(other(launch))?.wait().map_err(|e| e.to_string())?;
        if !status.success() {
            return Err(format!(
                "{} failed, so the node was not started: {status}. `before` must also succeed at a restart",
                launch.program.display()
            ));
        }
    }
    if let Some(written) = written {
        written.sync();
    }
    let mut main = Command::new(program);
    if program == THIS_PROGRAM {
        // The name in process lists.
        main.arg0("ordeal");
    }
    reveal(main.args(args), std::env::vars_os());
    // Must be the first long-running child: faults identify the main program by that.
    let mut processes = vec![launched(prepared(main))?];
    for launch in &home.beside {
        processes.push(launched(other(launch))?);
    }
    Ok(processes.iter().map(|process| Pid::from_raw(process.id() as i32)).collect())
}

fn launched(mut command: Command) -> Result<Child, String> {
    spawn(&mut command).map_err(|e| format!("cannot start {}: {e}", command.get_program().display()))
}

/// Whether a directory's permissions let the user pass through it.
fn may_enter(folder: &Path, user: &User) -> bool {
    let Ok(metadata) = folder.metadata() else { return false };
    let bit = match () {
        () if metadata.uid() == user.uid.as_raw() => 0o100,
        () if metadata.gid() == user.gid.as_raw() => 0o010,
        () => 0o001,
    };
    metadata.mode() & bit != 0
}

fn find_user(name: &str) -> Result<User, String> {
    let found = User::from_name(name).map_err(|e| format!("cannot look up the user {name}: {e}"))?;
    let user = found.ok_or_else(|| format!("there is no user {name} on this machine"))?;
    let home = std::env::current_dir().map_err(|e| format!("cannot find the node's directory: {e}"))?;
    if let Some(shut) = home.ancestors().find(|folder| !may_enter(folder, &user)) {
        return Err(format!(
            "the user {name} cannot enter {}, which contains the run: `chmod o+x` it, or choose another directory with `--out`",
            shut.display()
        ));
    }
    // The node must own its data directory.
    let data = Path::new("data");
    chown(data, Some(user.uid), Some(user.gid)).map_err(|e| {
        format!("cannot make {name} the owner of the node's data: {e}. {}", for_other_user(e))
    })?;
    Ok(user)
}

/// Writes a file unless it exists, and syncs it so that it survives a power loss.
fn write_once(path: &Path, text: &str, user: Option<&User>) -> std::io::Result<()> {
    let folder = path.parent().unwrap_or(Path::new("/"));
    std::fs::create_dir_all(folder)?;
    match std::fs::File::create_new(path) {
        Ok(mut file) => {
            file.write_all(text.as_bytes())?;
            file.sync_all()?;
            std::fs::File::open(folder)?.sync_all()?;
        }
        Err(e) if e.kind() == std::io::ErrorKind::AlreadyExists => return Ok(()),
        Err(e) => return Err(e),
    }
    Ok(user.map_or(Ok(()), |user| chown(path, Some(user.uid), Some(user.gid)))?)
}

/// The harness's own executable, even if its file has been replaced by another build.
pub const THIS_PROGRAM: &str = ordeal_core::THIS_PROGRAM;

/// Reports a line to the harness, which may have exited, and closes the pipe. Both shims write to one pipe, so a line
/// must be written at once.
fn send_report(report: OwnedFd, line: &str) {
    let _ = std::fs::File::from(report).write_all(format!("{line}\n").as_bytes());
}

/// Reads the reports of a node's shims, in either order: the process id of its init process, and that its program was
/// started.
pub(crate) async fn read_report(report: pipe::Receiver, warn: impl Fn(&str)) -> Result<i32, String> {
    let mut init = None;
    let mut started = false;
    let mut lines = BufReader::new(report).lines();
    while let Some(line) = lines.next_line().await.map_err(|e| e.to_string())? {
        match line.split_once(' ') {
            Some(("init", pid)) => init = pid.parse().ok(),
            Some(("started", _)) => started = true,
            Some(("warning", text)) => warn(text),
            Some(("error", why)) => return Err(why.to_owned()),
            _ => {}
        }
    }
    init.filter(|_| started).ok_or_else(|| "its init process did not start".to_owned())
}

fn wait_for(child: Pid) -> i32 {
    wait_for_one_of(&[child])
}

/// Reaps all children until one of these has exited, and returns its exit code.
fn wait_for_one_of(children: &[Pid]) -> i32 {
    loop {
        match waitpid(None, None) {
            Ok(WaitStatus::Exited(pid, code)) if children.contains(&pid) => return code,
            Ok(WaitStatus::Signaled(pid, signal, _)) if children.contains(&pid) => {
                return 128 + signal as i32;
            }
            Ok(_) | Err(Errno::EINTR) => {}
            Err(_) => return 4,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_private_folder_cannot_be_entered_by_other_users() {
        let folder = tempfile::tempdir().unwrap();
        let nobody = User::from_name("nobody").unwrap().unwrap();
        let only_owner = std::os::unix::fs::PermissionsExt::from_mode(0o700);
        std::fs::set_permissions(folder.path(), only_owner).unwrap();
        assert!(!may_enter(folder.path(), &nobody));
        assert!(may_enter(Path::new("/"), &nobody));
    }
}
