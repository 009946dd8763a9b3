//! Arguments of the commands that read a recorded run or a history.

use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;
use ordeal_checkers::Level;
use ordeal_commands::check::{CheckRequest, Isolation};
use ordeal_core::Limits;
use ordeal_formats::Format;

use super::values::{duration, format, json, size};
use super::{Expect, Summaries};
use crate::excerpt::Excerpt;

const MORE_ON_CHECK: &str = "\
Details: harness/manual/guides/checking-a-history.md; models: `ordeal list checkers`";

#[derive(Debug, clap::Args)]
#[command(after_help = MORE_ON_CHECK)]
pub(crate) struct CheckArgs {
    /// A run directory or a history file; - is standard input
    pub(crate) path: PathBuf,
    /// The model or checker: register, ./model.py, …
    #[arg(long, conflicts_with = "workload")]
    pub(crate) model: Option<String>,
    /// Use the checkers of this workload, or of Maelstrom's
    #[arg(long)]
    pub(crate) workload: Option<String>,
    /// Rename operations, e.g. get=read,put=write
    #[arg(long = "as", value_name = "THEIRS=OURS", value_delimiter = ',')]
    pub(crate) renamed: Vec<String>,
    /// The file's format, if it is not recognised
    #[arg(long, value_parser = format)]
    pub(crate) format: Option<Format>,
    /// The initial state of the model
    #[arg(long, value_name = "JSON", value_parser = json)]
    pub(crate) initial: Option<serde_json::Value>,
    /// Values are [key value] (jepsen.independent)
    #[arg(long)]
    pub(crate) independent: bool,
    /// The time limit for checking, e.g. 60s
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) time_limit: Option<Duration>,
    /// The memory limit for checking, e.g. 2GB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub(crate) memory_limit: Option<usize>,
    /// The time limit for minimising a violation
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) shrink_limit: Option<Duration>,
    /// Check all keys, even after a violation
    #[arg(long)]
    pub(crate) all: bool,
    /// The isolation level to check, e.g. serializable
    #[arg(long, value_parser = isolation)]
    pub(crate) level: Option<Isolation>,
    /// What the system promises, e.g. reads=after-write
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) promise: Vec<String>,
    /// Allow no stale reads (sets), no duplicates (queues)
    #[arg(long)]
    pub(crate) strict: bool,
    /// Allow negative balances in a bank
    #[arg(long)]
    pub(crate) overdraft: bool,
    /// How many versions old a read may be
    #[arg(long, value_name = "N")]
    pub(crate) max_versions: Option<u64>,
    /// How long a read may be out of date, e.g. 500ms
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) max_staleness: Option<Duration>,
    /// The longest time a lock is held, e.g. 5s
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) lease: Option<Duration>,
    /// Write the linearization found to this file
    #[arg(long, value_name = "FILE")]
    pub(crate) order: Option<PathBuf>,
    /// Print the time and memory used
    #[arg(long)]
    pub(crate) timing: bool,
    /// Print the verdict as JSON
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) summaries: Summaries,
    /// The verdict that is a success: valid or invalid
    #[arg(long, value_enum, default_value = "valid", hide_possible_values = true, hide_default_value = true)]
    pub(crate) expect: Expect,
}

impl CheckArgs {
    pub(crate) fn request(&self) -> CheckRequest {
        let ms = |time: Option<Duration>| time.map(|time| time.as_millis() as u64);
        CheckRequest {
            path: self.path.clone(),
            model: self.model.clone(),
            workload: self.workload.clone(),
            renamed: self.renamed.clone(),
            format: self.format,
            initial: self.initial.clone(),
            independent: self.independent,
            limits: Limits { time_ms: ms(self.time_limit), memory_bytes: self.memory_limit, all: self.all },
            shrink_limit_ms: ms(self.shrink_limit),
            level: self.level,
            promise: self.promise.clone(),
            strict: self.strict,
            overdraft: self.overdraft,
            max_versions: self.max_versions,
            max_staleness_ms: ms(self.max_staleness),
            lease_ms: ms(self.lease),
            order: self.order.clone(),
            report: None,
        }
    }
}

fn isolation(name: &str) -> Result<Isolation, String> {
    match name {
        "cursor-stability" => Ok(Isolation { level: Level::ReadCommitted, has_stable_cursors: true }),
        _ => Level::named(name).map(|level| Isolation { level, has_stable_cursors: false }),
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct ReportArgs {
    #[command(flatten)]
    pub(crate) check: CheckArgs,
    /// The HTML file to write [default: FILE.html, or report.html in a run directory]
    #[arg(long, short = 'o', value_name = "PAGE")]
    pub(crate) output: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ExportArgs {
    /// A run directory, a history file, or `-` for standard input
    pub(crate) path: PathBuf,
    /// The output format: a table (`csv`), or Jepsen's (`edn`)
    #[arg(long, value_enum)]
    pub(crate) format: ExportFormat,
    /// The input format [default: recognised by the first lines]
    #[arg(long, value_name = "FORMAT", value_parser = format)]
    pub(crate) from: Option<Format>,
}

/// Formats for other programs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ExportFormat {
    Csv,
    Edn,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ShowArgs {
    /// A run, a campaign, or a folder of runs [default: the newest run that was started in this folder]
    pub(crate) dir: Option<PathBuf>,
    /// Show the history instead of the verdict
    #[arg(long)]
    pub(crate) history: bool,
    #[command(flatten)]
    pub(crate) excerpt: Excerpt,
    /// Merge the nodes' logs into the history; alone, show the time around the first violation
    #[arg(long)]
    pub(crate) logs: bool,
    /// Print the verdict as JSON
    #[arg(long, conflicts_with_all = ["history", "logs", "Excerpt"])]
    pub(crate) json: bool,
}
