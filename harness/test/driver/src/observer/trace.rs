//! The calls between services in one repetition, and the one that a fault strikes.

use std::collections::BTreeMap;

use ordeal_test_decisions::{Points, ServiceCall};
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct Trace {
    pub(super) points: Points,
    pub(super) calls: Vec<ServiceCall>,
    /// The places of the calls without an answer, each with the node that owes it.
    pub(super) open: BTreeMap<usize, usize>,
    /// When a service last wrote something, polling aside.
    pub(super) written: Option<Instant>,
    /// The place of the call that has failed, while its retries fail too, and how many more of them do.
    pub(super) failing: Option<(usize, u32)>,
}

/// How far the fault at a call has come.
#[derive(Clone, Copy, Default)]
pub(super) struct Progress {
    pub(super) hit: Option<Hit>,
    /// Whether it is to end now, or never to begin.
    pub(super) is_called_off: bool,
    pub(super) ended: Option<Instant>,
}

#[derive(Clone, Copy)]
pub(super) struct Hit {
    pub(super) at: Instant,
    /// The nodes of caller and callee.
    pub(super) link: (usize, usize),
    /// Whether a request of the suite waits for the call.
    pub(super) is_awaited: bool,
}
