//! The clients of a live cluster: the workload's load, and single operations on request.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ordeal_core::{BoxFuture, EventKind, Generator, Op, Outcome, Phase, Plan, names};
use ordeal_os::mutex;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{LiveCluster, LoadTask};
use crate::load::{Connection, Source, SpikeTarget, Worker};
use crate::pause::wait_until;
use crate::{CallError, RunError};

/// After the healing, no retry begins later than this.
const LAST_RETRIES: Duration = Duration::from_secs(5);
/// The races of the load are steered for this time or so many latencies, but for no longer than the load lasts.
const STEERING: Duration = Duration::from_secs(10);
const STEERING_LATENCIES: u32 = 200;
/// The interval at which an undisturbed load is asked what it does, and told to end.
const ACTIVITY_PAUSE: Duration = Duration::from_millis(50);

/// A client that stays connected after the load, with the operations that it sends after the healing.
pub(super) type Staying = (Connection, Vec<Op>);

impl LiveCluster {
    /// Starts the workload's load, unless it is running. After a stop it continues where it was.
    ///
    /// # Errors
    /// If the clients and the system do not understand each other.
    pub fn start_load(&self) -> BoxFuture<'_, Result<(), CallError>> {
        Box::pin(async move {
            let _open = self.admit().await?;
            self.make_contact().await?;
            let mut running = self.load.running.lock().await;
            running.get_or_insert_with(|| {
                let (stop, stopped) = watch::channel(false);
                let (clients, source) = (Arc::clone(&self.clients), Arc::clone(&self.source));
                let (workers, ended) = (self.config.plan.concurrency, self.load_ended.clone());
                ended.send_replace(None);
                let workers = tokio::spawn(async move {
                    let outcome = clients.load(&source, workers, &stopped).await;
                    ended.send_replace(Some(outcome.is_ok()));
                    outcome
                });
                LoadTask { stop, workers }
            });
            self.load.is_running.store(true, Ordering::Relaxed);
            Ok(())
        })
    }

    /// Runs the burst of the plan beside the load.
    pub(crate) async fn burst(&self) -> Result<(), RunError> {
        let source = Arc::clone(&self.source);
        Arc::clone(&self.clients).burst(source, SpikeTarget::Writer, self.config.interrupt.clone()).await
    }

    /// Stops the load, if it is running, and waits for its open operations.
    ///
    /// # Errors
    /// Why the load has failed.
    pub async fn stop_load(&self) -> Result<(), RunError> {
        let mut running = self.load.running.lock().await;
        let Some(LoadTask { stop, workers }) = running.take() else { return Ok(()) };
        stop.send_replace(true);
        let _wait = self.config.progress.waits.begin("each open operation", self.clients.op_timeout());
        let ended = workers.await;
        self.load.is_running.store(false, Ordering::Relaxed);
        ended.map_err(|e| RunError::Harness(e.to_string()))?
    }

    /// Whether the load was started and not stopped.
    pub fn is_load_running(&self) -> bool {
        self.load.is_running.load(Ordering::Relaxed)
    }

    /// Runs one operation of the workload on a node, by default the first that serves clients, and records it. Also
    /// returns the node that answered, if that is known. Must not be cancelled.
    ///
    /// # Errors
    /// If the workload has no such function, or the node serves no clients.
    pub fn invoke<'a>(
        &'a self,
        node: Option<usize>,
        op: &'a Op,
    ) -> BoxFuture<'a, Result<(Outcome, Option<usize>), CallError>> {
        Box::pin(async move {
            let _open = self.admit().await?;
            let functions = self.config.workload.functions();
            if self.config.plan.workload == Plan::COMMAND {
                return Err(CallError::NoWorkload);
            }
            if !functions.is_empty() && !functions.contains(&&*op.f) {
                return Err(CallError::NoSuchFunction { f: op.f.to_string(), known: functions.join(", ") });
            }
            let serving = &self.clients.serving;
            let place = node.map_or(Some(0), |node| serving.iter().position(|&other| other == node));
            let Some(place) = place.filter(|&place| self.clients.stand_in(place) == place) else {
                return Err(CallError::NotServing {
                    node: names::node(node.unwrap_or(0)),
                    serving: names::list(serving),
                });
            };
            self.open().await?;
            let idle = || mutex::lock(&self.load.idle);
            let (source, connection) = (Source::nothing(), idle().remove(&place));
            let mut worker = Worker::resume(&self.clients, &source, place, connection);
            let completion = worker.invoke_and_keep(op).await?;
            idle().insert(place, worker.into_connection());
            let node = completion.node.as_deref().and_then(names::index);
            let why = completion.error.unwrap_or_default().into();
            let outcome = match completion.kind {
                EventKind::Ok => Outcome::Ok(completion.value),
                EventKind::Fail => Outcome::Fail(why),
                EventKind::Info | EventKind::Invoke => Outcome::Info(why),
            };
            Ok((outcome, node))
        })
    }

    /// Refuses further calls, stops the load, and drops all clients but those that the workload keeps, which it returns.
    pub(super) async fn disconnect(&self) -> Result<Vec<Staying>, RunError> {
        self.disarm_all().await;
        *self.is_open.write().await = false;
        let stopped = self.stop_load().await;
        let parked = std::mem::take(&mut *self.clients.parked());
        let idle = std::mem::take(&mut *mutex::lock(&self.load.idle));
        let stay = |connection: Connection| {
            let ops = self.clients.end_state()?.last_ops(connection.process)?;
            Some((connection, ops))
        };
        stopped.map(|()| parked.into_values().chain(idle.into_values()).filter_map(stay).collect())
    }

    /// Sends the requests again that the load has left with an unknown outcome, so that the final reads test their ids.
    pub(super) async fn send_last_retries(&self) -> Result<(), RunError> {
        let Some(retries) = self.source.last_retries().filter(|_| !self.is_interrupted()) else {
            return Ok(());
        };
        let Plan { rate, seed, concurrency, .. } = self.config.plan;
        let source = Arc::new(Source::new(retries, rate, seed));
        let _demand = self.clients.bursts.demand();
        let _wait = self.config.progress.waits.begin("the last retries", LAST_RETRIES);
        let (stop, stopped) = watch::channel(false);
        let mut interrupt = self.config.interrupt.clone();
        let mut load = std::pin::pin!(self.clients.load(&source, concurrency, &stopped));
        let outcome = tokio::select! {
            outcome = &mut load => outcome,
            _ = wait_until(Instant::now() + LAST_RETRIES, &mut interrupt) => {
                stop.send_replace(true);
                load.await
            }
        };
        self.clients.parked().clear();
        outcome
    }

    /// Sends the last operations of these clients. Returns those whose operations have succeeded, and drops the others.
    pub(super) async fn send_last_ops(&self, staying: Vec<Staying>) -> Result<Vec<Connection>, RunError> {
        let source = Source::nothing();
        let mut connected = Vec::new();
        'clients: for (connection, ops) in staying {
            let mut worker = Worker::resume(&self.clients, &source, 0, Some(connection));
            for op in &ops {
                if self.is_interrupted() || worker.invoke(op).await?.kind != EventKind::Ok {
                    continue 'clients;
                }
            }
            connected.push(worker.into_connection());
        }
        Ok(connected)
    }

    /// Whether the workload was used at all.
    pub(super) fn is_opened(&self) -> bool {
        self.load.opened.initialized()
    }

    /// Prepares the system for the workload's operations, once.
    pub async fn open(&self) -> Result<(), RunError> {
        let opening = || async {
            let (workload, plan) = (&self.config.workload, &self.clients.plan);
            self.clients
                .open(workload.opening(plan), &self.config.interrupt, self.contact_deadline())
                .await?;
            match workload.undisturbed_load(plan, Phase::WarmUp) {
                Some(generator) => self.run_undisturbed(generator).await,
                None => Ok(()),
            }
        };
        self.load.opened.get_or_try_init(opening).await.copied()
    }

    /// Runs a generator as fast as possible, until it is exhausted, or the load ends early.
    pub(super) async fn run_undisturbed(&self, generator: Box<dyn Generator>) -> Result<(), RunError> {
        let progress = &self.config.progress;
        let (stop, stopped) = watch::channel(*self.config.interrupt.borrow());
        let tell_news = || self.config.workload.take_news().into_iter().for_each(|line| progress.tell(line));
        let watch = async {
            loop {
                tell_news();
                *mutex::lock(&progress.activity) = self.config.workload.activity();
                // The final reads also follow a violation.
                let ends_load =
                    progress.violation().borrow().is_some() && progress.phase() < Some(Phase::Heal);
                stop.send_replace(ends_load || self.is_interrupted());
                tokio::time::sleep(ACTIVITY_PAUSE).await;
            }
        };
        let Plan { seed, concurrency, .. } = self.config.plan;
        let source = Arc::new(Source::new(generator, None, seed));
        let workers = concurrency.max(self.clients.serving.len());
        let _demand = self.clients.bursts.demand();
        self.clients.allow_slowness(true);
        let outcome = tokio::select! {
            outcome = self.clients.load(&source, workers, &stopped) => outcome,
            never = watch => never,
        };
        tell_news();
        *mutex::lock(&progress.activity) = None;
        self.clients.allow_slowness(false);
        self.clients.parked().clear();
        outcome
    }

    /// Runs what the workload sends before the ordinary load, if anything.
    pub(crate) async fn run_calm_load(&self) -> Result<(), RunError> {
        self.open().await?;
        let Some(generator) = self.config.workload.undisturbed_load(&self.clients.plan, Phase::Load) else {
            return Ok(());
        };
        self.adapt().await?;
        self.run_undisturbed(generator).await
    }

    /// Begins the load with steered races, unless the workload chooses those itself.
    pub(crate) async fn steer_load(&self) -> Result<(), RunError> {
        let Some(steering) =
            self.clients.steering.as_ref().filter(|_| !self.clients.properties.judges_by_replay)
        else {
            return Ok(());
        };
        let latency = Duration::from_millis(self.clients.adaptation().latency_ms);
        let time = STEERING
            .max(latency * STEERING_LATENCIES)
            .min(Duration::from_millis(self.config.plan.duration_ms));
        let _wait = self.config.progress.waits.begin("the steered races", time);
        let (mut interrupt, mut violation) =
            (self.config.interrupt.clone(), self.config.progress.violation());
        let limit = async {
            tokio::select! {
                _ = wait_until(Instant::now() + time, &mut interrupt) => {}
                Ok(_) = violation.wait_for(Option::is_some) => {}
            }
        };
        self.clients.allow_slowness(true);
        let (summary, started) = tokio::join!(steering.explore(limit), self.start_load());
        self.clients.allow_slowness(false);
        started?;
        let Some(summary) = summary else { return Ok(()) };
        Ok(self.journal.note_run(summary).await?)
    }

    /// Ends the measuring of the system, and applies what follows from it, once.
    async fn adapt(&self) -> Result<(), RunError> {
        self.clients.allow_slowness(false);
        let adaptation = self.clients.measured();
        if self.clients.adaptation.set(adaptation).is_err() || !adaptation.is_slow() {
            return Ok(());
        }
        if let Some(rate) = adaptation.rate {
            self.source.set_rate(rate.into());
        }
        self.config.progress.warn(&adaptation.to_string());
        Ok(self.journal.record(adaptation.at(self.journal.now())).await?)
    }

    /// Also runs the first operations of the load, once, to see that clients and the system understand each other.
    pub(crate) async fn make_contact(&self) -> Result<(), RunError> {
        self.open().await?;
        let Some(driver) = &self.driver else { return self.adapt().await };
        let (cluster, interrupt) = (&driver.cluster.0, &self.config.interrupt);
        let load = (&*self.source, self.config.plan.concurrency);
        let meet = || self.clients.meet(load, interrupt, self.contact_deadline(), || cluster.all_exited());
        let met = self.load.contact.get_or_try_init(meet).await.copied();
        let Err(RunError::NoContact(why)) = met else {
            met?;
            return self.adapt().await;
        };
        let state = match cluster.exited().first() {
            Some(&node) => cluster.describe(node),
            None => cluster.listens(self.clients.serving[0]).unwrap_or_default(),
        };
        Err(RunError::NoContact(format!("{why}; {state}")))
    }

    fn contact_deadline(&self) -> Instant {
        Instant::now() + self.config.plan.ready_timeout()
    }
}
