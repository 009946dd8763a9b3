//! Why the sandbox is unavailable, and what to do about it.

use std::path::PathBuf;

use nix::errno::Errno;

use super::remedy::{SetupCall, remedy};

/// Why the sandbox is unavailable. The message names the remedy.
#[derive(Debug, thiserror::Error)]
pub enum SandboxError {
    /// The kernel refused a request.
    #[error("cannot {action}: {errno}. {remedy}")]
    Refused {
        /// What was attempted.
        action: &'static str,
        /// What the kernel said.
        errno: Errno,
        /// What to do about it.
        remedy: String,
    },
    /// The capture file cannot be created.
    #[error("cannot create {}: {error}", path.display())]
    Capture {
        /// The file.
        path: PathBuf,
        /// What the file system said.
        error: std::io::Error,
    },
}

impl SandboxError {
    pub(super) fn new(action: &'static str, errno: Errno) -> Self {
        SandboxError::at(SetupCall::Other, action, errno)
    }

    pub(super) fn at(step: SetupCall, action: &'static str, errno: Errno) -> Self {
        SandboxError::Refused { action, errno, remedy: remedy(step, errno) }
    }

    pub(super) fn of_io(action: &'static str, error: &std::io::Error) -> Self {
        SandboxError::new(action, error.raw_os_error().map_or(Errno::EIO, Errno::from_raw))
    }

    /// The error for a switch without packet sockets.
    pub(super) fn packet_socket(errno: Errno) -> Self {
        let do_without = "or avoid the switch: leave out faults on single links and packet capture";
        let remedy = match errno {
            Errno::EAFNOSUPPORT | Errno::ENOPROTOOPT => {
                format!(
                    "This kernel lacks packet sockets (Linux 4.20 or later is required): try `sudo modprobe af_packet`, {do_without}"
                )
            }
            _ => format!(
                "Inside a container, run it with `--cap-add NET_RAW --security-opt seccomp=unconfined`; elsewhere \
                 run as root; {do_without}"
            ),
        };
        SandboxError::Refused { action: "open packet sockets for the switch", errno, remedy }
    }
}
