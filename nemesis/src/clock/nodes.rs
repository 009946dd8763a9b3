//! The nodes whose clocks can be skewed, and their processes.
//!
//! A node's processes are those in its network namespace but not in the harness's own PID namespace. The network
//! namespace is the same for all incarnations of a node, so threads without access to the cluster also find the
//! processes of restarted nodes.

use std::fmt::Display;
use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;

use nix::sys::stat::fstat;
use ordeal_core::Cluster;

use super::page::Page;
use super::tracee;
use crate::processes::{numbers, unreadable};

/// Device and inode of a namespace; unique while it exists.
type Namespace = (u64, u64);

#[derive(Debug)]
pub(super) struct Node {
    pub(super) index: usize,
    pub(super) id: String,
    network: Namespace,
    /// The control page's file, next to the node's data directory.
    pub(super) file: PathBuf,
    pub(super) page: Page,
}

impl Node {
    /// Creates the node's control page.
    pub(super) fn of(cluster: &dyn Cluster, index: usize) -> Result<Self, String> {
        let spec = &cluster.spec().nodes[index];
        let network = fstat(cluster.network(index)).map_err(|e| format!("{}: its network: {e}", spec.id))?;
        let home = spec.data_dir.parent().unwrap_or(&spec.data_dir);
        let file = home.join("clock");
        let page = std::fs::create_dir_all(home).and_then(|()| Page::create(&file, &tracee::preload_pages()));
        let page = page.map_err(|e| format!("{}: cannot create {}: {e}", spec.id, file.display()))?;
        Ok(Node { index, id: spec.id.clone(), network: (network.st_dev, network.st_ino), file, page })
    }
}

/// A process of a node.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Member {
    /// The node's index.
    pub(super) node: usize,
    pub(super) pid: i32,
}

/// The name of a process; empty if it has exited.
pub(super) fn name_of(pid: i32) -> String {
    let name = std::fs::read(format!("/proc/{pid}/comm")).unwrap_or_default();
    String::from_utf8_lossy(&name).trim_end().to_owned()
}

/// The processes of these nodes, in ascending order.
pub(super) fn members(nodes: &[&Node]) -> Result<Vec<Member>, String> {
    let own = namespace("self", "pid").ok_or("cannot read this process's own PID namespace")?;
    let mut found = Vec::new();
    for pid in numbers::<i32>("/proc").map_err(|e| unreadable(&e))? {
        let network = namespace(pid, "net");
        let node = nodes.iter().find(|node| Some(node.network) == network);
        if let Some(node) = node.filter(|_| namespace(pid, "pid").is_some_and(|pid| pid != own)) {
            found.push(Member { node: node.index, pid });
        }
    }
    found.sort_unstable();
    Ok(found)
}

/// `None` if the process has exited, including zombies.
fn namespace(process: impl Display, kind: &str) -> Option<Namespace> {
    std::fs::metadata(format!("/proc/{process}/ns/{kind}")).ok().map(|at| (at.dev(), at.ino()))
}
