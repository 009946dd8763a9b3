//! Runs a command in the namespaces of a node: it sees the node's network, processes, host name, files and clock.

use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Command;

use nix::sched::{CloneFlags, setns};
use nix::sys::signal::{SigSet, Signal};

use super::init::{HOME, drop_capabilities};
use super::read_only::WRITABLE;

/// The hidden command under which the harness runs itself for this: `__exec INIT_PID DIR PROGRAM ARGS…`.
pub const EXEC_COMMAND: &str = "__exec";

/// The mount namespace comes last, because it has another `/proc`.
const NAMESPACES: [&str; 5] = ["net", "uts", "ipc", "pid", "mnt"];

/// Runs a program in the node with this init process, in the directory `dir`, and returns its exit code. The caller must
/// be inside the sandbox and have one thread. It stays in the node's namespaces.
///
/// # Errors
/// If the node cannot be entered, or the program cannot be started.
pub fn exec_in_node(init_pid: i32, dir: &Path, program: &OsString, args: &[OsString]) -> io::Result<i32> {
    let context = |what: String| move |e: io::Error| io::Error::new(e.kind(), format!("cannot {what}: {e}"));
    // The node's variables include those with which clock faults reach new processes.
    let environ =
        std::fs::read(format!("/proc/{init_pid}/environ")).map_err(context("enter the node".to_owned()))?;
    let variables = environ.split(|byte| *byte == 0).filter_map(|entry| {
        let (name, value) = entry.split_at(entry.iter().position(|byte| *byte == b'=')?);
        Some((OsStr::from_bytes(name), OsStr::from_bytes(&value[1..])))
    });
    let variables = variables.filter(|(name, _)| !["PATH", HOME, WRITABLE].iter().any(|own| own == name));
    for name in NAMESPACES {
        let namespace = File::open(format!("/proc/{init_pid}/ns/{name}"));
        let entered = namespace.and_then(|namespace| Ok(setns(namespace, CloneFlags::empty())?));
        entered.map_err(context("enter the node".to_owned()))?;
    }
    drop_capabilities();
    let child = Command::new(program).args(args).current_dir(dir).envs(variables).env("PWD", dir).spawn();
    let mut child = child.map_err(context(format!("start {}", program.display())))?;
    // The terminal sends these to the program too, which decides whether they end it.
    SigSet::from_iter([Signal::SIGINT, Signal::SIGQUIT]).thread_block()?;
    let status = child.wait()?;
    Ok(status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or(0)))
}
