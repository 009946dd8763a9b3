//! Runs a shell command as a node's program is run, but without a cluster: its network has only the loopback interface.

use std::fs::File;
use std::io;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use nix::net::if_::if_nametoindex;
use nix::unistd::Pid;
use ordeal_core::{DATA_MOUNT, PROXY_VARIABLES};
use ordeal_os::pids::EARLIER_STARTS;
use ordeal_os::signals::restore_defaults;
use tokio::net::unix::pipe;
use tokio::process::{Child, Command};

use super::init::{THIS_PROGRAM, read_report, wrap};
use super::netlink::Netlink;
use super::places::MIRRORED;

/// Starts a script in `home/data`, which it sees at [`DATA_MOUNT`], with these standard streams. All its processes end
/// with it, or when the child is dropped. The caller must be inside the sandbox. Also returns its init process.
///
/// It gets the process ids that follow `earlier_starts`. If directories are `mirrored`, `home/data` holds a copy of each
/// and the data directory, under their absolute paths.
///
/// # Errors
/// If the kernel refuses a part of that.
pub async fn start_shell(
    script: &str,
    home: &Path,
    earlier_starts: u64,
    mirrored: &[PathBuf],
    [stdin, stdout, stderr]: [Stdio; 3],
) -> io::Result<(Child, Pid)> {
    Netlink::open()?.up(if_nametoindex("lo")?)?;
    let network = File::open("/proc/thread-self/ns/net")?;
    let (reporter, report) = pipe::pipe()?;
    let args = ["-c".to_owned(), format!("cd {DATA_MOUNT} || exit; {script}")];
    let mut shim = wrap(
        THIS_PROGRAM.as_ref(),
        "localhost",
        network.as_fd(),
        reporter.as_fd(),
        "/bin/sh".as_ref(),
        &args,
    );
    restore_defaults(&mut shim);
    let mut command = Command::from(shim);
    for name in PROXY_VARIABLES {
        command.env_remove(name);
    }
    // Otherwise Python's lines would arrive long after what they report.
    command.env("PYTHONUNBUFFERED", "1");
    command.env(EARLIER_STARTS, earlier_starts.to_string());
    if !mirrored.is_empty() {
        command.env(MIRRORED, serde_json::to_string(mirrored)?);
    }
    let child =
        command.current_dir(home).stdin(stdin).stdout(stdout).stderr(stderr).kill_on_drop(true).spawn()?;
    drop(reporter);
    let init = read_report(report, |_| ()).await.map_err(io::Error::other)?;
    Ok((child, Pid::from_raw(init)))
}
