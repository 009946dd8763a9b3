//! The process of a further stack: an ordinary run of the own stack's plan, whose trials come from the socket.

use std::io;
use std::os::unix::net::UnixStream;
use std::path::Path;

use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use ordeal_engine::error::Result;
use ordeal_engine::event::Events;
use ordeal_engine::run::driver::ClusterDriver;
use ordeal_engine::run::recording::RunFiles;
use ordeal_engine::run::resolve::resolve;
use ordeal_engine::run::{RunOptions, run_with};
use ordeal_judge::Following;
use ordeal_planner::{Resolved, RunRequest};
use ordeal_runner::{RunConfig, RunDir};
use tokio::runtime::Runtime;

use crate::channel;
use crate::stack::{self, Role, SocketLink};

/// The first argument of a worker. The directory of the own stack follows, and then that of this one.
pub const WORKER_COMMAND: &str = "run-further-stack";

/// Runs a further stack for the run in `own`. Returns in each process of the sandbox, like any run.
pub fn work(own: &Path, out: &Path) -> Result<u8> {
    // If the keeper has ended before this, the stack ends at its first message.
    set_pdeathsig(Signal::SIGKILL).map_err(io::Error::from)?;
    let events = Events::new(|_| {});
    let mut request = RunRequest::default();
    request.plan = Some(RunDir::open(own).plan());
    let files = RunFiles { out: Some(out.to_owned()), ..RunFiles::default() };
    let mut driver = WorkerDriver { socket: channel::to_parent()?, events: &events };
    let options = RunOptions { files, ..RunOptions::default() };
    run_with(&mut driver, resolve(&request, &events)?, &options, &events, &|_| {})
}

struct WorkerDriver<'a> {
    socket: UnixStream,
    events: &'a Events,
}

impl ClusterDriver for WorkerDriver<'_> {
    fn drive(
        &mut self,
        runtime: &Runtime,
        config: RunConfig,
        resolved: &mut Resolved,
    ) -> Result<Option<Following>> {
        runtime.block_on(async {
            let link = SocketLink::open(self.socket.try_clone()?, config.dir.path())?;
            stack::drive(config, Role::Further(link), resolved, self.events).await
        })?;
        Ok(None)
    }
}
