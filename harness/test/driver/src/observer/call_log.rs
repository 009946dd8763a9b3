//! The calls between services in one repetition, and how far the fault at one of them has come.

use std::collections::BTreeMap;

use ordeal_test_decisions::{CallNamer, ServiceCall};
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct CallLog {
    /// Gives each call the name that it had in the baseline.
    pub(super) points: CallNamer,
    pub(super) calls: Vec<ServiceCall>,
    /// The indices of the calls without an answer, each with the node that owes it.
    pub(super) unanswered: BTreeMap<usize, usize>,
    /// When a service last wrote something, polling aside.
    pub(super) last_write_at: Option<Instant>,
    pub(super) failing: Option<FailingCall>,
    /// The last count of the missing writes, with the traffic from which it was made.
    pub(super) missing_writes: Option<(TrafficCounts, u32)>,
}

/// These differ after any new request, call or answer to a call.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct TrafficCounts {
    pub(super) requests: usize,
    pub(super) calls: usize,
    pub(super) unanswered_calls: usize,
}

/// A call that was made to fail, and whose retries fail too.
#[derive(Clone, Copy)]
pub(super) struct FailingCall {
    pub(super) index: usize,
    pub(super) retries_left: u32,
}

/// How far the script's fault at a call has come.
#[derive(Clone, Copy, Default)]
pub(super) struct CallFaultProgress {
    pub(super) hit: Option<CallHit>,
    /// Whether the fault is to end now, or never to begin.
    pub(super) is_cancelled: bool,
    pub(super) ended_at: Option<Instant>,
}

impl CallFaultProgress {
    pub(super) fn is_active(&self) -> bool {
        self.hit.is_some() && self.ended_at.is_none()
    }
}

/// The moment at which the switch has injected the fault.
#[derive(Clone, Copy)]
pub(super) struct CallHit {
    pub(super) at: Instant,
    /// The nodes of caller and callee.
    pub(super) link: (usize, usize),
    /// Whether a request of the suite waits for the call.
    pub(super) is_awaited: bool,
}
