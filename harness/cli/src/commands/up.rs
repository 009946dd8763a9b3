//! `ordeal up`: starts a cluster for a shell, a command or a test, and checks what they did with it.

use std::sync::Arc;

use anyhow::Context;
use ordeal_control::{Endpoint, Owner, Server, SessionEnd, Terminal};
use ordeal_core::Verdict;
use ordeal_planner::Resolved;
use ordeal_runner::{LiveCluster, Progress, RunConfig, RunError};

use crate::args::UpArgs;
use crate::exit::{Exit, UsageError, eprint, print};
use crate::progress::Watcher;
use crate::recording::Recording;
use crate::resolve::resolve;
use crate::summaries;
use crate::terminal::warn;

const HELP: &str = "\
ordeal: this shell is in the cluster's network. Leave it (exit, or Ctrl-D) to stop the cluster and get the report.
    ordeal status                       ordeal logs n1       ordeal load start
    ordeal inject 'partition(n1)'       ordeal heal          ordeal exec n1 -- ls";

/// Returns the exit code, which may be that of the command.
pub(crate) fn main(args: &UpArgs) -> anyhow::Result<u8> {
    let resolved = resolve(&args.request())?;
    let terminal = Terminal::find().filter(|_| !args.serve);
    let owner = if args.serve { Owner::parent() } else { Owner::child(args.command.clone(), terminal) };
    let endpoint = Endpoint::new()?;
    let recording = Recording::create(&args.cluster, &resolved)?;
    match recording.enter_sandbox(&resolved).transpose() {
        None => inside(resolved, &recording, endpoint, owner, args),
        Some(ended) => {
            terminal.inspect(|terminal| terminal.take());
            Ok(ended? as u8)
        }
    }
}

fn inside(
    mut resolved: Resolved,
    recording: &Recording<'_>,
    endpoint: Endpoint,
    mut owner: Owner,
    args: &UpArgs,
) -> anyhow::Result<u8> {
    let (runtime, interrupt) = recording.begin()?;
    let progress = Arc::new(Progress::default());
    let (server, end) = runtime.block_on(async {
        let config =
            resolved.config(recording.dir.clone(), Arc::clone(&progress), owner.or_gone(interrupt))?;
        let cluster =
            Arc::new(LiveCluster::create(RunConfig { capture: args.cluster.pcap.clone(), ..config }).await?);
        let watcher = (!args.serve).then(|| Watcher::start(progress));
        let started = ordeal_control::start(&cluster).await;
        watcher.into_iter().for_each(Watcher::finish);
        // What a failed start has left can be examined by hand.
        let can_examine = !args.serve && !*cluster.config().interrupt.borrow();
        if started.is_err() && !(can_examine && matches!(started, Err(RunError::Start(_)))) {
            cluster.stop(started).await.with_context(|| recording.ended_early())?;
            anyhow::bail!(recording.ended_early());
        }
        let server = Server::start(endpoint, Arc::clone(&cluster), resolved.on_request.take(), true)?;
        if let Err(error) = &started {
            warn(&format!("ordeal: {error}"));
        }
        match (args.serve, args.command.is_empty()) {
            (true, _) => print(&server.greeting()),
            (false, true) => eprint(HELP),
            (false, false) => {}
        }
        let end = ordeal_control::drive(&server, &owner, started).await;
        Ok((server, end))
    })?;
    let judged = recording.judge(&runtime, Arc::clone(&resolved.workload), None, |judged| {
        if !args.serve {
            print(&summaries::printed(&judged.judged(&recording.dir), false)?);
        }
        Ok(())
    });
    let verdict = judged.as_ref().map(|judged| judged.judgement.verdict).ok();
    if matches!(verdict, Some(Verdict::Valid | Verdict::Vacuous)) {
        recording.drop_data();
    }
    runtime.block_on(
        server.answer_stop(judged.as_ref().map(|judged| &judged.judgement).map_err(|e| format!("{e:#}"))),
    );
    runtime.shutdown_background();
    exit_code(judged?.judgement.verdict, end, args)
}

/// A violation comes first, then a cluster that has failed, then the command's own code.
fn exit_code(verdict: Verdict, end: SessionEnd, args: &UpArgs) -> anyhow::Result<u8> {
    let code = end.owner.map_err(|e| UsageError(e.to_string()))?;
    Ok(match code {
        _ if verdict == Verdict::Invalid => Exit::Violation as u8,
        // The verdict has the reason.
        _ if end.cluster.is_err() => Exit::Harness as u8,
        _ if args.command.is_empty() => Exit::Valid as u8,
        Some(code) => code as u8,
        None => Exit::Undecided as u8,
    })
}
