//! Arguments of `ordeal run`.

use std::path::PathBuf;
use std::time::Duration;

use clap::ValueEnum;

use super::values::{CLIENTS_MAX, KEYS_MAX, NODES_MAX, Rate, Upgrade, duration, load_time, rate, upgrade};

#[derive(Debug, clap::Args)]
pub(crate) struct RunArgs {
    /// The operations to run (see `ordeal list workloads`) [default: the target's usual workload]
    #[arg(required_unless_present_any = ["plan", "target", "load"])]
    pub(crate) workload: Option<String>,
    /// The system under test: a name (see `ordeal list targets`), a manifest, or its folder [default: the workload's
    /// reference target]
    #[arg(long)]
    pub(crate) target: Option<String>,
    /// Run this command instead of a workload, such as the system's own test suite. `ORDEAL_NODES` holds the nodes'
    /// addresses; the exit code is the verdict
    #[arg(long, value_name = "COMMAND", conflicts_with_all = ["workload", "availability", "rate", "concurrency", "keys", "max_outage", "warmup"])]
    pub(crate) load: Option<String>,
    /// Start the target with this planted bug (see `ordeal list bugs`), or with `none`
    #[arg(long)]
    pub(crate) bug: Option<String>,
    /// The faults to inject, e.g. `partition, kill`, `clock`, `all` or `none`, or a schedule like `partition(primary,
    /// one-way) every 5s for 2s; kill(n1) at 12s` (see `ordeal list faults`) [default: those of the manifest or
    /// workload, else partition, kill, pause]
    #[arg(long, alias = "nemesis", value_name = "SCHEDULE")]
    pub(crate) faults: Option<String>,
    /// Upgrade the nodes one by one during the load. Versions are names from the manifest's `[versions]`, or paths of
    /// programs
    #[arg(long, value_name = "FROM..TO", value_parser = upgrade)]
    pub(crate) upgrade: Option<Upgrade>,
    /// Return some nodes to the old version before all are upgraded
    #[arg(long, requires = "upgrade")]
    pub(crate) roll_back: bool,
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
    /// Duration of the load with faults, e.g. 30s or 2m [default: 20s]
    #[arg(long = "for", alias = "time-limit", value_name = "DURATION", value_parser = load_time)]
    pub(crate) duration: Option<Duration>,
    /// Duration of the warm-up, a load without faults [default: 2s]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) warmup: Option<Duration>,
    /// Operations per second over all clients, or `max` [default: 200]
    #[arg(long, value_parser = rate)]
    pub(crate) rate: Option<Rate>,
    /// Number of concurrent clients, or `2n` for two per node; client i talks to node i mod nodes, counting nodes that
    /// join [default: 4n]
    #[arg(long, value_parser = concurrency)]
    pub(crate) concurrency: Option<Concurrency>,
    /// Number of keys (objects) that the clients use [default: 20]
    #[arg(long, alias = "key-count", value_parser = clap::value_parser!(u64).range(1..=KEYS_MAX))]
    pub(crate) keys: Option<u64>,
    /// Timeout of an operation; after it, the outcome of one that can change something counts as unknown [default: 2s]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) op_timeout: Option<Duration>,
    /// Timeout for the nodes to become ready, at the start and after the faults [default: 60s]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub(crate) ready_timeout: Option<Duration>,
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
    /// The seed of all random choices [default: random; it is printed]
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Test this build of the system
    #[arg(long, value_name = "PATH")]
    pub(crate) binary: Option<PathBuf>,
    /// The read mode, for targets with several (see `ordeal list targets`)
    #[arg(long, value_name = "MODE")]
    pub(crate) read_mode: Option<String>,
    /// An option of the target (see `ordeal list targets`); may be repeated
    #[arg(long = "option", short = 'o', value_name = "NAME=VALUE")]
    pub(crate) options: Vec<String>,
    /// A guarantee that the system claims, for workloads that can check several, e.g. `level=serializable` (see
    /// `ordeal list workloads`); may be repeated
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) promise: Vec<String>,
    /// Also check the run with this command; its exit code is a verdict, as for `ordeal`. It runs after the run, with
    /// the prefix `load:` during the load, with `healed:` on the healed system; may be repeated
    #[arg(long, value_name = "COMMAND")]
    pub(crate) check: Vec<String>,
    /// Run this plan.json; other options override it. Its faults stay unless `--faults` is given. For a plan from
    /// another machine, `--target` names the manifest on this one
    #[arg(long, value_name = "FILE", conflicts_with_all = ["workload", "upgrade", "roll_back"])]
    pub(crate) plan: Option<PathBuf>,
    /// Print the plan and exit
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// The run directory, which must not exist [default: results/TARGET-WORKLOAD/TIME-SEED]
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    /// End the load soon after the first violation, or only after one of the anomalies named
    #[arg(long, value_name = "ANOMALY,…", num_args = 0.., require_equals = true, value_delimiter = ',')]
    pub(crate) stop_at_violation: Option<Vec<String>>,
    /// Skip the final reads: once a violation has ended the load, or always (`shrink` does this)
    #[arg(long, value_enum, hide = true, requires = "stop_at_violation")]
    pub(crate) skip_final_reads: Option<SkipFinalReads>,
    /// Keep the nodes' data after a run without a violation
    #[arg(long)]
    pub(crate) keep_data: bool,
    /// Print the verdict as JSON
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) summaries: Summaries,
    /// The verdict that counts as success; `invalid` swaps the exit codes 0 and 1
    #[arg(long, value_enum, default_value = "valid")]
    pub(crate) expect: Expect,
}

/// A number of clients.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Concurrency {
    clients: u16,
    per_node: bool,
}

impl Concurrency {
    pub(crate) fn for_nodes(self, nodes: usize) -> usize {
        usize::from(self.clients) * if self.per_node { nodes } else { 1 }
    }
}

/// Reads `10` or `2n`.
fn concurrency(text: &str) -> Result<Concurrency, String> {
    match text.strip_suffix('n').unwrap_or(text).parse() {
        Ok(clients @ 1..=CLIENTS_MAX) => Ok(Concurrency { clients, per_node: text.ends_with('n') }),
        _ => Err(format!("expected 1 to {CLIENTS_MAX} clients, or a number per node like 2n, not `{text}`")),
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
