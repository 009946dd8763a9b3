//! The sandbox: namespaces around a run, which keep it away from the host's network and processes. Files are protected
//! only if the target asks for it.
//!
//! `ordeal run` enters user, mount, IPC, network and PID namespaces before it starts anything (as root, it skips the
//! user namespace). Inside, the harness is process 1: when it exits, for whatever reason, the kernel kills all other
//! processes of the run, and its interfaces, rules and mounts disappear with the last one. Outside, a small parent
//! process forwards signals and returns the exit code. In a faster run, process 1 is the tracer, which ends with the
//! harness.

mod container;
mod disks;
pub(crate) mod dns;
mod enter;
mod error;
mod exec;
mod init;
pub(crate) mod mirror;
mod mount_table;
mod net;
mod netlink;
mod offload;
mod places;
mod read_only;
pub(crate) mod remedy;
mod shell;
mod switch;
pub(crate) mod variables;
mod volumes;

pub use container::enter_container;
pub(crate) use container::{CONTAINER, are_ulimits_granted, hidden};
pub use enter::{Entered, enter, fork_supervised, unblock_signals};
pub use error::SandboxError;
pub(crate) use exec::{AS_ROOT, KEEP_NETWORK, OWN_FILES};
pub use exec::{EXEC_COMMAND, exec_for_harness, exec_in_node};
pub(crate) use init::read_report;
pub use init::{HOME, INIT_COMMAND, THIS_PROGRAM, init_main, wrap};
pub use net::{HARNESS_IP, Network, Wiring, node_ip};
pub(crate) use places::{HOSTS, OWN_TMP, RESOLV_CONF, Replaced, replace_file};
pub(crate) use read_only::WRITABLE;
pub use shell::start_shell;
pub(crate) use volumes::VOLUMES;
