//! Executes the orders of a scheduler: each fault waits for its trigger, finds its target, and takes its locks.

mod callers;
mod conditions;
mod execution;
mod failovers;
mod first_use;
mod held;
mod injections;
mod leaders;
mod locks;
mod outages;
mod primaries;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::speed::in_real_time;
use ordeal_core::{
    Aimed, Decision, Expectation, FaultStep, HarnessEvent, Nemesis, Observation, Order, RunEvent, Scheduler,
    Trigger, WriteOutage, names, outage_ms_min,
};
use ordeal_os::mutex::lock;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use self::callers::Callers;
use self::held::{Held, Stage};
use self::injections::{Injections, Permit};
use self::locks::LockTable;
use crate::cluster::Handle;
use crate::load::{Clients, Source, SpikeTarget, join_workers};
use crate::pause::wait_until;
use crate::{CallError, Journal, Progress, RecorderError, RunConfig, RunError, trigger};

/// A fault that starts within this delay is injected even if the load has just ended.
const LATE_START_MAX: Duration = Duration::from_millis(200);
/// The interval between searches for the target of a fault.
const AIM_INTERVAL: Duration = Duration::from_millis(50);
/// The shortest pause between two queries that only watch the primary.
const WATCH_INTERVAL: Duration = Duration::from_secs(1);
/// That pause is also this many times as long as the query, for which a target may start programs.
const WATCH_SHARE: u32 = 10;

/// What the run has learnt about its primaries.
#[derive(Default)]
struct Primaries {
    /// Those of the healthy system: the longest answer before the first fault.
    usual: Vec<usize>,
    longest_failover: Duration,
    /// The nodes that clients are bound to, if each has acknowledged a write before the first fault; otherwise none.
    writers: Vec<usize>,
    /// Whether several of one group have outlasted a wait.
    have_stayed: bool,
    /// The node that a step has left cut off for the steps after it.
    deposed: Option<usize>,
    /// The node that the last failover has taken. It may go on saying that it leads.
    replaced: Option<usize>,
    /// Whether the last failover did not come about. The system may have none.
    lack_successor: bool,
}

/// The state shared by the tasks of all faults.
#[derive(Clone)]
pub(crate) struct Driver {
    pub(crate) cluster: Handle,
    journal: Journal,
    clients: Arc<Clients>,
    source: Arc<Source>,
    pub(crate) injections: Arc<Injections>,
    progress: Arc<Progress>,
    locks: Arc<LockTable>,
    /// The kinds of fault that can be injected.
    pub(crate) faults: Arc<[Arc<dyn Nemesis>]>,
    primaries: Arc<Mutex<Primaries>>,
    callers: Arc<Callers>,
    /// The node that a failover keeps away at the moment.
    away: watch::Sender<Option<usize>>,
    /// What steps have begun, and no scheduler waits for.
    background: Arc<Mutex<JoinSet<Result<(), RunError>>>>,
    promises_failover: bool,
    /// The promised time of recovery, if former primaries must resign between the faults.
    resignation: Option<Duration>,
    /// Whether the schedule depends on outages.
    watches_outages: bool,
}

impl Driver {
    pub(crate) fn new(
        config: &RunConfig,
        clients: Arc<Clients>,
        source: Arc<Source>,
        cluster: Handle,
    ) -> Self {
        let plan = &config.plan;
        let journal = clients.journal.clone();
        let injections = Injections::new(journal.clone(), cluster.clone(), Arc::clone(&config.progress));
        Driver {
            callers: Arc::new(Callers::of(&clients.topology)),
            cluster,
            journal,
            clients,
            source,
            injections: Arc::new(injections),
            progress: Arc::clone(&config.progress),
            locks: Arc::default(),
            faults: config.faults.iter().cloned().collect(),
            primaries: Arc::default(),
            away: watch::Sender::new(None),
            background: Arc::default(),
            promises_failover: plan.settings.failover_ms.is_some(),
            resignation: (plan.settings.recovery_ms.is_some() && !plan.has_scenarios())
                .then(|| plan.recovery_wait()),
            watches_outages: plan.settings.in_service.is_some(),
        }
    }

    /// The kind of fault with this name.
    pub(crate) fn fault(&self, name: &str) -> Result<Arc<dyn Nemesis>, CallError> {
        let kind = self.faults.iter().find(|kind| kind.profile().name == name);
        kind.cloned().ok_or_else(|| CallError::NotPrepared(name.to_owned()))
    }

    /// Injects and heals the faults that the scheduler orders, until `stop` is set and the last of them is healed. Sets
    /// `end_load` if the scheduler ends the load.
    pub(crate) async fn follow(
        &self,
        scheduler: &mut dyn Scheduler,
        start: Instant,
        end_load: &watch::Sender<bool>,
        mut stop: watch::Receiver<bool>,
    ) -> Result<(), RunError> {
        let mut events = self.journal.subscribe(scheduler.observes_operations());
        let (mut tasks, mut ended_ms, mut delay_ms) = (JoinSet::new(), None, 0);
        let least_ms = outage_ms_min(&self.clients.adapted_plan());
        let outage_after = |last| outages::next(self.cluster.0.operations(), last, least_ms, start);
        let mut next_outage = std::pin::pin!(outage_after(WriteOutage { from_ms: 0, to_ms: Some(0) }));
        let kind_of = |order: &Order| self.fault(&order.step.fault);
        let (reports, mut reported) = mpsc::unbounded_channel();
        let abandon = watch::Sender::new(());
        let mut releases: BTreeMap<usize, watch::Sender<bool>> = BTreeMap::new();
        loop {
            if delay_ms != scheduler.delay_ms() {
                self.progress.prolong(Duration::from_millis(scheduler.delay_ms().saturating_sub(delay_ms)));
                delay_ms = scheduler.delay_ms();
                self.journal.note_run(RunEvent::Delayed { by_ms: delay_ms }).await?;
            }
            let wake_ms = match scheduler.next(ended_ms.unwrap_or_else(|| since(start))) {
                Decision::Inject(order) => {
                    for &node in &order.step.marks.crowded {
                        self.crowd(SpikeTarget::Slow(node), &stop);
                    }
                    tasks.spawn(self.clone().execute(kind_of(&order)?, order, start, stop.clone(), None));
                    continue;
                }
                Decision::Hold(order) => {
                    let (release, released) = watch::channel(false);
                    releases.insert(order.tag, release);
                    let held = Held { tag: order.tag, reports: reports.clone(), load_ended: stop.clone() };
                    tasks.spawn(self.clone().execute(kind_of(&order)?, order, start, released, Some(held)));
                    continue;
                }
                Decision::Release(tag) => {
                    releases.get(&tag).map(|release| release.send_replace(true));
                    continue;
                }
                Decision::Expect(expectation) => {
                    tasks.spawn(self.clone().expect(expectation, start, stop.clone(), abandon.subscribe()));
                    continue;
                }
                Decision::Abandon => {
                    abandon.send_replace(());
                    continue;
                }
                Decision::EndLoad => {
                    end_load.send_replace(true);
                    None
                }
                Decision::WaitUntil(ms) if ended_ms.is_none() => Some(ms),
                _ => None,
            };
            if ended_ms.is_some() && tasks.is_empty() {
                let mut background = std::mem::take(&mut *lock(&self.background));
                return join_workers(&mut background).await;
            }
            let wake = start + Duration::from_millis(wake_ms.unwrap_or(0));
            tokio::select! {
                biased;
                // First, because the write that ends an outage may also end a wait.
                outage = &mut next_outage, if self.watches_outages => {
                    scheduler.observe(Observation::Event(&outage.event()));
                    next_outage.set(outage_after(outage));
                }
                Some((tag, stage)) = reported.recv() => scheduler.observe(match &stage {
                    Stage::Begun(nodes) => Observation::Begun { tag, nodes },
                    Stage::Proved => Observation::Proved { tag },
                }),
                Some(finished) = tasks.join_next() => {
                    let observations = finished.map_err(|e| RunError::Harness(e.to_string()))??;
                    observations.into_iter().for_each(|observation| scheduler.observe(observation));
                }
                () = tokio::time::sleep_until(wake), if wake_ms.is_some() => {}
                _ = stop.wait_for(|stopped| *stopped), if ended_ms.is_none() => {
                    ended_ms = Some(since(start));
                    scheduler.observe(Observation::LoadEnded);
                    releases.values().for_each(|release| _ = release.send_replace(true));
                }
                event = events.recv() => event.iter().for_each(|event| scheduler.observe(Observation::Event(event))),
            }
        }
    }

    /// Sends a burst of clients to a node.
    fn crowd(&self, target: SpikeTarget, stop: &watch::Receiver<bool>) {
        let burst = Arc::clone(&self.clients).burst(Arc::clone(&self.source), target, stop.clone());
        lock(&self.background).spawn(burst);
    }

    /// Asks for the primary between faults, so that the history has its changes, until it is cancelled. While a node
    /// hangs, queries would slow down those of the faults.
    pub(crate) async fn watch_primary(&self) {
        loop {
            let begun = Instant::now();
            if !self.progress.faults().is_empty() {
                tokio::time::sleep(AIM_INTERVAL).await;
            } else if self.ask_for_primaries().await.is_some() {
                tokio::time::sleep(in_real_time(WATCH_INTERVAL).max(begun.elapsed() * WATCH_SHARE)).await;
            } else {
                return;
            }
        }
    }

    /// Waits for a condition, and returns what the scheduler learns.
    async fn expect(
        self,
        expectation: Expectation,
        start: Instant,
        stop: watch::Receiver<bool>,
        abandoned: watch::Receiver<()>,
    ) -> Result<Vec<Observation<'static>>, RecorderError> {
        let met = self.wait_for(&expectation, start, &stop, Some(abandoned)).await?;
        let waited = Observation::Waited { condition: expectation.condition, met };
        Ok(vec![waited, Observation::Awaited { now_ms: since(start) }])
    }

    /// Finds the step's target and takes its locks, without waiting for other faults.
    pub(crate) async fn permit_now(
        &self,
        fault: &dyn Nemesis,
        step: &FaultStep,
        aim_timeout: Duration,
        mut stop: watch::Receiver<bool>,
    ) -> Result<Permit, CallError> {
        let aim = self
            .aim(fault, step, &self.cluster, aim_timeout, &mut stop)
            .await
            .map_err(CallError::NoTarget)?;
        let ticket = self.locks.ticket();
        if !ticket.try_lock(&aim.locks) {
            return Err(CallError::Conflict { active: self.progress.fault_words() });
        }
        Ok(Permit { aim, ticket, cluster: self.cluster.clone() })
    }

    /// Waits until the step has a target whose locks are free. Also returns by how much other faults have delayed it.
    async fn in_turn(
        &self,
        fault: &dyn Nemesis,
        step: &FaultStep,
        due: Instant,
        aim_timeout: Duration,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<(Permit, Duration), String> {
        let (ticket, mut delay) = (self.locks.ticket(), due.elapsed());
        while delay <= LATE_START_MAX || !*stop.borrow() {
            // After waiting, another node may be the primary.
            let aim = self.aim(fault, step, &self.cluster, aim_timeout, stop).await?;
            if ticket.try_lock(&aim.locks) {
                return Ok((Permit { aim, ticket, cluster: self.cluster.clone() }, delay));
            }
            let waiting = Instant::now();
            tokio::select! {
                biased;
                () = ticket.wait_for(&aim.locks) => delay += waiting.elapsed(),
                Ok(_) = stop.wait_for(|stopped| *stopped) => break,
            }
        }
        Err("the load ended while a conflicting fault was still active".to_owned())
    }

    /// Waits for the trigger. If a conflicting fault is active when it occurs, waits for the next occurrence.
    async fn on_trigger(
        &self,
        fault: &dyn Nemesis,
        step: &FaultStep,
        trigger: &Trigger,
        aim_timeout: Duration,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Permit, String> {
        let (mut next, mut missed) = (trigger.clone(), false);
        loop {
            let node = trigger::wait(&next, &self.cluster, stop).await.map_err(|why| match missed {
                false => why,
                true => format!("each time {trigger}, a conflicting fault was active"),
            })?;
            let cluster = self.cluster.after(trigger, node);
            let aim = self.aim(fault, step, &cluster, aim_timeout, stop).await?;
            let ticket = self.locks.ticket();
            if ticket.try_lock(&aim.locks) {
                let (fault, event) = (step.fault.clone(), trigger.to_string());
                let event = HarnessEvent::Triggered { fault, event, node: names::node(node) };
                self.journal.note(&event).await.map_err(|e| e.to_string())?;
                return Ok(Permit { aim, ticket, cluster });
            }
            missed = true;
            if let Trigger::Acknowledged { count, .. } = &mut next {
                // The count was reached, so the next acknowledgement suffices.
                *count = 1;
            }
            drop(ticket);
            wait_until(Instant::now() + AIM_INTERVAL, stop).await;
        }
    }

    /// Searches for the step's target until there is one, the timeout expires, or the load ends.
    async fn aim(
        &self,
        fault: &dyn Nemesis,
        step: &FaultStep,
        cluster: &Handle,
        timeout: Duration,
        stop: &mut watch::Receiver<bool>,
    ) -> Result<Aimed, String> {
        let begun = Instant::now();
        let mut why = "the load ended before its target was found; run longer".to_owned();
        loop {
            let aimed = tokio::select! {
                biased;
                aimed = fault.aim(cluster, step) => aimed,
                Ok(_) = stop.wait_for(|stopped| *stopped) => return Err(why),
            };
            match aimed {
                Ok(aimed) => return Ok(aimed),
                Err(error) => why = error.to_string(),
            }
            if begun.elapsed() >= timeout || wait_until(Instant::now() + AIM_INTERVAL, stop).await {
                return Err(why);
            }
        }
    }
}

fn since(start: Instant) -> u64 {
    start.elapsed().as_millis() as u64
}
