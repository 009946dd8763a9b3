//! Passes a container's output through pipes to its logs.
//!
//! Programs in images open `/dev/stdout` and `/dev/stderr` by name. If those were the log files, that would truncate them.

use std::fs::File;
use std::io::{self, PipeReader, PipeWriter, Read, Write};
use std::os::fd::AsFd;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::unistd::{dup2_stderr, dup2_stdout};

/// The pipes for standard output and error. They are created before a fork; then each side uses its ends.
pub(in crate::sandbox) struct Pipes([(PipeReader, PipeWriter); 2]);

impl Pipes {
    pub(in crate::sandbox) fn new() -> io::Result<Self> {
        Ok(Pipes([io::pipe()?, io::pipe()?]))
    }

    /// Makes them the output of this process.
    pub(in crate::sandbox) fn write_to(self) -> io::Result<()> {
        Ok(dup2_stdout(&self.0[0].1).and_then(|()| dup2_stderr(&self.0[1].1))?)
    }

    /// Copies them to the output of this process, until all writers have ended.
    pub(in crate::sandbox) fn copy(self) -> io::Result<()> {
        let logs = [io::stdout().as_fd().try_clone_to_owned()?, io::stderr().as_fd().try_clone_to_owned()?];
        let mut open = Vec::from_iter(self.0.map(|(reader, _)| reader).into_iter().zip(logs.map(File::from)));
        let mut buffer = vec![0; 1 << 16];
        while !open.is_empty() {
            let mut waited: Vec<_> =
                open.iter().map(|(pipe, _)| PollFd::new(pipe.as_fd(), PollFlags::POLLIN)).collect();
            match poll(&mut waited, PollTimeout::NONE) {
                Ok(_) | Err(Errno::EINTR) => {}
                Err(error) => return Err(error.into()),
            }
            let ready: Vec<bool> = waited.iter().map(|pipe| pipe.any() == Some(true)).collect();
            let mut ready = ready.into_iter();
            open.retain_mut(|(pipe, log)| {
                if ready.next() != Some(true) {
                    return true;
                }
                let read = pipe.read(&mut buffer).unwrap_or(0);
                // A full disk loses output, but does not stop the node.
                let _ = log.write_all(&buffer[..read]);
                read > 0
            });
        }
        Ok(())
    }
}
