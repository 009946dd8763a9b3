//! Notes the calls between services as the switch passes them on, and strikes the one that the script names.
//!
//! Services are not instrumented, so a call belongs to the latest one that its caller has not answered yet.

use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

use ordeal_core::internal::suite::CallFault;
use ordeal_core::internal::{Handling, Party, StreamTap, Wiretap};
use ordeal_os::mutex::lock;
use ordeal_test_decisions::{Access, CallAnswer, Label, ServiceCall};
use tokio::time::Instant;

use super::shared::{Seen, Shared};
use super::trace::Hit;
use crate::protocol::Decoder;

/// The most calls of a repetition that are kept.
const CALLS_MAX: usize = 200_000;
/// How many retries of a call fail with it. Clients hide a single failure.
const FAILED_RETRIES: u32 = 3;

/// The wiretap of a stack. It must be in place before the services connect to each other.
#[derive(Clone)]
pub(crate) struct Tracer {
    /// The service of each node.
    services: Arc<[Arc<str>]>,
    pub(super) current: Arc<Mutex<Option<Arc<Shared>>>>,
    /// How many writes the suite has sent in all repetitions.
    pub(super) writes: Arc<AtomicU64>,
}

impl Tracer {
    pub(crate) fn new(services: Arc<[Arc<str>]>) -> Self {
        Tracer { services, current: Arc::default(), writes: Arc::default() }
    }
}

impl fmt::Debug for Tracer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.services.fmt(out)
    }
}

impl Wiretap for Tracer {
    fn opened(&self, caller: usize, callee: usize) -> Box<dyn StreamTap> {
        Box::new(Stream {
            tracer: self.clone(),
            link: (caller, callee),
            decoder: Decoder::default(),
            writes: self.writes.load(Ordering::Relaxed),
            unanswered: None,
            noted: None,
        })
    }
}

/// One connection.
struct Stream {
    tracer: Tracer,
    link: (usize, usize),
    decoder: Decoder,
    /// The tracer's count when it last carried something.
    writes: u64,
    /// The last call, until it has an answer. It may be older than the repetition.
    unanswered: Option<Label>,
    noted: Option<Noted>,
}

/// Where that call was noted.
struct Noted {
    shared: Weak<Shared>,
    place: usize,
    /// What strikes its answer.
    fault: Option<CallFault>,
}

impl fmt::Debug for Stream {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.link.fmt(out)
    }
}

impl StreamTap for Stream {
    fn sent(&mut self, by: Party, bytes: &[u8]) -> Handling {
        let writes = self.tracer.writes.load(Ordering::Relaxed);
        let follows_write = std::mem::replace(&mut self.writes, writes) != writes;
        let fault = match by {
            Party::Caller => {
                self.decoder.caller_sent(bytes, follows_write).and_then(|label| self.called(label))
            }
            Party::Callee => {
                self.decoder.callee_sent(bytes).and_then(|answer| self.answered(answer, follows_write))
            }
        };
        match fault {
            None => Handling::Pass,
            Some(CallFault::Fail | CallFault::LoseResponse) => Handling::Reset,
            Some(CallFault::Hold | CallFault::Silence | CallFault::KillCaller) => Handling::Hold,
        }
    }

    fn abandoned(&mut self) {
        if let Some(shared) = self.current() {
            lock(&shared.seen).aftermath.has_caller_left = true;
        }
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        self.close();
    }
}

impl Stream {
    fn current(&self) -> Option<Arc<Shared>> {
        lock(&self.tracer.current).clone()
    }

    /// Stops waiting for an answer to the last call. Returns that, if it belongs to this repetition.
    fn close(&mut self) -> Option<Noted> {
        let noted = self.noted.take()?;
        let shared = self.current().filter(|current| Arc::as_ptr(current) == noted.shared.as_ptr())?;
        lock(&shared.seen).trace.open.remove(&noted.place).map(|_| noted)
    }

    /// Returns the fault that strikes now.
    fn called(&mut self, label: Label) -> Option<CallFault> {
        self.unanswered = Some(label.clone());
        let earlier = self.close();
        let shared = self.current()?;
        let seen = &mut *lock(&shared.seen);
        let place = self.note(&shared, seen, label, None)?;
        let fault = if is_failing_retry(seen, place) {
            Some(CallFault::Fail)
        } else {
            aimed_at(&shared, seen, place)
        };
        let later = fault.filter(|fault| matches!(fault, CallFault::LoseResponse | CallFault::KillCaller));
        // In a pipeline, the next answer is that of an earlier call.
        let noted = earlier.filter(|earlier| earlier.fault.is_some());
        let noted = noted.unwrap_or(Noted { shared: Arc::downgrade(&shared), place, fault: later });
        seen.trace.open.insert(noted.place, self.link.1);
        self.noted = Some(noted);
        self.strike(&shared, seen, place, fault.filter(|_| later.is_none())?)
    }

    /// The same. What a worker gets after it has waited for a write of the suite is a delivery.
    fn answered(&mut self, answer: CallAnswer, follows_write: bool) -> Option<CallFault> {
        let label = self.unanswered.take();
        let noted = self.close();
        let shared = self.current()?;
        let seen = &mut *lock(&shared.seen);
        let mut is_delivery = follows_write && answer.size > 0;
        if let Some(Noted { place, fault, .. }) = noted {
            let call = seen.trace.calls.get_mut(place)?;
            is_delivery &= !call.is_awaited && call.parent.is_none();
            call.answer = Some(if is_delivery { CallAnswer { size: 0, ..answer } } else { answer });
            // Only its answer shows whether a poll has found work.
            let is_poll = seen.trace.points.is_polling(call);
            if let Some(fault) = if is_poll { aimed_at(&shared, seen, place) } else { fault } {
                return self.strike(&shared, seen, place, fault);
            }
        }
        if !is_delivery {
            return None;
        }
        let label = label.unwrap_or_else(|| Label::new("subscription".to_owned(), Access::Delivery, ()));
        let place = self.note(&shared, seen, Label { access: Access::Delivery, ..label }, Some(answer))?;
        let fault = aimed_at(&shared, seen, place)?;
        self.strike(&shared, seen, place, fault)
    }

    /// Adds a call, and returns its place.
    fn note(
        &self,
        shared: &Shared,
        seen: &mut Seen,
        label: Label,
        answer: Option<CallAnswer>,
    ) -> Option<usize> {
        let services = &self.tracer.services;
        let caller = Arc::clone(services.get(self.link.0)?);
        let callee = Arc::clone(services.get(self.link.1)?);
        let parent = seen.trace.open.iter().rfind(|(_, node)| **node == self.link.0).map(|(place, _)| *place);
        let is_awaited = match parent {
            Some(parent) => seen.trace.calls[parent].is_awaited,
            None => seen.open.iter().any(|place| services.get(seen.requests[*place].node) == Some(&caller)),
        };
        let request = seen.open.last().copied().or(seen.requests.len().checked_sub(1));
        let place = Some(seen.trace.calls.len()).filter(|place| *place < CALLS_MAX)?;
        let began_ms = shared.now_ms();
        seen.trace.calls.push(ServiceCall {
            caller,
            callee,
            label,
            began_ms,
            request,
            parent,
            is_awaited,
            answer,
            fault: None,
        });
        Some(place)
    }

    fn strike(&self, shared: &Shared, seen: &mut Seen, place: usize, fault: CallFault) -> Option<CallFault> {
        let progress = *shared.progress.borrow();
        if progress.is_called_off {
            return None;
        }
        let call = &mut seen.trace.calls[place];
        call.fault = Some(fault);
        if progress.hit.is_none() {
            let hit =
                Hit { at: Instant::now(), link: self.link, is_awaited: !seen.trace.points.is_in_job(call) };
            seen.open.iter().for_each(|place| seen.requests[*place].is_struck = true);
            seen.trace.failing = (fault == CallFault::Fail).then_some((place, FAILED_RETRIES));
            shared.progress.send_modify(|progress| progress.hit = Some(hit));
        }
        Some(fault)
    }
}

/// Names a call, and returns the fault that the script has for it.
fn aimed_at(shared: &Shared, seen: &mut Seen, place: usize) -> Option<CallFault> {
    let (wanted, fault) = shared.script.at_call()?;
    let call = &seen.trace.calls[place];
    let point = seen.trace.points.next(call, &seen.names)?;
    if call.label.access.may_commit() {
        seen.trace.written = Some(Instant::now());
    }
    (point == *wanted).then_some(fault)
}

/// Whether it repeats a call that has just failed, in the same request. In a job, or beside other requests, it could be
/// another's.
fn is_failing_retry(seen: &mut Seen, place: usize) -> bool {
    let trace = &mut seen.trace;
    let call = &trace.calls[place];
    let Some((failed, left @ 1..)) = trace.failing.filter(|_| !trace.points.is_in_job(call)) else {
        return false;
    };
    let failed_call = &trace.calls[failed];
    let is_retry = call.is_like(failed_call) && call.request == failed_call.request && seen.open.len() == 1;
    trace.failing = is_retry.then_some((failed, left - 1));
    is_retry
}
