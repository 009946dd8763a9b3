//! What several crates need from the operating system: starting the user's programs, files, seccomp filters.

pub mod assertions;
pub mod beneath;
pub mod cache;
pub mod files;
pub mod logs;
pub mod mutex;
pub mod netlink;
pub mod pids;
pub mod process;
pub mod program;
pub mod seccomp;
pub mod secrets;
pub mod signals;
pub mod snapshot;
pub mod syncs;
pub mod tail;
pub mod tcp;
pub mod text;
pub mod threads;
pub mod variables;
