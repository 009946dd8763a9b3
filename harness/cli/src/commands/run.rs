//! `ordeal run` and `ordeal up`. Both return the exit code, which may be that of the user's command.

use std::ops::ControlFlow;

use ordeal_engine::run::resolve::resolve;
use ordeal_engine::run::session::{self, SessionOptions};
use ordeal_engine::run::{again, run};
use ordeal_engine::{Event, Events, Exit};
use ordeal_planner::{PlanError, RunRequest, manifest_of};
use ordeal_targets::{build_images, nearest_stack};
use ordeal_test::stacks::run_stack;

use super::drafts::Document;
use crate::args::{RunArgs, UpArgs};
use crate::events::{events, show};
use crate::exit::{print, print_data, print_verdict, usage};
use crate::summaries;
use crate::terminal::eprint;

const HELP: &str = "\
ordeal: this shell is in the cluster's network. Leave it (exit, or Ctrl-D) to stop the cluster and get the report.
    ordeal status                       ordeal logs NAME     ordeal load start
    ordeal inject 'partition(NAME)'     ordeal heal          ordeal exec NAME -- ls";

pub(crate) fn main(args: &RunArgs) -> anyhow::Result<u8> {
    let request = match &args.again {
        Some(run) => again::request(run, args.request())?,
        None => args.request(),
    };
    let mut request = prepared(request, args.cluster.stack.build)?;
    let _drafts = match Document::take_from(&mut request)? {
        Some(document) if args.dry_run => return Ok(document.list(&request)? as u8),
        Some(document) => match document.draft_for_run(&mut request, args.cluster.out.as_deref())? {
            ControlFlow::Continue(folder) => Some(folder),
            ControlFlow::Break(exit) => return Ok(exit as u8),
        },
        None if args.dry_run => return print_plan(&request),
        None => None,
    };
    let resolved = resolve(&request, &events())?;
    let run = if resolved.plan.is_suite() { run_stack } else { run };
    Ok(run(resolved, &args.options(), &events(), &|judged| {
        print_verdict(&summaries::after_run(judged, args.json), args.json);
        summaries::write(&args.summaries, judged, args.expect);
    })?)
}

/// Gives a request that names no system the nearest stack, and builds its images if asked to.
pub(super) fn prepared(mut request: RunRequest, builds: bool) -> anyhow::Result<RunRequest> {
    if request.target.is_none()
        && request.plan.is_none()
        && (request.workload.is_none() || request.load.is_some())
    {
        let here = std::env::current_dir()?;
        let Some(folder) = nearest_stack(&here) else {
            return usage(format!(
                "there is no compose.yaml, docker-compose.yml or target.toml in {} or above; name the stack with --target{}",
                here.display(),
                if request.has_requests() { ", or a running service with --url" } else { "" }
            ));
        };
        request.target = Some(folder.display().to_string());
    }
    if builds {
        if request.plan.as_ref().is_some_and(|plan| plan.exists() && !plan.is_file()) {
            return usage("--build reads the plan twice, so it must be a regular file");
        }
        if let Some(manifest) = manifest_of(&request)? {
            build_images(&manifest).map_err(PlanError::from)?;
        }
    }
    Ok(request)
}

/// `--dry-run`: prints the plan instead of carrying it out.
pub(super) fn print_plan(request: &RunRequest) -> anyhow::Result<u8> {
    print_data(&resolve(request, &events())?.plan.to_json());
    Ok(Exit::Valid as u8)
}

pub(crate) fn up(args: &UpArgs) -> anyhow::Result<u8> {
    let serve = args.serve;
    let has_shell = args.command.is_empty();
    let events = Events::new(move |event| match event {
        Event::SessionReady(greeting) if serve => print_data(greeting),
        Event::SessionReady(_) if has_shell => eprint(HELP),
        other => show(other),
    });
    let options = SessionOptions { files: args.cluster.files(), serve, command: args.command.clone() };
    let request = prepared(args.request(), args.cluster.stack.build)?;
    Ok(session::up(resolve(&request, &events)?, &options, &events, &|judged| {
        if !serve {
            print(&summaries::after_run(judged, false));
        }
    })?)
}
