//! What is kept of each operation.

use ordeal_core::EventKind;

use super::spans::Span;

/// The relevant part of an operation.
pub(super) struct OpTiming {
    pub(super) from_ns: u64,
    pub(super) to_ns: u64,
    pub(super) process: u32,
    /// Whether it may include the start of its client's program.
    pub(super) starts_client: bool,
    /// Whether it was slow is judged by its duration from this time on.
    pub(super) counts_from_ns: u64,
    /// The index of its invocation.
    pub(super) index: u64,
    pub(super) f: u16,
    pub(super) node: u16,
    pub(super) kind: EventKind,
    /// The class of its error.
    pub(super) error: u16,
    pub(super) is_read: bool,
    /// How many operations it stands for.
    pub(super) weight: u32,
}

impl OpTiming {
    pub(super) fn latency_ns(&self) -> u64 {
        self.to_ns.saturating_sub(self.counts_from_ns)
    }

    /// The time for which it is evidence of an outage, if it is bad.
    pub(super) fn span(&self) -> Span {
        // A refusal that took little more than the start of its client is an answer too, and no timeout.
        let is_answer = match self.kind {
            EventKind::Fail => self.latency_ns() < self.counts_from_ns.saturating_sub(self.from_ns) / 4,
            kind => kind == EventKind::Ok,
        };
        (if is_answer { self.counts_from_ns } else { self.from_ns }, self.to_ns)
    }
}

/// The operations that an outage affects.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    All,
    Reads,
    Writes,
}

impl Scope {
    pub(super) fn includes(self, seen: &OpTiming) -> bool {
        self == Scope::All || seen.is_read == (self == Scope::Reads)
    }
}
