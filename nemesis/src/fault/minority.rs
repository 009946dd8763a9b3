//! Keeps the faults on a minority from adding up to a majority.
//!
//! A node is away from the moment that such a fault is aimed at it until it is healed and ready again, and for good if
//! its data was damaged. A fault that would take too many nodes takes those that are away instead of its own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ordeal_core::{Cluster, MinorityLimit as Limit, Topology, names};
use ordeal_os::mutex::lock;

/// How long a node is reserved for a fault that was aimed at it. The fault may never be injected.
const RESERVATION: Duration = Duration::from_secs(5);
/// A node that does not show within this time that it is ready is still away.
const READY_TIMEOUT: Duration = Duration::from_secs(5);

/// The limits of a fault on less than one in `parts` of these nodes: their own, and that of each role among them. Only
/// the first `founders` nodes are members all the time, so the others do not raise a limit.
pub(crate) fn limits(nodes: &[usize], parts: usize, founders: usize, topology: &Topology) -> Vec<Limit> {
    let limit = |nodes: &[usize], parts: usize| {
        let members = nodes.iter().filter(|&&node| node < founders).count();
        Limit { nodes: nodes.to_vec(), most: (members.saturating_sub(1) / parts).max(1) }
    };
    let roles = topology.roles().iter().map(|role| &role.nodes);
    let roles =
        roles.filter(|role| role.len() > 1 && *role != nodes && role.iter().any(|n| nodes.contains(n)));
    [limit(nodes, parts)].into_iter().chain(roles.map(|role| limit(role, 2))).collect()
}

/// The nodes for a fault with these limits: those that it wants as far as possible, then those that are away, then any.
/// Only the first `joined` nodes can be taken. Empty if none can.
pub(crate) fn fit(limits: &[Limit], wanted: &[usize], away: &BTreeSet<usize>, joined: usize) -> Vec<usize> {
    let Some(own) = limits.first() else { return wanted.to_vec() };
    let mut taken = Vec::new();
    for &node in wanted.iter().chain(away).chain(&own.nodes) {
        let has_room = |limit: &Limit| {
            let gone = limit.nodes.iter().filter(|node| away.contains(node) || taken.contains(*node));
            !limit.nodes.contains(&node) || gone.count() < limit.most
        };
        let is_open = node < joined && own.nodes.contains(&node) && !taken.contains(&node);
        if is_open && (away.contains(&node) || limits.iter().all(has_room)) {
            taken.push(node);
        }
    }
    taken.truncate(wanted.len().min(own.most));
    taken
}

/// The nodes of a run that are away.
#[derive(Debug, Default)]
pub(crate) struct Away(Mutex<BTreeMap<usize, Absence>>);

#[derive(Debug)]
struct Absence {
    /// Each active injection has a clone.
    holders: Arc<()>,
    /// When a fault was last aimed at the node or injected.
    since: Instant,
    is_reserved: bool,
    is_damaged: bool,
}

impl Absence {
    /// Whether it ends as soon as the node is ready.
    fn is_healed(&self) -> bool {
        let is_reserved = self.is_reserved && self.since.elapsed() < RESERVATION;
        Arc::strong_count(&self.holders) == 1 && !is_reserved && !self.is_damaged
    }
}

/// Keeps the nodes of an injection away until it is dropped.
#[derive(Default)]
pub(crate) struct Held {
    _holders: Vec<Arc<()>>,
}

impl Away {
    /// Finds the nodes for a fault that is about to be injected, and reserves them.
    pub(crate) async fn reserve(
        &self,
        cluster: &dyn Cluster,
        limits: &[Limit],
        wanted: &[usize],
    ) -> Result<Vec<usize>, String> {
        let fit_among = |away: &BTreeMap<usize, Absence>| {
            fit(limits, wanted, &away.keys().copied().collect(), cluster.joined())
        };
        if fit_among(&lock(&self.0)) != wanted {
            self.forget_ready(cluster).await;
        }
        let mut away = lock(&self.0);
        let nodes = fit_among(&away);
        if nodes.is_empty() {
            let away = names::list(&Vec::from_iter(away.keys().copied()));
            return Err(format!("it would take a majority away, together with the earlier faults on {away}"));
        }
        nodes.iter().for_each(|&node| renew(&mut away, node).is_reserved = true);
        Ok(nodes)
    }

    /// Records an injection into these nodes.
    pub(crate) fn hold(&self, nodes: &[usize], damages: bool) -> Held {
        let mut away = lock(&self.0);
        let hold = |&node: &usize| {
            let absence = renew(&mut away, node);
            absence.is_reserved = false;
            absence.is_damaged |= damages;
            Arc::clone(&absence.holders)
        };
        Held { _holders: nodes.iter().map(hold).collect() }
    }

    /// Ends the absence of the healed nodes that are ready, or have left the cluster.
    async fn forget_ready(&self, cluster: &dyn Cluster) {
        let healed =
            |(node, absence): (&usize, &Absence)| absence.is_healed().then_some((*node, absence.since));
        let healed: Vec<_> = lock(&self.0).iter().filter_map(healed).collect();
        for (node, since) in healed {
            if node >= cluster.joined()
                || tokio::time::timeout(READY_TIMEOUT, cluster.ready(node)).await == Ok(true)
            {
                // Another fault may have taken it meanwhile.
                lock(&self.0).retain(|other, absence| *other != node || absence.since != since);
            }
        }
    }
}

fn renew(away: &mut BTreeMap<usize, Absence>, node: usize) -> &mut Absence {
    let since = Instant::now();
    let new = Absence { holders: Arc::default(), since, is_reserved: false, is_damaged: false };
    away.entry(node).and_modify(|absence| absence.since = since).or_insert(new)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use ordeal_core::Role;

    use super::*;
    use crate::fault::mock_cluster::MockCluster;

    #[test]
    fn limits_hold_for_each_role_and_before_nodes_join() {
        let all = [0, 1, 2, 3, 4, 5, 6];
        let roles = Topology::new(vec![Role::new("db", 0..3), Role::new("api", 3..7)]);
        let none = BTreeSet::new();
        assert_eq!(fit(&limits(&all, 2, 7, &roles), &[0, 1, 4], &none, 7), [0, 4]);
        assert_eq!(fit(&limits(&[0, 1, 2], 2, 7, &roles), &[1], &BTreeSet::from([2, 5]), 7), [2]);
        assert!(fit(&limits(&[0, 1], 2, 7, &roles), &[1], &BTreeSet::from([2]), 7).is_empty());
        assert_eq!(fit(&limits(&all, 2, 3, &Topology::default()), &[5, 1, 2], &none, 3), [1]);
    }

    #[test]
    fn a_node_is_away_until_it_is_healed_and_ready() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let (mut cluster, away) = (MockCluster::new(Path::new("/")), Away::default());
        let limits = limits(&[0, 1, 2], 2, 5, &Topology::default());
        let aim =
            |cluster: &MockCluster, node| runtime.block_on(away.reserve(cluster, &limits, &[node])).unwrap();
        assert_eq!([aim(&cluster, 0), aim(&cluster, 1)], [[0], [0]], "reserved");
        let held = away.hold(&[0], false);
        assert_eq!(aim(&cluster, 1), [0], "active");
        drop((held, away.hold(&[0], false)));
        cluster.unready = vec![0];
        assert_eq!(aim(&cluster, 1), [0], "not ready");
        drop(away.hold(&[0], false));
        cluster.unready.clear();
        assert_eq!(aim(&cluster, 1), [1]);
        drop(away.hold(&[1], true));
        assert_eq!(aim(&cluster, 2), [1], "damaged");
    }
}
