//! Waits until the nodes that use a store call it again. A worker may pause for seconds after an error, while the nodes
//! with clients serve already, and a fault at that time would hit none of its calls.

use std::time::Duration;

use ordeal_core::{Cluster, End, Topology};
use ordeal_os::mutex::lock;
use tokio::sync::watch;
use tokio::time::Instant;

use super::Driver;
use super::conditions::TRAFFIC_WAIT;
use crate::pause::wait_until;

const INTERVAL: Duration = Duration::from_millis(50);
/// A single packet may only end an old connection.
const PACKETS_MIN: u64 = 2;

/// A node, and the nodes of a store that it uses.
pub(super) type Caller = (usize, Vec<usize>);

/// Each node without clients, with each role that it starts after.
pub(super) fn callers(topology: &Topology) -> Vec<Caller> {
    let mut callers = Vec::new();
    for role in topology.roles().iter().filter(|role| !role.clients) {
        for store in topology.roles().iter().filter(|store| role.after.contains(&store.name)) {
            callers.extend(role.nodes.iter().map(|&node| (node, store.nodes.clone())));
        }
    }
    callers
}

impl Driver {
    /// A node that stays silent may just be idle, so it is not waited for again.
    pub(super) async fn await_callers(&self, stop: &mut watch::Receiver<bool>) {
        let packets = |(node, store): &Caller| {
            let sent = |&to| Some(self.cluster.fabric().counters(End::Node(*node), End::Node(to))?.packets);
            store.iter().map(sent).sum::<Option<u64>>()
        };
        let callers = lock(&self.callers).clone();
        let mut silent = Vec::from_iter(callers.into_iter().filter_map(|it| Some((packets(&it)?, it))));
        let deadline = Instant::now() + TRAFFIC_WAIT;
        while !silent.is_empty() && Instant::now() < deadline {
            if wait_until(Instant::now() + INTERVAL, stop).await {
                return;
            }
            silent.retain(|(before, caller)| packets(caller) < Some(before + PACKETS_MIN));
        }
        lock(&self.callers).retain(|caller| silent.iter().all(|(_, idle)| idle != caller));
    }
}
