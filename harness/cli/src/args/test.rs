//! Arguments of `ordeal test`.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use ordeal_campaign::Shard;
use ordeal_core::Settings;
use ordeal_engine::campaign::shard;
use ordeal_engine::run::RunOptions;
use ordeal_engine::{Options, RunFiles};
use ordeal_planner::RunRequest;
use ordeal_report::shell_word;

use super::many::Known;
use super::run::{Expect, Summaries};
use super::stack::StackArgs;
use super::values::{duration, load_time, target};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  ordeal test -- pytest tests
  ordeal test --build --without proxy -- npm test
  ordeal test --in api -- pytest tests
  ordeal test --services db,mail --setup 'alembic upgrade head' -- pytest tests
  ordeal test --target compose.yaml --target compose.ci.yaml -- pytest tests
  ordeal test --for 5m --jobs 2 --completes-within 10s -- go test -count=1 ./...")]
pub(crate) struct TestArgs {
    /// The stack: a Compose file, a manifest, or the folder of either. Further Compose files are merged into the first
    /// [default: the manifest in this folder or above, or the files that `docker compose` reads there]
    #[arg(long, value_parser = target)]
    pub(crate) target: Vec<String>,
    #[command(flatten)]
    pub(crate) stack: StackArgs,
    /// Start only these services, and those that they depend on
    #[arg(long = "services", value_name = "SERVICE,…", value_delimiter = ',', help_heading = "Compose")]
    named: Vec<String>,
    /// Run the suite in this service, as `docker compose exec` does, or as `run` does if the service only holds tests
    #[arg(long = "in", value_name = "SERVICE")]
    service: Option<String>,
    /// Run this once on each fresh stack, where the suite runs, such as migrations
    #[arg(long, value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new())]
    setup: Option<String>,
    /// Another answer that is an honest error: `STATUS`, `TEXT` in its body, or `STATUS:TEXT`; may be repeated
    #[arg(long = "refusal", value_name = "FORM", value_parser = NonEmptyStringValueParser::new())]
    refusals: Vec<String>,
    /// Promise that nothing is refused or hangs for longer than this after a fault [default: --ready-timeout]
    #[arg(long, value_name = "DURATION", value_parser = load_time)]
    recovers_within: Option<Duration>,
    /// Promise that each write is completed or undone this soon after a fault; one that is still missing or done in
    /// part is then a violation
    #[arg(long, value_name = "DURATION", value_parser = load_time)]
    completes_within: Option<Duration>,
    /// Promise that an application in the tests' process recovers: it does not hang, and with pytest or Jest, a
    /// broken connection fails at most one test
    #[arg(long)]
    reconnects: bool,
    /// For how long to try faults. Examining a failure may take longer [default: 2m]
    #[arg(long = "for", value_name = "DURATION", value_parser = load_time)]
    duration: Option<Duration>,
    /// The faults to try: kinds, for all services, links and calls, or single faults such as `kill(db), partition(api-cache)`
    /// [default: kill, partition, pause]
    #[arg(long)]
    faults: Option<String>,
    /// Timeout for the services to become ready, and for the suite to pass again after a fault [default: 60s]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    ready_timeout: Option<Duration>,
    /// The seed of the order in which faults are tried [default: random; it is printed]
    #[arg(long)]
    seed: Option<u64>,
    /// An option of a manifest; may be repeated
    #[arg(long = "option", short = 'o', value_name = "NAME=VALUE")]
    options: Vec<String>,
    /// Number of stacks that share the faults, each with its own copy of the services [default: 1]
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=64))]
    pub(crate) jobs: Option<u16>,
    /// Try one part of the faults, e.g. 3/20 or `auto`, as for `ordeal search`
    #[arg(long, value_name = "PART/PARTS", value_parser = shard::argument)]
    shard: Option<Shard>,
    #[command(flatten)]
    known: Known,
    /// The run directory; a test that was interrupted there continues [default: results/TARGET-suite/TIME-SEED]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Keep the services' data after a run without a violation
    #[arg(long)]
    keep_data: bool,
    /// Print the plan and exit
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Print the verdict as JSON
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) summaries: Summaries,
    /// The verdict that counts as success; `invalid` swaps the exit codes 0 and 1
    #[arg(long, value_enum, default_value = "valid")]
    pub(crate) expect: Expect,
    /// The test suite, which reaches the services by name or on `localhost`. A single word is a line for the shell
    #[arg(required = true, trailing_var_arg = true, value_name = "COMMAND")]
    command: Vec<String>,
}

impl TestArgs {
    pub(crate) fn options(&self) -> RunOptions {
        let files = RunFiles { out: self.out.clone(), keep_data: self.keep_data, ..RunFiles::default() };
        RunOptions { files, expect_invalid: self.expect == Expect::Invalid, ..RunOptions::default() }
    }

    pub(crate) fn campaign(&self) -> Options {
        Options { out: self.out.clone(), budget: None, shard: self.shard, known: self.known.causes() }
    }

    pub(crate) fn request(&self) -> RunRequest {
        let mut request = self.stack.request(&self.target);
        request.workload = Some(ordeal_core::suite::WORKLOAD.to_owned());
        request.load = Some(match &self.command[..] {
            [line] => line.clone(),
            words => words.iter().map(|word| shell_word(word)).collect::<Vec<_>>().join(" "),
        });
        request.services = self.named.clone();
        request.suite_in = self.service.clone();
        request.suite_setup = self.setup.clone();
        request.suite_refusals = self.refusals.clone();
        request.promise = self.promises();
        request.duration = self.duration;
        request.faults = self.faults.clone();
        request.ready_timeout = self.ready_timeout;
        request.seed = self.seed;
        request.options = self.options.clone();
        request
    }

    /// The flags that are promises, in the form `NAME=VALUE`.
    fn promises(&self) -> Vec<String> {
        let mut promises = Vec::new();
        if let Some(time) = self.recovers_within {
            promises.push(format!("{}={}ms", Settings::RECOVERY, time.as_millis()));
        }
        if let Some(time) = self.completes_within {
            promises.push(format!("{}={}ms", Settings::SUITE_COMPLETES, time.as_millis()));
        }
        if self.reconnects {
            promises.push(format!("{}=true", Settings::SUITE_RECONNECTS));
        }
        promises
    }
}
