//! Arguments of the commands that start many runs.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use ordeal_campaign::Shard;
use ordeal_core::KnownCause;
use ordeal_engine::campaign::shard;

use super::Summaries;
use super::stack::StackArgs;
use super::values::{duration, failure_rate, target};

#[derive(Debug, clap::Args)]
pub(crate) struct Known {
    /// A violation that does not make the command fail: ANOMALY, 'ANOMALY after EFFECT' or 'ANOMALY: FATAL LINE', as a
    /// result prints it. May be repeated
    #[arg(long, value_name = "CAUSE")]
    known: Vec<KnownCause>,
}

impl Known {
    pub(crate) fn causes(&self) -> BTreeSet<KnownCause> {
        self.known.iter().cloned().collect()
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct CompareArgs {
    /// Runs of the first build: a run directory, or a folder of them. With arguments after `--`: a version or program
    /// to run
    pub(crate) a: String,
    /// The same for the second build
    pub(crate) b: String,
    /// How often to run each version, with the seeds 1, 2, …
    #[arg(long, default_value = "5", value_parser = clap::value_parser!(u32).range(2..=1_000))]
    pub(crate) runs: u32,
    /// Run both versions first, with these arguments of `ordeal run`
    #[arg(last = true, value_name = "RUN ARGUMENTS")]
    pub(crate) run: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct AuditArgs {
    /// Audit only these targets (see `ordeal list targets`) [default: all]
    pub(crate) targets: Vec<String>,
    /// Audit only this planted bug (see `ordeal list bugs`); may be repeated
    #[arg(long = "bug", value_name = "BUG")]
    pub(crate) bugs: Vec<String>,
    /// Audit only the unmodified targets
    #[arg(long, conflicts_with = "bugs")]
    pub(crate) sound: bool,
    /// The faults for the unmodified targets, as for `ordeal run`; if repeated, each schedule is audited separately
    /// [default: as for `ordeal run`]
    #[arg(long, value_name = "SCHEDULE", conflicts_with = "bugs")]
    pub(crate) faults: Vec<String>,
    /// Run each bug with the default faults, instead of those that are known to reveal it
    #[arg(long, conflicts_with = "sound")]
    pub(crate) blind: bool,
    /// Duration of the load with faults in each run [default: 30s; with --blind, as for `ordeal run`]
    #[arg(long = "for", value_name = "DURATION", value_parser = duration)]
    pub(crate) duration: Option<Duration>,
    /// Number of runs per unmodified target; also the most runs per bug, which end when it is caught
    #[arg(long, default_value = "3", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub(crate) runs: u32,
    /// The seed of the first run; further runs use the next ones
    #[arg(long, default_value = "1")]
    pub(crate) seed: u64,
    /// Do all runs of a bug even after it is caught; the table then shows how often each bug is caught, and after what
    /// time
    #[arg(long)]
    pub(crate) all_runs: bool,
    /// Let time run this many times as fast, as for `ordeal run`; bugs that are about time keep the normal speed
    #[arg(long, value_name = "FACTOR", value_parser = ordeal_core::speed::parse)]
    pub(crate) speed: Option<u32>,
    /// Run one part of an audit split over several machines, e.g. 3/20. `auto` takes it from the variables of
    /// Slurm, Kubernetes or a parallel CI job. `ordeal merge` combines the tables
    #[arg(long, value_name = "PART/PARTS", value_parser = shard::argument)]
    pub(crate) shard: Option<Shard>,
    /// Number of parallel runs [default: as many as CPUs and memory allow]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=64))]
    pub(crate) jobs: Option<u16>,
    #[command(flatten)]
    pub(crate) known: Known,
    /// The directory for the runs; an audit that was interrupted there continues [default: results/audit/TIME]
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    /// Also write the table into this file, between the lines `<!-- audit: begin -->` and `<!-- audit: end -->`
    #[arg(long, value_name = "FILE")]
    pub(crate) table: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) summaries: Summaries,
}

#[derive(Debug, clap::Args)]
pub(crate) struct RepeatArgs {
    /// A run directory, or a plan.json
    #[arg(value_name = "DIR|PLAN")]
    pub(crate) source: PathBuf,
    /// Number of runs
    #[arg(long, default_value = "10", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(crate) runs: u32,
    /// Let time run this many times as fast, as for `ordeal run` [default: the plan's]
    #[arg(long, value_name = "FACTOR", value_parser = ordeal_core::speed::parse)]
    pub(crate) speed: Option<u32>,
    /// Count the runs that fail with this anomaly [default: the anomalies of the recorded run]
    #[arg(long, value_name = "ANOMALY")]
    pub(crate) anomaly: Option<String>,
    /// Number of parallel runs [default: as many as CPUs and memory allow]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1_024))]
    pub(crate) jobs: Option<u16>,
    /// Make one part of the runs, e.g. 3/20 or `auto`, as for `ordeal search`
    #[arg(long, value_name = "PART/PARTS", value_parser = shard::argument)]
    pub(crate) shard: Option<Shard>,
    #[command(flatten)]
    pub(crate) known: Known,
    /// The directory for the runs; earlier ones of the same plan and build there count too [default: results/repeat/TIME]
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) summaries: Summaries,
    /// Arguments of `ordeal run` that change the plan, e.g. `--rate 50`
    #[arg(last = true, value_name = "RUN ARGUMENTS")]
    pub(crate) run: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ShrinkArgs {
    /// The directory of a run with a violation
    pub(crate) dir: PathBuf,
    /// The anomaly that smaller plans must still show [default: the first one that occurred]
    #[arg(long, value_name = "ANOMALY")]
    pub(crate) anomaly: Option<String>,
    /// The share of runs in which a smaller plan must fail, at least
    #[arg(long, value_name = "PERCENT", default_value = "80%", value_parser = failure_rate)]
    pub(crate) failure_rate: f64,
    /// Let time run this many times as fast, as for `ordeal run`; the result is repeated at normal speed [default: the
    /// plan's]
    #[arg(long, value_name = "FACTOR", value_parser = ordeal_core::speed::parse)]
    pub(crate) speed: Option<u32>,
    /// The time limit for shrinking
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = duration)]
    pub(crate) budget: Duration,
    /// Number of parallel runs [default: as many as CPUs and memory allow]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1_024))]
    pub(crate) jobs: Option<u16>,
    /// The directory for the result; an earlier search there continues [default: results/shrink/TIME]
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) summaries: Summaries,
    /// Arguments of `ordeal run` that change the plan, such as `--target ./mine`
    #[arg(last = true, value_name = "RUN ARGUMENTS")]
    pub(crate) run: Vec<String>,
}

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  ordeal search --target ./mine --budget 10m
  ordeal search --target ./mine --faults process,network --out night -- --nodes 5")]
pub(crate) struct SearchArgs {
    /// The operations to run (see `ordeal list workloads`) [default: the target's usual workload]
    #[arg(required_unless_present = "target")]
    pub(crate) workload: Option<String>,
    /// The system under test: a name (see `ordeal list targets`), a manifest, a Compose file, or the folder of either.
    /// Further Compose files are merged into the first [default: the workload's reference target]
    #[arg(long, value_parser = target)]
    pub(crate) target: Vec<String>,
    #[command(flatten)]
    pub(crate) stack: StackArgs,
    /// The program that the nodes run, as for `ordeal run`
    #[arg(long, value_name = "PATH")]
    pub(crate) binary: Option<String>,
    /// The faults to choose from, as for `ordeal run`; each run has some of them [default: the manifest's `survives`,
    /// else `all` and the system's actions]
    #[arg(long, value_name = "SCHEDULE")]
    pub(crate) faults: Option<String>,
    /// Duration of the search. It may take a tenth more, or as long as its last runs need to be judged
    #[arg(long, value_name = "DURATION", default_value = "1h", value_parser = duration)]
    pub(crate) budget: Duration,
    /// The seed of the first run; further runs use the next ones
    #[arg(long, default_value = "1")]
    pub(crate) seed: u64,
    /// Let time run this many times as fast, as for `ordeal run`; violations are repeated at normal speed. Unless
    /// `--rate` is given, the rate is divided by it
    #[arg(long, value_name = "FACTOR", value_parser = ordeal_core::speed::parse)]
    pub(crate) speed: Option<u32>,
    /// Run one part of a search split over several machines, e.g. 3/20. `auto` takes it from the variables of
    /// Slurm, Kubernetes or a parallel CI job. `ordeal merge` combines the results
    #[arg(long, value_name = "PART/PARTS", value_parser = shard::argument)]
    pub(crate) shard: Option<Shard>,
    /// Number of parallel runs [default: as many as CPUs and memory allow]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1_024))]
    pub(crate) jobs: Option<u16>,
    /// Use all of the budget for searching, and none for confirming and shrinking violations
    #[arg(long)]
    pub(crate) no_shrink: bool,
    #[command(flatten)]
    pub(crate) known: Known,
    /// The directory for the runs with violations; an earlier search of the same build there continues [default:
    /// results/search/TIME]
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) summaries: Summaries,
    /// Further arguments of `ordeal run`, e.g. `--nodes 3`
    #[arg(last = true, value_name = "RUN ARGUMENTS")]
    pub(crate) run: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct MergeArgs {
    /// The directories of the parts
    #[arg(required = true, value_name = "DIR")]
    pub(crate) dirs: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) summaries: Summaries,
}
