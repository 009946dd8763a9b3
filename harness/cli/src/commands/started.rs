//! Starts a system outside a run, for a command that only tries it.

use std::sync::Arc;

use anyhow::Context;
use ordeal_commands::rehearsal::logs;
use ordeal_engine::Exit;
use ordeal_engine::run::signals;
use ordeal_planner::{Resolved, Scratch};
use ordeal_runner::sandbox::{self, Entered};
use ordeal_runner::{LiveCluster, Progress, RunDir};
use tokio::sync::watch;

use crate::exit::{print, print_wrapped};
use crate::progress::Watcher;
use crate::terminal::warn;

/// What the work on a system has come to.
pub(super) struct Ending {
    pub(super) exit: Exit,
    /// Whether the logs of the nodes may explain it.
    pub(super) needs_logs: bool,
    /// What is printed once the system has stopped.
    pub(super) conclusion: String,
}

/// Starts the system, does the work, and stops it. The process may fork; this returns in each, which must then exit.
pub(super) fn with_system(
    resolved: &Resolved,
    work: impl AsyncFnOnce(&LiveCluster) -> anyhow::Result<Ending>,
) -> anyhow::Result<Exit> {
    // Created outside the sandbox, so that it is deleted whatever happens inside.
    let temporary = Scratch::new().context("cannot create a directory")?;
    let dir = RunDir::create(&temporary.path().join("try"))?;
    if resolved.processes
        && let Some(exit) = exit_outside(&sandbox::enter()?)?
    {
        return Ok(exit);
    }
    let runtime = signals::runtime()?;
    let (_interrupt, interrupt) = watch::channel(false);
    let progress = Arc::new(Progress::default());
    let config = resolved.config(dir.clone(), Arc::clone(&progress), interrupt)?;
    let ended = runtime.block_on(signals::unless_interrupted(async {
        let cluster = LiveCluster::create(config).await?;
        let watcher = Watcher::start(progress);
        let started = cluster.start().await;
        watcher.finish();
        let ending = match started {
            Ok(()) => work(&cluster).await,
            Err(_) => Ok(Ending { exit: Exit::Harness, needs_logs: true, conclusion: String::new() }),
        };
        let stopped = cluster.stop_completely(started).await;
        if resolved.processes && !matches!(ending, Ok(Ending { needs_logs: false, .. })) {
            match logs::keep(&dir, cluster.spec().founders) {
                Ok(kept) => print_wrapped(&format!("The logs are in {}\n", kept.display())),
                Err(error) => warn(&format!("ordeal: the logs could not be kept: {error}")),
            }
        }
        stopped.context("the system could not be tried; `ordeal up --target …` starts it with a shell")?;
        let Ending { exit, conclusion, .. } = ending?;
        print_wrapped(&conclusion);
        Ok(exit)
    }));
    runtime.shutdown_background();
    ended?.unwrap_or_else(|| {
        print("The check was interrupted.\n");
        Ok(Exit::Undecided)
    })
}

/// How the child of a fork has ended; `None` in that child.
pub(super) fn exit_outside(entered: &Entered) -> anyhow::Result<Option<Exit>> {
    match *entered {
        Entered::Inside => Ok(None),
        Entered::Outside(Ok(code)) => Ok(Some(Exit::from_code(code))),
        Entered::Outside(Err(signal)) => anyhow::bail!("the check was killed by {signal}"),
    }
}
