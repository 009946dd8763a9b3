//! `ordeal test`: lets [`ordeal_suite`] drive a live cluster.

mod command;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::internal::NodeNames;
use ordeal_core::internal::suite::{Purpose, Repetition, SuiteEvent};
use ordeal_core::{BoxFuture, Effect, FaultStep, Phase, Plan};
use ordeal_nemesis::internal::{Registry, Targets};
use ordeal_os::beneath;
use ordeal_os::mutex::lock;
use ordeal_planner::{FaultParser, Resolved};
use ordeal_runner::internal::{connections, enter, has_finished, renew, revive};
use ordeal_runner::{LiveCluster, RunConfig, RunError};
use ordeal_suite::decide::{Ran, Script, Services, Stack, Usual, conduct};
use ordeal_suite::proxy::{Handler, Proxy};
use ordeal_suite::{Injector, Observer};

use crate::error::Result;
use crate::event::{Event, Events};

/// How long the suite waits for the nodes after each healing. Between repetitions, they have the plan's time.
const READY_TIMEOUT: Duration = Duration::from_secs(15);
/// The longest time of a repetition without faults.
const BASELINE_TIMEOUT: Duration = Duration::from_secs(3_600);
/// A later one may take this many times as long as they did, and this much more, and the time of its faults.
const TIMEOUT_FACTOR: u32 = 5;
const TIMEOUT_EXTRA: Duration = Duration::from_secs(90);

/// Carries out the plan of a suite, and saves the plan that repeats what was done.
pub(crate) async fn drive(config: RunConfig, resolved: &mut Resolved, events: &Events) -> Result<()> {
    let cluster = Arc::new(LiveCluster::create(config).await?);
    let observer = Arc::new(Observer::default());
    let stack = ordeal_planner::internal::stack(resolved).clone();
    let _proxy = Proxy::start(&stack.published, Some(&(Arc::clone(&observer) as Arc<dyn Handler>)))?;
    let parser = resolved.on_request.take();
    let mut live = Live {
        cluster: Arc::clone(&cluster),
        observer,
        parser,
        nodes: stack.services,
        events,
        longest: Duration::ZERO,
    };
    let RunConfig { plan, dir, interrupt, .. } = cluster.config();
    let phases = async {
        cluster.start().await?;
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
    parser: Option<FaultParser>,
    nodes: Vec<(usize, Vec<u16>)>,
    events: &'a Events,
    /// The time of the suite without faults.
    longest: Duration,
}

impl Live<'_> {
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
            script.strikes.iter().map(|strike| Duration::from_millis(strike.step.for_ms) + READY_TIMEOUT);
        let timeout = match purpose {
            Purpose::Baseline => BASELINE_TIMEOUT,
            _ => self.longest * TIMEOUT_FACTOR + TIMEOUT_EXTRA + of_faults.sum::<Duration>(),
        };
        let began_ns = cluster.journal().now();
        let observed = self.observer.begin(script, usual, Arc::new(Faults::on(cluster))).await;
        let ended = command::run(cluster.config(), timeout).await;
        let ran = Ran { began_ns, ..self.observer.end(observed).await };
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
        self.cluster.begin_faults().await?;
        let kinds = |has: fn(&str) -> bool| {
            self.cluster.config().plan.fault_kinds.iter().filter(|it| has(it)).cloned().collect()
        };
        Ok(Services {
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
        (None, Purpose::Healed) => "after the healing".to_owned(),
        (None, _) => "without faults".to_owned(),
    };
    let result = match (repetition.has_passed(), &repetition.inconclusive) {
        (true, _) => "passed".to_owned(),
        (false, Some(doubt)) => format!("inconclusive, because {doubt}"),
        (false, None) => "failed".to_owned(),
    };
    ordeal_report::plain(&format!("repetition {}, {what}: {result}", repetition.number)).into_owned()
}

struct Faults {
    cluster: Arc<LiveCluster>,
    /// The nodes' init processes when they were last known to be ready.
    ready: Mutex<Vec<Option<i32>>>,
}

impl Faults {
    fn on(cluster: &Arc<LiveCluster>) -> Self {
        Faults { cluster: Arc::clone(cluster), ready: init_pids(cluster).into() }
    }
}

fn init_pids(cluster: &LiveCluster) -> Vec<Option<i32>> {
    (0..cluster.spec().nodes.len()).map(|node| cluster.processes()?.init_pid(node)).collect()
}

impl Injector for Faults {
    fn inject(&self, step: FaultStep) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move {
            // The history has the reason for a failure, and the verdict names it.
            let injected = self.cluster.inject(step).await.ok()?;
            Some(NodeNames::of(self.cluster.topology()).fault(&injected.fault, &injected.installed))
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
                *lock(&self.ready) = init_pids(&self.cluster);
            }
        })
    }
}
