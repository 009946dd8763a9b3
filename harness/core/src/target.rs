//! Targets: how to start a system's nodes, tell when they are ready, and send them requests.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::{
    ActionPart, BoxFuture, Client, ClusterSpec, Container, Home, Launch, NodeSpec, Role, Topology, Workload,
};

/// Environment variables that programs in the sandbox must not inherit, because no proxy can be reached from there.
pub const PROXY_VARIABLES: [&str; 7] =
    ["http_proxy", "https_proxy", "all_proxy", "grpc_proxy", "HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY"];

/// A planted bug of a reference target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bug {
    /// The name on the command line.
    pub name: &'static str,
    /// What the target does wrong, in one line.
    pub about: &'static str,
    /// The anomalies that reveal the bug. The workload's checkers must report at least one of them.
    pub anomalies: &'static [&'static str],
    /// The faults that provoke it, in the syntax of `--faults`.
    pub faults: &'static str,
}

/// Why a target cannot run as requested. The message says what to do.
#[derive(Debug, thiserror::Error)]
pub enum TargetError {
    /// A program is not installed.
    #[error("{program} is not installed; {remedy}")]
    Missing {
        /// The program.
        program: String,
        /// What to do, e.g. `apt-get install etcd-server`.
        remedy: String,
    },
    /// An option, bug or number of nodes that the target does not support.
    #[error("{0}")]
    Unsupported(String),
}

/// A system that can be tested, configured for one run.
pub trait Target: Send + Sync {
    /// The name on the command line and in plans.
    fn name(&self) -> &str;

    /// The names of the supported workloads; the first is the default.
    fn workloads(&self) -> &[&'static str];

    /// The roles of its nodes.
    fn topology(&self) -> Topology {
        Topology::default()
    }

    /// The faults that the system is meant to survive, in the syntax of `--faults`; `None`: those of `all`.
    fn survives(&self) -> Option<&str> {
        None
    }

    /// The time within which the others serve clients again when a node is lost, in milliseconds; `None` if the system
    /// does not promise that.
    fn failover_ms(&self) -> Option<u64> {
        None
    }

    /// The options that a search may vary, each with values under which the system keeps its promises.
    fn free_options(&self) -> BTreeMap<String, Vec<String>> {
        BTreeMap::new()
    }

    /// Those of them that are thresholds, each with its smallest value: they make rare work frequent.
    fn smallest_thresholds(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    /// Whether an option has any effect on a workload. A search varies it only then.
    fn option_affects(&self, _option: &str, _workload: &str) -> bool {
        true
    }

    /// How to start the node; `None` if the system runs inside the harness, without processes.
    ///
    /// # Errors
    /// If the node cannot be started as configured.
    fn launch(&self, node: &NodeSpec, cluster: &ClusterSpec) -> Result<Option<Launch>, TargetError>;

    /// What the node needs in addition to [`Target::launch`].
    ///
    /// # Errors
    /// As [`Target::launch`].
    fn home(&self, _node: &NodeSpec, _cluster: &ClusterSpec) -> Result<Home, TargetError> {
        Ok(Home::default())
    }

    /// The container in which the node's programs run; `None`: they run on this machine's files.
    ///
    /// # Errors
    /// As [`Target::launch`].
    fn container(&self, _node: &NodeSpec, _cluster: &ClusterSpec) -> Result<Option<Container>, TargetError> {
        Ok(None)
    }

    /// The digests of the container images that it and its other versions have needed so far, by their names.
    fn images(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    /// Called directly before the node's program is started.
    fn starting(&self, _node: &NodeSpec) {}

    /// Called once, when the nodes of a role are ready for the first time, before the roles that wait for it start.
    ///
    /// # Errors
    /// Why the setup failed.
    fn set_up_role<'a>(
        &'a self,
        _role: &'a Role,
        _cluster: &'a ClusterSpec,
        _limit: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Called once, when all nodes are ready for the first time, before any client connects. Each program of the setup
    /// may take as long as the limit.
    ///
    /// # Errors
    /// Why the setup failed.
    fn set_up<'a>(
        &'a self,
        _cluster: &'a ClusterSpec,
        _limit: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }

    /// Whether the node can serve clients now.
    fn ready<'a>(&'a self, node: &'a NodeSpec) -> BoxFuture<'a, bool>;

    /// Checks that the node has joined the others; `None` if being ready suffices. It is not asked before the setup is done.
    fn formed<'a>(&'a self, _node: &'a NodeSpec) -> Option<BoxFuture<'a, Result<(), String>>> {
        None
    }

    /// The readiness check and its result, for error messages; `None` if there is nothing to tell.
    fn why_unready<'a>(&'a self, _node: &'a NodeSpec) -> BoxFuture<'a, Option<String>> {
        Box::pin(std::future::ready(None))
    }

    /// The highest number of objects (keys) that the system supports for a workload; `None`: no limit.
    fn objects_max(&self, _workload: &str) -> Option<u64> {
        None
    }

    /// How long the system may take, once all faults are healed and all nodes are ready, until every node shows the end
    /// state, in milliseconds. A workload may allow more.
    fn settle_ms(&self) -> u64 {
        0
    }

    /// What a node without a container has in place of folders of this machine.
    ///
    /// # Errors
    /// If the target cannot describe them.
    fn volumes(&self, _node: &NodeSpec, _cluster: &ClusterSpec) -> Result<Vec<crate::Mount>, TargetError> {
        Ok(Vec::new())
    }

    /// The paths outside its own folders that the node may write to, if all others are read-only; `None`: it has all of
    /// the user's access to files.
    fn writable(&self, _node: &NodeSpec) -> Option<Vec<PathBuf>> {
        None
    }

    /// The signal for a graceful shutdown of the node; `None`: `SIGTERM`.
    fn stop_signal_of(&self, _node: &NodeSpec) -> Option<&str> {
        None
    }

    /// The node's log files, in addition to its standard output and error. They are kept even when its data is deleted.
    fn logs(&self, _node: &NodeSpec) -> Vec<PathBuf> {
        Vec::new()
    }

    /// A new client, bound to one node.
    ///
    /// # Errors
    /// If the target does not support the workload.
    fn client(&self, workload: &str, node: &NodeSpec) -> Result<Box<dyn Client>, TargetError>;

    /// The same, for targets that use a workload's [own client](Workload::http_client).
    ///
    /// # Errors
    /// As [`Target::client`].
    fn client_for(&self, workload: &dyn Workload, node: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        self.client(workload.name(), node)
    }

    /// Whether its clients are programs.
    fn has_client_programs(&self) -> bool {
        false
    }

    /// The port of a node, if its clients are the workloads' own HTTP clients.
    fn http_port(&self, _node: &NodeSpec) -> Option<u16> {
        None
    }

    /// Support for naming the primary, for systems that have one.
    fn primary(&self) -> Option<&dyn Primary> {
        None
    }

    /// Support for asking who leads, even if only a run shows whether the nodes answer that.
    fn leaders(&self) -> Option<&dyn Primary> {
        self.primary()
    }

    /// Support for adding nodes at runtime.
    fn membership(&self) -> Option<&dyn Membership> {
        None
    }

    /// Operator actions.
    fn actions(&self) -> Option<&dyn Actions> {
        None
    }

    /// Support for several versions.
    fn versions(&self) -> Option<&dyn Versions> {
        None
    }
}

/// Names the current primaries (leaders) of a system.
pub trait Primary: Send + Sync {
    /// The indices of the nodes that currently consider themselves primary, as far as can be determined.
    /// It does not wait for the nodes that are `down`: a lost machine never answers.
    fn primaries<'a>(&'a self, cluster: &'a ClusterSpec, down: &'a [usize]) -> BoxFuture<'a, Vec<usize>>;
}

/// Adds and removes nodes at runtime.
pub trait Membership: Send + Sync {
    /// Adds a node that has just been started. Idempotent. Completes when the membership change is permanent; data may
    /// still move to the node afterwards.
    ///
    /// # Errors
    /// Why this attempt failed.
    fn join<'a>(&'a self, node: &'a NodeSpec, cluster: &'a ClusterSpec) -> BoxFuture<'a, Result<(), String>>;

    /// Whether this node can be removed at runtime. Others may be removable even if this one is not.
    fn can_leave(&self, _node: &NodeSpec, _cluster: &ClusterSpec) -> bool {
        false
    }

    /// Removes a node. Idempotent. Completes when the other nodes no longer need anything from it.
    ///
    /// # Errors
    /// Why this attempt failed.
    fn leave<'a>(
        &'a self,
        _node: &'a NodeSpec,
        _cluster: &'a ClusterSpec,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Err("the target does not support removing nodes at runtime".to_owned())))
    }
}

/// Operator actions at runtime: fail over, compact, take a backup, change a schema.
pub trait Actions: Send + Sync {
    /// The names of the actions.
    fn names(&self) -> Vec<String>;

    /// Checks that everything that the action needs is available.
    ///
    /// # Errors
    /// What is missing.
    fn check(&self, action: &str) -> Result<(), TargetError>;

    /// Runs a part of the action on this node. Returns whether the action has such a part.
    ///
    /// # Errors
    /// What went wrong.
    fn act<'a>(
        &'a self,
        action: &'a str,
        part: ActionPart,
        node: &'a NodeSpec,
        cluster: &'a ClusterSpec,
    ) -> BoxFuture<'a, Result<bool, String>>;
}

/// The versions of a target, between which nodes can be upgraded.
pub trait Versions: Send + Sync {
    /// The version of this target.
    fn current(&self) -> &str;

    /// The same system in another version. Clients keep using this one.
    ///
    /// # Errors
    /// If there is no such version, or nodes cannot be upgraded to it from this one.
    fn upgraded(&self, version: &str) -> Result<Arc<dyn Target>, TargetError>;

    /// Called when every node runs this version. Lets the system use the version's new features; a downgrade may be
    /// impossible afterwards.
    ///
    /// # Errors
    /// Why this attempt failed.
    fn finalise<'a>(&'a self, _cluster: &'a ClusterSpec) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(std::future::ready(Ok(())))
    }
}

/// The name of the target that is a service which is running already, and so gets no faults.
pub const URL_TARGET: &str = "url";
