//! Messages between the processes of a test: lines of JSON on a socket, which a child has as its standard input.

use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use ordeal_core::internal::suite::STACKS;
use ordeal_test_decisions::sharing::{MachineUsage, Report, StackEnd};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines};
use tokio::net::unix::{OwnedReadHalf, OwnedWriteHalf};

/// The first argument of a keeper. The run directory follows.
pub const KEEPER_COMMAND: &str = "keep-further-stacks";

/// What the keeper tells the own stack.
#[derive(Serialize, Deserialize)]
pub(crate) enum News {
    Usage(MachineUsage),
    Report(u32, Report),
    Ended(u32, StackEnd),
}

/// The folder of this run that has the runs of its further stacks while they last.
pub(crate) fn running_folder(run: &Path) -> PathBuf {
    run.join(STACKS).join("running")
}

/// Returns a command that runs this program with a socket as its standard input, and the other end of that.
pub(crate) fn connected_command(program: &Path) -> io::Result<(Command, UnixStream)> {
    let (ours, theirs) = UnixStream::pair()?;
    let mut command = Command::new(program);
    // Ctrl-C is for the own stack, which then ends the others.
    command.stdin(OwnedFd::from(theirs)).stdout(Stdio::null()).stderr(Stdio::null()).process_group(0);
    Ok((command, ours))
}

/// The socket of a process that [`connected_command`] has started.
pub(crate) fn to_parent() -> io::Result<UnixStream> {
    Ok(io::stdin().as_fd().try_clone_to_owned()?.into())
}

/// Must be called in a runtime.
pub(crate) fn open(socket: UnixStream) -> io::Result<(Sender, Receiver)> {
    socket.set_nonblocking(true)?;
    let (reader, writer) = tokio::net::UnixStream::from_std(socket)?.into_split();
    Ok((Sender(writer), Receiver(BufReader::new(reader).lines())))
}

/// Dropping it tells the other process that nothing more comes.
pub(crate) struct Sender(OwnedWriteHalf);

impl Sender {
    /// If the other process is gone, the [`Receiver`] shows that.
    pub(crate) async fn send(&mut self, message: &impl Serialize) {
        let line = format!("{}\n", serde_json::json!(message));
        let _ = self.0.write_all(line.as_bytes()).await;
    }
}

pub(crate) struct Receiver(Lines<BufReader<OwnedReadHalf>>);

impl Receiver {
    /// Returns `None` if the other process is gone. It may be cancelled without a loss.
    pub(crate) async fn receive<T: DeserializeOwned>(&mut self) -> Option<T> {
        serde_json::from_str(&self.0.next_line().await.ok()??).ok()
    }
}
