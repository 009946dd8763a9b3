//! One stack of `ordeal test`: lets [`ordeal_test_decisions`] drive a live cluster.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use ordeal_campaign::internal::FaultShare;
use ordeal_core::internal::suite::{Point, Purpose, SuiteEvent, plan_file};
use ordeal_core::internal::{NodeNames, Settings};
use ordeal_core::{Effect, FaultStep, HarnessEvent, Phase, Plan, names};
use ordeal_engine::error::Result;
use ordeal_engine::event::{Event, Events};
use ordeal_nemesis::internal::{Registry, Targets};
use ordeal_os::beneath;
use ordeal_os::threads;
use ordeal_planner::{FaultParser, Resolved};
use ordeal_proxy::relay::{Handler, Proxy};
use ordeal_runner::internal::{
    SuiteHost, connections, crashes, enter, has_finished, is_progressing, renew, revive,
};
use ordeal_runner::{LiveCluster, RunConfig, RunError};
use ordeal_test_decisions::{Baseline, IDLE_MS, Ran, Script, ServiceCall, Services, Stack, Work, conduct};

use super::faults::{Faults, READY_TIMEOUT, switch};
use super::network::{Kernel, with_new_ports};
use super::{command, progress};
use crate::observer::{Observer, Reading, Tracer};
use crate::reply::Refusal;

const CALLS_FILE: &str = "suite/calls.jsonl";
/// The longest time of a repetition without faults.
const BASELINE_TIMEOUT: Duration = Duration::from_secs(3_600);
/// A later one may take this many times as long as they did, and this much more, and the time of its faults.
const TIMEOUT_FACTOR: u32 = 5;
const TIMEOUT_EXTRA: Duration = Duration::from_secs(90);
/// The factor if what is tested is whether the suite hangs. It also gets the time for the recovery.
const HANG_FACTOR: u32 = 3;
/// The user is told of a wait that may be this long.
const ANNOUNCED_WAIT_MS: u64 = 10_000;
/// The exit code after SIGKILL.
const KILLED: i32 = 137;
/// For how long a stack without calls is watched without the suite, and how long it gets to finish its work before.
const IDLE_MS_MIN: u64 = 500;
const IDLE_AFTER_MS: u64 = 100;

/// Carries out the plan of a suite, and saves the plan that repeats what was done.
pub(crate) async fn drive(
    config: RunConfig,
    share: &FaultShare,
    resolved: &mut Resolved,
    events: &Events,
) -> Result<()> {
    let cluster = Arc::new(LiveCluster::create(config).await?);
    let RunConfig { plan, dir, interrupt, .. } = cluster.config();
    let phases = async {
        let tracer = Tracer::new(service_names(&cluster).into_iter().map(Arc::from).collect());
        switch(&cluster).inspect(|switch| switch.tap(Arc::new(tracer.clone())));
        let started = cluster.start().await;
        if started.is_err() && *interrupt.borrow() {
            return Ok(cluster.journal().note(&HarnessEvent::Interrupted).await?);
        }
        started?;
        let mut live = Live::new(&cluster, tracer, resolved, events)?;
        enter(&cluster, Phase::WarmUp).await?;
        let steps = match conduct(&mut live, plan, share).await {
            Err(Stop::Failed(error)) => return Err(error),
            Err(Stop::Interrupted) => std::mem::take(&mut live.confirmed),
            Ok(steps) => steps,
        };
        if !steps.is_empty() {
            save_plan(cluster.config(), &dir.plan(), steps)?;
        }
        cluster.finish().await
    };
    let outcome = tokio::select! {
        outcome = phases => outcome,
        error = cluster.failed() => Err(error),
    };
    cluster.stop(outcome).await?;
    ordeal_runner::checks::run_finished(plan, dir, interrupt).await;
    Ok(())
}

/// Saves the plan of a run with only these steps.
fn save_plan(
    RunConfig { plan, dir, .. }: &RunConfig,
    file: &Path,
    faults: Vec<FaultStep>,
) -> Result<(), RunError> {
    let duration_ms = faults.iter().map(FaultStep::end_ms).max().unwrap_or_default();
    let mut plan = Plan { faults, duration_ms, fault_kinds: Vec::new(), ..plan.clone() };
    plan.fault_kinds = plan.all_fault_kinds();
    Settings { suite_part: None, suite_done: None, ..Settings::of(&plan) }.store(&mut plan);
    let saved = beneath::replace(dir.path(), file, plan.to_json().as_bytes());
    saved.map_err(|e| RunError::Harness(format!("cannot save the plan: {e}")))
}

/// The service of each node. Replicas have the same.
fn service_names(cluster: &LiveCluster) -> Vec<String> {
    let topology = cluster.topology();
    let known = NodeNames::of(topology);
    let service = |node| {
        let name = known.get(&names::node(node)).to_owned();
        let is_replica = topology.role_of(node).is_some_and(|role| role.nodes.len() > 1);
        name.rsplit_once('-').filter(|_| is_replica).map_or(&*name, |(service, _)| service).to_owned()
    };
    (0..cluster.spec().nodes.len()).map(service).collect()
}

enum Stop {
    Interrupted,
    Failed(RunError),
}

impl<E: Into<RunError>> From<E> for Stop {
    fn from(error: E) -> Self {
        Stop::Failed(error.into())
    }
}

struct Live<'a> {
    cluster: Arc<LiveCluster>,
    observer: Arc<Observer>,
    host: Arc<SuiteHost>,
    proxy: Proxy,
    setup: Option<String>,
    parser: Option<FaultParser>,
    nodes: Vec<(usize, Vec<u16>)>,
    events: &'a Events,
    /// The time of the suite without faults.
    longest: Duration,
    /// Whether services have called each other then.
    has_calls: bool,
    /// The steps of the failures so far.
    confirmed: Vec<FaultStep>,
}

impl<'a> Live<'a> {
    fn new(
        cluster: &Arc<LiveCluster>,
        tracer: Tracer,
        resolved: &mut Resolved,
        events: &'a Events,
    ) -> Result<Self, RunError> {
        let stack = ordeal_planner::internal::stack(resolved).clone();
        let settings = Settings::of(&cluster.config().plan);
        let host = Arc::new(SuiteHost::new(cluster, stack.home)?);
        let refusals = settings.suite_refusals.iter().flatten().map(|form| Refusal::parse(form)).collect();
        let observer = Arc::new(Observer::new(tracer, Arc::new(Kernel(Arc::clone(&host))), refusals));
        let proxy = Proxy::start(&stack.published, Some(&(Arc::clone(&observer) as Arc<dyn Handler>)));
        Ok(Live {
            cluster: Arc::clone(cluster),
            observer,
            host,
            proxy: proxy.map_err(|e| RunError::Harness(e.to_string()))?,
            setup: settings.suite_setup,
            parser: resolved.on_request.take(),
            nodes: stack.services,
            events,
            longest: Duration::ZERO,
            has_calls: false,
            confirmed: Vec::new(),
        })
    }

    /// What the nodes do while no suite runs.
    async fn watch_idle(&mut self) -> (Vec<Work>, Vec<ServiceCall>) {
        if self.cluster.config().plan.all_fault_kinds().is_empty() {
            return Default::default();
        }
        let faults = Arc::new(Faults::on(&self.cluster, false));
        let observed = self.observer.begin(Script::new(Purpose::Baseline, &[]), None, faults).await;
        self.sleep(IDLE_AFTER_MS).await;
        let before = Reading::new(self.host.segments_sent());
        self.sleep(if self.has_calls { IDLE_MS / 2 } else { IDLE_MS_MIN }).await;
        if observed.has_calls() {
            self.sleep(IDLE_MS / 2).await;
        }
        (Reading::new(self.host.segments_sent()).since(&before), self.observer.end(observed).await.calls)
    }

    fn go_on(&self) -> Result<(), Stop> {
        if *self.cluster.config().interrupt.borrow() { Err(Stop::Interrupted) } else { Ok(()) }
    }
}

impl Stack for Live<'_> {
    type Error = Stop;

    async fn repeat(&mut self, number: u32, script: Script, usual: Option<&Baseline>) -> Result<Ran, Stop> {
        self.go_on()?;
        let cluster = &self.cluster;
        let purpose = script.purpose;
        let of_faults =
            script.strikes.iter().map(|strike| Duration::from_millis(strike.step.for_ms) + 2 * READY_TIMEOUT);
        let timeout = match script.recovery_ms {
            _ if usual.is_none() => BASELINE_TIMEOUT,
            Some(ms) => self.longest * HANG_FACTOR + Duration::from_millis(ms) + of_faults.sum::<Duration>(),
            _ => self.longest * TIMEOUT_FACTOR + TIMEOUT_EXTRA + of_faults.sum::<Duration>(),
        };
        let wait_ms =
            script.probe.as_ref().map(|probe| probe.for_ms).or(script.wait.map(|(_, ms)| ms)).unwrap_or(0);
        if wait_ms >= ANNOUNCED_WAIT_MS {
            self.events.send(Event::Note(&format!(
                "giving the stack up to {} s to recover or finish its work",
                wait_ms / 1_000
            )));
        }
        let timeout = timeout + Duration::from_millis(wait_ms);
        let home_pid = self.host.home_pid();
        let earlier_crashes = crashes(cluster);
        let began_ns = cluster.journal().now();
        let faults = Faults::on(cluster, script.recovery_ms.is_some());
        let observed = self.observer.begin(script, usual, Arc::new(faults)).await;
        let setup = self.setup.as_deref().filter(|_| purpose == Purpose::Setup);
        let suite = command::run(cluster.config(), &self.host, setup, timeout);
        let ended = if usual.is_none() {
            with_new_ports(&self.host, &mut self.proxy, suite).await
        } else {
            suite.await
        };
        // The end of a node kills what runs in it, a moment before the harness learns of that.
        let is_killed = matches!(ended, Ok((Some(KILLED), _)));
        let has_lost_service = self.host.home().is_some()
            && (is_killed || home_pid.is_none() || home_pid != self.host.home_pid());
        if self.go_on().is_err() {
            observed.stop_waiting();
        }
        let ran = self.observer.end(observed).await;
        let ran = Ran { began_ns, has_lost_service, has_crash: crashes(cluster) > earlier_crashes, ..ran };
        let ran = command::save(&cluster.config().dir, number, ended, ran)?;
        self.go_on()?;
        if purpose == Purpose::Baseline {
            self.has_calls |= !ran.calls.is_empty();
            self.longest = self.longest.max(Duration::from_millis(ran.took_ms));
        } else if ran.exit_code != Some(0) {
            revive(cluster, READY_TIMEOUT).await?;
        }
        Ok(ran)
    }

    async fn renew(&mut self) -> Result<(), Stop> {
        let renewed = renew(&self.cluster).await;
        self.go_on()?;
        Ok(renewed?)
    }

    async fn record(&mut self, event: SuiteEvent) -> Result<(), Stop> {
        progress::line(&event).inspect(|line| self.events.send(Event::Note(line)));
        let journal = self.cluster.journal();
        Ok(journal.record(event.at(journal.now())).await?)
    }

    fn save_plan(&mut self, repetition: u32, steps: Vec<FaultStep>) -> Result<(), Stop> {
        let at_ms = repetition.into();
        self.confirmed.extend(steps.iter().map(|step| FaultStep { at_ms, ..step.clone() }));
        let config = self.cluster.config();
        Ok(save_plan(config, &config.dir.path().join(plan_file(repetition)), steps)?)
    }

    fn save_calls(&mut self, calls: Vec<&Point>) -> Result<(), Stop> {
        let root = self.cluster.config().dir.path();
        let lines: String = calls.iter().map(|call| format!("{}\n", serde_json::json!(call))).collect();
        let saved = beneath::replace(root, &root.join(CALLS_FILE), lines.as_bytes());
        Ok(saved.map_err(|e| RunError::Harness(format!("cannot write {CALLS_FILE}: {e}")))?)
    }

    async fn sleep(&mut self, ms: u64) {
        let mut interrupt = self.cluster.config().interrupt.clone();
        let _ = tokio::time::timeout(Duration::from_millis(ms), interrupt.wait_for(|is_set| *is_set)).await;
    }

    async fn is_progressing(&mut self) -> bool {
        is_progressing(&self.cluster).await
    }

    async fn begin_faults(&mut self) -> Result<Services, Stop> {
        let (idle, idle_calls) = self.watch_idle().await;
        // The kernel takes a while to list sockets.
        let cluster = Arc::clone(&self.cluster);
        let connections = threads::blocking(move || connections(&cluster)).await;
        self.cluster.begin_faults().await?;
        let kinds = |has: fn(&str) -> bool| {
            self.cluster.config().plan.fault_kinds.iter().filter(|it| has(it)).cloned().collect()
        };
        Ok(Services {
            home: self.host.home(),
            idle,
            idle_calls,
            names: service_names(&self.cluster),
            topology: self.cluster.topology().clone(),
            nodes: self
                .nodes
                .iter()
                .filter(|(node, _)| !has_finished(&self.cluster, *node))
                .cloned()
                .collect(),
            connections: connections.map_err(|e| RunError::Harness(e.to_string()))?,
            stopping: kinds(|kind| Registry::BUILT_IN.spec(kind).effects.contains(&Effect::Stopped)),
            of_links: kinds(|kind| {
                matches!(Registry::BUILT_IN.spec(kind).targets, Targets::Links | Targets::Sides)
            }),
        })
    }

    fn elapsed_ms(&self) -> u64 {
        self.cluster.load_ms()
    }

    fn fault(&self, text: &str) -> Option<FaultStep> {
        self.parser.as_ref()?.parse(text).inspect_err(|error| tracing::info!(text, %error, "not tried")).ok()
    }
}
