//! Tries out faults on this machine: injects, verifies and heals each one on a trivial cluster, and checks that they
//! leave nothing behind.
//!
//! All but [`choose`] runs inside the sandbox, in a process that ends afterwards.

mod cluster;
mod mechanism;
mod node;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::speed::in_real_time;
use ordeal_core::{Cluster, Event, HarnessEvent, History, Nemesis, NodeExit, Probe, Rng, Words};
use ordeal_nemesis::{Clause, Fault, FaultContext};
use ordeal_runner::{LiveCluster, RunDir, RunError};

pub use cluster::Try;
use cluster::{create, plan, try_one};
pub use mechanism::{MECHANISMS, Mechanism, MechanismError, Prepared};
pub use node::{COMMAND, run_node};

/// The timeout for the nodes to become ready between two faults, in real time.
const READY: Duration = Duration::from_secs(20);
/// Threads and descriptors whose number may vary.
const SLACK: usize = 24;

/// How faults are tried.
#[derive(Clone, Copy, Debug)]
pub struct Settings {
    /// The number of nodes.
    pub nodes: usize,
    /// How often each fault is tried.
    pub rounds: u32,
    /// Instead, this many tries in all, each with a fault chosen at random.
    pub pairs: Option<u32>,
    /// The seed of all random choices.
    pub seed: u64,
}

/// A fault to try, or why it cannot be used here.
pub struct Trial {
    /// The fault as requested.
    pub clause: Clause,
    /// The fault, or why it cannot be used.
    pub fault: Result<Arc<Fault>, String>,
    /// All tries so far.
    pub tries: Vec<Try>,
}

/// The faults to try: those of a list as for `ordeal run --faults`, or all.
///
/// # Errors
/// When the list cannot be understood.
pub fn choose(asked: Option<&str>, nodes: usize) -> Result<Vec<Trial>, String> {
    let context = Arc::new(FaultContext { machine: ordeal_nemesis::machine(), ..FaultContext::default() });
    let all = Vec::from_iter(ordeal_nemesis::all().iter().map(|kind| kind.name)).join(", ");
    let mut asked = ordeal_nemesis::parse(asked.unwrap_or(&all))?;
    // Some kinds cannot do without arguments.
    for clause in asked.iter_mut().filter(|clause| clause.by_name && clause.words.is_empty()) {
        clause.words = Words::parse(clause.kind.example);
    }
    let trial = |clause: Clause| {
        let needs_clients = clause.kind.needs_client_programs();
        let fault = needs_clients.map_or_else(|| clause.kind.usable(&context, nodes), Err);
        Trial { clause, fault, tries: Vec::new() }
    };
    Ok(asked.into_iter().map(trial).collect())
}

/// Tries the faults, and returns what they left behind. `harness`: the program that runs the nodes. `complain` receives
/// each failure immediately.
///
/// # Errors
/// When the cluster does not start or cannot be stopped completely.
pub async fn test(
    settings: &Settings,
    trials: &mut [Trial],
    dir: RunDir,
    harness: PathBuf,
    complain: &dyn Fn(&str),
) -> Result<Vec<String>, RunError> {
    let mounted = mounts();
    let faults = trials.iter().filter_map(|trial| trial.fault.as_ref().ok().cloned()).collect();
    let history = dir.history();
    let plan = plan(settings.nodes, settings.seed);
    let (cluster, _interrupt) = create(plan, node::Trivial::Plain, faults, dir, harness).await?;
    let started = cluster.start().await;
    let mut left = match cluster.processes().filter(|_| started.is_ok()) {
        Some(processes) => try_all(settings, trials, (&cluster, processes), complain).await,
        None => Vec::new(),
    };
    cluster.stop_completely(started).await?;
    left.extend(unexpected_exits(&history)?);
    let after = mounts();
    if after != mounted {
        left.push(format!("{mounted} mounts became {after}"));
    }
    Ok(left)
}

/// Tries all faults, and returns what they left behind.
async fn try_all(
    settings: &Settings,
    trials: &mut [Trial],
    (live, cluster): (&LiveCluster, &dyn Cluster),
    complain: &dyn Fn(&str),
) -> Vec<String> {
    let rng = &mut Rng::fork(settings.seed, "fault test");
    let usable: Vec<usize> = (0..trials.len()).filter(|&i| trials[i].fault.is_ok()).collect();
    let order: Vec<usize> = match settings.pairs {
        _ if usable.is_empty() => Vec::new(),
        Some(pairs) => (0..pairs).map(|_| *rng.pick(&usable)).collect(),
        None => (0..settings.rounds).flat_map(|_| usable.clone()).collect(),
    };
    // A fault may keep what it opens at its first use; after that, more open resources are a leak.
    let mut before = None;
    for (done, &i) in order.iter().enumerate() {
        let trial = &mut trials[i];
        let Ok(fault) = &trial.fault else { continue };
        tracing::info!(fault = fault.name(), done, of = order.len(), "trying");
        let words = trial.clause.words.clone();
        let tried = try_one(fault, words, rng, (live, cluster), in_real_time(READY)).await;
        if let Some(why) = &tried.failed {
            complain(&format!("{}: {why}", fault.name()));
        }
        trial.tries.push(tried);
        if before.is_none() && usable.iter().all(|&i| !trials[i].tries.is_empty()) {
            before = Some(own_resources());
        }
    }
    let mut left = stopped_processes();
    for trial in trials.iter() {
        let Ok(fault) = &trial.fault else { continue };
        match fault.heal(cluster).await {
            Ok(Probe { proved: true, .. }) => {}
            Ok(Probe { seen, .. }) => left.push(format!("{}: {seen}", fault.name())),
            Err(why) => left.push(format!("{}: {why}", fault.name())),
        }
    }
    let after = own_resources();
    let before = before.unwrap_or(after);
    for (name, before, after) in [("threads", before.0, after.0), ("descriptors", before.1, after.1)] {
        if after > before + SLACK {
            left.push(format!("{before} {name} of the harness became {after}"));
        }
    }
    left
}

/// Nodes that exited although no fault was meant to end them.
fn unexpected_exits(history: &Path) -> Result<Vec<String>, RunError> {
    let unreadable = |why: String| RunError::Harness(format!("{}: {why}", history.display()));
    let text = std::fs::read_to_string(history).map_err(|e| unreadable(e.to_string()))?;
    let history = History::parse(&text).map_err(|e| unreadable(e.to_string()))?;
    let exit = |event: &Event| match HarnessEvent::of(event) {
        Some(HarnessEvent::NodeExited(exit)) => Some(exit),
        _ => None,
    };
    let told = |exit: NodeExit| {
        let status = exit.status.map(|status| status.to_string()).unwrap_or_default();
        format!("{} exited unexpectedly: {status}; last log lines: {}", exit.node, exit.log.join(" | "))
    };
    Ok(history.events.iter().filter_map(exit).map(told).collect())
}

/// Processes in the sandbox that are still stopped by a signal.
fn stopped_processes() -> Vec<String> {
    let pids = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let status = |entry: std::fs::DirEntry| std::fs::read_to_string(entry.path().join("status")).ok();
    pids.filter_map(status)
        .filter(|status| status.contains("\nState:\tT"))
        .map(|status| format!("a stopped process: {}", status.lines().next().unwrap_or_default()))
        .collect()
}

/// Threads and open descriptors of the harness.
fn own_resources() -> (usize, usize) {
    let count = |directory| std::fs::read_dir(directory).map_or(0, Iterator::count);
    (count("/proc/self/task"), count("/proc/self/fd"))
}

fn mounts() -> usize {
    std::fs::read_to_string("/proc/self/mountinfo").map_or(0, |text| text.lines().count())
}
