//! Follows the script of a repetition: records the suite's traffic and the calls between services, and injects the
//! script's faults at them.
//!
//! | traffic | seen by | handled in |
//! |---|---|---|
//! | an HTTP request of the suite | the proxy | `request` |
//! | any other connection of the suite | the proxy | `opaque` |
//! | a call between services | the switch | `tracer`, then `call_fault` |

mod call_fault;
mod call_log;
mod meter;
mod opaque;
mod request;
mod state;
mod tracer;

use std::sync::Arc;
use std::time::Duration;

use ordeal_calls::is_read_method;
use ordeal_core::BoxFuture;
use ordeal_core::suite::Placement;
use ordeal_os::mutex::lock;
use ordeal_proxy::relay::{Answer, Caller, Exchange, Handler, Route, Tap};
use ordeal_test_decisions::{Baseline, Observation, Script, ServiceCall};
use tokio::time::{Instant, sleep};

pub(crate) use self::meter::Reading;
use self::opaque::OpaqueConnection;
use self::request::{ProxiedRequest, RETRY_DELAY_MAX};
pub(crate) use self::state::Sensors;
use self::state::{PartialObservation, RepetitionState};
pub(crate) use self::tracer::Tracer;
use crate::injector::{FaultController, Injector};
use crate::reply::Refusal;

/// How long the proxy gets to notice that the suite has closed its connections.
const CLOSE_DELAY: Duration = Duration::from_millis(10);

/// The handler of the proxy. Between repetitions, it only passes requests on.
pub(crate) struct Observer {
    tracer: Tracer,
    sensors: Arc<dyn Sensors>,
    refusals: Arc<[Refusal]>,
}

/// A repetition in progress.
pub(crate) struct RunningRepetition(Arc<RepetitionState>);

impl RunningRepetition {
    /// Whether a service has called another.
    pub(crate) fn has_calls(&self) -> bool {
        !self.0.observations().call_log.calls.is_empty()
    }

    /// The calls between services so far, and for how many milliseconds they were recorded.
    pub(crate) fn calls(&self) -> (Vec<ServiceCall>, u64) {
        (self.0.observations().call_log.calls.clone(), self.0.now_ms())
    }

    /// Ends every wait for the stack.
    pub(crate) fn stop_waiting(&self) {
        self.0.observations().is_done_waiting = true;
    }
}

impl Observer {
    /// `refusals` are the forms that the user has named.
    pub(crate) fn new(tracer: Tracer, sensors: Arc<dyn Sensors>, refusals: Arc<[Refusal]>) -> Self {
        Observer { tracer, sensors, refusals }
    }

    /// Begins a repetition, and returns when the suite can start.
    pub(crate) async fn begin(
        &self,
        script: Script,
        baseline: Option<&Baseline>,
        injector: Arc<dyn Injector>,
    ) -> RunningRepetition {
        let faults = FaultController::new(injector, script.budget_ms);
        for fault in script.faults.iter().filter(|fault| fault.placement == Placement::BeforeSuite) {
            if faults.inject(fault).await.is_some() {
                sleep(Duration::from_millis(fault.step.for_ms)).await;
                faults.heal_any().await;
            }
        }
        let mut observations = PartialObservation::default();
        if let Some(baseline) = baseline {
            observations.namer = baseline.request_namer();
            observations.call_log.points = baseline.call_namer();
        }
        let state = Arc::new(RepetitionState {
            script,
            baseline: baseline.cloned(),
            began: Instant::now(),
            faults,
            observations: observations.into(),
            sensors: Arc::clone(&self.sensors),
            refusals: Arc::clone(&self.refusals),
            probe_result: None.into(),
            call_fault: Default::default(),
            suite_gate: Default::default(),
        });
        tokio::spawn(call_fault::follow(Arc::clone(&state)));
        self.tracer.set_repetition(Some(Arc::clone(&state)));
        RunningRepetition(state)
    }

    /// Ends a repetition, and heals its faults. The caller fills in what the suite's process did.
    pub(crate) async fn end(&self, RunningRepetition(state): RunningRepetition) -> Observation {
        let took_ms = state.now_ms();
        // A probe and a wait for the stack may both outlast the suite.
        let probed = *state.probe_result.lock().await;
        state.end_call_fault().await;
        state.pass_gate().await;
        let log = state.faults.close().await;

        let mut delay = CLOSE_DELAY;
        if state.observations().requests.iter().any(meter::is_pending) {
            // A request notices only between its retries that the suite has left.
            delay += RETRY_DELAY_MAX;
        }
        sleep(delay).await;
        self.tracer.set_repetition(None);

        let closed = PartialObservation { is_done_waiting: true, ..PartialObservation::default() };
        let mut observations = std::mem::replace(&mut *lock(&state.observations), closed);
        if let Some(reading) = state.reading() {
            observations.meter.close(&reading, &mut observations.requests);
        }
        let first_injected_at = log.first_injected_at.unwrap_or(state.began);
        Observation {
            took_ms,
            requests: observations.requests,
            requests_left_out: observations.left_out,
            injected: log.faults,
            injections: log.injections,
            connections: observations.connections,
            probed,
            calls: observations.call_log.calls,
            aftermath: observations.aftermath,
            first_fault_ms: first_injected_at.saturating_duration_since(state.began).as_millis() as u64,
            held_ms: log.active_ms,
            ..Observation::default()
        }
    }
}

impl Handler for Observer {
    fn admit(&self) -> BoxFuture<'_, Duration> {
        let repetition = self.tracer.repetition();
        Box::pin(async move {
            let began = Instant::now();
            if let Some(state) = repetition {
                state.faults.until_settled().await;
            }
            began.elapsed()
        })
    }

    fn request<'a>(&'a self, exchange: &'a mut Exchange) -> BoxFuture<'a, Option<Answer>> {
        if !is_read_method(exchange.request().method()) {
            self.tracer.count_suite_write();
        }
        let repetition = self.tracer.repetition();
        Box::pin(async move {
            match repetition {
                Some(state) => ProxiedRequest::record(state, exchange).await.execute().await,
                None => exchange.send().await.ok(),
            }
        })
    }

    fn connection(&self, route: &Route, caller: Caller) -> Option<Box<dyn Tap>> {
        let state = self.tracer.repetition()?;
        Some(Box::new(OpaqueConnection::record(state, route, caller)))
    }
}
