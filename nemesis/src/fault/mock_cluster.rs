//! A cluster for tests that has no processes and no network, and only records operator actions.

use std::net::Ipv4Addr;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::Mutex;

use ordeal_core::{
    ActionPart, BoxFuture, Cluster, ClusterSpec, Fabric, Launch, LaunchChange, NodeSpec, names,
};
use serde_json::Value;

use ordeal_os::mutex::lock;

pub(crate) struct MockCluster {
    spec: ClusterSpec,
    /// The parts of actions that were run, and where.
    acts: Mutex<Vec<(ActionPart, usize)>>,
    /// The parts that fail, and where.
    pub(crate) failing: Vec<(ActionPart, usize)>,
    /// The nodes that are not ready.
    pub(crate) unready: Vec<usize>,
    /// The names of the events that were recorded.
    pub(crate) notes: Mutex<Vec<&'static str>>,
}

impl MockCluster {
    /// Five nodes, with their data below this directory.
    pub(crate) fn new(home: &Path) -> Self {
        let ip = Ipv4Addr::LOCALHOST;
        let node = |index| {
            let id = names::node(index);
            NodeSpec { index, ip, data_dir: home.join(&id).join("data"), id }
        };
        let spec = ClusterSpec { nodes: (0..5).map(node).collect(), founders: 5, clients: ip };
        MockCluster {
            spec,
            acts: Mutex::default(),
            failing: Vec::new(),
            unready: Vec::new(),
            notes: Mutex::default(),
        }
    }

    /// The parts of actions that were run since the last call.
    pub(crate) fn acts(&self) -> Vec<(ActionPart, usize)> {
        std::mem::take(&mut lock(&self.acts))
    }
}

impl Cluster for MockCluster {
    fn spec(&self) -> &ClusterSpec {
        &self.spec
    }

    fn init_pid(&self, _: usize) -> Option<i32> {
        None
    }

    fn network(&self, _: usize) -> BorrowedFd<'_> {
        unreachable!("it has no network")
    }

    fn fabric(&self) -> &dyn Fabric {
        unreachable!("it has no network")
    }

    fn launch(&self, _: usize) -> Result<Launch, String> {
        Err("nothing is launched".to_owned())
    }

    fn change_launch(&self, _: usize, _: &'static str, _: LaunchChange) {}

    fn log_file(&self, _: usize, _: &str) -> PathBuf {
        PathBuf::new()
    }

    fn note(&self, name: &'static str, _: Value) {
        lock(&self.notes).push(name);
    }

    fn expect_death(&self, _: usize) {}

    fn expect_deaths(&self, _: usize) {}

    fn gone(&self, _: usize) -> BoxFuture<'_, ()> {
        Box::pin(std::future::ready(()))
    }

    fn start(&self, _: usize) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    fn primaries(&self) -> BoxFuture<'_, Option<Vec<usize>>> {
        Box::pin(std::future::ready(None))
    }

    fn last_acknowledged(&self) -> Option<usize> {
        None
    }

    fn ready(&self, node: usize) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(!self.unready.contains(&node)))
    }

    fn act<'a>(&'a self, _: &'a str, part: ActionPart, node: usize) -> BoxFuture<'a, Result<bool, String>> {
        lock(&self.acts).push((part, node));
        let fails = self.failing.contains(&(part, node));
        Box::pin(std::future::ready(if fails { Err(format!("{part:?} failed")) } else { Ok(true) }))
    }

    /// All nodes already have the new version.
    fn version(&self, _: usize) -> Option<String> {
        Some("2".to_owned())
    }

    fn finalise<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Err("the backup store is full".to_owned())))
    }
}
