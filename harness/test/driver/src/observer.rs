//! Follows a script at the proxy: notes the suite's requests and connections, and lets faults strike at them.

mod call_fault;
mod meter;
mod passage;
mod shared;
mod trace;
mod tracer;
mod turns;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use ordeal_core::BoxFuture;
use ordeal_core::internal::suite::Placement;
use ordeal_os::mutex::lock;
use ordeal_proxy::relay::{Answer, Caller, Exchange, Handler, Route, Tap};
use ordeal_test_decisions::{Baseline, Ran, Script, is_read_method};
use tokio::time::{Instant, sleep};

pub(crate) use self::meter::Reading;
use self::passage::{Passage, RETRY_PAUSE_MAX};
pub(crate) use self::shared::Sensors;
use self::shared::{Seen, Shared};
pub(crate) use self::tracer::Tracer;
use self::turns::Turns;
use crate::injector::{Injector, Striker};
use crate::reply::Refusal;

/// How long the proxy gets to notice that the suite has closed its connections.
const CLOSE_PAUSE: Duration = Duration::from_millis(10);

/// The handler of the proxy. Between repetitions, it only passes requests on.
pub(crate) struct Observer {
    tracer: Tracer,
    sensors: Arc<dyn Sensors>,
    refusals: Arc<[Refusal]>,
}

/// A repetition in progress.
pub(crate) struct Observed(Arc<Shared>);

impl Observed {
    /// Whether a service has called another.
    pub(crate) fn has_calls(&self) -> bool {
        !lock(&self.0.seen).trace.calls.is_empty()
    }

    /// Waits no longer for the stack.
    pub(crate) fn stop_waiting(&self) {
        lock(&self.0.seen).is_done_waiting = true;
    }
}

impl Observer {
    /// `refusals`: the forms that the user has named.
    pub(crate) fn new(tracer: Tracer, sensors: Arc<dyn Sensors>, refusals: Arc<[Refusal]>) -> Self {
        Observer { tracer, sensors, refusals }
    }

    /// Begins a repetition, and returns when the suite can start.
    pub(crate) async fn begin(
        &self,
        script: Script,
        usual: Option<&Baseline>,
        injector: Arc<dyn Injector>,
    ) -> Observed {
        let striker = Striker::new(injector, script.budget_ms);
        for strike in script.strikes.iter().filter(|strike| strike.placement == Placement::BeforeSuite) {
            if striker.begin(strike).await.is_some() {
                sleep(Duration::from_millis(strike.step.for_ms)).await;
                striker.end(None).await;
            }
        }
        let mut seen = Seen { calls: usual.map(Baseline::calls).unwrap_or_default(), ..Seen::default() };
        seen.trace.points = usual.map(Baseline::points).unwrap_or_default();
        let shared = Arc::new(Shared {
            script,
            usual: usual.cloned(),
            began: Instant::now(),
            striker,
            seen: seen.into(),
            sensors: Arc::clone(&self.sensors),
            refusals: Arc::clone(&self.refusals),
            probed: None.into(),
            progress: Default::default(),
            waiting: Default::default(),
        });
        tokio::spawn(call_fault::follow(Arc::clone(&shared)));
        *lock(&self.tracer.current) = Some(Arc::clone(&shared));
        Observed(shared)
    }

    /// Ends it, and heals its faults. What the suite's process did is left for the caller to fill in.
    pub(crate) async fn end(&self, Observed(shared): Observed) -> Ran {
        let took_ms = shared.now_ms();
        let probed = *shared.probed.lock().await;
        shared.end_call_fault().await;
        drop(shared.waiting.lock().await);
        let log = shared.striker.close().await;
        let is_pending =
            lock(&shared.seen).requests.iter().any(|it| it.status.is_none() && it.ended_ms.is_none());
        sleep(CLOSE_PAUSE + if is_pending { RETRY_PAUSE_MAX } else { Duration::ZERO }).await;
        *lock(&self.tracer.current) = None;
        let Seen { mut requests, connections, left_out, mut meter, trace, aftermath, .. } =
            std::mem::replace(&mut *lock(&shared.seen), Seen { is_done_waiting: true, ..Seen::default() });
        if let Some(now) = shared.reading() {
            meter.close(&now, &mut requests);
        }
        Ran {
            took_ms,
            requests,
            requests_left_out: left_out,
            struck: log.struck,
            injections: log.injections,
            connections,
            probed,
            calls: trace.calls,
            aftermath,
            struck_ms: log
                .first
                .map_or(0, |first| first.saturating_duration_since(shared.began).as_millis() as u64),
            held_ms: log.held_ms,
            ..Ran::default()
        }
    }
}

impl Handler for Observer {
    fn admit(&self) -> BoxFuture<'_, Duration> {
        let current = lock(&self.tracer.current).clone();
        Box::pin(async move {
            let began = Instant::now();
            if let Some(shared) = current {
                shared.striker.settled().await;
            }
            began.elapsed()
        })
    }

    fn request<'a>(&'a self, exchange: &'a mut Exchange) -> BoxFuture<'a, Option<Answer>> {
        self.tracer
            .writes
            .fetch_add((!is_read_method(exchange.request().method())).into(), Ordering::Relaxed);
        match lock(&self.tracer.current).clone() {
            Some(shared) => Box::pin(async move { Passage::of(shared, exchange).await.execute().await }),
            None => Box::pin(async move { exchange.send().await.ok() }),
        }
    }

    fn connection(&self, route: &Route, caller: Caller) -> Option<Box<dyn Tap>> {
        let shared = lock(&self.tracer.current).clone()?;
        Some(Box::new(Turns::of(shared, route, caller)))
    }
}
