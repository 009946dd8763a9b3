//! Arguments of `ordeal run`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::ValueEnum;
use ordeal_campaign::Order;
use ordeal_core::{DiskModel, KnownCause};
use ordeal_engine::RunFiles;
use ordeal_engine::run::{EarlyStop, RunOptions, read_order};
use ordeal_planner::{Concurrency, KEYS_MAX, NODES_MAX, RunRequest, Upgrade};

use super::stack::StackArgs;
use super::values::{Rate, concurrency, duration, load_time, rate, target, upgrade};

const EXAMPLES: &str = "\
Examples:
  ordeal run --requests api.http --url http://localhost:8000
  ordeal run --target ./mine --faults partition,kill --for 1m
";
const MORE_EXAMPLES: &str = "  \
  ordeal run --target compose.yaml --target compose.ci.yaml --without proxy --load ./load.sh
  ordeal run --plan results/mine-register/latest/plan.json
";
const FOR_SUITES: &str = "For an ordinary test suite and a Compose file, use `ordeal test`.";

#[derive(Debug, clap::Args)]
#[command(
    after_help = format!("{EXAMPLES}{FOR_SUITES}"),
    after_long_help = format!("{EXAMPLES}{MORE_EXAMPLES}{FOR_SUITES}")
)]
pub(crate) struct RunArgs {
    /// The operations to run (see `ordeal list workloads`) [default: the target's usual workload]
    #[arg(required_unless_present_any = ["plan", "again", "target", "load", "requests"])]
    pub(crate) workload: Option<String>,
    #[command(flatten)]
    pub(crate) cluster: ClusterArgs,
    /// Run this command instead of a workload, such as the system's own test suite. `ORDEAL_NODES` holds the nodes'
    /// addresses; the exit code is the verdict. It can use `ordeal inject` and `ordeal heal`
    #[arg(long, value_name = "COMMAND", conflicts_with_all = ["workload", "availability", "rate", "concurrency", "keys", "max_outage", "warmup"])]
    pub(crate) load: Option<String>,
    /// Race the writes of this OpenAPI document, `.http` file or folder. A document may be a URL of the service.
    /// The results must be those of one request at a time. A file with only a login applies to all; may be repeated
    #[arg(long, value_name = "PATH", conflicts_with_all = ["workload", "load"])]
    pub(crate) requests: Vec<PathBuf>,
    /// Send the requests to this running service. It must be on this machine, gets no faults, and keeps the records
    #[arg(long, requires = "requests", conflicts_with_all = ["workload", "load", "target", "plan", "stages", "speed"])]
    pub(crate) url: Option<String>,
    /// Open a port in front of that service's store, e.g. `6543:localhost:5432`, so that requests can be held at their
    /// calls. Point the service at that port, and start it after Ordeal; may be repeated
    #[arg(long, value_name = "PORT:HOST:PORT", requires = "url")]
    pub(crate) store: Vec<String>,
    /// A violation that does not make the run fail: ANOMALY, 'ANOMALY after EFFECT', 'ANOMALY: FATAL LINE', or two requests
    /// as in 'pay with cancel'; may be repeated
    #[arg(long, value_name = "CAUSE")]
    pub(crate) known: Vec<KnownCause>,
    /// A violation that the campaign of this run accepts
    #[arg(long, hide = true)]
    pub(crate) known_to_campaign: Vec<KnownCause>,
    /// The faults to inject, e.g. `partition, kill`, `clock`, `all` or `none`, to which the stages are then limited, or a script like `partition(primary,
    /// one-way) every 5s for 2s; kill(n1) at 12s` (see `ordeal list faults`) [default: those of the manifest or
    /// workload, else partition, kill, pause]
    #[arg(long, alias = "nemesis", value_name = "SCHEDULE")]
    pub(crate) faults: Option<String>,
    /// Run only these stages (see `ordeal list stages`) [default: all that suit the system]
    #[arg(long, value_name = "STAGE,…", value_delimiter = ',', conflicts_with = "upgrade")]
    pub(crate) stages: Option<Vec<String>>,
    /// Upgrade the nodes one by one during the load. Versions are names from the manifest's `[versions]`, paths of
    /// programs, or images
    #[arg(long, value_name = "FROM..TO", value_parser = upgrade)]
    pub(crate) upgrade: Option<Upgrade>,
    /// Return some nodes to the old version before all are upgraded
    #[arg(long, requires = "upgrade")]
    pub(crate) roll_back: bool,
    /// Duration of the load with faults, e.g. 30s or 2m. The run has the stages that fit, and random faults for the
    /// rest [default: the manifest's, else the time for all stages; waiting for a slow system can triple that and add 2m]
    #[arg(long = "for", alias = "time-limit", value_name = "DURATION", value_parser = load_time)]
    pub(crate) duration: Option<Duration>,
    /// Duration of the warm-up, a load without faults [default: the manifest's, else 2s]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) warmup: Option<Duration>,
    /// Let all clocks and timeouts run this many times as fast, e.g. 5. Durations and rates are those that the system
    /// sees. The factor is lowered if the machine does not keep up; limits of time are not judged [default: 1]
    #[arg(long, value_name = "FACTOR", value_parser = ordeal_core::speed::parse)]
    pub(crate) speed: Option<u32>,
    /// Fail the run if an outage lasts longer than this. In an outage, no read or no write succeeds, or most operations
    /// at more than half of the nodes fail or are slow. Time in which faults leave no working majority does not count
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) max_outage: Option<Duration>,
    /// Fail the run unless this share of the operations succeeds: `total`, or a number from 0 to 1
    #[arg(long, value_name = "SHARE")]
    pub(crate) availability: Option<String>,
    /// For Maelstrom's nodes: the delay of every message between nodes and services [default: 0]
    #[arg(long, value_name = "MILLISECONDS")]
    pub(crate) latency: Option<String>,
    /// For Maelstrom's nodes: the neighbours in `broadcast`: grid, line, total, tree2, tree3 or tree4 [default: grid]
    #[arg(long)]
    pub(crate) topology: Option<String>,
    /// Maelstrom's name for `--promise level=LEVEL`
    #[arg(long, value_name = "LEVEL")]
    pub(crate) consistency_models: Option<String>,
    /// Also check the run with this command; its exit code is a verdict, as for `ordeal`. It runs after the run, with
    /// the prefix `load:` during the load, with `healed:` on the healed system, with `within 15s:` there until
    /// it passes or the time is up; may be repeated
    #[arg(long, value_name = "COMMAND")]
    pub(crate) check: Vec<String>,
    /// Run this plan.json; most other options override it. Its faults stay unless `--faults` is given. For a plan
    /// from another machine, `--target` names the manifest on this one
    #[arg(long, value_name = "FILE", conflicts_with_all = ["workload", "upgrade", "roll_back"])]
    pub(crate) plan: Option<PathBuf>,
    /// Ask whether the violation of this run is gone: try only the faults or the races that led to it, many times
    #[arg(long, value_name = "RUN", conflicts_with_all = ["plan", "workload", "load", "url", "faults", "stages", "upgrade"])]
    pub(crate) again: Option<PathBuf>,
    /// Print the plan, or the writes of an OpenAPI document, and exit
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// End the load soon after the first violation, or only after one of the anomalies named
    #[arg(long, value_name = "ANOMALY,…", num_args = 0.., require_equals = true, value_delimiter = ',')]
    pub(crate) stop_at_violation: Option<Vec<String>>,
    /// Skip the final reads: once a violation has ended the load, or always (`shrink` does this)
    #[arg(long, value_enum, hide = true, requires = "stop_at_violation")]
    pub(crate) skip_final_reads: Option<SkipFinalReads>,
    /// The file with the order of the campaign that starts this run
    #[arg(long, hide = true, value_parser = |file: &str| read_order(Path::new(file)))]
    pub(crate) order: Option<Order>,
    /// Print the verdict as JSON
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) summaries: Summaries,
    /// The verdict that counts as success; `invalid` swaps the exit codes 0 and 1
    #[arg(long, value_enum, default_value = "valid")]
    pub(crate) expect: Expect,
}

// The settings that `run` shares with `up`. A doc comment would replace the description of these commands.
#[derive(Debug, clap::Args)]
pub(crate) struct ClusterArgs {
    /// The system under test: a name (see `ordeal list targets`), a manifest, a Compose file, or the folder of either.
    /// Further Compose files are merged into the first [default: the workload's reference target; without a workload,
    /// the stack in this folder or above]
    #[arg(long, value_parser = target)]
    pub(crate) target: Vec<String>,
    #[command(flatten)]
    pub(crate) stack: StackArgs,
    /// Start the target with this planted bug (see `ordeal list bugs`), or with `none`
    #[arg(long)]
    pub(crate) bug: Option<String>,
    /// The groups of faults that a shell, a test or the command of `--load` injects itself, of `link`, `clock` and
    /// `disk`; the others need no preparation [default: link for `up`, else none]
    #[arg(long, value_name = "GROUPS")]
    pub(crate) prepare: Option<String>,
    /// What a power loss may leave: `ext4`, or `strict`, where a name needs a sync of its own directory and writes tear at
    /// 512 bytes [default: the manifest's, else ext4]
    #[arg(long)]
    pub(crate) disk: Option<DiskModel>,
    /// Let clock faults skew the monotonic clock too; no real machine does this
    #[arg(long)]
    pub(crate) clock_monotonic: bool,
    /// Capture the run's network traffic in this file (classic pcap)
    #[arg(long, value_name = "FILE")]
    pub(crate) pcap: Option<PathBuf>,
    /// Number of nodes in the cluster [default: the target's]
    #[arg(long, alias = "node-count", value_parser = clap::value_parser!(u8).range(1..=i64::from(NODES_MAX)))]
    pub(crate) nodes: Option<u8>,
    /// Number of additional nodes, which the `join` fault adds during the run [default: the target's]
    #[arg(long, value_name = "NODES", value_parser = clap::value_parser!(u8).range(0..=i64::from(NODES_MAX)))]
    pub(crate) join: Option<u8>,
    /// Place nodes in regions with a round-trip time between them, e.g. `eu: n1 n2; us: n3; eu-us 80ms`. Clients are in
    /// their node's region, or in the one that lists `clients`
    #[arg(long, value_name = "REGIONS")]
    pub(crate) regions: Option<String>,
    /// Operations per second over all clients, or `max` [default: the manifest's, else 200, or less for a slow system]
    #[arg(long, value_parser = rate)]
    pub(crate) rate: Option<Rate>,
    /// Number of concurrent clients, or `2n` for two per node; client i talks to node i mod nodes, counting the nodes
    /// that serve clients, also those that join [default: the manifest's, else 4n]
    #[arg(long, value_parser = concurrency)]
    pub(crate) concurrency: Option<Concurrency>,
    /// Number of keys (objects) that the clients use [default: the manifest's, else 20]
    #[arg(long, alias = "key-count", value_parser = clap::value_parser!(u64).range(1..=KEYS_MAX))]
    pub(crate) keys: Option<u64>,
    /// Timeout of an operation; after it, the outcome of one that can change something counts as unknown [default: the
    /// manifest's, else 2s, or more for a slow system]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) op_timeout: Option<Duration>,
    /// Timeout for the nodes to become ready, at the start and after the faults; progress can triple it
    /// [default: the manifest's, else 60s, or more for a slow system]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) ready_timeout: Option<Duration>,
    /// The seed of all random choices [default: random; it is printed]
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Test this build of the system
    #[arg(long, value_name = "PATH")]
    pub(crate) binary: Option<PathBuf>,
    /// The read mode, for targets with several (see `ordeal list targets`)
    #[arg(long, value_name = "MODE")]
    pub(crate) read_mode: Option<String>,
    /// An option of the target (see `[options]` in its manifest, or `ordeal list targets`); may be repeated
    #[arg(long = "option", short = 'o', value_name = "NAME=VALUE")]
    pub(crate) options: Vec<String>,
    /// A guarantee that the system claims, for workloads that can check several, e.g. `level=serializable` (see
    /// `ordeal list workloads`); may be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) promise: Vec<String>,
    /// The run directory, which must not exist [default: results/TARGET-WORKLOAD/TIME-SEED]
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    /// Keep the nodes' data after a run without a violation
    #[arg(long)]
    pub(crate) keep_data: bool,
}

impl RunArgs {
    pub(crate) fn options(&self) -> RunOptions {
        let skip_final_reads = match self.skip_final_reads {
            None => ordeal_judge::SkipFinalReads::Never,
            Some(SkipFinalReads::Found) => ordeal_judge::SkipFinalReads::AfterViolation,
            Some(SkipFinalReads::Always) => ordeal_judge::SkipFinalReads::Always,
        };
        let anomalies = self.stop_at_violation.clone().or(self.again.as_ref().map(|_| Vec::new()));
        let stop = anomalies.map(|anomalies| EarlyStop { anomalies, skip_final_reads });
        RunOptions {
            files: self.cluster.files(),
            stop,
            expect_invalid: self.expect == Expect::Invalid,
            order: self.order.clone(),
        }
    }

    pub(crate) fn request(&self) -> RunRequest {
        let mut request = self.cluster.request();
        request.workload = self.workload.clone();
        request.plan = self.plan.clone();
        request.load = self.load.clone();
        request.requests = self.requests.clone();
        request.known = self.known.clone();
        request.known_to_campaign = self.known_to_campaign.clone();
        request.stores = self.store.clone();
        request.use_running_service(self.url.as_deref());
        request.faults = self.faults.clone();
        request.stages =
            self.stages.as_ref().map(|names| names.iter().map(|name| name.trim().to_owned()).collect());
        request.upgrade = self.upgrade.clone();
        request.roll_back = self.roll_back;
        request.duration = self.duration;
        request.warmup = self.warmup;
        request.max_outage = self.max_outage;
        request.availability = self.availability.clone();
        request.latency = self.latency.clone();
        request.topology = self.topology.clone();
        request.consistency_models = self.consistency_models.clone();
        request.check = self.check.clone();
        request.speed = self.speed;
        request
    }
}

impl ClusterArgs {
    pub(crate) fn files(&self) -> RunFiles {
        RunFiles { out: self.out.clone(), pcap: self.pcap.clone(), keep_data: self.keep_data }
    }

    pub(super) fn request(&self) -> RunRequest {
        let mut request = self.stack.request(&self.target);
        request.bug = self.bug.clone();
        request.prepare = self.prepare.clone();
        request.clock_monotonic = self.clock_monotonic;
        request.disk = self.disk;
        request.nodes = self.nodes;
        request.join = self.join;
        request.regions = self.regions.clone();
        request.concurrency = self.concurrency;
        request.keys = self.keys;
        request.op_timeout = self.op_timeout;
        request.ready_timeout = self.ready_timeout;
        request.seed = self.seed;
        request.binary = self.binary.clone();
        request.read_mode = self.read_mode.clone();
        request.options = self.options.clone();
        request.promise = self.promise.clone();
        request.rate = self.rate.map(|Rate(rate)| rate);
        request
    }
}

/// Additional files for the verdict.
#[derive(Debug, clap::Args)]
pub(crate) struct Summaries {
    /// Also write the verdict to this file, as JUnit XML
    #[arg(long, value_name = "FILE")]
    pub(crate) junit: Option<PathBuf>,
    /// Append the verdict, as Markdown, e.g. to `$GITHUB_STEP_SUMMARY`
    #[arg(long, value_name = "FILE")]
    pub(crate) markdown: Option<PathBuf>,
    /// Where a campaign expects the error that ends the command
    #[arg(long, hide = true, value_name = "FILE")]
    pub(crate) error_file: Option<PathBuf>,
}

/// Which runs end without final reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum SkipFinalReads {
    Found,
    Always,
}

/// The verdict that counts as success.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Expect {
    Valid,
    Invalid,
}
