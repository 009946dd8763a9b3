//! Messages between the nodes.

use std::time::Duration;

use ordeal_kit::lease::Terms;
use ordeal_kit::{Id, PeerOptions};
use serde::{Deserialize, Serialize};

use crate::leases::Holder;
use crate::score::{CurrentScore, Event, Score};

/// The index of the database among the nodes.
pub(crate) const DATABASE: usize = 0;

/// Asks the database for a lease.
pub(crate) const LEASE: &str = "/database/lease";
/// Reads a match from the database.
pub(crate) const READ: &str = "/database/read";
/// Writes a score to the database.
pub(crate) const WRITE: &str = "/database/write";
/// Reads events from the database.
pub(crate) const EVENTS: &str = "/database/events";
/// Tells a cache that a match is about to be written.
pub(crate) const INVALIDATE: &str = "/cache/invalidate";

/// The longest message between nodes, in bytes: a page of events.
pub(crate) const MESSAGE_BYTES_MAX: usize = 16 << 20;

/// A cache's request for a lease: renews this session or, without one, begins a new session without copies.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AskLease {
    pub(crate) cache: usize,
    pub(crate) session: Option<u64>,
}

/// The granted session; `None` if the one to be renewed is over.
pub(crate) type Granted = Option<u64>;

/// A cache's request for a match.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AskRead {
    pub(crate) of: Id,
    pub(crate) holder: Holder,
}

/// A match, and whether the cache may keep a copy.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Found {
    pub(crate) standing: CurrentScore,
    pub(crate) may_copy: bool,
}

/// A write that a cache forwards.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AskWrite {
    pub(crate) of: Id,
    pub(crate) request_id: Id,
    pub(crate) score: Score,
    pub(crate) holder: Holder,
}

/// Why the database certainly did not write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Refusal {
    /// The request id was used for another score.
    Reused,
    /// Too many writes are in progress.
    Busy,
}

/// A request for events that a cache forwards.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AskEvents {
    pub(crate) of: Id,
    pub(crate) from: u64,
    pub(crate) limit: usize,
}

/// The events from the requested number on.
pub(crate) type Events = Vec<Event>;

/// The event with this number is about to be written; anything older must no longer be served.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Invalidate {
    pub(crate) of: Id,
    pub(crate) sequence: u64,
}

/// The interval at which a cache renews its lease.
pub(crate) fn renewal(terms: Terms) -> Duration {
    terms.lease / 5
}

/// The client options for messages about leases and copies. After a timeout, a cache can still renew its lease before
/// it expires; one that has confirmed nothing for this long no longer gets it renewed.
pub(crate) fn coherence_options(terms: Terms) -> PeerOptions {
    let timeout = terms.lease / 2;
    PeerOptions { connect_timeout: timeout, ..PeerOptions::usual(timeout, MESSAGE_BYTES_MAX) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_renewal_can_be_repeated_before_the_lease_expires() {
        for drift_percent in 0..=20 {
            let terms = Terms { lease: Duration::from_secs(1), drift_percent };
            assert!(renewal(terms) + coherence_options(terms).timeout < terms.holder_duration());
        }
    }
}
