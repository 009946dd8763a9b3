//! `ordeal run`: a run from the plan to the verdict.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use anyhow::Context;
use ordeal_control::{Endpoint, Server};
use ordeal_core::{Verdict, scheduler_for};
use ordeal_judge::{Following, Found, SkipFinalReads};
use ordeal_planner::{FaultParser, Resolved};
use ordeal_runner::{LiveCluster, Progress, RunConfig, RunError, sandbox};

use crate::args::{self, Expect, RunArgs};
use crate::exit::{Exit, eprint, print};
use crate::progress::Watcher;
use crate::recording::Recording;
use crate::resolve::{read_plan, resolve};
use crate::{speed, summaries};

/// Returns the exit code.
pub(crate) fn main(args: &RunArgs) -> anyhow::Result<u8> {
    run(args).inspect_err(|error| summaries::write_error(&args.summaries, error))
}

fn run(args: &RunArgs) -> anyhow::Result<u8> {
    let mut resolved = resolve(&args.request())?;
    if args.dry_run {
        print(&resolved.plan.to_json());
        return Ok(Exit::Valid as u8);
    }
    let endpoint = resolved.plan.load_command().map(|_| Endpoint::new()).transpose()?;
    let recording = Recording::create(&args.cluster, &resolved)?;
    let known = |code: i32| {
        if code == i32::from(speed::TOO_SLOW) { speed::TOO_SLOW } else { Exit::from_code(code) as u8 }
    };
    // Each attempt at a higher speed is a process of its own.
    while resolved.plan.speed() > 1 {
        match recording.code_of(&sandbox::fork_supervised()?)?.map(known) {
            None => break,
            Some(speed::TOO_SLOW) => resolved.plan = read_plan(&recording.dir.plan())?,
            Some(code) => return Ok(code),
        }
    }
    if let Some(code) = recording.enter_sandbox(&resolved)? {
        return Ok(known(code));
    }
    let entered = speed::enter(resolved.plan.speed()).inspect_err(|_| recording.remove_if_unused())?;
    match recording.code_of(&entered)? {
        Some(code) => Ok(known(code)),
        None => inside(resolved, &recording, endpoint, args),
    }
}

fn inside(
    mut resolved: Resolved,
    recording: &Recording<'_>,
    endpoint: Option<Endpoint>,
    args: &RunArgs,
) -> anyhow::Result<u8> {
    let (runtime, interrupt) = recording.begin()?;
    let progress = Arc::new(Progress::default());
    let config = resolved.config(recording.dir.clone(), Arc::clone(&progress), interrupt)?;
    let mut config = RunConfig { capture: args.cluster.pcap.clone(), ..config };
    let is_late = Arc::default();
    runtime.block_on(async { speed::interrupt_if_late(&mut config, &is_late) });
    let begun = config.clone();
    let watcher = Watcher::start(progress);
    let ran = runtime.block_on(follow_plan(config, endpoint, resolved.on_request.take(), args));
    watcher.finish();
    // A violation is never thrown away.
    if is_late.load(Ordering::Relaxed) && !has_violation(&begun) {
        let (factor, lower) = (resolved.plan.speed(), speed::lowered(resolved.plan.speed()));
        eprint(&format!(
            "ordeal: the machine does not keep up with --speed {factor}; starting again with --speed {lower}"
        ));
        resolved.plan.set_speed(lower);
        recording.begin_again(&resolved.plan)?;
        runtime.shutdown_background();
        return Ok(speed::TOO_SLOW);
    }
    let following = ran.with_context(|| recording.ended_early())?;
    let judged = recording.judge(&runtime, resolved.workload, Some(following), |judged| {
        let shown = judged.judged(&recording.dir);
        print(&summaries::printed(&shown, args.json)?);
        summaries::write(&args.summaries, &shown, args.expect);
        Ok(())
    })?;
    if judged.judgement.verdict == Verdict::Valid {
        recording.drop_data();
    }
    runtime.shutdown_background();
    Ok(Exit::of(judged.judgement.verdict, args.expect == Expect::Invalid) as u8)
}

fn has_violation(config: &RunConfig) -> bool {
    let found = ordeal_judge::violations_so_far(config).unwrap_or_default();
    found.iter().any(|anomaly| !ordeal_judge::is_time_bound(&anomaly.name))
}

/// Carries out the plan, and returns the check that has followed it. A load command gets the control socket.
async fn follow_plan(
    mut config: RunConfig,
    endpoint: Option<Endpoint>,
    faults: Option<FaultParser>,
    args: &RunArgs,
) -> anyhow::Result<Following> {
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
    let following = Following::start(cluster.config(), args.stop_at_violation.is_some());
    let _server =
        endpoint.map(|endpoint| Server::start(endpoint, Arc::clone(&cluster), faults, false)).transpose()?;
    let RunConfig { plan, dir, interrupt, .. } = cluster.config();
    match ordeal_runner::run_on(&cluster, &mut *scheduler_for(plan)).await {
        // The verdict names the cause and its remedy.
        Err(RunError::NoContact(_)) if ordeal_judge::has_misaddressed_messages(dir, plan) => {
            return Ok(following);
        }
        ran => _ = ran?,
    }
    ordeal_runner::checks::run_finished(plan, dir, interrupt).await;
    Ok(following)
}
