//! `ordeal run` and `ordeal up`. Both return the exit code, which may be that of the user's command.

use ordeal_executor::resolve::resolve;
use ordeal_executor::run::run;
use ordeal_executor::session::{self, SessionOptions};
use ordeal_executor::{Event, Events, Exit};

use crate::args::{RunArgs, UpArgs};
use crate::events::{events, show};
use crate::exit::print;
use crate::summaries;
use crate::terminal::eprint;

const HELP: &str = "\
ordeal: this shell is in the cluster's network. Leave it (exit, or Ctrl-D) to stop the cluster and get the report.
    ordeal status                       ordeal logs n1       ordeal load start
    ordeal inject 'partition(n1)'       ordeal heal          ordeal exec n1 -- ls";

pub(crate) fn main(args: &RunArgs) -> anyhow::Result<u8> {
    let carry_out = || {
        let resolved = resolve(&args.request(), &events())?;
        if args.dry_run {
            print(&resolved.plan.to_json());
            return Ok(Exit::Valid as u8);
        }
        Ok(run(resolved, &args.options(), &events(), &|judged| {
            print(&summaries::printed(judged, args.json));
            summaries::write(&args.summaries, judged, args.expect);
        })?)
    };
    carry_out().inspect_err(|error| summaries::write_error(&args.summaries, error))
}

pub(crate) fn up(args: &UpArgs) -> anyhow::Result<u8> {
    let serve = args.serve;
    let has_shell = args.command.is_empty();
    let events = Events::new(move |event| match event {
        Event::SessionReady(greeting) if serve => print(greeting),
        Event::SessionReady(_) if has_shell => eprint(HELP),
        other => show(other),
    });
    let options = SessionOptions { files: args.cluster.files(), serve, command: args.command.clone() };
    Ok(session::up(resolve(&args.request(), &events)?, &options, &events, &|judged| {
        if !serve {
            print(&summaries::printed(judged, false));
        }
    })?)
}
