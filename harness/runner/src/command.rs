//! Runs a command inside a node, or in the clients' network, and collects its output.

use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use ordeal_core::PROXY_VARIABLES;
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::process::Command;

use crate::CallError;
use crate::sandbox::EXEC_COMMAND;

/// How much of the end of each stream is kept.
const OUTPUT_BYTES_MAX: usize = 1 << 20;
/// How long output may still arrive after the command has exited.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// How a command ended.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CommandOutput {
    /// Its exit code, or 128 plus the signal that ended it.
    pub exit_code: i32,
    /// The last MiB of its standard output.
    pub stdout: String,
    /// The last MiB of its standard error.
    pub stderr: String,
}

/// Kills a process group when it is dropped.
struct Group(Pid);

impl Drop for Group {
    fn drop(&mut self) {
        // An error means that all its processes have exited.
        let _ = killpg(self.0, Signal::SIGKILL);
    }
}

/// The command that runs a program in the node with this init process.
pub(crate) fn in_node(harness: &Path, init_pid: i32, data_dir: &Path, program: &str) -> Command {
    let mut command = Command::new(harness);
    command.arg(EXEC_COMMAND).arg(init_pid.to_string()).arg(data_dir).arg(program);
    command
}

/// Runs the command of `program` with these arguments. What it leaves running is killed.
pub(crate) async fn collect(
    mut command: Command,
    (program, args): (&str, &[String]),
    timeout: Duration,
) -> Result<CommandOutput, CallError> {
    for name in PROXY_VARIABLES {
        command.env_remove(name);
    }
    command.args(args).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).process_group(0);
    let failed = |error| CallError::Command { program: program.to_owned(), error };
    let mut child = command.spawn().map_err(failed)?;
    let group = child.id().map(|pid| Group(Pid::from_raw(pid as i32)));
    let readers = (tokio::spawn(tail(child.stdout.take())), tokio::spawn(tail(child.stderr.take())));
    let status = tokio::time::timeout(timeout, child.wait()).await;
    drop(group);
    let status =
        status.map_err(|_| CallError::Timeout { program: program.to_owned(), timeout })?.map_err(failed)?;
    // A daemon may have left the group with the pipes.
    let text = async |reader| tokio::time::timeout(DRAIN_TIMEOUT, reader).await.ok().and_then(Result::ok);
    Ok(CommandOutput {
        exit_code: status.code().unwrap_or_else(|| 128 + status.signal().unwrap_or(0)),
        stdout: text(readers.0).await.unwrap_or_default(),
        stderr: text(readers.1).await.unwrap_or_default(),
    })
}

/// Reads a stream until it ends, and returns its end.
async fn tail(stream: Option<impl AsyncRead + Unpin>) -> String {
    let mut bytes = Vec::new();
    if let Some(mut stream) = stream {
        while stream.read_buf(&mut bytes).await.is_ok_and(|read| read > 0) {
            if bytes.len() > 2 * OUTPUT_BYTES_MAX {
                bytes.drain(..bytes.len() - OUTPUT_BYTES_MAX);
            }
        }
    }
    String::from_utf8_lossy(&bytes[bytes.len().saturating_sub(OUTPUT_BYTES_MAX)..]).into_owned()
}
