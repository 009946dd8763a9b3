//! The cluster: the nodes' real processes, each in its own namespaces, which can be killed and restarted.

pub(crate) mod activity;
mod caveats;
mod client_gate;
mod container;
mod first_start;
mod handle;
mod home;
mod host_names;
mod jobs;
mod node;
mod ready;
mod remedy;
mod resolving;
mod seeds;
mod shared_state;
mod signs;
pub(crate) mod sleeping;
mod starting;
mod supervisor;

use std::collections::BTreeMap;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::process::ExitStatus;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ordeal_core::speed::in_real_time;
use ordeal_core::{
    ClusterSpec, ExitReason, HarnessEvent, Home, Launch, LaunchChange, Mount, NodeExit, NodeNames, NodeSpec,
    Target, Topology, names,
};
use ordeal_os::mutex::lock;
use ordeal_os::{assertions, logs, pids, signals};
use tokio::net::unix::pipe;
use tokio::sync::watch;

pub(crate) use self::handle::Handle;
use self::host_names::{HostNames, Resolving};
use self::node::{Node, StartedContainer, State};
pub(crate) use self::ready::OnExit;
use self::seeds::Seeds;
pub(crate) use self::shared_state::SharedState;
use crate::log_tail::{disk_full, last_line_after, last_output, names_full_disk};
use crate::operations::Operations;
use crate::sandbox::{
    CONTAINER, HARNESS_IP, HOME, Network, VOLUMES, WRITABLE, hidden, node_ip, read_report, wrap,
};
use crate::versions::NodeVersions;
use crate::{Journal, Progress, RunConfig, RunDir};

/// Timeout for a node's shims to report that it was started. It covers the node's own preparations, such as `initdb`,
/// and a busy disk.
const REPORT_TIMEOUT: Duration = Duration::from_secs(120);
/// What is left of it after an interrupt.
const INTERRUPTED_REPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for all processes to end after the run.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// A cluster with `founders` initial members and `joining` nodes that can join later, whose data is in the run
/// directory.
pub fn cluster_spec(founders: usize, joining: usize, dir: &RunDir) -> ClusterSpec {
    let node = |index: usize| {
        let id = names::node(index);
        let data_dir = dir.node(&id).join("data");
        NodeSpec { index, ip: node_ip(index), id, data_dir }
    };
    ClusterSpec { nodes: (0..founders + joining).map(node).collect(), founders, clients: HARNESS_IP }
}

/// The processes of the system under test.
pub(crate) struct LocalCluster {
    spec: ClusterSpec,
    target: Arc<dyn Target>,
    topology: Topology,
    versions: NodeVersions,
    network: Network,
    nodes: Vec<Node>,
    dir: RunDir,
    harness: PathBuf,
    journal: Journal,
    runtime: tokio::runtime::Handle,
    /// The faults' changes to how nodes are started, by node and fault.
    changes: Mutex<BTreeMap<(usize, &'static str), LaunchChange>>,
    shared: Arc<SharedState>,
    progress: Arc<Progress>,
    interrupt: watch::Receiver<bool>,
    warnings: Mutex<Vec<String>>,
    host_names: HostNames,
    seeds: Seeds,
    resolving: Mutex<Resolving>,
    /// When a node was last seen to work on its first start.
    last_start_work: Mutex<Instant>,
    /// Whether the setup is done, so that nodes can be expected to join each other.
    is_set_up: AtomicBool,
}

impl LocalCluster {
    /// A cluster whose nodes are all down. Must be called in the Tokio runtime that uses it.
    pub(crate) fn new(
        config: &RunConfig,
        spec: ClusterSpec,
        network: Network,
        journal: Journal,
        shared: Arc<SharedState>,
    ) -> Arc<Self> {
        let node = |_| Node {
            state: Mutex::default(),
            starting: tokio::sync::Mutex::default(),
            ports: tokio::sync::Mutex::default(),
            init: watch::Sender::new(None),
        };
        let nodes = spec.nodes.iter().map(node).collect();
        let changes = Mutex::default();
        let topology = config.target.topology();
        // An error is reported when the node starts.
        let containers: Vec<_> =
            spec.nodes.iter().map(|node| config.target.container(node, &spec).ok()?).collect();
        let cluster = Arc::new(LocalCluster {
            host_names: HostNames::of(&spec, &topology, &containers),
            seeds: Seeds::of(&containers),
            interrupt: config.interrupt.clone(),
            spec,
            versions: NodeVersions::new(Arc::clone(&config.target)),
            target: Arc::clone(&config.target),
            topology,
            network,
            nodes,
            dir: config.dir.clone(),
            harness: config.harness.clone(),
            journal,
            runtime: tokio::runtime::Handle::current(),
            changes,
            shared,
            warnings: Mutex::default(),
            progress: Arc::clone(&config.progress),
            resolving: Mutex::default(),
            last_start_work: Mutex::new(Instant::now()),
            is_set_up: AtomicBool::new(false),
        });
        cluster.announce_names(&containers);
        cluster
    }

    /// What the node is called in messages.
    pub(crate) fn name(&self, node: usize) -> String {
        NodeNames::of(&self.topology).get(&self.spec.nodes[node].id).to_owned()
    }

    /// The warnings so far.
    pub(crate) fn warnings(&self) -> Vec<String> {
        lock(&self.warnings).clone()
    }

    /// How the node is started, including the faults' changes.
    fn launch(&self, index: usize) -> Result<Launch, String> {
        let target = self.versions.target(index);
        let launch = target.launch(&self.spec.nodes[index], &self.spec).map_err(|e| e.to_string())?;
        let mut launch = launch.ok_or("the target has no processes to start")?;
        let changes = lock(&self.changes);
        changes.iter().filter(|((node, _), _)| *node == index).for_each(|(_, change)| launch.change(change));
        Ok(launch)
    }

    fn state(&self, node: usize) -> MutexGuard<'_, State> {
        lock(&self.nodes[node].state)
    }

    /// Starts the node's process and a task that waits for its end.
    async fn spawn(self: &Arc<Self>, index: usize) -> Result<(), String> {
        self.spawn_locked(index, self.nodes[index].starting.lock().await).await
    }

    /// Ends when a start has taken too long. That is soon if the run is interrupted.
    async fn start_is_overdue(&self) {
        let mut interrupt = self.interrupt.clone();
        let interrupted = async { interrupt.wait_for(|is_interrupted| *is_interrupted).await.is_ok() };
        tokio::select! {
            () = tokio::time::sleep(in_real_time(REPORT_TIMEOUT)) => {}
            true = interrupted => tokio::time::sleep(in_real_time(INTERRUPTED_REPORT_TIMEOUT)).await,
        }
    }

    async fn spawn_locked(
        self: &Arc<Self>,
        index: usize,
        _starting: tokio::sync::MutexGuard<'_, ()>,
    ) -> Result<(), String> {
        if self.init_pid(index).is_some() {
            return Ok(());
        }
        let node = &self.spec.nodes[index];
        let (target, version) = (self.versions.target(index), self.versions.name(index));
        let mut launch = self.launch(index)?;
        let mut needed = target.home(node, &self.spec).map_err(|e| e.to_string())?;
        let home = self.dir.node(&node.id);
        let fail = |what: &str, e: std::io::Error| format!("{}: cannot {what}: {e}", node.id);
        if let Some(name) = &self.state(index).planted {
            return Err(format!(
                "{} has replaced its folder `{name}` with a symbolic link, which faults must not follow; keep the files \
                 in that folder",
                node.id
            ));
        }
        std::fs::create_dir_all(&node.data_dir).map_err(|e| fail("create its data directory", e))?;
        for launch in needed.before.iter_mut().chain(&mut needed.beside).chain([&mut launch]) {
            // First, so that the target's own variables win.
            launch.env.splice(..0, assertions::environment(&home, assertions::NODE));
            if ordeal_core::speed::factor() > 1 {
                // LeakSanitizer traces its own process, which has a tracer already.
                launch.env.insert(0, ("LSAN_OPTIONS".to_owned(), "detect_leaks=0".to_owned()));
            }
        }
        let log = |stream| logs::append(&home, &self.log_file(index, stream));
        let stdout = log("stdout").map_err(|e| fail("log", e))?;
        let stderr = log("stderr").map_err(|e| fail("log", e))?;
        let stdout_bytes = stdout.metadata().map_err(|e| fail("log", e))?.len();
        let stderr_bytes = stderr.metadata().map_err(|e| fail("log", e))?.len();
        let (report, child_end) = std::io::pipe().map_err(|e| fail("create a pipe", e))?;

        let program = launch.program.as_os_str();
        let network = self.network.node(index);
        let wrapped =
            wrap(self.harness.as_os_str(), &node.id, network, child_end.as_fd(), program, &launch.args);
        let mut command = tokio::process::Command::from(wrapped);
        signals::restore_defaults(command.as_std_mut());
        let mut container = target.container(node, &self.spec).map_err(|e| e.to_string())?;
        if let Some(container) = &mut container {
            container.once = self.runs_once(index, container);
            self.seeds.fill(container);
            container.details.hosts = self.host_names.file_of(index, container, self.spec.clients);
        }
        let name = if container.is_some() { hidden } else { std::convert::identity };
        command
            .env_clear()
            .envs(launch.env.into_iter().map(|(own, value)| (name(own), value)))
            .env(pids::EARLIER_STARTS, self.state(index).starts.to_string())
            .current_dir(&home);
        if needed != Home::default() {
            let needed = serde_json::to_string(&needed).map_err(|e| format!("{}: {e}", node.id))?;
            command.env(HOME, needed);
        }
        let volumes = target.volumes(node, &self.spec).map_err(|e| e.to_string())?;
        if !volumes.is_empty() {
            command.env(VOLUMES, serde_json::to_string(&volumes).map_err(|e| format!("{}: {e}", node.id))?);
        }
        if let Some(paths) = target.writable(node) {
            command.env(WRITABLE, serde_json::to_string(&paths).map_err(|e| format!("{}: {e}", node.id))?);
        }
        command.stdin(std::process::Stdio::null()).stdout(stdout).stderr(stderr);
        if let Some(mut container) = container.clone() {
            // Faults and assertions use files there.
            container.mounts.push(Mount::new(&home, &home));
            command
                .env(CONTAINER, serde_json::to_string(&container).map_err(|e| format!("{}: {e}", node.id))?);
        }
        target.starting(node);
        // Until a task waits for the process, an error below must not leave it running.
        command.kill_on_drop(true);
        let mut child = command.spawn().map_err(|e| fail("start its process", e))?;
        drop(child_end);
        let report = pipe::Receiver::from_owned_fd(report.into()).map_err(|e| fail("read a pipe", e))?;
        let warn = |text: &str| self.warn_once(text);
        let reported = tokio::select! {
            reported = read_report(report, warn) => reported,
            () = self.start_is_overdue() => return Err(format!("{}: its init process did not report", node.id)),
        };
        let init = reported.map_err(|why| {
            let mut logs = [("stderr", stderr_bytes), ("stdout", stdout_bytes)].into_iter();
            let printed = logs.find_map(|(log, bytes)| last_line_after(&self.log_file(index, log), bytes));
            let quote = printed.map(|line| format!(". It printed: {line}")).unwrap_or_default();
            format!("{}: {why}{quote}", self.name(index))
        })?;
        {
            let mut state = self.state(index);
            (state.death_expected, state.exit_tolerated) = (state.exits_expected, false);
            state.starts += 1;
            let version = version.clone();
            state.container = container
                .map(|container| Arc::new(StartedContainer { container, version, at: Instant::now() }));
        }
        self.nodes[index].init.send_replace(Some(init));
        // A failure of the journal ends the run elsewhere.
        let _ = self.journal.note(&HarnessEvent::NodeStarted { node: node.id.clone(), version }).await;
        tracing::info!(node = node.id, init, program = %launch.program.display(), "started");

        let (cluster, started) = (Arc::clone(self), Instant::now());
        tokio::spawn(async move {
            if cluster.ended(index, child.wait().await).await {
                cluster.restart(index, started.elapsed()).await;
            }
        });
        Ok(())
    }

    /// Records the end of a node, and returns whether to restart it. The outer shim only exits after the whole PID
    /// namespace.
    async fn ended(&self, index: usize, status: std::io::Result<ExitStatus>) -> bool {
        let node = &self.spec.nodes[index];
        let is_success = status.as_ref().is_ok_and(ExitStatus::success);
        let status = match status {
            Ok(status) => {
                status.code().map_or_else(|| ExitReason::Other(status.to_string()), ExitReason::Code)
            }
            Err(error) => ExitReason::Other(error.to_string()),
        };
        let planted = home::remove_planted_links(&self.dir.node(&node.id));
        let is_job = is_success && planted.is_none() && self.end_job(index);
        let (expected, restart_due) = {
            let mut state = self.state(index);
            state.planted = planted;
            state.last_exit = Some(status.clone());
            state.restart_due = !state.death_expected && (is_job || self.is_supervised(index, status.code()));
            state.death_expected |= state.exit_tolerated && !state.restart_due;
            state.crashes += u64::from(!state.death_expected && !state.restart_due);
            (is_job || state.death_expected || state.exit_tolerated, state.restart_due)
        };
        tracing::info!(node = node.id, status = status.to_string(), expected, "ended");
        crate::logs::note_lengths(&self.dir, &node.id, self.journal.now());
        // The end of a node kills all its processes.
        assertions::note_kill(&self.dir.node(&node.id), assertions::NODE);
        let (node, status) = (node.id.clone(), Some(status));
        let event = match expected {
            true => HarnessEvent::NodeStopped { node, status },
            false => {
                let log = last_output(&self.dir.node(&node));
                self.explain_exit(index, is_success, &log).await;
                let is_in_log = !self.state(index).was_starved && names_full_disk(&log);
                let disk_full = is_in_log || disk_full(self.dir.path());
                HarnessEvent::NodeExited(NodeExit { node, status, log, disk_full })
            }
        };
        let _ = self.journal.note(&event).await;
        self.nodes[index].init.send_replace(None);
        restart_due
    }

    /// How often a node has ended by itself and stayed down.
    pub(crate) fn crashes(&self) -> u64 {
        (0..self.nodes.len()).map(|node| self.state(node).crashes).sum()
    }

    /// The nodes that were started and have not left.
    pub(crate) fn started(&self) -> Vec<usize> {
        (0..self.shared.started()).collect()
    }

    /// The nodes that the system has confirmed as members.
    pub(crate) fn members(&self) -> Vec<usize> {
        (0..self.shared.members()).collect()
    }

    /// Starts the next node that has not joined, and returns its index.
    async fn start_next(self: &Arc<Self>) -> Result<usize, String> {
        let index = self.shared.started();
        if index >= self.nodes.len() {
            return Err("all nodes have joined".to_owned());
        }
        // Not a race: only one fault calls this, and its steps run one after another.
        self.spawn(index).await?;
        self.shared.start(index);
        Ok(index)
    }

    /// Copies the target's log files out of the nodes' data directories, which are deleted.
    pub(crate) fn keep_logs(&self) {
        for node in &self.spec.nodes {
            for log in self.target.logs(node) {
                // The node may never have written it.
                if let Err(error) = home::keep_log(&self.dir.node(&node.id), &log)
                    && error.kind() != std::io::ErrorKind::NotFound
                {
                    tracing::warn!(node = node.id, log = %log.display(), %error, "not kept");
                }
            }
        }
    }

    /// Kills all nodes, and waits until none of their processes is left.
    pub(crate) async fn stop(&self) {
        self.stop_nodes(&Vec::from_iter(0..self.nodes.len())).await;
    }

    /// The same for these nodes.
    pub(crate) async fn stop_nodes(&self, nodes: &[usize]) {
        for &index in nodes {
            // A restart may be in progress.
            let _starting =
                tokio::time::timeout(in_real_time(STOP_TIMEOUT), self.nodes[index].starting.lock()).await;
            self.expect_death(index);
            if let Some(pid) = self.init_pid(index) {
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
        // A process that hangs in the kernel (on a dead disk) ends with the sandbox at the latest.
        let all_gone = async {
            for &index in nodes {
                self.gone(index).await;
            }
        };
        let _ = tokio::time::timeout(in_real_time(STOP_TIMEOUT), all_gone).await;
    }

    pub(crate) fn spec(&self) -> &ClusterSpec {
        &self.spec
    }

    pub(crate) fn operations(&self) -> &Operations {
        &self.shared.operations
    }

    /// The node's log files; they may not exist yet.
    pub(crate) fn logs(&self, node: usize) -> Vec<PathBuf> {
        let printed = ["stdout", "stderr"].map(|stream| self.log_file(node, stream));
        printed.into_iter().chain(self.target.logs(&self.spec.nodes[node])).collect()
    }

    fn log_file(&self, node: usize, stream: &str) -> PathBuf {
        self.dir.node(&self.spec.nodes[node].id).join(format!("{stream}.log"))
    }

    fn init_pid(&self, node: usize) -> Option<i32> {
        *self.nodes[node].init.borrow()
    }

    fn expect_death(&self, node: usize) {
        self.state(node).death_expected = true;
    }

    fn tolerate_exit(&self, node: usize) {
        let mut state = self.state(node);
        state.exit_tolerated = true;
        // It may just have exited.
        state.death_expected |= self.init_pid(node).is_none() && !state.restart_due;
    }

    /// Lets the next exit of each running node count again.
    pub(crate) fn end_tolerance(&self) {
        for node in (0..self.nodes.len()).filter(|node| self.init_pid(*node).is_some()) {
            self.state(node).exit_tolerated = false;
        }
    }

    async fn gone(&self, node: usize) {
        // The sender lives as long as the cluster, so waiting cannot fail.
        let _ = self.nodes[node].init.subscribe().wait_for(Option::is_none).await;
    }
}
