//! Tests of what operators do, actions and upgrades, with a mock cluster that only records calls.

use std::os::fd::BorrowedFd;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use ordeal_core::{
    ActionPart, BoxFuture, Cluster, ClusterSpec, Fabric, Fault, FaultStep, Launch, LaunchChange, NodeSpec,
};
use ordeal_nemesis::{FaultContext, Group, all, check_action_names, find};
use serde_json::{Value, json};

/// A mock cluster of three nodes.
struct Noting {
    spec: ClusterSpec,
    /// The parts of actions that were run, and where.
    acts: Mutex<Vec<(ActionPart, usize)>>,
    /// The parts that fail, and where.
    failing: Vec<(ActionPart, usize)>,
}

impl Noting {
    fn new(failing: &[(ActionPart, usize)]) -> Self {
        let node = |index: usize| NodeSpec {
            index,
            id: format!("n{}", index + 1),
            ip: std::net::Ipv4Addr::new(10, 78, 0, index as u8 + 1),
            data_dir: PathBuf::new(),
        };
        let clients = std::net::Ipv4Addr::new(10, 78, 0, 254);
        let spec = ClusterSpec { nodes: (0..3).map(node).collect(), founders: 3, clients };
        Noting { spec, acts: Mutex::default(), failing: failing.to_vec() }
    }

    fn acts(&self) -> Vec<(ActionPart, usize)> {
        std::mem::take(&mut self.acts.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl Cluster for Noting {
    fn spec(&self) -> &ClusterSpec {
        &self.spec
    }

    fn init_pid(&self, _: usize) -> Option<i32> {
        None
    }

    fn network(&self, _: usize) -> BorrowedFd<'_> {
        unreachable!("operators do not use it")
    }

    fn fabric(&self) -> &dyn Fabric {
        unreachable!("operators do not use it")
    }

    fn launch(&self, _: usize) -> Result<Launch, String> {
        Err("nothing is launched".to_owned())
    }

    fn change_launch(&self, _: usize, _: &'static str, _: LaunchChange) {}

    fn log_file(&self, _: usize, _: &str) -> PathBuf {
        PathBuf::new()
    }

    fn note(&self, _: &'static str, _: Value) {}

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

    fn ready(&self, _: usize) -> BoxFuture<'_, bool> {
        Box::pin(std::future::ready(true))
    }

    fn act<'a>(&'a self, _: &'a str, part: ActionPart, node: usize) -> BoxFuture<'a, Result<bool, String>> {
        self.acts.lock().unwrap_or_else(PoisonError::into_inner).push((part, node));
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

fn build(kind: &str) -> Box<dyn Fault> {
    let context = FaultContext {
        actions: vec!["drain".to_owned()],
        version: Some("1".to_owned()),
        ..FaultContext::default()
    };
    (find(kind).expect("a known fault").build)(&Arc::new(context))
}

fn step(fault: &str, args: Value) -> FaultStep {
    FaultStep { at_ms: 0, for_ms: 100, fault: fault.to_owned(), args, trigger: None }
}

#[test]
fn an_action_is_undone_only_where_it_was_started() {
    crate::cluster::block_on(async {
        use ActionPart::{Run, Undo};
        let cluster = Noting::new(&[(Run, 1), (Undo, 0)]);
        let action = build("action");
        let failed =
            action.inject(&cluster, &step("action", json!({ "nodes": "all", "action": "drain" }))).await;
        assert_eq!(failed, Err("drain at n2: Run failed".to_owned()));
        assert_eq!(cluster.acts(), [(Run, 0), (Run, 1)]);
        // A failure on one node does not prevent healing the others. The next attempt only includes the node that failed.
        assert_eq!(action.heal(&cluster).await, Err("drain at n1: Undo failed".to_owned()));
        assert_eq!(cluster.acts(), [(Undo, 0), (Undo, 1)]);
        assert!(action.heal(&cluster).await.is_err());
        assert_eq!(cluster.acts(), [(Undo, 0)]);
    });
}

#[test]
fn healing_reports_why_an_upgrade_cannot_be_finalised() {
    crate::cluster::block_on(async {
        let (cluster, upgrade) = (Noting::new(&[]), build("upgrade"));
        let args = json!({ "nodes": "all", "version": "2", "finalise": true });
        upgrade.inject(&cluster, &step("upgrade", args)).await.expect("nothing is left to restart");
        let begun = Instant::now();
        let failed = upgrade.heal(&cluster).await;
        assert_eq!(failed, Err("the upgrade to 2 was not finalised: the backup store is full".to_owned()));
        assert!(begun.elapsed() < Duration::from_secs(20), "{:?}", begun.elapsed());
    });
}

#[test]
fn actions_cannot_have_the_name_of_a_fault() {
    let faults = all().iter().map(|kind| kind.name);
    for name in faults.chain(Group::ALL.map(Group::name)).chain(["all", "none"]) {
        let refused = check_action_names(&["backup".to_owned(), name.to_owned()]).unwrap_err();
        assert!(refused.contains(&format!("`--faults {name}` already means a built-in fault")), "{refused}");
    }
    assert_eq!(check_action_names(&["backup".to_owned()]), Ok(()));
}
