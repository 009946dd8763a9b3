//! What the requests and connections of one repetition share.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use ordeal_core::internal::suite::Call;
use ordeal_os::mutex::lock;
use ordeal_proxy::relay::Caller;
use ordeal_test_decisions::{
    Aftermath, Baseline, Calls, Connection, PlacedFault, Probed, Reply, Request, Script,
};
use tokio::time::Instant;

use super::meter::{Meter, Reading};
use super::trace::{Progress, Trace};
use crate::injector::Striker;
use crate::reply::Refusal;

/// The most requests, and connections, of a repetition that are kept, and the most bytes of their answers.
pub(super) const KEPT_MAX: usize = 20_000;
const BODIES_BYTES_MAX: usize = 64 << 20;

/// What only the kernel knows about a suite and its stack.
pub(crate) trait Sensors: Send + Sync {
    /// What the nodes have sent so far.
    fn reading(&self) -> Reading;

    /// The process that has this connection.
    fn owner(&self, caller: Caller) -> Option<u32>;
}

pub(super) struct Shared {
    pub(super) script: Script,
    /// `None` while it is being learnt. The suite then gets every answer as it is.
    pub(super) usual: Option<Baseline>,
    pub(super) began: Instant,
    pub(super) striker: Striker,
    pub(super) sensors: Arc<dyn Sensors>,
    pub(super) refusals: Arc<[Refusal]>,
    pub(super) seen: Mutex<Seen>,
    /// It is locked while the probe goes on, which may outlast the suite.
    pub(super) probed: tokio::sync::Mutex<Option<Probed>>,
    /// That of the script's fault at a call.
    pub(super) progress: tokio::sync::watch::Sender<Progress>,
    /// It is locked while the suite waits for the stack after that fault, which may also outlast the suite.
    pub(super) waiting: tokio::sync::Mutex<()>,
}

#[derive(Default)]
pub(super) struct Seen {
    pub(super) calls: Calls,
    pub(super) requests: Vec<Request>,
    /// Their names, and the places of those without an answer.
    pub(super) names: Vec<Call>,
    pub(super) open: BTreeSet<usize>,
    pub(super) connections: Vec<Connection>,
    pub(super) left_out: u64,
    pub(super) bodies_bytes: usize,
    /// The number of turns at each port.
    pub(super) turns: BTreeMap<u16, u32>,
    /// The routes at which the suite has got an error that it does not expect.
    pub(super) failed: BTreeSet<String>,
    pub(super) meter: Meter,
    pub(super) trace: Trace,
    pub(super) aftermath: Aftermath,
    /// Whether the suite has sent a write after the fault at a call. That may have built on unfinished work.
    pub(super) has_written_since_fault: bool,
    pub(super) is_done_waiting: bool,
}

impl Shared {
    pub(super) fn now_ms(&self) -> u64 {
        self.began.elapsed().as_millis() as u64
    }

    pub(super) fn reading(&self) -> Option<Reading> {
        self.script.measures_work.then(|| self.sensors.reading())
    }

    pub(super) fn strike_at(&self, call: &Call) -> Option<&PlacedFault> {
        self.script.strikes.iter().find(|strike| strike.placement.call() == Some(call))
    }

    /// Waits until the fault at a call is over, and returns since when it is.
    pub(super) async fn call_fault_ended(&self) -> Instant {
        let mut progress = self.progress.subscribe();
        let ended = progress.wait_for(|it| it.ended.is_some()).await;
        ended.ok().and_then(|it| it.ended).unwrap_or(self.began)
    }

    /// Ends that fault now, or keeps it from beginning.
    pub(super) async fn end_call_fault(&self) {
        {
            // The tracer strikes under this lock.
            let _seen = lock(&self.seen);
            self.progress.send_modify(|it| it.is_called_off = true);
        }
        self.call_fault_ended().await;
    }

    /// Returns the place of a new request, its name, and whether that is new.
    pub(super) fn note(&self, request: Request) -> (usize, Call, bool) {
        let seen = &mut *lock(&self.seen);
        let place = seen.requests.len();
        let (call, is_new) = seen.calls.next(&request);
        if place < KEPT_MAX {
            seen.requests.push(Request { place, began_ms: self.now_ms(), ..request });
            seen.names.push(call.clone());
            seen.open.insert(place);
        } else {
            seen.left_out += 1;
        }
        if let Some(now) = self.reading() {
            seen.meter.begin(place, now, &mut seen.requests);
        }
        (place, call, is_new)
    }

    pub(super) fn update(&self, place: usize, change: impl FnOnce(&mut Request)) {
        if let Some(request) = lock(&self.seen).requests.get_mut(place) {
            change(request);
        }
    }

    /// Notes the end of a request.
    pub(super) fn finish(&self, place: usize, mut reply: Option<Reply>) {
        let seen = &mut *lock(&self.seen);
        let Some(request) = seen.requests.get_mut(place) else { return };
        if let Some(Reply { body, .. }) = &mut reply {
            seen.bodies_bytes += body.as_deref().map_or(0, str::len);
            body.take_if(|_| seen.bodies_bytes > BODIES_BYTES_MAX);
        }
        request.reply = reply;
        request.ended_ms = Some(self.now_ms());
        if let Some(now) = self.reading() {
            seen.meter.answered(&now, request);
        }
    }
}
