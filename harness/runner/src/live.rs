//! The live cluster: it owns the nodes, the clients, the active injections and the recorder, and has no schedule of its
//! own. A run, a shell and a test all drive it through the same calls.
//!
//! create → start → begin faults → (inject, heal, invoke, start and stop the load, exec)* → finish → stop

pub(crate) mod armed;
pub(crate) mod end;
mod exec;
mod faults;
mod lifecycle;
pub(crate) mod load;
pub(crate) mod recovery;
mod requested;
pub(crate) mod stack;
pub(crate) mod status;
pub(crate) mod suite_host;
pub(crate) mod waiting;

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use ordeal_core::speed::in_real_time;
use ordeal_core::{
    BoxFuture, Check, CheckTime, Cluster, ClusterSpec, Derived, Event, HarnessEvent, NodeNames, Obligation,
    Phase, RunEvent, SetupStage, TimeLimit, Topology,
};
use ordeal_os::mutex;
use tokio::sync::{OnceCell, RwLock, RwLockReadGuard, watch};
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::Instant;

use self::lifecycle::{AtSetup, Setup};
pub use self::requested::{Healed, Injected};
pub use self::status::{NodeState, NodeStatus};
use crate::assertions::Follower;
use crate::cluster::{SharedState, cluster_spec};
use crate::drive::Driver;
use crate::load::{Clients, Connection, Source};
use crate::progress::Totals;
use crate::{CallError, Journal, Recorder, RunConfig, RunError, checks, heartbeat, logs};

/// Timeout for the recorder to finish.
const RECORDER_CLOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// A cluster with its clients and faults. If the target has processes, it must live inside the sandbox.
pub struct LiveCluster {
    pub(crate) config: RunConfig,
    /// The planned limit of each wait for the healed system.
    recovery_limit: TimeLimit,
    topology: Topology,
    journal: Journal,
    /// The recorder, with the tasks that record stalls and the growth of logs.
    recording: Mutex<Option<(Recorder, JoinSet<()>)>>,
    assertions: Arc<tokio::sync::Mutex<Follower>>,
    /// `None` for a target without processes.
    pub(crate) driver: Option<Driver>,
    pub(crate) clients: Arc<Clients>,
    source: Arc<Source>,
    load: LoadState,
    /// Set when all clients of the load have ended by themselves or were stopped: whether without an error.
    pub(crate) load_ended: watch::Sender<Option<bool>>,
    injections: Mutex<requested::OnRequest>,
    faults_begun: OnceLock<Instant>,
    /// Whether calls are accepted. Each holds the lock while it runs.
    is_open: RwLock<bool>,
    /// Set to disarm all armed faults. The task of each holds a receiver.
    is_ending: watch::Sender<bool>,
    /// Further environment variables of the load command.
    command_env: OnceLock<Vec<(String, String)>>,
    /// The reads of the probes' records after the healing.
    pub(crate) rereads: Mutex<Option<BoxFuture<'static, ()>>>,
}

#[derive(Default)]
struct LoadState {
    /// Set when the workload's opening operations have succeeded.
    opened: OnceCell<()>,
    /// Set when clients and the system have understood each other.
    contact: OnceCell<()>,
    running: tokio::sync::Mutex<Option<LoadTask>>,
    is_running: AtomicBool,
    /// The idle client of operations on request, for each place among the serving nodes.
    idle: Mutex<BTreeMap<usize, Connection>>,
}

struct LoadTask {
    stop: watch::Sender<bool>,
    workers: JoinHandle<Result<(), RunError>>,
}

/// The result of a run, in addition to its directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// Events in the history.
    pub events: u64,
    /// Operations by outcome.
    pub totals: Totals,
}

impl LiveCluster {
    /// Begins the history and builds the network. No node runs yet.
    ///
    /// # Errors
    /// If the history or the network cannot be created.
    pub fn create(config: RunConfig) -> BoxFuture<'static, Result<Self, RunError>> {
        Self::continuing(config, Vec::new())
    }

    /// Creates a cluster whose history begins with these events, if there are any.
    fn continuing(config: RunConfig, past: Vec<Event>) -> BoxFuture<'static, Result<Self, RunError>> {
        // Boxed, like the other large calls, so that it is compiled in this crate only.
        Box::pin(async move {
            let (recorder, journal) = Recorder::start(&config.dir.history())?;
            let journal = journal.continuing_at(past.last().map_or(0, |event| event.time));
            config.progress.enter(Phase::Start, None);
            let topology = config.target.topology();
            config.progress.names.get_or_init(|| NodeNames::of(&topology));
            let spec = cluster_spec(config.plan.nodes, config.plan.joining, &config.dir);
            if past.is_empty() {
                journal.note(&HarnessEvent::Phase(Phase::Start)).await?;
                if topology != Topology::default() {
                    journal.note_run(RunEvent::Topology(topology.clone())).await?;
                }
                if let Some(declaration) = config.workload.declaration() {
                    journal.note_run(RunEvent::Workload(declaration)).await?;
                }
                journal.record(Obligation::event(journal.now())).await?;
                let ports =
                    spec.nodes.iter().filter_map(|it| Some((it.id.clone(), config.target.http_port(it)?)));
                let ports = BTreeMap::from_iter(ports);
                if !ports.is_empty() && config.plan.load_command().is_none() {
                    journal.note_run(RunEvent::HttpPorts(ports)).await?;
                }
            }
            let shared = SharedState::of(&spec);
            let clients = Arc::new(Clients::new(&config, spec.clone(), journal.clone(), shared));
            let generator = config.workload.generator(&clients.plan);
            let source = Arc::new(Source::new(generator, config.plan.rate, config.plan.seed));
            let driver = lifecycle::build(&config, &clients, &source)?;
            clients.recall(&past);
            for event in past {
                journal.record(event).await?;
            }
            let (mut tasks, stalls) = (JoinSet::new(), journal.clone());
            let nodes: Vec<String> = spec.nodes.iter().map(|node| node.id.clone()).collect();
            let assertions = Follower::new(journal.clone(), &config.dir, &nodes)?;
            tasks.spawn(Follower::watch(Arc::clone(&assertions)));
            tasks.spawn(logs::watch(
                journal.clone(),
                config.dir.clone(),
                nodes,
                Arc::clone(&config.progress),
            ));
            if let Some(steering) = &clients.steering {
                for store in config.plan.settings.stores.iter().flatten() {
                    let port = ordeal_calls::open_port(store.clone(), steering.gate.clone()).await;
                    tasks.spawn(
                        port.map_err(|why| RunError::Plan(format!("--store: port {}: {why}", store.port)))?,
                    );
                }
            }
            tasks.spawn(async move { match heartbeat::watch(&stalls).await {} });
            Ok(LiveCluster {
                clients,
                source,
                recovery_limit: match config.plan.settings.recovery_ms {
                    Some(_) => TimeLimit::promised(config.plan.ready_timeout()),
                    None => TimeLimit::chosen(config.plan.ready_timeout()),
                },
                config,
                topology,
                journal,
                recording: Mutex::new(Some((recorder, tasks))),
                assertions,
                driver,
                load: LoadState::default(),
                load_ended: watch::Sender::new(None),
                injections: Mutex::default(),
                faults_begun: OnceLock::new(),
                is_open: RwLock::new(true),
                is_ending: watch::Sender::new(false),
                command_env: OnceLock::new(),
                rereads: Mutex::default(),
            })
        })
    }

    /// What it was created from.
    pub fn config(&self) -> &RunConfig {
        &self.config
    }

    /// Its nodes.
    pub fn spec(&self) -> &ClusterSpec {
        &self.clients.spec
    }

    /// Their roles.
    pub fn topology(&self) -> &Topology {
        &self.topology
    }

    /// The cluster as faults see it; `None` if the target has no processes.
    pub fn processes(&self) -> Option<&dyn Cluster> {
        self.driver.as_ref().map(|driver| &driver.cluster as &dyn Cluster)
    }

    /// The history.
    pub fn journal(&self) -> &Journal {
        &self.journal
    }

    /// Adds to the environment of the plan's load command. Only the first call counts.
    pub fn set_command_env(&self, env: Vec<(String, String)>) {
        let _ = self.command_env.set(env);
    }

    /// Prepares the faults, starts the nodes role by role, waits until all are ready, and sets the system up. An
    /// interrupt ends even a slow `setup`.
    ///
    /// # Errors
    /// Why the system did not come up. The nodes that were started keep running, so that they can be examined.
    pub fn start(&self) -> BoxFuture<'_, Result<(), RunError>> {
        self.start_with(self.first_start_limit(), &|| Setup::Run)
    }

    /// No promise is about the first start.
    fn first_start_limit(&self) -> TimeLimit {
        let plan = &self.config.plan;
        if plan.settings.derives(Derived::ReadyTimeout) {
            TimeLimit::of_first_start(plan.ready_timeout())
        } else {
            TimeLimit::chosen(plan.ready_timeout())
        }
    }

    /// The limit of each wait for the healed system. It grows with a slow first start, unless it is promised.
    fn healing_limit(&self) -> TimeLimit {
        match self.clients.adaptation().ready_timeout_ms {
            Some(ms) if !self.recovery_limit.is_promised() => TimeLimit::chosen(Duration::from_millis(ms)),
            _ => self.recovery_limit,
        }
    }

    fn start_with<'a>(&'a self, limit: TimeLimit, setup: AtSetup<'a>) -> BoxFuture<'a, Result<(), RunError>> {
        Box::pin(async move {
            let Some(driver) = &self.driver else { return Ok(()) };
            let mut interrupt = self.config.interrupt.clone();
            let start = async {
                lifecycle::set_up_faults(driver, SetupStage::BeforeStart).await?;
                lifecycle::start(&self.config, driver, limit, setup).await
            };
            let started = tokio::select! {
                started = start => started,
                Ok(_) = interrupt.wait_for(|interrupted| *interrupted) => {
                    Err(RunError::Start("it was interrupted".to_owned()))
                }
            };
            started.map_err(|error| error.warned(&driver.cluster.0.warnings()))
        })
    }

    /// Begins the phase of the load with faults. The times of faults count from here.
    ///
    /// # Errors
    /// If the history cannot be written.
    pub async fn begin_faults(&self) -> Result<(), RunError> {
        self.faults_begun.get_or_init(Instant::now);
        self.enter(Phase::Load).await
    }

    /// Waits until the history can no longer be written; never returns otherwise.
    pub async fn failed(&self) -> RunError {
        RunError::Recorder(self.journal.failed().await)
    }

    /// Stops the nodes, and completes the history. `outcome`: whether the cluster's driver reached its end.
    ///
    /// # Errors
    /// That of `outcome`, or why the history could not be completed.
    pub fn stop(&self, outcome: Result<(), RunError>) -> BoxFuture<'_, Result<Summary, RunError>> {
        Box::pin(async move { self.shut_down(outcome).await.map(|(summary, _)| summary) })
    }

    /// Stops a cluster that was only tried out.
    ///
    /// # Errors
    /// As [`LiveCluster::stop`], or the preparations for faults that could not be reverted.
    pub async fn stop_completely(&self, outcome: Result<(), RunError>) -> Result<(), RunError> {
        match Box::pin(self.shut_down(outcome)).await? {
            (_, left) if left.is_empty() => Ok(()),
            (_, left) => Err(RunError::Harness(format!("left behind: {}", left.join("; ")))),
        }
    }

    async fn shut_down(&self, outcome: Result<(), RunError>) -> Result<(Summary, Vec<String>), RunError> {
        self.disarm_all().await;
        // If these cannot be recorded, the recorder's own error follows.
        if let Err(error) = &outcome {
            // Tells checkers that this history is incomplete.
            let _ = self.journal.note(&HarnessEvent::Failed(error.to_string())).await;
        }
        let functions = self.clients.unimplemented.functions();
        if !functions.is_empty() {
            let _ = self.journal.note_run(RunEvent::NotImplemented { functions }).await;
        }
        self.assertions.lock().await.finish().await;
        let _ = self.enter(Phase::Stop).await;
        let left = match &self.driver {
            Some(driver) => lifecycle::stop(driver).await,
            None => Vec::new(),
        };
        if let Err(error) = ordeal_os::logs::uncover() {
            tracing::warn!(%error, "a log is incomplete");
        }
        let recording = mutex::lock(&self.recording).take();
        let (recorder, mut tasks) = recording.ok_or_else(|| RunError::Harness("stopped twice".to_owned()))?;
        tasks.shutdown().await;
        self.assertions.lock().await.tidy();
        let closed = tokio::time::timeout(in_real_time(RECORDER_CLOSE_TIMEOUT), recorder.close()).await;
        outcome?;
        let events = closed.map_err(|_| RunError::Harness("the recorder did not end".to_owned()))??;
        Ok((Summary { events, totals: self.config.progress.totals() }, left))
    }

    /// Records the assertions that programs have reported so far. Otherwise they reach the history a moment later.
    pub async fn record_assertions(&self) {
        self.assertions.lock().await.catch_up().await;
    }

    /// Runs the user's checks for this stage, concurrently, until they exit or `stop` becomes true. Those that only have
    /// to hold eventually are not among them, because their time runs from the healing.
    pub async fn run_checks(&self, when: CheckTime, stop: &watch::Receiver<bool>) {
        let plan = &self.config.plan;
        let is_due = |check: &Check| {
            check.when == when && Some(check) != plan.load_command() && plan.within_ms(check).is_none()
        };
        self.run_those(is_due, stop).await;
    }

    /// Runs the user's checks that only have to hold eventually.
    async fn run_eventual_checks(&self) {
        self.run_those(|check| self.config.plan.within_ms(check).is_some(), &self.config.interrupt).await;
    }

    async fn run_those(&self, is_due: impl Fn(&Check) -> bool, stop: &watch::Receiver<bool>) {
        let RunConfig { plan, dir, .. } = &self.config;
        let due = plan.checks.iter().filter(|check| is_due(check));
        let mut running = JoinSet::new();
        for check in due {
            let limit =
                self.config.plan.within_ms(check).map_or(checks::CHECK_TIMEOUT, Duration::from_millis);
            let wait = (check.when != CheckTime::Load)
                .then(|| self.config.progress.waits.begin(format!("the check `{}`", check.name), limit));
            let (check, plan, dir, stop) = (check.clone(), plan.clone(), dir.clone(), stop.clone());
            running.spawn(async move {
                let _wait = wait;
                checks::run_and_save(&check, &plan, &dir, &[], stop).await;
            });
        }
        while running.join_next().await.is_some() {}
    }

    /// Runs the command that is the plan's load, and returns whether there is one.
    pub(crate) async fn run_load_command(&self, stop: &watch::Receiver<bool>) -> bool {
        let RunConfig { plan, dir, .. } = &self.config;
        let Some(command) = plan.load_command() else { return false };
        let env = self.command_env.get().map_or(&[][..], Vec::as_slice);
        logs::watch_load(&self.journal, dir, checks::run_and_save(command, plan, dir, env, stop.clone()))
            .await;
        true
    }

    /// Records a phase in the history and in the progress.
    pub async fn enter(&self, phase: Phase) -> Result<(), RunError> {
        tracing::info!(phase = phase.as_str(), "phase");
        let lasts = (phase == Phase::Load).then(|| Duration::from_millis(self.config.plan.duration_ms));
        self.config.progress.enter(phase, lasts);
        Ok(self.journal.note(&HarnessEvent::Phase(phase)).await?)
    }

    /// Ends the waits of all armed faults, and returns when each is either proved or healed.
    async fn disarm_all(&self) {
        self.is_ending.send_replace(true);
        self.is_ending.closed().await;
    }

    /// Admits a call. The cluster does not finish while the guard lives.
    async fn admit(&self) -> Result<RwLockReadGuard<'_, bool>, CallError> {
        Some(self.is_open.read().await).filter(|is_open| **is_open).ok_or(CallError::Ending)
    }

    fn driver(&self) -> Result<&Driver, CallError> {
        self.driver.as_ref().ok_or(CallError::NoProcesses)
    }

    pub(crate) fn is_interrupted(&self) -> bool {
        *self.config.interrupt.borrow()
    }

    /// The current members; none if the target has no processes.
    fn members(&self) -> Vec<usize> {
        self.driver.as_ref().map(|driver| driver.cluster.0.members()).unwrap_or_default()
    }

    /// The members that have exited for good.
    fn exited(&self) -> Vec<usize> {
        self.driver.as_ref().map(|driver| driver.cluster.0.exited()).unwrap_or_default()
    }
}

/// Runs the user's checks of a run that has stopped.
pub async fn check_finished(RunConfig { plan, dir, interrupt, progress, .. }: &RunConfig) {
    let _wait = progress.waits.begin("each check of the run", checks::CHECK_TIMEOUT);
    checks::run_finished(plan, dir, interrupt).await;
}
