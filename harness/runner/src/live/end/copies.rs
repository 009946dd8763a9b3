//! Waits until the nodes' own copies are equal, and records the result.
//!
//! It comes before the final reads, because those may repair a copy. A system need not show its copies, so the history
//! gets no operations for them, which would count as failures.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ordeal_core::{COPIES_QUIET_MS, CopyComparison, CopyDifference, Op, RunEvent, TimeLimit, names};
use serde_json::{Map, Value};
use tokio::time::Instant;

use crate::pause::wait_until;
use crate::{LiveCluster, RunError};

/// The shortest pause between two comparisons. Later it is a tenth of the time so far.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// The objects of each node.
type Copies = BTreeMap<String, Map<String, Value>>;

/// Compares the copies of the nodes that are ready, if the workload can ask for them.
pub(super) async fn compare(cluster: &LiveCluster, unready: &[usize]) -> Result<(), RunError> {
    let (Some(_), Some(read)) = (&cluster.driver, &cluster.clients.properties.own_copy) else {
        return Ok(());
    };
    let begun = Instant::now();
    let timeout = cluster.config.plan.ready_timeout();
    let _wait = cluster.config.progress.waits.begin("the nodes' own copies to become equal", timeout);
    let mut copies = Copies::new();
    let mut changed_at = begun;
    loop {
        let mut have_all_answered = true;
        for (node, copy) in read_each(cluster, read, unready).await? {
            match copy {
                Some(copy) if copies.get(&node) == Some(&copy) => {}
                Some(copy) => {
                    copies.insert(node, copy);
                    changed_at = Instant::now();
                }
                None => have_all_answered &= !copies.contains_key(&node),
            }
        }
        let difference = first_difference(&copies);
        let quiet_ms = if have_all_answered { changed_at.elapsed().as_millis() as u64 } else { 0 };
        let is_time_up = begun.elapsed() >= TimeLimit::chosen(timeout).end(Some(changed_at - begun));
        if difference.is_none() || quiet_ms >= COPIES_QUIET_MS || is_time_up {
            let comparison = CopyComparison { nodes: copies.into_keys().collect(), quiet_ms, difference };
            return Ok(cluster.journal.note_run(RunEvent::CopiesCompared(comparison)).await?);
        }
        let next = Instant::now() + PAUSE_MIN.max(begun.elapsed() / 10);
        if wait_until(next, &mut cluster.config.interrupt.clone()).await {
            return Ok(());
        }
    }
}

/// Each node with its copy; `None` if it has not shown one.
async fn read_each(
    cluster: &LiveCluster,
    read: &Op,
    unready: &[usize],
) -> Result<Vec<(String, Option<Map<String, Value>>)>, RunError> {
    let clients = &cluster.clients;
    let mut copies = Vec::new();
    for place in (0..clients.serving.len()).filter(|&place| clients.stand_in(place) == place) {
        let Some(node) = clients.bound_node(place).filter(|node| !unready.contains(node)) else { continue };
        let copy = match clients.ask_optional(place, read).await? {
            Some(Value::Object(copy)) => Some(copy),
            _ => None,
        };
        copies.push((names::node(node), copy));
    }
    Ok(copies)
}

fn first_difference(copies: &Copies) -> Option<CopyDifference> {
    let keys = BTreeSet::from_iter(copies.values().flat_map(Map::keys));
    let first = copies.values().next()?;
    let key = keys.into_iter().find(|&key| copies.values().any(|copy| copy.get(key) != first.get(key)))?;
    let of_node =
        |(node, copy): (&String, &Map<_, _>)| (node.clone(), copy.get(key).cloned().unwrap_or_default());
    Some(CopyDifference { key: key.clone(), values: copies.iter().map(of_node).collect() })
}
