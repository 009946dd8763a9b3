//! Explains failures under a memory limit (`ulimit -v`). A program that cannot allocate is aborted, so the work runs in
//! a child process, and this one reports how it ended.

use std::os::unix::process::ExitStatusExt;
use std::process::Command;

use anyhow::{Context, bail};
use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit};
use nix::sys::signal::Signal;
use ordeal_engine::Exit;
use ordeal_planner::this_program;

/// The environment variable that marks the child process.
const WORKS: &str = "ORDEAL_WORKS_IN_LIMITED_MEMORY";

/// Runs the whole command in a child process. `None` if there is no limit, or this is the child.
pub(crate) fn elsewhere() -> anyhow::Result<Option<Exit>> {
    let (limit, _) = getrlimit(Resource::RLIMIT_AS).context("cannot read the limits of this process")?;
    if limit == RLIM_INFINITY || std::env::var_os(WORKS).is_some() {
        return Ok(None);
    }
    let mut command = Command::new(this_program()?);
    let ended = command.args(std::env::args_os().skip(1)).env(WORKS, "1").status();
    let ended = ended.context("cannot start this program again")?;
    if let Some(code) = ended.code() {
        return Ok(Some(Exit::from_code(code)));
    }
    match ended.signal().and_then(|signal| Signal::try_from(signal).ok()) {
        // Without memory, a program is aborted, or cannot extend its stack.
        Some(Signal::SIGABRT | Signal::SIGSEGV) => bail!(
            "out of memory: processes are limited to {} MB here; raise the limit (`ulimit -v`)",
            limit / 1_000_000
        ),
        signal => bail!("the command was killed by {}", signal.map_or("a signal", Signal::as_str)),
    }
}
