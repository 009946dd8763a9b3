//! `ordeal node`: runs one node of a reference target as an ordinary process.

use std::ffi::OsString;

use ordeal_engine::Exit;
use ordeal_targets::maelstrom::relay;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use crate::args::{NodeArgs, TrivialArgs};
use crate::exit::usage;

pub(crate) fn main(args: &NodeArgs) -> anyhow::Result<Exit> {
    let reference = |entry: &&ordeal_targets::Entry| entry.node_command().is_some();
    let Some(entry) = ordeal_targets::find(&args.pattern).filter(reference) else {
        let known: Vec<_> = ordeal_targets::TARGETS.iter().filter(reference).map(|t| t.name).collect();
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        return usage(format!(
            "`{}` is no reference target; there are: {known}{}",
            args.pattern,
            ordeal_targets::BUILD_HINT
        ));
    };
    // openraft logs dozens of lines for an election, and one for each heartbeat that is lost.
    let levels = Targets::new().with_default(LevelFilter::INFO).with_target("openraft", LevelFilter::OFF);
    // The harness collects the node's standard error.
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::INFO)
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .with_target(false)
        .finish()
        .with(levels)
        .init();
    match entry.run_node(args.args.clone()) {
        None | Some(Ok(())) => Ok(Exit::Valid),
        // Wrong arguments, or `--help`: clap prints its own text.
        Some(Err(error)) => match error.downcast::<clap::Error>() {
            Ok(error) => error.exit(),
            Err(error) => Err(error),
        },
    }
}

/// Runs a node that speaks Maelstrom's protocol, and exits with the status of its program.
pub(crate) fn maelstrom(settings: &str, command: &[OsString]) -> anyhow::Result<Exit> {
    let settings = serde_json::from_str(settings)?;
    let status = relay::run_with(&settings, command).map_err(anyhow::Error::msg)?;
    std::process::exit(ordeal_os::program::exit_code(status));
}

/// Runs a node of the trivial cluster that `ordeal fault test` uses.
pub(crate) fn trivial(args: &TrivialArgs) -> anyhow::Result<Exit> {
    ordeal_trial::run_node(args.ip, &args.data_dir)?;
    Ok(Exit::Valid)
}
