//! Records the calls between services as the switch passes them on, and injects the script's fault at its call.
//!
//! Services are not instrumented, so the parent of a call is the latest call that its caller has not answered yet.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use ordeal_calls::{Access, CallAnswer, CallObserver, Label, gated, is_read_method};
use ordeal_core::suite::CallFault;
use ordeal_core::{StreamTap, Wiretap};
use ordeal_os::mutex::lock;
use ordeal_test_decisions::ServiceCall;
use tokio::time::Instant;

use super::call_log::{CallHit, FailingCall};
use super::state::{PartialObservation, RepetitionState};

/// The most calls of a repetition that are kept.
const CALLS_MAX: usize = 200_000;
/// How many retries of a call fail with it, and for how long. Only a client that gives up shows what its caller does about
/// the error, and some try ten times by default. One that never gives up must not hold the suite for long.
const FAILED_RETRIES: u32 = 16;
const FAILING_MS_MAX: u64 = 5_000;
/// The most shapes of calls that a connection remembers.
const ROUTINE_SHAPES_MAX: usize = 64;

/// The wiretap of a stack. It must be in place before the services connect to each other.
#[derive(Clone)]
pub(crate) struct Tracer {
    /// The service of each node.
    services: Arc<[Arc<str>]>,
    repetition: Arc<Mutex<Option<Arc<RepetitionState>>>>,
    /// How many writes the suite has sent in all repetitions.
    suite_writes: Arc<AtomicU64>,
}

impl Tracer {
    pub(crate) fn new(services: Arc<[Arc<str>]>) -> Self {
        Tracer { services, repetition: Arc::default(), suite_writes: Arc::default() }
    }

    /// The repetition in progress, if there is one.
    pub(super) fn repetition(&self) -> Option<Arc<RepetitionState>> {
        lock(&self.repetition).clone()
    }

    pub(super) fn set_repetition(&self, state: Option<Arc<RepetitionState>>) {
        *lock(&self.repetition) = state;
    }

    pub(super) fn count_suite_write(&self) {
        self.suite_writes.fetch_add(1, Ordering::Relaxed);
    }

    fn suite_writes(&self) -> u64 {
        self.suite_writes.load(Ordering::Relaxed)
    }
}

impl fmt::Debug for Tracer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.services.fmt(out)
    }
}

impl Wiretap for Tracer {
    fn opened(&self, caller: usize, callee: usize) -> Option<Box<dyn StreamTap>> {
        Some(gated(TracedConnection {
            tracer: self.clone(),
            caller,
            callee,
            suite_writes_seen: self.suite_writes(),
            unanswered_label: None,
            pending: None,
            routine_shapes: BTreeSet::new(),
        }))
    }
}

/// A connection between two services. It may outlast many repetitions.
struct TracedConnection {
    tracer: Tracer,
    caller: usize,
    callee: usize,
    /// The tracer's count when the connection last carried an answer, or anything from the caller.
    suite_writes_seen: u64,
    /// The label of the last call, until that has an answer. It may be older than the repetition.
    unanswered_label: Option<Label>,
    pending: Option<PendingCall>,
    /// The shapes of the calls that it has carried while no request waited for them.
    routine_shapes: BTreeSet<u64>,
}

/// A recorded call that waits for its answer.
struct PendingCall {
    repetition: Weak<RepetitionState>,
    index: usize,
    /// Whether a fault is due when the answer comes.
    has_fault: bool,
}

impl CallObserver for TracedConnection {
    /// The suite has sent a write since the connection was last used.
    fn follows_pause(&mut self) -> bool {
        let suite_writes = self.tracer.suite_writes();
        std::mem::replace(&mut self.suite_writes_seen, suite_writes) != suite_writes
    }

    fn on_call(&mut self, label: Label, _bytes: &[u8]) -> Option<CallFault> {
        self.unanswered_label = Some(label.clone());
        let earlier = self.take_pending();
        let shape = label.shape;
        let Some(state) = self.tracer.repetition() else {
            self.note_routine(shape);
            return None;
        };
        let observations = &mut *state.observations();
        let index = self.record(&state, observations, label, None)?;
        if !observations.call_log.calls[index].is_awaited {
            self.note_routine(shape);
        }
        let fault = if count_failing_retry(observations, index) {
            Some(CallFault::Fail)
        } else {
            match_script(&state, observations, index)
        };
        let has_fault = fault.is_some_and(CallFault::awaits_answer);
        let pending = match earlier {
            // In a pipeline, the next answer is that of an earlier call.
            Some(earlier) if earlier.has_fault => earlier,
            _ => PendingCall { repetition: Arc::downgrade(&state), index, has_fault },
        };
        observations.call_log.unanswered.insert(pending.index, self.callee);
        self.pending = Some(pending);
        if has_fault { fault } else { self.inject(&state, observations, index, fault?) }
    }

    /// What a worker gets after it has waited for a write of the suite is a delivery, which is a call of its own.
    fn on_answer(&mut self, answer: CallAnswer, due: Option<CallFault>) -> Option<CallFault> {
        let follows_write = self.follows_pause();
        let label = self.unanswered_label.take();
        let pending = self.take_pending();
        let state = self.tracer.repetition()?;
        let observations = &mut *state.observations();
        let mut is_delivery = follows_write && answer.size > 0;
        if let Some(PendingCall { index, has_fault, .. }) = pending {
            let call = observations.call_log.calls.get_mut(index)?;
            if call.is_awaited || call.parent.is_some() {
                is_delivery = false;
            }
            // The content belongs to the delivery, and not to the call that has waited for it.
            call.answer = Some(if is_delivery { CallAnswer { size: 0, ..answer } } else { answer });
            // Only its answer shows whether a poll has found work.
            let is_poll = observations.call_log.points.is_polling(call, &observations.request_names);
            let fault =
                if is_poll { match_script(&state, observations, index) } else { due.filter(|_| has_fault) };
            if let Some(fault) = fault {
                return self.inject(&state, observations, index, fault);
            }
        }
        if !is_delivery {
            return None;
        }
        let label = match label {
            Some(label) => Label { access: Access::Delivery, ..label },
            None => Label::new("subscription".to_owned(), Access::Delivery, ()),
        };
        let index = self.record(&state, observations, label, Some(answer))?;
        let fault = match_script(&state, observations, index)?;
        self.inject(&state, observations, index, fault)
    }

    fn abandoned(&mut self) {
        if let Some(state) = self.tracer.repetition() {
            state.observations().aftermath.has_caller_left = true;
        }
    }
}

impl Drop for TracedConnection {
    fn drop(&mut self) {
        self.take_pending();
    }
}

impl TracedConnection {
    /// Stops waiting for an answer to the last call. Returns that call, if it belongs to this repetition.
    fn take_pending(&mut self) -> Option<PendingCall> {
        let pending = self.pending.take()?;
        let state = self.tracer.repetition()?;
        if Arc::as_ptr(&state) != pending.repetition.as_ptr() {
            return None;
        }
        state.observations().call_log.unanswered.remove(&pending.index)?;
        Some(pending)
    }

    fn note_routine(&mut self, shape: u64) {
        // A poll soon comes again, so it does not matter which shapes are forgotten.
        if self.routine_shapes.len() == ROUTINE_SHAPES_MAX {
            self.routine_shapes.clear();
        }
        self.routine_shapes.insert(shape);
    }

    /// Adds a call to the log, and returns its index. Returns `None` if the log is full, or a party is no service.
    fn record(
        &self,
        state: &RepetitionState,
        observations: &mut PartialObservation,
        mut label: Label,
        answer: Option<CallAnswer>,
    ) -> Option<usize> {
        let PartialObservation { call_log, requests, open_requests, .. } = observations;
        let index = call_log.calls.len();
        if index >= CALLS_MAX {
            return None;
        }
        let services = &self.tracer.services;
        let caller = Arc::clone(services.get(self.caller)?);
        let callee = Arc::clone(services.get(self.callee)?);
        let owed_by_caller = call_log.unanswered.iter().rfind(|(_, node)| **node == self.caller);
        let parent = owed_by_caller.map(|(parent, _)| *parent);
        let is_awaited = match parent {
            Some(parent) => call_log.calls[parent].is_awaited,
            None => open_requests.iter().any(|open| services.get(requests[*open].node) == Some(&caller)),
        };
        // HTTP promises that a read has no effect, which is better evidence than the form of a query.
        let serves_reads =
            is_awaited && open_requests.iter().all(|open| is_read_method(&requests[*open].method));
        if (label.is_write_presumed && serves_reads) || (label.is_blocking_pop && !is_awaited) {
            label.access = label.access.min(Access::Read);
        }
        let is_routine = self.routine_shapes.contains(&label.shape);
        let latest_request = requests.len().checked_sub(1);
        call_log.calls.push(ServiceCall {
            caller,
            callee,
            label,
            began_ms: state.now_ms(),
            request: open_requests.last().copied().or(latest_request),
            parent,
            is_awaited,
            is_routine,
            answer,
            fault: None,
        });
        Some(index)
    }

    /// Records that this fault hits a call, and returns it for the switch, unless it was cancelled.
    fn inject(
        &self,
        state: &RepetitionState,
        observations: &mut PartialObservation,
        index: usize,
        fault: CallFault,
    ) -> Option<CallFault> {
        let progress = state.call_fault_progress();
        if progress.is_cancelled {
            return None;
        }
        let PartialObservation { call_log, requests, request_names, open_requests, .. } = observations;
        let call = &mut call_log.calls[index];
        call.fault = Some(fault);
        // The retries of a failed call belong to the same hit.
        if progress.hit.is_none() {
            let is_awaited = !call_log.points.is_in_job(call, request_names);
            let hit = CallHit { at: Instant::now(), link: (self.caller, self.callee), is_awaited };
            for open in open_requests.iter() {
                requests[*open].is_hit = true;
            }
            if fault == CallFault::Fail {
                call_log.failing = Some(FailingCall { index, retries_left: FAILED_RETRIES });
            }
            state.call_fault.send_modify(|progress| progress.hit = Some(hit));
        }
        Some(fault)
    }
}

/// Names a call, and returns the fault that the script has for it. Each call must be named only once.
fn match_script(
    state: &RepetitionState,
    observations: &mut PartialObservation,
    index: usize,
) -> Option<CallFault> {
    let (wanted, fault) = state.script.at_call()?;
    let call_log = &mut observations.call_log;
    let call = &call_log.calls[index];
    let point = call_log.points.next(call, &observations.request_names)?;
    if call.label.access.may_commit() {
        call_log.last_write_at = Some(Instant::now());
    }
    (point == *wanted).then_some(fault)
}

/// Returns whether a call retries the one that has just failed, and must fail too. Any other call ends the series.
fn count_failing_retry(observations: &mut PartialObservation, index: usize) -> bool {
    let call_log = &mut observations.call_log;
    let call = &call_log.calls[index];
    let Some(failing) = call_log.failing else { return false };
    // In a job, or beside other requests, a like call could be somebody else's.
    if failing.retries_left == 0 || call_log.points.is_in_job(call, &observations.request_names) {
        return false;
    }
    let failed = &call_log.calls[failing.index];
    let is_same_request = call.request == failed.request && observations.open_requests.len() == 1;
    let is_in_time = call.began_ms.saturating_sub(failed.began_ms) < FAILING_MS_MAX;
    if is_same_request && is_in_time && call.is_like(failed) {
        call_log.failing = Some(FailingCall { retries_left: failing.retries_left - 1, ..failing });
        true
    } else {
        call_log.failing = None;
        false
    }
}
