//! Waits until the nodes that use a store call it again. A worker may pause for seconds after an error, while the nodes
//! with clients serve already, and a fault at that time would hit none of its calls.

use std::sync::Mutex;
use std::time::Duration;

use ordeal_core::{Cluster, End, Topology};
use ordeal_os::mutex::lock;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::cluster::Handle;
use crate::pause::wait_until;

const INTERVAL: Duration = Duration::from_millis(50);
/// A single packet may only end an old connection.
const PACKETS_MIN: u64 = 2;

/// A node, and the nodes of a store that it uses.
type Caller = (usize, Vec<usize>);

/// Those that the next fault waits for.
pub(super) struct Callers(Mutex<Vec<Caller>>);

impl Callers {
    /// Each node without clients, with each role that it starts after.
    pub(super) fn of(topology: &Topology) -> Self {
        let mut callers = Vec::new();
        for role in topology.roles().iter().filter(|role| !role.clients) {
            for store in topology.roles().iter().filter(|store| role.after.contains(&store.name)) {
                callers.extend(role.nodes.iter().map(|&node| (node, store.nodes.clone())));
            }
        }
        Callers(Mutex::new(callers))
    }

    /// A node that stays silent may just be idle, so it is not waited for again.
    pub(super) async fn wait(&self, cluster: &Handle, limit: Duration, stop: &mut watch::Receiver<bool>) {
        let packets = |(node, store): &Caller| {
            let sent = |&to| Some(cluster.fabric().counters(End::Node(*node), End::Node(to))?.packets);
            store.iter().map(sent).sum::<Option<u64>>()
        };
        let callers = lock(&self.0).clone();
        let mut silent = Vec::from_iter(callers.into_iter().filter_map(|it| Some((packets(&it)?, it))));
        let deadline = Instant::now() + limit;
        while !silent.is_empty() && Instant::now() < deadline {
            if wait_until(Instant::now() + INTERVAL, stop).await {
                return;
            }
            silent.retain(|(before, caller)| packets(caller) < Some(before + PACKETS_MIN));
        }
        lock(&self.0).retain(|caller| silent.iter().all(|(_, idle)| idle != caller));
    }
}
