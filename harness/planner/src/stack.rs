//! What commands need to know of a system: its published ports, and its services.

use std::collections::BTreeMap;

use ordeal_core::Topology;
use ordeal_proxy::relay::Published;
use ordeal_runner::sandbox::node_ip;
use ordeal_targets::manifest::Manifest;
use ordeal_targets::{is_job, published};

/// The most ports that are published, because each needs open files.
const PORTS_MAX: usize = 150;

/// How commands reach the nodes of a run.
#[derive(Clone, Debug, Default)]
pub struct Stack {
    /// The ports on `localhost`.
    pub published: Vec<Published>,
    /// The nodes that are no jobs, each with those of the ports that lead to it.
    pub services: Vec<(usize, Vec<u16>)>,
    /// The nodes that are jobs.
    pub jobs: Vec<usize>,
    /// The node in which a test suite runs.
    pub home: Option<usize>,
}

impl Stack {
    pub(crate) fn of(manifest: &Manifest, topology: &Topology, nodes: usize) -> Self {
        let mut ports = BTreeMap::new();
        let mut services = Vec::new();
        let (jobs, others): (Vec<_>, Vec<_>) = (0..nodes).partition(|node| is_job(manifest, topology, *node));
        for node in others {
            let own = published(manifest, topology, node);
            for it in own {
                let first = Published { port: it.local, to: Vec::new(), node };
                ports.entry(it.local).or_insert(first).to.push((node_ip(node), it.port).into());
            }
            services.push((node, own.iter().map(|it| it.local).collect()));
        }
        Stack { published: ports.into_values().take(PORTS_MAX).collect(), home: None, services, jobs }
    }
}
