//! A cluster of trivial nodes, and one try of a fault on it.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::null::NullWorkload;
use ordeal_core::{Cluster, FaultStep, Plan, Rng, Words};
use ordeal_nemesis::Fault;
use ordeal_runner::{LiveCluster, Progress, RunConfig, RunDir, RunError};
use tokio::sync::watch;

use crate::node::Trivial;

/// The duration of a fault as if in a run; gradual faults take a part of it to take effect.
const FOR_MS: u64 = 2_000;
/// How long a slow machine may take to make the nodes ready. A node that exits ends the wait for their first start.
pub(crate) const PATIENCE: Duration = Duration::from_secs(600);

/// One injection with its probe and its healing.
#[derive(Clone, Debug)]
pub struct Try {
    /// How long the injection took, in microseconds.
    pub inject_us: u64,
    /// How long the healing took, in microseconds.
    pub heal_us: u64,
    /// What went wrong; `None` if the fault worked.
    pub failed: Option<String>,
}

pub(crate) fn plan(nodes: usize, seed: u64) -> Plan {
    let ready_timeout_ms = PATIENCE.as_millis() as u64;
    Plan { nodes, op_timeout_ms: 1_000, ready_timeout_ms, seed, ..Plan::nothing("null", "trivial") }
}

/// A cluster that has not started yet, and the sender that would interrupt it, which must live as long.
pub(crate) async fn create(
    plan: Plan,
    target: Trivial,
    faults: Vec<Arc<Fault>>,
    dir: RunDir,
    harness: PathBuf,
) -> Result<(LiveCluster, watch::Sender<bool>), RunError> {
    let (interrupt, interrupted) = watch::channel(false);
    let config = RunConfig {
        plan,
        target: Arc::new(target),
        workload: Arc::new(NullWorkload),
        faults: faults.into_iter().map(|fault| fault as _).collect(),
        dir,
        harness,
        capture: None,
        progress: Arc::new(Progress::default()),
        interrupt: interrupted,
    };
    Ok((LiveCluster::create(config).await?, interrupt))
}

pub(crate) async fn try_one(
    fault: &Fault,
    words: Words,
    rng: &mut Rng,
    (live, cluster): (&LiveCluster, &dyn Cluster),
    ready_timeout: Duration,
) -> Try {
    let nodes = cluster.spec().nodes.len();
    let args = match words.is_empty() {
        true => Ok(fault.draw(rng, nodes, false)),
        false => fault.read(words, rng, nodes, false),
    };
    let step = match args {
        Ok(args) => FaultStep::new(fault.name(), args, 0, FOR_MS),
        Err(why) => return Try { inject_us: 0, heal_us: 0, failed: Some(why) },
    };
    let (mut inject_us, mut heal_us, mut failed) = (0, 0, Vec::new());
    let injected_and_healed = async {
        let injected = live.inject(step.clone()).await?;
        inject_us = injected.inject_time.as_micros() as u64;
        live.heal(Some(injected.id)).await
    };
    match injected_and_healed.await {
        Ok(healed) => heal_us = healed.iter().map(|healed| healed.heal_time.as_micros() as u64).sum(),
        Err(error) => failed.push(format!("{}: {error}", step.args)),
    }
    if let Some(id) = all_ready(cluster, ready_timeout).await {
        failed.push(format!(
            "{id} is not ready {} s after the heal of {}",
            ready_timeout.as_secs(),
            step.args
        ));
    }
    Try { inject_us, heal_us, failed: (!failed.is_empty()).then(|| failed.join("; ")) }
}

/// Waits until all nodes answer; the id of one that does not.
async fn all_ready(cluster: &dyn Cluster, timeout: Duration) -> Option<String> {
    let deadline = Instant::now() + timeout;
    for node in &cluster.spec().nodes {
        while !cluster.ready(node.index).await {
            if Instant::now() >= deadline {
                return Some(node.id.clone());
            }
            // A node may exit because its data was damaged, and starts again without it.
            if cluster.init_pid(node.index).is_none() {
                let _ = cluster.start(node.index).await;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    None
}
