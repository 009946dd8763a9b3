//! Runs a command inside a node, or in the clients' network, and collects its output.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::{Pid, getpgid};
use ordeal_core::speed::in_real_time;
use ordeal_os::program::{command, exit_code, spawn_async};
use ordeal_os::tail::Tail;
use tokio::io::AsyncRead;

use crate::CallError;
use crate::sandbox::EXEC_COMMAND;

/// How much of the end of each stream is kept.
const OUTPUT_BYTES_MAX: usize = 1 << 20;
/// How long output may still arrive after the command has exited.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a command may take to enter its node, and how often that is checked.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(30);
const LEAVE_POLL: Duration = Duration::from_millis(10);
/// How long a daemon may take to leave the group of the command that has started it.
const DETACH_TIMEOUT: Duration = Duration::from_secs(3);

/// How a command ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommandOutput {
    /// Its exit code, or 128 plus the signal that ended it.
    pub exit_code: i32,
    /// The last MiB of its standard output.
    pub stdout: String,
    /// The last MiB of its standard error.
    pub stderr: String,
}

/// Kills a process group when it is dropped.
pub struct Group {
    leader: Pid,
    /// Whether the leader leaves the group once it has started its program in a node. It must not be killed before: nobody
    /// else would reap that program, and the node could never end.
    is_leader_leaving: bool,
}

impl Group {
    /// That which this command has started.
    pub fn of(command: &Command, child: &tokio::process::Child) -> Option<Group> {
        let is_leader_leaving = command.get_args().next().is_some_and(|first| first == EXEC_COMMAND);
        child.id().map(|pid| Group { leader: Pid::from_raw(pid as i32), is_leader_leaving })
    }

    /// Waits briefly for the group to become empty. A daemon forks before it leaves the group, so it may still be there
    /// when the command exits.
    pub async fn let_daemons_detach(&self) {
        let deadline = Instant::now() + in_real_time(DETACH_TIMEOUT);
        while killpg(self.leader, None).is_ok() && Instant::now() < deadline {
            tokio::time::sleep(LEAVE_POLL).await;
        }
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        let leader = self.leader;
        let has_left = move || getpgid(Some(leader)) != Ok(leader);
        // An error means that all its processes have exited.
        let kill = move || _ = killpg(leader, Signal::SIGKILL);
        if !self.is_leader_leaving || has_left() {
            return kill();
        }
        std::thread::spawn(move || {
            let deadline = Instant::now() + in_real_time(LEAVE_TIMEOUT);
            while !has_left() && Instant::now() < deadline {
                std::thread::sleep(LEAVE_POLL);
            }
            kill();
        });
    }
}

/// The command that runs a program in the node with this init process.
pub(crate) fn in_node(harness: &Path, init_pid: i32, data_dir: &Path, program: &str) -> Command {
    let mut command = command(harness);
    command.arg(EXEC_COMMAND).arg(init_pid.to_string()).arg(data_dir).arg(program);
    command
}

/// Runs the command of `program` with these arguments. What it leaves running is killed.
pub(crate) async fn collect(
    command: Command,
    (program, args): (&str, &[String]),
    timeout: Duration,
) -> Result<CommandOutput, CallError> {
    let mut command = tokio::process::Command::from(command);
    command.args(args).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
    let failed = |error| CallError::Command { program: program.to_owned(), error };
    let mut child = spawn_async(&mut command).map_err(failed)?;
    let group = Group::of(command.as_std(), &child);
    let stdout = tokio::spawn(tail(child.stdout.take()));
    let stderr = tokio::spawn(tail(child.stderr.take()));
    let status = tokio::time::timeout(timeout, child.wait()).await;
    drop(group);
    let status =
        status.map_err(|_| CallError::Timeout { program: program.to_owned(), timeout })?.map_err(failed)?;
    // A daemon may have left the group with the pipes.
    let text = async |reader| tokio::time::timeout(DRAIN_TIMEOUT, reader).await.ok().and_then(Result::ok);
    Ok(CommandOutput {
        exit_code: exit_code(status),
        stdout: text(stdout).await.unwrap_or_default(),
        stderr: text(stderr).await.unwrap_or_default(),
    })
}

async fn tail(pipe: Option<impl AsyncRead + Unpin>) -> String {
    let mut tail = Tail::new(OUTPUT_BYTES_MAX);
    tail.read(pipe).await;
    tail.text()
}
