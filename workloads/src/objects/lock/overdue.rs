//! Finds the locks that outlast their leases during the load, although no fault explains that.
//!
//! A restart or a failover may begin a lease anew, so its time counts from the first grant of any lock after the last fault.

use std::collections::BTreeMap;

use ordeal_core::{ErrorKind, Event, EventKind, Key, Operation, Timeline};

use crate::checking::operation_copy::Kept;
use crate::checking::report::ended_ns;

/// One grant and one refusal of each lock are kept in so much time. A node is in service for as long after a grant.
const INTERVAL_NS: u64 = 1_000_000_000;

/// Takes the acquisitions of the load, in the order of their ends.
#[derive(Default)]
pub(super) struct Overdue {
    /// When each lock may last have been taken.
    taken_ns: BTreeMap<Key, u64>,
    /// When each node has last granted a lock.
    served_ns: BTreeMap<Option<String>, u64>,
    grants_ns: Vec<u64>,
    /// Those by a node in service, of a lock that nobody had got for too long.
    refusals: BTreeMap<Key, Vec<Kept>>,
}

impl Overdue {
    /// `limit_ns`: the longest time for which a lock may stay taken.
    pub(super) fn take(&mut self, op: &Operation<'_>, lock: &Key, limit_ns: u64) {
        let node = op.node().map(str::to_owned);
        let begun_ns = op.invoke.time;
        let end_ns = ended_ns(op);
        let refusals = self.refusals.entry(lock.clone()).or_default();
        if op.kind() != EventKind::Fail {
            self.taken_ns.insert(lock.clone(), end_ns);
            refusals.truncate(refusals.partition_point(|refusal| ended_ns(&refusal.op()) < begun_ns));
        } else if self.taken_ns.get(lock).is_some_and(|taken_ns| taken_ns.saturating_add(limit_ns) < begun_ns)
            && self.served_ns.get(&node).is_some_and(|served_ns| served_ns + INTERVAL_NS > begun_ns)
            && refusals.last().is_none_or(|last| last.op().invoke.time + INTERVAL_NS < begun_ns)
            && op.complete.map(Event::error_kind) != Some(ErrorKind::NotSent)
        {
            refusals.push(Kept::of(op));
        }
        if op.kind() == EventKind::Ok {
            self.served_ns.insert(node, end_ns);
            if self.grants_ns.last().is_none_or(|last_ns| last_ns + INTERVAL_NS < end_ns) {
                self.grants_ns.push(end_ns);
            }
        }
    }

    /// The first such refusal of each lock.
    pub(super) fn refusals(&self, timeline: &Timeline, limit_ns: u64) -> Vec<(&Key, Operation<'_>)> {
        let is_unexplained = |refusal: &Operation<'_>| {
            let before = timeline.injections.iter().filter(|fault| fault.from_ns < ended_ns(refusal));
            let calm_ns = before.map(|fault| fault.to_ns).max().unwrap_or(0);
            let first_grant = self.grants_ns.get(self.grants_ns.partition_point(|ns| *ns < calm_ns));
            first_grant.is_some_and(|grant_ns| grant_ns + limit_ns < refusal.invoke.time)
        };
        let locks = self.refusals.iter();
        locks.filter_map(|(lock, all)| Some((lock, all.iter().map(Kept::op).find(is_unexplained)?))).collect()
    }
}
