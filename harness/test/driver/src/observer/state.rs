//! The state of one repetition, which all its requests, connections and calls share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use ordeal_core::suite::Call;
use ordeal_os::mutex::lock;
use ordeal_proxy::relay::{Caller, Message};
use ordeal_test_decisions::{
    Aftermath, Baseline, Connection, PlacedFault, ProbeResult, Reply, Request, RequestNamer, Script,
};
use tokio::time::Instant;

use super::call_log::{CallFaultProgress, CallLog, TrafficCounts};
use super::meter::{ActivityMeter, Reading};
use crate::injector::FaultController;
use crate::reply::{self, Refusal};

/// The most requests, and the most connections, that are kept of a repetition.
pub(super) const KEPT_MAX: usize = 20_000;
/// The most bytes that are kept of all answers together.
const BODIES_BYTES_MAX: usize = 64 << 20;

/// What only the kernel knows about a suite and its stack.
pub(crate) trait Sensors: Send + Sync {
    /// What the nodes have sent so far.
    fn reading(&self) -> Reading;

    /// The process that has this connection.
    fn owner(&self, caller: Caller) -> Option<u32>;
}

pub(super) struct RepetitionState {
    pub(super) script: Script,
    /// `None` while the baseline is being recorded. The suite then gets every answer as it is.
    pub(super) baseline: Option<Baseline>,
    pub(super) began: Instant,
    pub(super) faults: FaultController,
    pub(super) sensors: Arc<dyn Sensors>,
    pub(super) refusals: Arc<[Refusal]>,
    pub(super) observations: Mutex<PartialObservation>,
    /// It is locked while the probe goes on.
    pub(super) probe_result: tokio::sync::Mutex<Option<ProbeResult>>,
    pub(super) call_fault: tokio::sync::watch::Sender<CallFaultProgress>,
    /// It is locked while the suite waits for the stack after a fault at a call, and then stops all its traffic.
    pub(super) suite_gate: tokio::sync::Mutex<()>,
}

/// What has happened in a repetition so far.
#[derive(Default)]
pub(super) struct PartialObservation {
    /// Gives each request the name that it had in the baseline.
    pub(super) namer: RequestNamer,
    pub(super) requests: Vec<Request>,
    /// The name of each of the requests.
    pub(super) request_names: Vec<Call>,
    /// The indices of the requests without an answer.
    pub(super) open_requests: BTreeSet<usize>,
    pub(super) connections: Vec<Connection>,
    /// The number of requests and connections beyond [`KEPT_MAX`].
    pub(super) left_out: u64,
    pub(super) bodies_bytes: usize,
    pub(super) turns_by_port: BTreeMap<u16, u32>,
    /// The routes at which the suite has got an error that it does not expect.
    pub(super) failed_routes: BTreeSet<String>,
    pub(super) meter: ActivityMeter,
    pub(super) call_log: CallLog,
    pub(super) aftermath: Aftermath,
    /// Whether the suite has sent a write after the fault at a call. That write may have built on unfinished work.
    pub(super) has_written_since_fault: bool,
    /// The write that has got the answer of the baseline.
    pub(super) substituted: Option<Call>,
    pub(super) is_done_waiting: bool,
}

/// A request that has just been recorded.
pub(super) struct RecordedRequest {
    pub(super) index: usize,
    pub(super) name: Call,
    /// Whether no earlier request has this name. The repeats of a poll share one.
    pub(super) is_first_of_name: bool,
}

impl RepetitionState {
    pub(super) fn observations(&self) -> MutexGuard<'_, PartialObservation> {
        lock(&self.observations)
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.began.elapsed().as_millis() as u64
    }

    /// Reads the nodes' counters, if the script asks for that.
    pub(super) fn reading(&self) -> Option<Reading> {
        if self.script.measures_traffic { Some(self.sensors.reading()) } else { None }
    }

    /// The fault that the script places at this request or turn.
    pub(super) fn fault_at(&self, name: &Call) -> Option<&PlacedFault> {
        self.script.faults.iter().find(|fault| fault.placement.call() == Some(name))
    }

    /// Reads the answer to this request.
    pub(super) fn read_reply(&self, name: &Call, answer: &Message) -> Reply {
        let mut reply = reply::read(answer, &self.refusals);
        match &self.baseline {
            Some(baseline) => reply.is_refusal |= baseline.is_unusual_redirect(name, answer.status(), &reply),
            // The baseline's answer may be substituted later, which needs its head.
            None => reply.head = answer.bare_head().map(Arc::from),
        }
        reply
    }

    /// How many of the script's due writes have not come yet.
    pub(super) fn missing_writes(&self) -> u32 {
        let Some(baseline) = &self.baseline else { return 0 };
        let PartialObservation { requests, call_log, .. } = &mut *self.observations();
        let traffic = TrafficCounts {
            requests: requests.len(),
            calls: call_log.calls.len(),
            unanswered_calls: call_log.unanswered.len(),
        };
        // A wait asks again and again, and counting holds up all traffic.
        if let Some((counted, missing)) = call_log.missing_writes
            && counted == traffic
        {
            return missing;
        }
        let missing = self.script.due_writes.missing(baseline, requests, &call_log.calls);
        call_log.missing_writes = Some((traffic, missing));
        missing
    }

    /// Waits while the suite is held back.
    pub(super) async fn pass_gate(&self) {
        drop(self.suite_gate.lock().await);
    }

    pub(super) fn call_fault_progress(&self) -> CallFaultProgress {
        *self.call_fault.borrow()
    }

    /// Waits until the fault at a call is over, and returns when it ended.
    pub(super) async fn call_fault_ended(&self) -> Instant {
        let mut receiver = self.call_fault.subscribe();
        let progress = receiver.wait_for(|progress| progress.ended_at.is_some()).await;
        progress.ok().and_then(|progress| progress.ended_at).unwrap_or(self.began)
    }

    /// Ends the fault at a call now, or keeps it from beginning.
    pub(super) async fn end_call_fault(&self) {
        {
            // The tracer injects under this lock, so it cannot do that after the cancellation.
            let _observations = self.observations();
            self.call_fault.send_modify(|progress| progress.is_cancelled = true);
        }
        self.call_fault_ended().await;
    }

    pub(super) fn record_request(&self, request: Request) -> RecordedRequest {
        let observations = &mut *self.observations();
        let index = observations.requests.len();
        let (name, is_first_of_name) = observations.namer.next(&request);
        if index < KEPT_MAX {
            observations.requests.push(Request { place: index, began_ms: self.now_ms(), ..request });
            observations.request_names.push(name.clone());
            observations.open_requests.insert(index);
        } else {
            observations.left_out += 1;
        }
        if let Some(reading) = self.reading() {
            observations.meter.begin(index, reading, &mut observations.requests);
        }
        RecordedRequest { index, name, is_first_of_name }
    }

    /// Changes the record of a request, unless that was left out.
    pub(super) fn update_request(&self, index: usize, change: impl FnOnce(&mut Request)) {
        if let Some(request) = self.observations().requests.get_mut(index) {
            change(request);
        }
    }

    /// Records the end of a request.
    pub(super) fn finish_request(&self, index: usize, mut reply: Option<Reply>) {
        let observations = &mut *self.observations();
        let Some(request) = observations.requests.get_mut(index) else { return };
        if let Some(reply) = &mut reply {
            observations.bodies_bytes += reply.body.as_deref().map_or(0, str::len);
            if observations.bodies_bytes > BODIES_BYTES_MAX {
                reply.body = None;
            }
        }
        request.reply = reply;
        request.ended_ms = Some(self.now_ms());
        if let Some(reading) = self.reading() {
            observations.meter.note_answer(&reading, request);
        }
    }
}
