//! `ordeal run`: a run from the plan to the verdict.

use std::sync::Arc;

use anyhow::Context;
use ordeal_control::{Endpoint, Server};
use ordeal_core::{Verdict, scheduler_for};
use ordeal_judge::{Found, SkipFinalReads};
use ordeal_planner::{FaultParser, Resolved};
use ordeal_runner::{LiveCluster, Progress, RunConfig, RunError};

use crate::args::{self, Expect, RunArgs};
use crate::exit::{Exit, eprint, print};
use crate::progress::Watcher;
use crate::recording::Recording;
use crate::resolve::resolve;
use crate::summaries;

pub(crate) fn main(args: &RunArgs) -> anyhow::Result<Exit> {
    run(args).inspect_err(|error| summaries::write_error(&args.summaries, error))
}

fn run(args: &RunArgs) -> anyhow::Result<Exit> {
    let resolved = resolve(&args.request())?;
    if args.dry_run {
        print(&resolved.plan.to_json());
        return Ok(Exit::Valid);
    }
    let endpoint = resolved.plan.load_command().map(|_| Endpoint::new()).transpose()?;
    let recording = Recording::create(&args.cluster, &resolved)?;
    match recording.enter_sandbox(&resolved)? {
        Some(code) => Ok(Exit::from_code(code)),
        None => Ok(Exit::of(inside(resolved, &recording, endpoint, args)?, args.expect == Expect::Invalid)),
    }
}

fn inside(
    mut resolved: Resolved,
    recording: &Recording<'_>,
    endpoint: Option<Endpoint>,
    args: &RunArgs,
) -> anyhow::Result<Verdict> {
    let (runtime, interrupt) = recording.begin()?;
    let progress = Arc::new(Progress::default());
    let config = resolved.config(recording.dir.clone(), Arc::clone(&progress), interrupt)?;
    let config = RunConfig { capture: args.cluster.pcap.clone(), ..config };
    let watcher = Watcher::start(progress);
    let ran = runtime.block_on(follow_plan(config, endpoint, resolved.on_request.take(), args));
    watcher.finish();
    ran.with_context(|| recording.ended_early())?;
    let judged = recording.judge(&runtime, |judged| {
        let shown = judged.judged(&recording.dir);
        print(&summaries::printed(&shown, args.json)?);
        summaries::write(&args.summaries, &shown, args.expect);
        Ok(())
    })?;
    if judged.judgement.verdict == Verdict::Valid {
        recording.drop_data();
    }
    runtime.shutdown_background();
    Ok(judged.judgement.verdict)
}

/// Carries out the plan. A load command gets the control socket.
async fn follow_plan(
    mut config: RunConfig,
    endpoint: Option<Endpoint>,
    faults: Option<FaultParser>,
    args: &RunArgs,
) -> anyhow::Result<()> {
    if let Some(wanted) = &args.stop_at_violation {
        let skip = match args.skip_final_reads {
            None => SkipFinalReads::Never,
            Some(args::SkipFinalReads::Found) => SkipFinalReads::AfterViolation,
            Some(args::SkipFinalReads::Always) => SkipFinalReads::Always,
        };
        let names = wanted.join(", ");
        ordeal_judge::stop_at_violation(
            &mut config,
            wanted.clone(),
            skip,
            move |Found { anomaly, ends_load, .. }| {
                let then =
                    if ends_load { "ends".to_owned() } else { format!("continues until there is {names}") };
                eprint(&format!("ordeal: found `{anomaly}`; the load {then}"));
            },
        );
    }
    let cluster = Arc::new(LiveCluster::create(config).await?);
    let _server =
        endpoint.map(|endpoint| Server::start(endpoint, Arc::clone(&cluster), faults, false)).transpose()?;
    let RunConfig { plan, dir, interrupt, .. } = cluster.config();
    match ordeal_runner::run_on(&cluster, &mut *scheduler_for(plan)).await {
        // The verdict names the cause and its remedy.
        Err(RunError::NoContact(_)) if ordeal_judge::has_misaddressed_messages(dir, plan) => return Ok(()),
        ran => _ = ran?,
    }
    ordeal_runner::checks::run_finished(plan, dir, interrupt).await;
    Ok(())
}
