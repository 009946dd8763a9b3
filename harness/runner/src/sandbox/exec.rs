//! Runs a command in the namespaces of a node: it sees the node's network, processes, host name, files and clock.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Write};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command};

use nix::sched::{CloneFlags, setns};
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::{Pid, getpgid, setpgid};
use ordeal_core::Container;
use ordeal_os::program::{exit_code, spawn};

use super::container::{
    CONTAINER, appear_as_root, enter_own_files, ignore_changes_of_user, limit_capabilities, reveal,
    set_ulimits,
};
use super::disks::forward_calls;
use super::init::{FOR_INIT, drop_capabilities};
use super::variables::{LIST_ENTRIES, ListEntry};

/// The hidden command under which the harness runs itself for this: `__exec INIT_PID DIR PROGRAM ARGS…`.
pub const EXEC_COMMAND: &str = "__exec";

/// If this variable is set for that command, the program appears to be root in its container.
pub(crate) const AS_ROOT: &str = "ORDEAL_EXEC_AS_ROOT";
/// If this one is set, the program's changes to the files of its container are gone for the next such program.
pub(crate) const OWN_FILES: &str = "ORDEAL_EXEC_OWN_FILES";

const NAMESPACES: [&str; 5] = ["net", "uts", "ipc", "pid", "mnt"];
/// That of a container comes last, because the capabilities to enter the others end there.
const USER_NAMESPACE: &str = "user";
/// If this variable is set, the program stays in the caller's network.
pub(crate) const KEEP_NETWORK: &str = "ORDEAL_EXEC_KEEP_NETWORK";

/// Runs a program in the node with this init process, and returns its exit code. It starts in the directory `dir`, or in
/// that of the node's image. The caller must be inside the sandbox and have one thread. It stays in the node's namespaces.
///
/// # Errors
/// If the node cannot be entered, or the program cannot be started.
pub fn exec_in_node(init_pid: i32, dir: &Path, program: &OsString, args: &[OsString]) -> io::Result<i32> {
    let mut child = start(init_pid, dir, program, args)?;
    // The terminal sends these to the program too, which decides whether they end it.
    SigSet::from_iter([Signal::SIGINT, Signal::SIGQUIT]).thread_block()?;
    child.wait().map(exit_code)
}

/// The same for a caller whose process group the harness may kill. The caller leaves that group, because a node cannot
/// end until someone has reaped the program.
///
/// # Errors
/// As [`exec_in_node`].
pub fn exec_for_harness(init_pid: i32, dir: &Path, program: &OsString, args: &[OsString]) -> io::Result<i32> {
    let mut child = start(init_pid, dir, program, args)?;
    let _ = getpgid(Some(Pid::parent())).and_then(|group| setpgid(Pid::from_raw(0), group));
    child.wait().map(exit_code)
}

fn start(init_pid: i32, dir: &Path, program: &OsString, args: &[OsString]) -> io::Result<Child> {
    let context = |what: String| move |e: io::Error| io::Error::new(e.kind(), format!("cannot {what}: {e}"));
    // The node's variables include those with which clock faults reach new processes.
    let environ =
        std::fs::read(format!("/proc/{init_pid}/environ")).map_err(context("enter the node".to_owned()))?;
    let variables = environ.split(|byte| *byte == 0).filter_map(|entry| {
        let (name, value) = entry.split_at(entry.iter().position(|byte| *byte == b'=')?);
        Some((OsStr::from_bytes(name), OsStr::from_bytes(&value[1..])))
    });
    let mut variables: BTreeMap<&OsStr, &OsStr> = variables.collect();
    let container =
        variables.get(OsStr::new(CONTAINER)).map(|json| serde_json::from_str(&json.to_string_lossy()));
    let container: Option<Container> = container.transpose()?;
    variables.retain(|name, _| {
        !FOR_INIT.iter().any(|own| own == name) && (*name != "PATH" || container.is_some())
    });
    container.iter().for_each(set_ulimits);
    enter(init_pid, dir, container.is_some()).map_err(context("enter the node".to_owned()))?;

    let mut command = Command::new(program);
    if let Some(container) = &container {
        limit_capabilities(container)?;
        if std::env::var_os(OWN_FILES).is_some() {
            let container = container.clone();
            let enter = move || {
                if let Err(error) = enter_own_files(&container) {
                    // Most suites pass nevertheless, and the output of the others should say why they do not.
                    let _ = writeln!(
                        io::stderr(),
                        "ordeal: the files of earlier repetitions are still here: {error}"
                    );
                }
                Ok(())
            };
            // SAFETY: this process has one thread, so its child may do anything. Only the child is in the node's `/proc`.
            unsafe { command.pre_exec(enter) };
        }
        if std::env::var_os(AS_ROOT).is_some() {
            // SAFETY: this process has one thread, so its child may do anything. Only the child is in the node's `/proc`.
            unsafe { command.pre_exec(appear_as_root) };
        }
        command.env_clear().envs(std::env::var_os("TERM").map(|terminal| ("TERM", terminal)));
    }
    let dir = container.as_ref().map_or(dir, |container| &container.workdir);
    reveal(command.args(args).current_dir(dir).envs(&variables).env("PWD", dir), variables.iter());
    if let Ok(entries) = std::env::var(LIST_ENTRIES) {
        for entry in ListEntry::decode(&entries)? {
            let inherited = if container.is_some() { None } else { std::env::var_os(&entry.variable) };
            entry.append(command.env_remove(LIST_ENTRIES), inherited);
        }
    }
    spawn(&mut command).map_err(context(format!("start {}", program.display())))
}

fn enter(init_pid: i32, data_dir: &Path, is_container: bool) -> io::Result<()> {
    // All are opened first, because the node has another `/proc`.
    let names = NAMESPACES.into_iter().chain(is_container.then_some(USER_NAMESPACE));
    let namespaces: Vec<File> =
        names.map(|name| File::open(format!("/proc/{init_pid}/ns/{name}"))).collect::<Result<_, _>>()?;
    let kept = std::env::var_os(KEEP_NETWORK).map(|_| File::open("/proc/self/ns/net")).transpose()?;
    // This needs the node's network, and the files outside its container.
    setns(&namespaces[0], CloneFlags::CLONE_NEWNET)?;
    forward_calls(Some(data_dir));
    kept.into_iter().try_for_each(|network| setns(network, CloneFlags::CLONE_NEWNET))?;
    namespaces.into_iter().skip(1).try_for_each(|namespace| setns(namespace, CloneFlags::empty()))?;
    drop_capabilities();
    if is_container { ignore_changes_of_user() } else { Ok(()) }
}
