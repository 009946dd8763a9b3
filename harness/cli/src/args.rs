//! The command line.

mod crash_test;
mod generate;
mod help;
mod hints;
mod history;
mod many;
mod run;
mod session;
mod stack;
mod test;
mod values;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{CommandFactory, Parser, Subcommand, ValueEnum};
use ordeal_planner::NODES_MAX;
use ordeal_report::{RELEASE, Style};

pub(crate) use self::crash_test::{Crash, CrashTestArgs};
pub(crate) use self::generate::{GenerateArgs, HistoryFormat, KeyDistribution};
pub(crate) use self::history::{CheckArgs, ExportArgs, ExportFormat, ReportArgs, ShowArgs};
pub(crate) use self::many::{AuditArgs, CompareArgs, MergeArgs, RepeatArgs, SearchArgs, ShrinkArgs};
pub(crate) use self::run::{Expect, RunArgs, Summaries};
pub(crate) use self::session::{LoadAction, SessionCommand, UpArgs};
use self::stack::Without;
pub(crate) use self::test::TestArgs;
use self::values::{duration, target_path};
use crate::terminal::style;

/// Tests distributed systems: runs a system's real processes in a private sandbox, drives clients against it, injects
/// faults, and checks what the clients saw.
#[derive(Debug, Parser)]
#[command(name = "ordeal", version = RELEASE, arg_required_else_help = true, after_help = AFTER_HELP)]
pub(crate) struct Args {
    /// Print only a one-line verdict, and errors
    #[arg(long, short, global = true)]
    pub(crate) quiet: bool,
    /// Add every finding and the formal proofs to `run`, `show` and `check`
    #[arg(long, short, global = true)]
    pub(crate) verbose: bool,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The parser, with its help arranged.
fn command(style: Style) -> clap::Command {
    help::arranged(Args::command(), style)
}

/// Turns `ordeal new mine` into `ordeal new target mine`.
pub(crate) fn spelled_out(mut argv: Vec<OsString>) -> Vec<OsString> {
    let mut words =
        argv.iter().enumerate().skip(1).filter(|(_, word)| !word.as_encoded_bytes().starts_with(b"-"));
    if let (Some((at, command)), Some((_, next))) = (words.next(), words.next())
        && command == "new"
        && next != "target"
        && next != "help"
    {
        argv.insert(at + 1, "target".into());
    }
    argv
}

/// Reads the command line. The help is only arranged if there is something to print.
pub(crate) fn parse(argv: &[OsString]) -> Result<Args, clap::Error> {
    Args::try_parse_from(argv)
        .map_err(|plain| command(style()).try_get_matches_from(argv).err().unwrap_or(plain))
}

/// What to type instead of a refused command line, if that is known.
pub(crate) fn hint(argv: &[OsString], error: &clap::Error) -> Option<String> {
    let mut all = Args::command();
    all.build();
    let words = Vec::from_iter(argv.iter().skip(1).map(|word| word.to_string_lossy().into_owned()));
    hints::hint(&all, &words, error)
}

const AFTER_HELP: &str = "\
Exit codes:
  0  valid                    1  a violation was found
  2  usage error              3  undecided (unknown or vacuous)
  4  the run could not be carried out";

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Repeat your own test suite against a Compose stack while its services fail
    Test(Box<TestArgs>),
    /// Test a system: run a workload, inject faults, and check the recorded history
    Run(Box<RunArgs>),
    /// Start a cluster or a Compose stack, and open a shell or run a command in it
    Up(Box<UpArgs>),
    #[command(flatten)]
    Session(SessionCommand),
    /// Run the targets with and without planted bugs, and report wrong verdicts
    Audit(AuditArgs),
    /// Run a plan several times and report how often it fails in the same way
    Repeat(RepeatArgs),
    /// Reduce a failing run to a smaller plan that still fails
    Shrink(ShrinkArgs),
    /// Run many different plans within a time budget and list the distinct violations
    Search(SearchArgs),
    /// Record one run of a program, and try the states that a crash could leave
    CrashTest(Box<CrashTestArgs>),
    /// Combine the parts of a test, a search, a crash test, a repeat or an audit
    Merge(MergeArgs),
    /// Check a recorded run again, or any history file
    Check(CheckArgs),
    /// Compare several runs of two builds; fails if the second is significantly worse
    Compare(CompareArgs),
    /// Show a run or a campaign: its verdict, or its history and logs
    Show(ShowArgs),
    /// Check a history from any supported tool and write an HTML report
    Report(ReportArgs),
    /// Convert a history to CSV, or to EDN for Jepsen and Elle
    Export(ExportArgs),
    /// Simulate a history: valid, or with a planted violation
    Generate(Box<GenerateArgs>),
    /// Measure the checkers and the harness on this machine
    #[command(subcommand)]
    Bench(BenchCommand),
    /// List targets, workloads, faults, checkers, planted bugs and violations to simulate
    List(ListArgs),
    /// Test the faults themselves on this machine
    #[command(subcommand)]
    Fault(FaultCommand),
    /// Create the files to test a system of your own
    #[command(subcommand)]
    New(NewCommand),
    /// Test a manifest: does the system start, answer and recover?
    #[command(subcommand)]
    Target(TargetCommand),
    /// Test a client program: does it follow the protocol?
    #[command(subcommand)]
    Client(ClientCommand),
    /// Add, list and delete the container images in the cache
    #[command(subcommand)]
    Image(ImageCommand),
    /// Check what this machine supports, and how to get what is missing
    Doctor {
        /// Only print the AppArmor profile that this program needs on Ubuntu 24.04, and how to load it
        #[arg(long)]
        apparmor: bool,
    },
    /// Run one node of a reference target (the harness does this)
    Node(NodeArgs),
    /// Print the completion script for a shell
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Print the JSON Schema of a plan, a verdict or one line of a history
    Schema {
        /// The file
        #[arg(value_enum)]
        file: Described,
    },
    /// Write the manual pages, one per command
    Man {
        /// The directory to write to; created if missing
        dir: PathBuf,
    },
    /// Try one mechanism (`doctor` does this)
    #[command(hide = true, name = "__try")]
    Try {
        /// Its name
        mechanism: String,
        /// The directory for the cluster
        dir: PathBuf,
    },
    /// Answer every operation at once (`bench clients` does this)
    #[command(hide = true, name = "__echo-client")]
    EchoClient,
    /// Run one node that speaks Maelstrom's protocol (the harness does this)
    #[command(hide = true, name = "__maelstrom-node")]
    MaelstromNode {
        /// The node's settings, as JSON
        settings: String,
        /// The node's program and its arguments
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        command: Vec<OsString>,
    },
    /// Run one node of the trivial cluster (`fault test` does this)
    #[command(hide = true, name = "__trivial-node")]
    TrivialNode(TrivialArgs),
}

impl Command {
    /// The files for CI systems, if the command writes them also when it fails.
    pub(crate) fn summaries(&self) -> Option<&Summaries> {
        match self {
            Command::Test(args) => Some(&args.summaries),
            Command::Run(args) => Some(&args.summaries),
            Command::Audit(args) => Some(&args.summaries),
            Command::Repeat(args) => Some(&args.summaries),
            Command::Shrink(args) => Some(&args.summaries),
            Command::Search(args) => Some(&args.summaries),
            Command::CrashTest(args) => Some(&args.summaries),
            Command::Merge(args) => Some(&args.summaries),
            Command::Check(args) => Some(&args.summaries),
            Command::Report(args) => Some(&args.check.summaries),
            _ => None,
        }
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum FaultCommand {
    /// Inject, verify and heal every fault on a trivial cluster on this machine
    Test(FaultTestArgs),
}

#[derive(Debug, Subcommand)]
pub(crate) enum ImageCommand {
    /// Unpack the images of a file, so that their names need no tool or network; or fetch a name again, unless docker or
    /// podman has it
    Add {
        /// An archive of `docker save`, an OCI layout (`./FOLDER`, or `./FOLDER:TAG`), or a name such as `redis:7`
        #[arg(required = true)]
        images: Vec<String>,
        /// A further name for the image
        #[arg(long)]
        name: Option<String>,
    },
    /// List the images with their digests, sizes and names
    List,
    /// Delete all images
    Clear,
}

#[derive(Debug, Subcommand)]
pub(crate) enum NewCommand {
    /// Create a folder with a manifest, a client and a small service: a working example to adapt to your system.
    /// `ordeal new FOLDER` does the same
    Target {
        /// The folder, which must not exist; its last part becomes the system's name
        folder: PathBuf,
        /// Start from a Compose file or its folder, a use case (see `ordeal list patterns`), `requests` (an HTTP
        /// service with a `.http` file), `shop` (an application with its own operations), `sqlite` (an embedded store),
        /// `wallet` (a Compose stack with tests), `replicas` (a store that converges), `connections`, or a third-party
        /// system of `ordeal list targets` other than `etcd`, instead of the small service. Further Compose files are merged into the first
        #[arg(long, value_name = "SYSTEM|FILE")]
        from: Vec<String>,
        #[command(flatten)]
        without: Without,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum TargetCommand {
    /// Start the system, try each kind of operation, rehearse restarts, and say what its manifest lacks
    Check(TargetCheckArgs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct TargetCheckArgs {
    /// The manifest or Compose file, or its folder
    #[arg(value_parser = target_path, required_unless_present = "url")]
    pub(crate) target: Option<PathBuf>,
    /// Send each request of this `.http` file or folder alone, and show what it changes. From an OpenAPI document, as a file
    /// or a URL of the service, draft such files. A file with only a login applies to all; may be repeated
    #[arg(long, value_name = "PATH", conflicts_with = "workload")]
    pub(crate) requests: Vec<PathBuf>,
    /// Send them to this running service instead of a target. It must be on this machine, and keeps the records
    #[arg(long, requires = "requests", conflicts_with = "target")]
    pub(crate) url: Option<String>,
    #[command(flatten)]
    pub(crate) without: Without,
    /// Try only this workload [default: all workloads that the system serves]
    #[arg(long)]
    pub(crate) workload: Option<String>,
    /// Try this build of the system
    #[arg(long, value_name = "PATH")]
    pub(crate) binary: Option<PathBuf>,
    /// An option of the system; may be repeated
    #[arg(long = "option", short = 'o', value_name = "NAME=VALUE")]
    pub(crate) options: Vec<String>,
    /// Only start the system and try its operations; kill no nodes
    #[arg(long)]
    pub(crate) no_rehearsal: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ClientCommand {
    /// Start the client, send it each kind of operation, and report whether it follows the protocol
    Check {
        /// Operations that the system lacks, as in the manifest's `without`
        #[arg(long, value_name = "OPERATION,…", value_delimiter = ',')]
        without: Vec<String>,
        /// The object that the client implements, then the client's command line [default: the first object whose
        /// operations all succeed]. No running system is needed
        #[arg(
            required = true,
            trailing_var_arg = true,
            allow_hyphen_values = true,
            value_name = "[OBJECT] COMMAND"
        )]
        command: Vec<String>,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct FaultTestArgs {
    /// Test only these faults, written as for `ordeal run --faults` but without times [default: all]
    #[arg(long, value_name = "LIST")]
    pub(crate) faults: Option<String>,
    /// Number of nodes in the trivial cluster
    #[arg(long, default_value = "5", value_parser = clap::value_parser!(u8).range(1..=i64::from(NODES_MAX)))]
    pub(crate) nodes: u8,
    /// How often to test each fault; later rounds also check that no threads or file descriptors leak
    #[arg(long, default_value = "2", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub(crate) rounds: u32,
    /// Make this many tries in total instead, each with a randomly chosen fault
    #[arg(long, conflicts_with = "rounds", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(crate) pairs: Option<u32>,
    /// The seed of all random choices
    #[arg(long, default_value = "1")]
    pub(crate) seed: u64,
    /// Test them with time running this many times as fast, as for `ordeal run`
    #[arg(long, value_name = "FACTOR", value_parser = ordeal_core::speed::parse)]
    pub(crate) speed: Option<u32>,
    /// Keep logs and data in this directory, which must not exist
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct TrivialArgs {
    /// The address to listen on
    pub(crate) ip: std::net::Ipv4Addr,
    /// The node's data directory
    pub(crate) data_dir: PathBuf,
    /// No effect: stands for another version of the node
    #[arg(long)]
    pub(crate) upgraded: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct ListArgs {
    /// What to list [default: everything]
    #[arg(value_enum)]
    pub(crate) what: Option<Listed>,
    /// After `bugs`: list only those of this use case or target
    pub(crate) of: Option<String>,
    /// Print the lists as one JSON object
    #[arg(long)]
    pub(crate) json: bool,
}

/// Files of a run that have a JSON Schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Described {
    Plan,
    History,
    Verdict,
}

/// What can be listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Listed {
    Targets,
    Workloads,
    Faults,
    Stages,
    Checkers,
    Bugs,
    Violations,
    Patterns,
}

#[derive(Debug, Subcommand)]
pub(crate) enum BenchCommand {
    /// Measure time and peak memory of the checkers on every history of the benchmark suite
    Checkers(BenchArgs),
    /// Measure time and memory to check and show whole runs
    Runs(BenchRunsArgs),
    /// Measure the latency that the harness adds to client programs
    Clients,
    /// Compare how many runs `search` and the default schedule need to find planted bugs
    Search(BenchSearchArgs),
    /// Measure one row (`bench checkers` does this)
    #[command(hide = true, name = "__row")]
    Row {
        /// Its name
        id: String,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct BenchRunsArgs {
    /// Number of operations in the simulated history
    #[arg(long, short = 'n', default_value = "1000000")]
    pub(crate) operations: u64,
    /// Duration of the load on the in-memory target, at the maximum rate
    #[arg(long = "for", value_name = "DURATION", default_value = "20s", value_parser = duration)]
    pub(crate) duration: Duration,
}

#[derive(Debug, clap::Args)]
pub(crate) struct BenchSearchArgs {
    /// Compare with this bug (see `ordeal list bugs`); may be repeated [default: the ten that audits missed most often]
    #[arg(long = "bug", value_name = "BUG")]
    pub(crate) bugs: Vec<String>,
    /// Do not tell either side which kinds of fault reveal the bug
    #[arg(long)]
    pub(crate) blind: bool,
    /// Leave out the runs with the default schedule
    #[arg(long)]
    pub(crate) only_search: bool,
    /// The most runs per bug with each kind of plan
    #[arg(long, default_value = "10", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub(crate) runs: u32,
    /// The seed of the first run; further runs use the next ones
    #[arg(long, default_value = "1")]
    pub(crate) seed: u64,
    /// Number of parallel runs [default: as many as CPUs and memory allow]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1_024))]
    pub(crate) jobs: Option<u16>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct BenchArgs {
    /// Run only the rows whose names match, e.g. `R-*,*-bad`
    #[arg(long, value_name = "PATTERNS", default_value = "*")]
    pub(crate) rows: String,
    /// Print the measurements as JSON
    #[arg(long)]
    pub(crate) json: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct NodeArgs {
    /// The reference target
    pub(crate) pattern: String,
    /// The node's own arguments
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    pub(crate) args: Vec<OsString>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        command(Style::default()).debug_assert();
    }
}
