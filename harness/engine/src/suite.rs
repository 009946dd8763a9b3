//! `ordeal test`: lets [`ordeal_suite`] drive a live cluster.

mod command;
mod network;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::internal::suite::{Doubt, Purpose, Repetition, SuiteEvent};
use ordeal_core::internal::{NodeNames, Settings};
use ordeal_core::{BoxFuture, Effect, FaultStep, HarnessEvent, Phase, Plan, names};
use ordeal_nemesis::internal::{Registry, Targets};
use ordeal_os::beneath;
use ordeal_os::mutex::lock;
use ordeal_planner::{FaultParser, Resolved};
use ordeal_runner::internal::{SuiteHost, connections, enter, has_finished, renew, revive, until_quiet};
use ordeal_runner::{LiveCluster, RunConfig, RunError};
use ordeal_suite::decide::{Injection, Ran, Script, Services, Stack, Usual, conduct};
use ordeal_suite::proxy::{Handler, Proxy};
use ordeal_suite::{Injector, Observer, Reading, Refusal};

use self::network::{Kernel, with_new_ports};
use crate::error::Result;
use crate::event::{Event, Events};

/// How long the suite waits for the nodes after each healing. Between repetitions, they have the plan's time.
const READY_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest time of a repetition without faults.
const BASELINE_TIMEOUT: Duration = Duration::from_secs(3_600);
/// A later one may take this many times as long as they did, and this much more, and the time of its faults.
const TIMEOUT_FACTOR: u32 = 5;
const TIMEOUT_EXTRA: Duration = Duration::from_secs(90);
/// The factor if what is tested is whether the suite hangs. It also gets the time for the recovery.
const HANG_FACTOR: u32 = 3;
/// The exit code after SIGKILL.
const KILLED: i32 = 137;
/// For how long the stack is watched without the suite, and how long it gets to finish its work before.
const IDLE_TIME: Duration = Duration::from_millis(500);
const IDLE_AFTER: Duration = Duration::from_millis(100);

/// Carries out the plan of a suite, and saves the plan that repeats what was done.
pub(crate) async fn drive(config: RunConfig, resolved: &mut Resolved, events: &Events) -> Result<()> {
    let cluster = Arc::new(LiveCluster::create(config).await?);
    let RunConfig { plan, dir, interrupt, .. } = cluster.config();
    let phases = async {
        let started = cluster.start().await;
        if started.is_err() && *interrupt.borrow() {
            return Ok(cluster.journal().note(&HarnessEvent::Interrupted).await?);
        }
        started?;
        let mut live = Live::new(&cluster, resolved, events)?;
        enter(&cluster, Phase::WarmUp).await?;
        let steps = match conduct(&mut live, plan).await {
            Err(Stop::Failed(error)) => return Err(error),
            ended => ended.unwrap_or_default(),
        };
        if !steps.is_empty() {
            let saved =
                beneath::replace(dir.path(), &dir.plan(), with_steps(plan, steps).to_json().as_bytes());
            saved.map_err(|e| RunError::Harness(format!("cannot save the plan: {e}")))?;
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

fn with_steps(plan: &Plan, faults: Vec<FaultStep>) -> Plan {
    let duration_ms = faults.iter().map(FaultStep::end_ms).max().unwrap_or_default();
    let mut plan = Plan { faults, duration_ms, fault_kinds: Vec::new(), ..plan.clone() };
    plan.fault_kinds = plan.all_fault_kinds();
    plan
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
}

impl<'a> Live<'a> {
    fn new(
        cluster: &Arc<LiveCluster>,
        resolved: &mut Resolved,
        events: &'a Events,
    ) -> Result<Self, RunError> {
        let stack = ordeal_planner::internal::stack(resolved).clone();
        let settings = Settings::of(&cluster.config().plan);
        let host = Arc::new(SuiteHost::new(cluster, stack.home)?);
        let refusals = settings.suite_refusals.iter().flatten().map(|form| Refusal::parse(form)).collect();
        let observer = Arc::new(Observer::new(Arc::new(Kernel(Arc::clone(&host))), refusals));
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
        })
    }

    fn go_on(&self) -> Result<(), Stop> {
        if *self.cluster.config().interrupt.borrow() { Err(Stop::Interrupted) } else { Ok(()) }
    }
}

impl Stack for Live<'_> {
    type Error = Stop;

    async fn repeat(&mut self, number: u32, script: Script, usual: Option<&Usual>) -> Result<Ran, Stop> {
        self.go_on()?;
        let (cluster, purpose) = (&self.cluster, script.purpose);
        let of_faults =
            script.strikes.iter().map(|strike| Duration::from_millis(strike.step.for_ms) + 2 * READY_TIMEOUT);
        let timeout = match script.recovery_ms {
            _ if usual.is_none() => BASELINE_TIMEOUT,
            Some(ms) => self.longest * HANG_FACTOR + Duration::from_millis(ms) + of_faults.sum::<Duration>(),
            _ => self.longest * TIMEOUT_FACTOR + TIMEOUT_EXTRA + of_faults.sum::<Duration>(),
        };
        let timeout = timeout + Duration::from_millis(script.probe.as_ref().map_or(0, |probe| probe.for_ms));
        let home_pid = self.host.home_pid();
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
        let ran = Ran { began_ns, has_lost_service, ..self.observer.end(observed).await };
        let ran = command::save(&cluster.config().dir, number, ended, ran)?;
        self.go_on()?;
        if purpose == Purpose::Baseline {
            self.longest = self.longest.max(Duration::from_millis(ran.took_ms));
        } else if ran.exit_code != Some(0) {
            revive(cluster, READY_TIMEOUT).await?;
        }
        Ok(ran)
    }

    async fn renew(&mut self) -> Result<(), Stop> {
        self.events.send(Event::Note("starting a fresh stack"));
        let renewed = renew(&self.cluster).await;
        self.go_on()?;
        Ok(renewed?)
    }

    async fn record(&mut self, event: SuiteEvent) -> Result<(), Stop> {
        if let SuiteEvent::Repetition(repetition) = &event {
            self.events.send(Event::Note(&progress_line(repetition)));
        }
        let journal = self.cluster.journal();
        Ok(journal.record(event.at(journal.now())).await?)
    }

    async fn sleep(&mut self, ms: u64) {
        let mut interrupt = self.cluster.config().interrupt.clone();
        let _ = tokio::time::timeout(Duration::from_millis(ms), interrupt.wait_for(|is_set| *is_set)).await;
    }

    async fn begin_faults(&mut self) -> Result<Services, Stop> {
        // The kernel takes a while to list sockets.
        let cluster = Arc::clone(&self.cluster);
        let connections = tokio::task::spawn_blocking(move || connections(&cluster)).await;
        let mut idle = Vec::new();
        if !self.cluster.config().plan.all_fault_kinds().is_empty() {
            tokio::time::sleep(IDLE_AFTER).await;
            let before = Reading::new(self.host.segments_sent());
            tokio::time::sleep(IDLE_TIME).await;
            idle = Reading::new(self.host.segments_sent()).since(&before);
        }
        self.cluster.begin_faults().await?;
        let kinds = |has: fn(&str) -> bool| {
            self.cluster.config().plan.fault_kinds.iter().filter(|it| has(it)).cloned().collect()
        };
        Ok(Services {
            home: self.host.home(),
            idle,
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

fn progress_line(repetition: &Repetition) -> String {
    let what = match (repetition.fault_words(), repetition.purpose) {
        (Some(faults), _) => faults,
        (None, Purpose::Setup) => "the setup".to_owned(),
        (None, Purpose::Healed) => "after the healing".to_owned(),
        (None, _) => "without faults".to_owned(),
    };
    let result = match (repetition.has_passed(), &repetition.inconclusive) {
        (true, _) => "passed".to_owned(),
        (false, Some(doubt @ Doubt::Unanswered { .. })) if repetition.difference.is_some() => {
            format!("failed; {doubt} after the healing")
        }
        (false, Some(doubt)) => format!("inconclusive, because {doubt}"),
        (false, None) => "failed".to_owned(),
    };
    let remark = match (repetition.reconnection, &repetition.difference) {
        (Some(reconnection), _) => format!("; {reconnection}"),
        (_, Some(difference)) if repetition.inconclusive.is_none() => format!("; {difference}"),
        _ if repetition.has_passed() && repetition.met == Some(0) => {
            ", but the fault met none of its traffic".to_owned()
        }
        _ => String::new(),
    };
    ordeal_report::plain(&format!("repetition {}, {what}: {result}{remark}", repetition.number)).into_owned()
}

struct Faults {
    cluster: Arc<LiveCluster>,
    /// The nodes' init processes when they were last known to be ready.
    ready: Mutex<Vec<Option<i32>>>,
    /// Whether nobody repeats what a starting node turns away. A database opens its port before it has recovered.
    awaits_quiet: bool,
}

impl Faults {
    fn on(cluster: &Arc<LiveCluster>, awaits_quiet: bool) -> Self {
        Faults { cluster: Arc::clone(cluster), ready: init_pids(cluster).into(), awaits_quiet }
    }
}

fn init_pids(cluster: &LiveCluster) -> Vec<Option<i32>> {
    (0..cluster.spec().nodes.len()).map(|node| cluster.processes()?.init_pid(node)).collect()
}

impl Injector for Faults {
    fn inject(&self, step: FaultStep) -> BoxFuture<'_, Option<Injection>> {
        Box::pin(async move {
            // The history has the reason for a failure, and the verdict names it.
            let injected = self.cluster.inject(step).await.ok()?;
            let effects = &injected.effects;
            let links = effects.links(Effect::LinkCut).chain(effects.links(Effect::LinkDegraded));
            // A link of the clients has only one node.
            let ends = |(from, to)| {
                let [from, to] = [from, to].map(names::index);
                from.or(to).zip(to.or(from))
            };
            Some(Injection {
                words: NodeNames::of(self.cluster.topology()).fault(&injected.fault, &injected.installed),
                stops: effects.has(Effect::Stopped),
                nodes: effects.all_nodes().into_iter().filter_map(names::index).collect(),
                links: links.filter_map(ends).collect(),
            })
        })
    }

    fn heal(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // As above; a node that is not ready shows in the answers.
            let _ = self.cluster.heal(None).await;
            // Health checks are slow, and tell most after a restart.
            let running = init_pids(&self.cluster);
            if running.contains(&None) || running != *lock(&self.ready) {
                let _ = revive(&self.cluster, READY_TIMEOUT).await;
                let running = init_pids(&self.cluster);
                let before = std::mem::replace(&mut *lock(&self.ready), running.clone());
                for init in running.into_iter().flatten() {
                    if self.awaits_quiet && !before.contains(&Some(init)) {
                        let _ = tokio::time::timeout(READY_TIMEOUT, until_quiet(init)).await;
                    }
                }
            }
        })
    }
}
