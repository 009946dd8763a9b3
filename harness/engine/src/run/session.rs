//! A session: starts a cluster for a shell, a command or a test, and checks what they did with it.

use std::ffi::OsString;
use std::sync::Arc;

use ordeal_control::{Endpoint, Owner, Server, SessionEnd, Terminal};
use ordeal_core::{Judgement, Verdict};
use ordeal_judge::is_undecided;
use ordeal_planner::Resolved;
use ordeal_proxy::relay::Proxy;
use ordeal_report::Judged;
use ordeal_runner::{LiveCluster, Progress, RunConfig, RunError};

use crate::error::{Context, Error, Result};
use crate::event::{Event, Events};
use crate::exit::Exit;
use crate::run::recording::{Recording, RunFiles};

/// Who drives the cluster, and where it is recorded.
#[derive(Clone, Debug, Default)]
pub struct SessionOptions {
    pub files: RunFiles,
    /// Whether the parent process drives it.
    pub serve: bool,
    /// Otherwise this command does, or else a shell.
    pub command: Vec<OsString>,
}

/// Returns like [`crate::run::run`]; the exit code may be that of the command.
pub fn up(
    mut resolved: Resolved,
    options: &SessionOptions,
    events: &Events,
    show: &dyn Fn(&Judged<'_>),
) -> Result<u8> {
    let terminal = if options.serve { None } else { Terminal::find() };
    let owner = if options.serve { Owner::parent() } else { Owner::child(options.command.clone(), terminal) };
    let endpoint = Endpoint::new()?;
    let recording = Recording::create(&options.files, &mut resolved, events)?;
    match recording.enter_sandbox(&resolved).transpose() {
        None => inside(resolved, &recording, endpoint, owner, options, show),
        Some(ended) => {
            if let Some(terminal) = terminal {
                terminal.take();
            }
            Ok(ended? as u8)
        }
    }
}

fn inside(
    mut resolved: Resolved,
    recording: &Recording<'_>,
    endpoint: Endpoint,
    mut owner: Owner,
    options: &SessionOptions,
    show: &dyn Fn(&Judged<'_>),
) -> Result<u8> {
    let events = recording.events;
    let (runtime, interrupt) = recording.begin()?;
    let progress = Arc::new(Progress::default());
    let (server, end, _proxy) = runtime.block_on(async {
        let config =
            resolved.config(recording.dir.clone(), Arc::clone(&progress), owner.or_gone(interrupt))?;
        let cluster =
            Arc::new(LiveCluster::create(RunConfig { capture: options.files.pcap.clone(), ..config }).await?);
        let proxy = Proxy::start(&resolved.stack.published, None)?;
        if !options.serve {
            events.send(Event::ClusterStarting(progress));
        }
        let started = ordeal_control::start(&cluster).await;
        events.send(Event::ProgressEnded);
        // What a failed start has left can be examined by hand.
        let can_examine = !options.serve && !*cluster.config().interrupt.borrow();
        if started.is_err() && !(can_examine && matches!(started, Err(RunError::Start(_)))) {
            cluster.stop(started).await.context(recording.ended_early())?;
            return Err(Error::Aborted(recording.ended_early()));
        }
        let server = Server::start(endpoint, Arc::clone(&cluster), resolved.on_request.take(), true)?;
        if let Err(error) = &started {
            events.send(Event::StartFailed(error));
        }
        events.send(Event::SessionReady(&server.greeting()));
        let end = ordeal_control::drive(&server, &owner, started).await;
        Ok((server, end, proxy))
    })?;
    let judged = recording.judge(&runtime, Arc::clone(&resolved.workload), None, show);
    let has_passed =
        |judgement: &Judgement| judgement.verdict != Verdict::Invalid && !is_undecided(judgement);
    if judged.as_ref().is_ok_and(|judged| has_passed(&judged.judgement)) {
        recording.drop_data();
    }
    runtime.block_on(
        server.answer_stop(judged.as_ref().map(|judged| &judged.judgement).map_err(Error::with_causes)),
    );
    runtime.shutdown_background();
    exit_code(&judged?.judgement, end, options)
}

/// A violation comes first, then a cluster that has failed, then the command's own failure, then a run that is
/// undecided.
fn exit_code(judgement: &Judgement, end: SessionEnd, options: &SessionOptions) -> Result<u8> {
    let code = end.owner.map_err(|e| Error::Usage(e.to_string()))?;
    Ok(match code {
        _ if judgement.verdict == Verdict::Invalid => Exit::Violation as u8,
        // The verdict has the reason.
        _ if end.cluster.is_err() => Exit::Harness as u8,
        _ if options.command.is_empty() => Exit::Valid as u8,
        Some(0) if is_undecided(judgement) => Exit::Undecided as u8,
        Some(code) => code as u8,
        None => Exit::Undecided as u8,
    })
}
