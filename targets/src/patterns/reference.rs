//! The target that all patterns share. A [`Reference`] contains what is specific to one pattern.
//!
//! A node runs this program: `ordeal node NAME --id … --listen … --peers … --data-dir … [--bug …]`, with the pattern's
//! own flags. It listens on [`PORT`], and `GET /health` says whether it is ready. In a pattern with a leader, each node
//! says at a path of the pattern's choice whether it leads, as `{"leads": true, …}`. A pattern whose nodes can join also
//! takes `--founders N`, the number of initial members, and learns of joining nodes by `POST /nodes`.

use std::ffi::OsString;
use std::net::SocketAddr;
use std::panic;
use std::sync::Arc;

use anyhow::Context;
use clap::{ArgMatches, Command};
use ordeal_core::{
    BoxFuture, Bug, Client, ClusterSpec, Launch, Membership, NodeSpec, Primary, Role, Target, TargetError,
    Topology, Versions, Workload,
};
use serde::Deserialize;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use crate::config::{Config, VERSION};
use crate::membership::Requests;
use crate::names::not_served;
use crate::probe::{leads, state};

/// The port that nodes listen on, for clients and for one another.
pub(crate) const PORT: u16 = 8080;

/// How soon the patterns serve without a minority. They need about two seconds, and a load of the usual length outlasts it.
pub(crate) const SERVE_MS: u64 = 15_000;
/// The usual `--request-timeout-ms`: below the clients' default timeout, so that they get an answer.
pub(crate) const REQUEST_TIMEOUT_MS: u64 = 1_000;

/// Names without dashes, and values.
type Flags = Vec<(&'static str, String)>;

/// What a pattern adds to its entry in the registry: data and stateless functions, so that an entry is a constant.
#[derive(Clone, Copy)]
pub(crate) struct Reference {
    /// The roles of the nodes; none if all are alike.
    pub(crate) roles: fn(&Config) -> Vec<Role>,
    /// The pattern's own flags. It refuses wrong options, before anything is started.
    pub(crate) flags: fn(&Config) -> Result<Flags, TargetError>,
    /// The defaults, for so many nodes, of the options that state a promise of the use case.
    pub(crate) stated: fn(usize) -> Vec<(&'static str, u64)>,
    /// Its promise `serve-ms`, if that is not the default.
    pub(crate) serve_ms: Option<u64>,
    /// The path at which a node says whether it leads; `None` if there are no leaders.
    pub(crate) leads: Option<&'static str>,
    /// How many of the first nodes can never leave; `None`: no node can leave.
    pub(crate) permanent: fn(&ClusterSpec) -> Option<usize>,
    /// The node's own table of planted bugs. `flags` enables any other.
    pub(crate) known_bugs: &'static [(&'static str, &'static str)],
    /// Adds the node's arguments to a command: `Args::augment_args`.
    pub(crate) arguments: fn(Command) -> Command,
    /// Runs a node until it is told to stop.
    pub(crate) run: fn(&ArgMatches) -> anyhow::Result<()>,
}

impl Reference {
    /// A pattern whose nodes take the arguments `A`. It has no roles, flags or leaders, and no node can leave.
    pub(crate) const fn of<A: clap::Args>(
        known_bugs: &'static [(&str, &str)],
        run: fn(&ArgMatches) -> anyhow::Result<()>,
    ) -> Self {
        Reference {
            roles: |_| Vec::new(),
            flags: |_| Ok(Vec::new()),
            stated: |_| Vec::new(),
            serve_ms: None,
            leads: None,
            permanent: |_| None,
            known_bugs,
            arguments: A::augment_args,
            run,
        }
    }
}

/// A row of a pattern's bug table, with the description from the node's own table. A bug that the node does not have
/// does not compile.
pub(crate) const fn bug(
    known: &[(&'static str, &'static str)],
    name: &'static str,
    anomalies: &'static [&'static str],
    faults: &'static str,
) -> Bug {
    let mut row = 0;
    while row < known.len() {
        // `==` is not available in a constant.
        if known[row].0.eq_ignore_ascii_case(name) {
            return Bug { name: known[row].0, about: known[row].1, anomalies, faults };
        }
        row += 1;
    }
    panic!("the node has no such bug");
}

/// The exit code of a node that failed to start: that of all errors of this program.
const START_FAILED: i32 = 4;

/// Runs a node's future to its end.
pub(crate) fn block_on(node: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    runtime()?.block_on(node)
}

/// Starts the threads of a node. If there is no memory for all of them, Tokio panics, and then waits forever for those
/// that have started. So the node reports the problem and exits instead.
fn runtime() -> anyhow::Result<Runtime> {
    let usual = panic::take_hook();
    panic::set_hook(Box::new(|_| exit_without_threads()));
    let started = Runtime::new();
    drop(panic::take_hook());
    panic::set_hook(Box::new(move |panicked| {
        // Without memory for the signal stack of a new thread, the standard library panics in its module
        // `stack_overflow`. That identifies the cause better than the message, which depends on the failed call.
        if panicked.location().is_some_and(|at| at.file().contains("stack_overflow")) {
            exit_without_threads();
        }
        usual(panicked);
    }));
    started.context("cannot start the async runtime")
}

fn exit_without_threads() -> ! {
    tracing::error!("there is not enough memory for another thread");
    std::process::exit(START_FAILED);
}

/// The address of a node.
fn address(node: &NodeSpec) -> SocketAddr {
    SocketAddr::from((node.ip, PORT))
}

/// The command line of a node of this name.
pub(crate) fn command(name: &'static str, reference: &Reference) -> Command {
    let bare = Command::new(name).bin_name(format!("ordeal node {name}")).no_binary_name(true);
    let bugs: String =
        reference.known_bugs.iter().map(|(bug, about)| format!("\n  {bug}: {about}")).collect();
    (reference.arguments)(bare).after_help(format!("Bugs:{bugs}"))
}

/// Runs a node of this name with these arguments until it ends.
pub(crate) fn run(name: &'static str, reference: &Reference, args: Vec<OsString>) -> anyhow::Result<()> {
    (reference.run)(&command(name, reference).try_get_matches_from(args)?)
}

/// The default version of nodes that have several.
pub(crate) const FIRST_VERSION: &str = "1";

/// A reference target, configured for one run.
#[derive(Clone)]
pub(crate) struct ReferenceTarget {
    pub(crate) name: &'static str,
    pub(crate) workload: [&'static str; 1],
    pub(crate) supports_joining: bool,
    pub(crate) has_versions: bool,
    pub(crate) requests: Arc<Requests>,
    pub(crate) reference: Reference,
    pub(crate) config: Config,
}

impl Target for ReferenceTarget {
    fn name(&self) -> &str {
        self.name
    }

    fn workloads(&self) -> &[&'static str] {
        &self.workload
    }

    fn topology(&self) -> Topology {
        let roles = (self.reference.roles)(&self.config);
        // Only a quorum elects leaders.
        let can_elect = roles.is_empty() || roles.iter().any(|role| role.quorum);
        Topology::new(roles).with_fixed_primary(self.reference.leads.is_some() && !can_elect)
    }

    fn launch(&self, node: &NodeSpec, cluster: &ClusterSpec) -> Result<Option<Launch>, TargetError> {
        let peers: Vec<String> = cluster.nodes.iter().map(|n| format!("{}={}", n.id, address(n))).collect();
        let mut flags = vec![
            ("id", node.id.clone()),
            ("listen", address(node).to_string()),
            ("peers", peers.join(",")),
            ("data-dir", node.data_dir.to_string_lossy().into_owned()),
        ];
        if self.supports_joining {
            flags.push(("founders", cluster.founders.to_string()));
        }
        let known =
            self.reference.known_bugs.iter().find(|(name, _)| self.config.bug.as_deref() == Some(name));
        flags.extend(known.map(|(name, _)| ("bug", (*name).to_owned())));
        flags.extend((self.reference.flags)(&self.config)?);
        let mut args = vec!["node".to_owned(), self.name.to_owned()];
        args.extend(flags.into_iter().flat_map(|(name, value)| [format!("--{name}"), value]));
        Ok(Some(Launch { program: self.config.ordeal.clone(), args, env: Vec::new() }))
    }

    fn ready<'a>(&'a self, node: &'a NodeSpec) -> BoxFuture<'a, bool> {
        #[derive(Deserialize)]
        struct Health {
            ready: bool,
        }
        Box::pin(
            async move { state(address(node), "/health").await.is_some_and(|health: Health| health.ready) },
        )
    }

    fn client(&self, workload: &str, node: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        let served = ordeal_workloads::find(workload).filter(|_| self.workload.contains(&workload));
        let client = served.and_then(|entry| entry.client);
        client
            .map(|client| client(address(node)))
            .ok_or_else(|| not_served(self.name, workload, &self.workload))
    }

    fn client_for(&self, workload: &dyn Workload, node: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        let usual = self.client(workload.name(), node)?;
        Ok(workload.http_client(address(node)).unwrap_or(usual))
    }

    fn http_port(&self, _node: &NodeSpec) -> Option<u16> {
        Some(PORT)
    }

    fn survives(&self) -> Option<&str> {
        (self.has_versions && self.current() == FIRST_VERSION).then_some("all, upgrade(to=2, roll-back)")
    }

    fn primary(&self) -> Option<&dyn Primary> {
        self.reference.leads.is_some().then_some(self as &dyn Primary)
    }

    fn membership(&self) -> Option<&dyn Membership> {
        self.supports_joining.then_some(self as &dyn Membership)
    }

    fn versions(&self) -> Option<&dyn Versions> {
        self.has_versions.then_some(self as &dyn Versions)
    }
}

impl Versions for ReferenceTarget {
    fn current(&self) -> &str {
        self.config.option(VERSION).unwrap_or(FIRST_VERSION)
    }

    fn upgraded(&self, version: &str) -> Result<Arc<dyn Target>, TargetError> {
        let mut other = self.clone();
        other.config.options.insert(VERSION.to_owned(), version.to_owned());
        (other.reference.flags)(&other.config)?;
        Ok(Arc::new(other))
    }
}

impl Membership for ReferenceTarget {
    fn join<'a>(&'a self, node: &'a NodeSpec, cluster: &'a ClusterSpec) -> BoxFuture<'a, Result<(), String>> {
        self.requests.join(node, cluster, address)
    }

    fn can_leave(&self, node: &NodeSpec, cluster: &ClusterSpec) -> bool {
        (self.reference.permanent)(cluster).is_some_and(|permanent| node.index >= permanent)
    }

    fn leave<'a>(
        &'a self,
        node: &'a NodeSpec,
        cluster: &'a ClusterSpec,
    ) -> BoxFuture<'a, Result<(), String>> {
        self.requests.leave(node, cluster, address)
    }
}

impl Primary for ReferenceTarget {
    fn primaries<'a>(&'a self, cluster: &'a ClusterSpec, down: &'a [usize]) -> BoxFuture<'a, Vec<usize>> {
        Box::pin(async move {
            let Some(path) = self.reference.leads else { return Vec::new() };
            let mut asked = JoinSet::new();
            for node in cluster.nodes.iter().filter(|node| !down.contains(&node.index)) {
                let (index, address) = (node.index, address(node));
                asked.spawn(async move { leads(address, path).await.then_some(index) });
            }
            let mut leaders: Vec<usize> = asked.join_all().await.into_iter().flatten().collect();
            leaders.sort_unstable();
            leaders
        })
    }
}
