//! Starts the cluster for a run, restarts its nodes after the faults, and stops it.

use std::sync::Arc;
use std::time::Duration;

use ordeal_core::{BoxFuture, Cluster, ClusterSpec, Fabric, HarnessEvent, LinkRule, Regions, Rng};
use tokio::time::Instant;

use super::{Audit, RunError};
use crate::Journal;
use crate::cluster::{Dead, Handle, LocalCluster, Standing};
use crate::drive::Driver;
use crate::sandbox::{Network, Wiring, name_nodes};

/// Starts the nodes and waits until all are ready. `None` for a target without processes.
pub(super) fn start_cluster<'a>(
    audit: &'a Audit,
    spec: &'a ClusterSpec,
    journal: &'a Journal,
    standing: &'a Arc<Standing>,
) -> BoxFuture<'a, Result<Option<Driver>, RunError>> {
    Box::pin(async move {
        let Some(first) = spec.nodes.first() else {
            return Err(RunError::Plan("a cluster needs at least one node".to_owned()));
        };
        if audit.target.launch(first, spec)?.is_none() {
            return match audit.plan.faults.is_empty() {
                true => Ok(None),
                false => Err(RunError::Plan(format!(
                    "target `{}` has no processes to break: run it with `--faults none`",
                    audit.target.name()
                ))),
            };
        }
        let network = Network::build(spec.nodes.len(), &wiring(audit))?;
        if let Some(regions) = &audit.plan.regions {
            let regions = Regions::parse(regions, spec.nodes.len()).map_err(RunError::Plan)?;
            for ((from, to), delay_us) in regions.delays() {
                let rule = LinkRule { delay_us, ..LinkRule::default() };
                network.set("regions", from, to, rule).map_err(RunError::Plan)?;
            }
        }
        let named = name_nodes(spec, audit.dir.path());
        let named =
            named.inspect_err(|error| tracing::warn!(%error, "nodes cannot find one another by name"));
        let (target, dir) = (Arc::clone(&audit.target), audit.dir.clone());
        let (harness, journal) = (audit.harness.clone(), journal.clone());
        let standing = Arc::clone(standing);
        let cluster =
            LocalCluster::new(spec.clone(), target, network, dir, harness, journal.clone(), standing);
        cluster.keep_names(named.ok().flatten());
        let handle = Handle::new(Arc::clone(&cluster));
        if let Err(error) = bring_up(audit, &handle).await {
            stop_cluster(audit, &handle).await;
            return Err(error.warned(&handle.0.warnings()));
        }
        // A target learns from this query how long its probe takes on a healthy cluster.
        let primaries = handle.primaries().await;
        tracing::info!(nodes = spec.nodes.len(), ?primaries, "the cluster is ready");
        Ok(Some(Driver::new(audit, journal, handle)))
    })
}

/// Prepares the faults, starts all nodes, and waits until they are ready.
async fn bring_up(audit: &Audit, handle: &Handle) -> Result<(), RunError> {
    let cluster = &handle.0;
    for fault in &audit.faults {
        let unprepared = |why| RunError::Prepare { fault: fault.name(), why };
        fault.prepare(handle).await.map_err(unprepared)?;
    }
    cluster.start_all().await.map_err(RunError::Start)?;
    let timeout = Duration::from_millis(audit.plan.ready_timeout_ms);
    let unready = cluster.wait_ready(timeout, Dead::GiveUp, &audit.interrupt, &audit.progress).await;
    match worst(&unready, &cluster.exited()) {
        None => audit.target.set_up(cluster.spec()).await.map_err(RunError::Start),
        Some(id) => {
            let (why, words) = (cluster.why_unready(id).await, cluster.last_words(id));
            Err(RunError::Start(format!("{} not ready; {why}{words}", unready.join(", "))))
        }
    }
}

/// The node that best explains why these are not ready: one that exited, if any did.
fn worst<'a>(unready: &'a [String], exited: &[&str]) -> Option<&'a String> {
    unready.iter().find(|id| exited.contains(&id.as_str())).or(unready.first())
}

/// Chooses the kernel's bridge, unless something needs the user-space switch, which is slower.
fn wiring(audit: &Audit) -> Wiring {
    let needed = audit.capture.is_some()
        || audit.plan.regions.is_some()
        || audit.faults.iter().any(|fault| fault.needs_switch());
    match needed {
        true => {
            let seed = Rng::fork(audit.plan.seed, "switch").next_u64();
            Wiring::Switch { seed, capture: audit.capture.clone() }
        }
        false => Wiring::Bridge,
    }
}

/// Restarts nodes that exited, and waits until all nodes are ready again.
pub(super) async fn settle(
    cluster: &Arc<LocalCluster>,
    audit: &Audit,
    journal: &Journal,
) -> Result<(), RunError> {
    cluster.start_all().await.map_err(RunError::Start)?;
    let timeout = Duration::from_millis(audit.plan.ready_timeout_ms);
    let begun = Instant::now();
    for id in cluster.wait_ready(timeout, Dead::WaitForOthers, &audit.interrupt, &audit.progress).await {
        let after_ms = begun.elapsed().as_millis() as u64;
        let late = HarnessEvent::NodeNotReady { node: id, after_ms: Some(after_ms) };
        journal.note(&late).await?;
    }
    Ok(())
}

/// Stops all nodes and reverts the preparations for faults. Returns the errors.
pub(super) fn stop_cluster<'a>(audit: &'a Audit, cluster: &'a Handle) -> BoxFuture<'a, Vec<String>> {
    Box::pin(async move {
        cluster.0.stop().await;
        cluster.0.keep_logs();
        cluster.0.keep_names(None);
        let mut left = Vec::new();
        for fault in &audit.faults {
            if let Err(why) = fault.dismantle(cluster).await {
                tracing::error!(fault = fault.name(), why, "not dismantled");
                left.push(format!("{}: {why}", fault.name()));
            }
        }
        left
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_exited_explains_a_failed_start() {
        let unready = ["n1", "n2", "n3"].map(str::to_owned);
        assert_eq!(worst(&unready, &["n2"]), Some(&unready[1]));
        assert_eq!(worst(&unready, &[]), Some(&unready[0]));
        assert_eq!(worst(&[], &["n2"]), None);
    }
}
