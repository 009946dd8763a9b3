//! `pause`: suspends nodes, like a virtual machine that is not scheduled, and resumes them on heal.
//!
//! Mechanism: `SIGSTOP` to every process of the node's PID namespace, see [`crate::sweep`].
//! Proof: no thread is in a state in which it can run, and the processor time used does not grow.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{Cluster, Effect, Fault, FaultStep, Probe};
use serde_json::{Value, json};
use tokio::sync::Mutex;

use crate::node_fault::{NodeFault, Setup, on_nodes};
use crate::nodes::{Running, some_running};
use crate::processes::{Process, blocking};
use crate::{FaultContext, selection, sweep};

pub(crate) const NAME: &str = "pause";
pub(crate) const ABOUT: &str = "suspend nodes with SIGSTOP and resume them on heal";

/// Interval between two readings of processor time: several ticks of the kernel, which last at most 10 ms.
const TICKS_INTERVAL: Duration = Duration::from_millis(50);

/// The maximum number of observations.
const LOOKS: usize = 10;

pub(crate) fn build(_: &Arc<FaultContext>) -> Box<dyn Fault> {
    on_nodes((NAME, ABOUT), Setup::Nothing, Pause::default())
}

#[derive(Default)]
struct Pause {
    /// The namespaces that this fault stopped. A node that was killed and restarted in the
    /// meantime has a new namespace, which runs.
    paused: Mutex<Vec<Running>>,
}

impl NodeFault for Pause {
    fn effects(&self, _: &Value) -> Vec<Effect> {
        vec![Effect::Suspended]
    }

    async fn inject(&self, cluster: &dyn Cluster, step: &FaultStep) -> Result<Value, String> {
        let nodes = selection::resolve(&step.args, cluster).await?;
        let (targets, down) = some_running(cluster, &nodes, step.for_ms / 2).await?;
        self.paused.lock().await.extend(targets.iter().cloned());
        let nodes: Vec<usize> = targets.iter().map(|p| p.node).collect();
        let sweeps = blocking(move || sweep::stop(&targets)).await??;
        Ok(json!({ "nodes": nodes, "down": down, "sweeps": sweeps }))
    }

    async fn probe(&self, _: &dyn Cluster) -> Probe {
        let paused = self.paused.lock().await.clone();
        blocking(move || observe(&paused))
            .await
            .and_then(|observed| observed)
            .unwrap_or_else(|why| Probe::failed(&why))
    }

    async fn heal(&self, _: &dyn Cluster) -> Result<Probe, String> {
        let mut paused = self.paused.lock().await;
        let targets = paused.clone();
        let sweeps = blocking(move || sweep::resume(&targets)).await??;
        let nodes: Vec<usize> = paused.drain(..).map(|p| p.node).collect();
        Ok(Probe { proved: true, seen: json!({ "nodes": nodes, "stopped_threads": 0, "sweeps": sweeps }) })
    }
}

/// Repeats the observation until all are suspended: on a busy machine, the last thread can take a while to stop, and a
/// thread that a clock fault is tracing only stops when it is released.
fn observe(paused: &[Running]) -> Result<Probe, String> {
    let mut probe = observe_once(paused)?;
    for _ in 1..LOOKS {
        if probe.proved {
            break;
        }
        probe = observe_once(paused)?;
    }
    Ok(probe)
}

/// Compares two readings, [`TICKS_INTERVAL`] apart.
fn observe_once(paused: &[Running]) -> Result<Probe, String> {
    let look = || paused.iter().map(Running::processes).collect::<Result<Vec<_>, _>>();
    let before = look()?;
    std::thread::sleep(TICKS_INTERVAL);
    let after = look()?;
    let held = after.iter().flatten().all(Process::is_held);
    let some = after.iter().any(|processes| !processes.is_empty());
    let before: BTreeMap<i32, u64> = before.iter().flatten().map(|p| (p.pid, p.ticks)).collect();
    let used = |p: &Process| p.ticks - before.get(&p.pid).copied().unwrap_or(0).min(p.ticks);
    let ticks_used: u64 = after.iter().flatten().map(used).sum();
    let seen: Vec<Value> = paused
        .iter()
        .zip(&after)
        .map(|(p, processes)| {
            let pids: Vec<i32> = processes.iter().map(|p| p.pid).collect();
            let moving: Vec<i32> = processes.iter().filter(|p| !p.is_held()).map(|p| p.pid).collect();
            let mut threads: BTreeMap<String, usize> = BTreeMap::new();
            for state in processes.iter().flat_map(|p| p.states.chars()) {
                *threads.entry(state.to_string()).or_default() += 1;
            }
            json!({ "node": p.node, "pids": pids, "threads": threads, "moving": moving })
        })
        .collect();
    Ok(Probe {
        proved: some && held && ticks_used == 0,
        seen: json!({ "nodes": seen, "ticks_used": ticks_used }),
    })
}
